#include "broker/ctl/upkeep/looks.h"

#include <algorithm>
#include <ctime>
#include <map>
#include <thread>

#include <quorate/v1/shards.pb.h>
#include <quorate/v1/views.pb.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/ctl/upkeep/replies.h"
#include "broker/ctl/waiting.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kTopicsMax = 1'000'000;
constexpr uint32_t kProfile_s = 5;

template <typename Entries, typename Wanted>
void keep_if(Entries& entries, Wanted wanted) {
    entries.erase(std::remove_if(entries.begin(), entries.end(), std::not_fn(wanted)),
                  entries.end());
}

template <typename Entries, typename Key>
void sort_by(Entries& entries, Key key) {
    std::stable_sort(entries.pointer_begin(), entries.pointer_end(),
                     [&key](const auto* a, const auto* b) { return key(*a) < key(*b); });
}

// Takes a look again and again until the time is over; an outage is told once.
Answer<ExitCode> follow(const Waiting& waiting,
                        const std::function<std::optional<Refusal>()>& look) {
    for (bool silent = false; std::ferror(stdout) == 0 && waiting.again();) {
        const std::optional<Refusal> refusal = look();
        if (refusal && refusal->code != ExitCode::Unavailable) return *refusal;
        if (refusal && !silent) remark(refusal->text);
        silent = refusal.has_value();
    }
    return ExitCode::Ok;
}

// Of one look. The last one is not cut short, or it would seem that nobody answers.
std::chrono::milliseconds limit_of(const Waiting& waiting) {
    return std::max<std::chrono::milliseconds>(waiting.left(), std::chrono::seconds(1));
}

// By Event.of and Event.what.
using Facts = std::map<std::pair<std::string, std::string>, std::string>;

Facts facts_of(const v1::TopologyReply& cluster) {
    Facts out;
    for (const v1::Node& node : cluster.nodes()) {
        const std::string of = "node " + node.name();
        out[{of, "state"}] = node.state();
        out[{of, "start"}] = node.running() ? std::to_string(node.incarnation()) : "down";
    }
    for (const v1::Group& group : cluster.groups()) {
        const std::string of = "group " + group.name();
        if (group.leader() != 0) out[{of, "leader"}] = std::to_string(group.leader());
        out[{of, "voters"}] = fmt::to_string(fmt::join(group.voters(), ","));
        if (!group.learners().empty())
            out[{of, "learners"}] = fmt::to_string(fmt::join(group.learners(), ","));
    }
    return out;
}

void tell_changes(const Facts& before, Facts now, const Output& form) {
    for (const auto& each : before)
        now.emplace(each.first, "none");
    for (const auto& [key, after] : now) {
        const std::string was = before.contains(key) ? before.at(key) : "none";
        if (was == after) continue;
        v1::Event event;
        event.set_at(fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(std::time(nullptr))));
        event.set_of(key.first);
        event.set_what(key.second);
        event.set_before(was);
        event.set_after(after);
        print(streamed(
            event, fmt::format("{} {} {}: {} -> {}", event.at(), key.first, key.second, was, after),
            form));
    }
}

v1::PickRequest picked(const Request& request) {
    v1::PickRequest out;
    out.set_node(request.node);
    out.set_name(request.name);
    return out;
}

v1::NodeRequest of_node(const Request& request) {
    v1::NodeRequest out;
    out.set_node(request.node);
    return out;
}

}  // namespace

Answer<ExitCode> tail_log(AdminClient& client, const Request& request) {
    const char* method = request.verb == Verb::AuditTail ? "Upkeep.AuditTail" : "Upkeep.LogTail";
    const Waiting waiting(client, request);
    v1::TailRequest asked;
    asked.set_node(request.node);
    asked.set_lines(request.lines);
    asked.set_clients(request.of_clients);
    v1::TailReply reply;
    std::map<uint32_t, v1::Line> last;
    const auto look = [&]() -> std::optional<Refusal> {
        if (auto refusal = client.call({method, limit_of(waiting)}, asked, reply)) return refusal;
        for (const v1::Line& line : reply.lines()) {
            v1::Line& read = last[line.node()];
            if (read.node() != 0 && read.incarnation() == line.incarnation() &&
                line.number() > read.number() + 1) {
                remark(fmt::format("{} lines of node {} are left out",
                                   line.number() - read.number() - 1, line.node()));
            }
            read = line;
            read.clear_text();
            const std::string from =
                request.node.empty() ? fmt::format("node {} ", line.node()) : "";
            print(streamed(line, from + line.text(), request.output));
        }
        asked.clear_lines();
        asked.clear_after();
        for (const auto& each : last)
            *asked.add_after() = each.second;
        return std::nullopt;
    };
    if (auto refusal = look()) return *refusal;
    const ExitCode first = tell_missing(reply);
    return request.follow ? follow(waiting, look) : first;
}

Answer<ExitCode> watch_events(AdminClient& client, const Request& request) {
    const Waiting waiting(client, request);
    Facts known;
    const auto look = [&] {
        v1::TopologyReply reply;
        auto refusal = client.call({"Nodes.ClusterTopology", limit_of(waiting)},
                                   v1::ClusterStatusRequest(), reply);
        if (refusal) return refusal;
        Facts now = facts_of(reply);
        if (!known.empty()) tell_changes(known, now, request.output);
        known = std::move(now);
        return refusal;
    };
    if (auto refusal = look()) return *refusal;
    remark("watching");
    return follow(waiting, look);
}

Answer<ExitCode> show_metrics(AdminClient& client, const Request& request) {
    v1::MetricListReply reply;
    if (auto refusal = client.call({"Upkeep.MetricList", request.timeout}, picked(request), reply))
        return *refusal;
    return tell_list(request, reply, {"metric", "node", "value"});
}

Answer<ExitCode> profile(AdminClient& client, const Request& request) {
    v1::ThreadListReply before;
    v1::ThreadListReply reply;
    if (auto refusal = client.call({"Upkeep.ThreadList", request.timeout}, picked(request), before))
        return *refusal;
    std::this_thread::sleep_for(
        std::chrono::seconds(request.seconds == 0 ? kProfile_s : request.seconds));
    if (auto refusal = client.call({"Upkeep.ThreadList", request.timeout}, picked(request), reply))
        return *refusal;
    // A thread that has less than before is another one with its id.
    const auto since = [](uint64_t then, uint64_t now) { return now < then ? now : now - then; };
    for (v1::Thread& now : *reply.mutable_threads()) {
        for (const v1::Thread& then : before.threads()) {
            if (then.id() != now.id()) continue;
            now.set_user_ms(since(then.user_ms(), now.user_ms()));
            now.set_system_ms(since(then.system_ms(), now.system_ms()));
            now.set_queued_ms(since(then.queued_ms(), now.queued_ms()));
            now.set_major_faults(since(then.major_faults(), now.major_faults()));
        }
    }
    sort_by(*reply.mutable_threads(),
            [](const v1::Thread& each) { return UINT64_MAX - each.user_ms() - each.system_ms(); });
    return tell_list(request, reply,
                     {"name", "id", "state", "user_ms", "system_ms", "queued_ms", "major_faults"});
}

Answer<ExitCode> dump(AdminClient& client, const Request& request) {
    v1::OptionListReply options;
    v1::ThreadListReply threads;
    v1::NodeShowReply nodes;
    v1::ListenerListReply listeners;
    v1::ReplicaListReply replicas;
    if (auto refusal =
            client.call({"Upkeep.OptionList", request.timeout}, picked(request), options))
        return *refusal;
    if (auto refusal =
            client.call({"Upkeep.ThreadList", request.timeout}, picked(request), threads))
        return *refusal;
    if (auto refusal = client.call({"Nodes.NodeShow", request.timeout}, of_node(request), nodes))
        return *refusal;
    if (auto refusal =
            client.call({"Nodes.ListenerList", request.timeout}, of_node(request), listeners))
        return *refusal;
    if (auto refusal =
            client.call({"Nodes.ReplicaList", request.timeout}, v1::GroupRequest(), replicas))
        return *refusal;
    v1::Dump out;
    if (!nodes.nodes().empty()) *out.mutable_node() = nodes.nodes(0);
    *out.mutable_listeners() = listeners.listeners();
    *out.mutable_threads() = threads.threads();
    for (const v1::Replica& each : replicas.replicas()) {
        if (each.node() == out.node().node()) *out.add_replicas() = each;
    }
    for (const v1::Option& each : options.options()) {
        if (each.value() != each.default_value()) *out.add_options() = each;
    }
    print(
        shown(out, {}, request.output.whole() ? request.output : Output(OutputForm::Yaml), false));
    return tell_missing(nodes);
}

Answer<ExitCode> list_topics(AdminClient& client, const Request& request) {
    std::map<std::string, v1::Topics::Entry> found;
    bool whole = true;
    const auto goes_on = [&](const auto& page) {
        for (const v1::MissingPart& each : page.missing())
            remark("without " + each.part() + ": " + each.why());
        whole = whole && page.missing().empty();
        return found.size() <= kTopicsMax;
    };
    v1::RetainedListReply retained;
    const auto add_retained = [&] {
        for (const v1::Retained& each : retained.retained()) {
            if (each.topic().starts_with(request.name))
                found[each.topic()].set_retained_bytes(each.bytes());
        }
        return goes_on(retained);
    };
    v1::SubscriptionListReply subscribed;
    const auto add_subscribed = [&] {
        for (const v1::Subscription& each : subscribed.subscriptions()) {
            if (!each.filter().starts_with(request.name)) continue;
            v1::Topics::Entry& entry = found[each.filter()];
            entry.set_subscriptions(entry.subscriptions() + 1);
        }
        return goes_on(subscribed);
    };
    v1::ListRequest below;
    const std::size_t levels =
        request.name.substr(0, request.name.find_first_of("+#")).rfind('/') + 1;
    below.set_topic(request.name.substr(0, levels) + "#");
    auto refusal =
        client.call({"Shards.RetainedList", request.timeout, add_retained}, below, retained);
    if (!refusal)
        refusal = client.call({"Shards.SubscriptionList", request.timeout, add_subscribed},
                              v1::ListRequest(), subscribed);
    if (found.size() > kTopicsMax)
        return Refusal{ExitCode::Failure, "there are more than a million; say --prefix"};
    if (refusal) return *refusal;
    v1::Topics out;
    for (auto& [topic, entry] : found) {
        entry.set_topic(topic);
        *out.add_topics() = std::move(entry);
    }
    const ExitCode told = tell_list(request, out, {"topic", "subscriptions", "retained_bytes"});
    return whole ? told : ExitCode::Partial;
}

Answer<ExitCode> list_members(AdminClient& client, const Request& request) {
    v1::NodeShowReply reply;
    if (auto refusal = client.call({"Nodes.NodeShow", request.timeout}, v1::NodeRequest(), reply))
        return *refusal;
    return tell_list(
        request, reply,
        {"name", "node", "address", "state", "running", "ready", "version", "clients"});
}

Answer<ExitCode> show_listener(AdminClient& client, const Request& request) {
    v1::ListenerListReply reply;
    if (auto refusal =
            client.call({"Nodes.ListenerList", request.timeout}, of_node(request), reply))
        return *refusal;
    keep_if(*reply.mutable_listeners(), [&request](const v1::Listener& each) {
        return each.url() == request.name || each.url().starts_with(request.name + "://");
    });
    if (reply.listeners().empty() && reply.missing().empty())
        return Refusal{ExitCode::NotFound, "no listener is called " + request.name};
    return tell_list(
        request, reply,
        {"url", "node", "enabled", "connections", "max_connections", "accepted", "refused"});
}

Answer<ExitCode> show_expiry(AdminClient& client, const Request& request) {
    v1::CertificateListReply reply;
    if (auto refusal =
            client.call({"Nodes.CertificateList", request.timeout}, of_node(request), reply))
        return *refusal;
    sort_by(*reply.mutable_certificates(),
            [](const v1::Certificate& each) { return each.days_left(); });
    return tell_list(request, reply, {"use", "node", "not_after", "days_left"});
}

}  // namespace quorate::ctl
