#include "broker/server/sys_publisher.h"

#include <algorithm>
#include <csignal>
#include <iterator>
#include <map>
#include <mutex>
#include <utility>

#include <unistd.h>

#include "broker/inspect/requests.h"
#include "cluster/runtime/node_look.h"
#include "proto/mqtt/unstored.h"

namespace quorate::broker {

// One question to every running node.
struct SysPublisher::Round {
    bool periodic = false;
    std::mutex mutex;  // guards what follows
    std::size_t awaited = 0;
    std::map<NodeId, v1::MetricListReply> answers;

    [[nodiscard]] bool complete() {
        const std::lock_guard lock(mutex);
        return awaited == 0;
    }
};

void SysPublisher::want_values() {
    if (!wanted_.exchange(true)) ::kill(::getpid(), SIGUSR1);
}

void SysPublisher::supervise(bool enabled) {
    if (round_ != nullptr) {
        if (!round_->complete()) return;
        finish_round(*std::exchange(round_, nullptr));
    }
    const auto now = node_.clock.now();
    const bool wanted = wanted_.exchange(false);
    if (!enabled) {
        if (wanted) give_to_loops(std::make_shared<const SysValues>());
        return;
    }
    if (interval_began_.count() == 0 || node_.metrics.total(Metric::SysSubscribers) == 0)
        interval_began_ = now;
    const bool due = now - interval_began_ >= node_.config.mqtt.sys_interval;
    if (due) interval_began_ = now;
    if (due || wanted) begin_round(due);
}

void SysPublisher::begin_round(bool periodic) {
    const std::vector<NodeId> nodes = cluster_.running();
    round_ = std::make_shared<Round>();
    round_->periodic = periodic;
    round_->awaited = nodes.size();
    for (const NodeId node : nodes) {
        cluster::send_request<requests::ListMetrics>(
            cluster_, node, {}, [round = round_, node](Result<v1::MetricListReply> answer) {
                const std::lock_guard lock(round->mutex);
                if (answer.ok()) round->answers[node] = std::move(answer).value();
                if (--round->awaited == 0) ::kill(::getpid(), SIGUSR1);
            });
    }
}

void SysPublisher::finish_round(const Round& round) {
    std::vector<NodeSamples> nodes;
    std::map<NodeId, const NodeSamples*> answers;
    nodes.reserve(round.answers.size());  // `answers` points into it
    NodeId publisher;
    for (const auto& [node, reply] : round.answers) {
        NodeSamples& samples = nodes.emplace_back();
        answers.emplace(node, &samples);
        for (const v1::Sample& sample : reply.samples())
            samples.add(sample.metric(), sample.value());
        if (publisher == NodeId() && samples.get("quorate_sys_subscribers") > 0) publisher = node;
    }
    if (nodes.empty()) return;  // loops that wait ask again
    SysValues values = broker_topics(nodes, node_.build.version, node_.clock.wall());
    if (node_.deployment.has_peers) add_node_topics(answers, values);
    auto shared = std::make_shared<const SysValues>(std::move(values));
    wanted_.store(false);
    give_to_loops(shared);
    if (round.periodic && publisher == node_of(cluster_.incarnation()))
        publish(std::move(shared), false);
}

// A node that does not answer keeps the values that were last heard here, marked as stale.
void SysPublisher::add_node_topics(const std::map<NodeId, const NodeSamples*>& answers,
                                   SysValues& values) {
    const auto summary = cluster_.summary();
    if (!summary.ok()) return;
    std::map<std::string, bool> stale;  // by name, which a node shares with the one it replaces
    for (const cluster::NodeSummary& member : summary->nodes) {
        stale.emplace(member.name, true);
        const auto answer = answers.find(member.node);
        if (answer == answers.end()) continue;
        stale[member.name] = answer->second->get("quorate_cluster_view_stale") > 0;
        last_heard_[member.name] = node_topics(member.name, *answer->second, node_.clock.wall());
    }
    std::erase_if(last_heard_, [&stale](const auto& each) { return !stale.contains(each.first); });
    for (const auto& [name, is_stale] : stale) {
        const SysValues& heard = last_heard_[name];
        values.insert(values.end(), heard.begin(), heard.end());
        values.push_back(stale_topic(name, is_stale));
    }
}

void SysPublisher::clear_stored_values() {
    constexpr std::chrono::milliseconds kClearEvery{10'000};
    const auto now = node_.clock.now();
    if (now < next_clearing_) return;
    next_clearing_ = now + std::min(kClearEvery, node_.config.mqtt.sys_interval);
    --clearings_left_;
    SysValues stored = broker_topics({}, {}, {});
    std::erase_if(stored, [](const SysValue& each) { return !stored_when_standalone(each.topic); });
    if (const auto summary = cluster_.summary(); summary.ok() && node_.deployment.has_peers) {
        for (const cluster::NodeSummary& member : summary->nodes) {
            std::ranges::move(node_topics(member.name, {}, {}), std::back_inserter(stored));
            stored.push_back(stale_topic(member.name, false));
        }
    }
    SysValues empty;
    for (SysValue& value : stored) {
        const auto owner = cluster_.look().topic(value.topic).owner;
        if (owner && owner->retained_bytes) empty.push_back({std::move(value.topic), {}});
    }
    if (!empty.empty()) publish(std::make_shared<const SysValues>(std::move(empty)), true);
}

void SysPublisher::give_to_loops(const std::shared_ptr<const SysValues>& values) {
    for (FrontEnd* loop : loops_.front_ends())
        loop->post([loop, values] { loop->sys().on_values(values); });
}

void SysPublisher::publish(std::shared_ptr<const SysValues> values, bool stored) {
    FrontEnd* const loop = loops_.front_ends().front();
    loop->post([loop, all = std::move(values), stored] {
        for (const SysValue& value : *all) {
            mqtt::MessageView message;
            message.topic = value.topic;
            message.payload = value.payload;
            message.retain = true;
            if (!stored) message.publisher = mqtt::kUnstoredPublisher;
            loop->publishes().publish_own(message);
        }
    });
}

}  // namespace quorate::broker
