// `history`: list, read, replay and purge recorded messages.
#include <algorithm>
#include <chrono>
#include <functional>
#include <thread>
#include <utility>

#include <quorate/v1/histories.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/history_output.h"
#include "broker/ctl/history_pages.h"
#include "proto/base/number.h"
#include "proto/mqtt/topic.h"

namespace quorate::ctl {
namespace {

constexpr uint64_t kReadLimitDefault = 100;
constexpr std::chrono::milliseconds kPageWithin{10'000};
constexpr std::chrono::milliseconds kReplayStepWithin{30'000};
constexpr std::chrono::milliseconds kHistoryPause{200};

using TimePoint = std::chrono::steady_clock::time_point;

Answer<ExitCode> list_histories(AdminClient& client, const Request& request) {
    v1::HistoryListReply reply;
    if (auto refusal = client.call({"Histories.HistoryList"}, reply)) return *refusal;
    Rows rows = columns_of(
        reply, {"name", "messages", "bytes", "oldest", "newest", "dropped_early"}, request.output);
    auto row = rows.rows.begin();
    bool known = true;
    for (const v1::HistoryInfo& history : reply.histories()) {
        if (!history.known()) std::fill(row->begin() + 1, row->end(), "?");
        known = known && history.known();
        ++row;
    }
    const ExitCode code = tell(request, reply, std::move(rows));
    if (known || code != ExitCode::Ok) return code;
    return Refusal{ExitCode::Partial,
                   "the result is incomplete: the shard of a history did not answer"};
}

// Fetches pages, and repeats a request through a fail-over: for --timeout, or with --follow until
// the command ends. A first request that fails is not repeated, as in other commands.
class PageFetcher {
  public:
    PageFetcher(AdminClient& client, const Request& request)
        : client_(client), request_(request), end_(now() + request.timeout) {}

    std::optional<Refusal> operator()(const v1::HistoryReadRequest& asked,
                                      v1::HistoryReadReply& page) {
        // With --follow, --timeout is the length of the command, and a page may take longer.
        const AdminClient::Call read{"Histories.HistoryRead",
                                     request_.follow ? kPageWithin : request_.timeout};
        std::optional<Refusal> refusal = client_.call(read, asked, page);
        if (!std::exchange(answered_, true) || !is_outage(refusal)) return refusal;
        remark(refusal->text + "; retrying");
        const TimePoint give_up = request_.follow ? end_ : now() + request_.timeout;
        while (is_outage(refusal) && now() < give_up) {
            std::this_thread::sleep_for(kHistoryPause);
            client_.skip_server();
            refusal = client_.call(read, asked, page);
        }
        return refusal;
    }

    [[nodiscard]] bool time_left() const { return !request_.follow || now() < end_; }

  private:
    static TimePoint now() { return std::chrono::steady_clock::now(); }
    static bool is_outage(const std::optional<Refusal>& refusal) {
        return refusal && refusal->code == ExitCode::Unavailable;
    }

    AdminClient& client_;
    const Request& request_;
    const TimePoint end_;
    bool answered_ = false;
};

std::optional<Refusal> check_selection(const Request& request) {
    const HistorySelection& selection = request.history;
    if (selection.last != 0 && !selection.limit.empty())
        return Refusal{ExitCode::Usage, "give either --last or --limit, not both"};
    if (request.follow && !(selection.until.empty() && selection.through.empty()))
        return Refusal{ExitCode::Usage, "--follow cannot be used with --until or --through"};
    return std::nullopt;
}

HistorySelection selection_of(const Request& request) {
    HistorySelection out = request.history;
    out.name = request.name;
    return out;
}

uint64_t limit_of(const HistorySelection& selection, uint64_t otherwise) {
    return parse_number<uint64_t>(selection.limit).value_or(otherwise);
}

uint64_t truncated_payloads(const v1::HistoryReadReply& page) {
    return static_cast<uint64_t>(
        std::ranges::count_if(page.messages(), [](const v1::RecordedMessage& message) {
            return message.payload().size() < message.size();
        }));
}

Answer<ExitCode> read_history(AdminClient& client, const Request& request) {
    if (auto refusal = check_selection(request)) return *refusal;
    PageFetcher fetcher(client, request);
    HistorySelection selection = selection_of(request);
    if (selection.last != 0) {
        if (auto refusal = pin_selection(std::ref(fetcher), selection)) return *refusal;
        if (request.follow) selection.through.clear();
    }
    const bool all = request.follow || selection.last != 0;
    HistoryPages pages(
        std::ref(fetcher), selection,
        {limit_of(selection, all ? 0 : kReadLimitDefault), !request.no_payloads, request.follow});
    HistoryOutput output(request);
    v1::HistoryReadReply page;
    std::optional<Refusal> refusal = pages.read(page);
    if (refusal) return *refusal;
    uint64_t truncated = 0;
    while (!refusal) {
        if (!print(output.add(page))) return ExitCode::Failure;
        if (!request.no_payloads) truncated += truncated_payloads(page);
        if (pages.done() || !fetcher.time_left()) break;
        // Without the pause, a busy history would get a request and an audit record per message.
        if (page.complete()) std::this_thread::sleep_for(kHistoryPause);
        refusal = pages.read(page);
    }
    if (!print(output.finish(pages.next()))) return ExitCode::Failure;
    if (refusal) {
        if (refusal->code == ExitCode::Unavailable)
            refusal->text += ". Continue with --after " + pages.next();
        return *refusal;
    }
    if (pages.cut_short() && !request.output.whole())
        remark("there may be more messages; continue with --after " + pages.next());
    if (truncated == 0) return ExitCode::Ok;
    return Refusal{ExitCode::Partial,
                   fmt::format("truncated {} after 3MiB", counted(truncated, "payload"))};
}

// The steps of one replay, and their sum.
class Replay {
  public:
    Replay(AdminClient& client, const Request& request, HistorySelection pinned)
        : client_(client),
          request_(request),
          selection_(std::move(pinned)),
          limit_(limit_of(selection_, 0)) {}

    [[nodiscard]] std::optional<Refusal> run() {
        const TimePoint end = std::chrono::steady_clock::now() + request_.timeout;
        Progress progress(request_, "replaying");
        while (!complete_ && (limit_ == 0 || taken() < limit_)) {
            if (std::chrono::steady_clock::now() >= end) {
                return Refusal{ExitCode::Unavailable,
                               waiting_ ? "timed out: the target's queue is above half of its limit"
                                        : "timed out"};
            }
            if (waiting_) std::this_thread::sleep_for(kHistoryPause);
            if (auto refusal = step(progress)) return refusal;
            progress.update(summary() + (waiting_ ? "; waiting for room in the queue" : ""));
        }
        return std::nullopt;
    }

    [[nodiscard]] ExitCode report() const {
        const Json json{{"replayed", replayed_},         {"expired", expired_},
                        {"unmatched", unmatched_},       {"next", selection_.after},
                        {"through", selection_.through}, {"complete", complete_},
                        {"dry_run", request_.dry_run}};
        if (request_.output == OutputForm::Csv)
            return tell_json(request_, json, fields_in(json, request_.output));
        return tell_json(request_, json, {{}, {{summary()}}, {selection_.after}});
    }

    [[nodiscard]] bool started() const { return taken() != 0; }
    [[nodiscard]] bool complete() const { return complete_; }

    // The flags for the rest. A duration would select other messages by then.
    [[nodiscard]] std::string rest() const {
        std::string out;
        const auto add = [&out](const char* flag, const std::string& value) {
            if (!value.empty()) out += fmt::format(" {} {}", flag, value);
        };
        add("--since", selection_.since);
        add("--until", selection_.until);
        add("--after", selection_.after);
        add("--through", selection_.through);
        if (limit_ > taken()) add("--limit", std::to_string(limit_ - taken()));
        return out;
    }

  private:
    [[nodiscard]] uint64_t taken() const { return replayed_ + expired_ + unmatched_; }

    std::optional<Refusal> step(Progress& progress) {
        const ReplayTarget& target = request_.replay;
        v1::HistoryReplayRequest asked;
        asked.set_name(selection_.name);
        copy_range(selection_, *asked.mutable_range());
        if (!target.client.empty()) asked.set_to_client(target.client);
        if (!target.connector.empty()) asked.set_to_connector(target.connector);
        if (!target.queue.empty()) asked.set_to_queue(target.queue);
        asked.set_tenant(target.tenant);
        asked.set_dead_letters(target.dead_letters);
        asked.set_dry_run(request_.dry_run);
        if (limit_ != 0) asked.set_limit(limit_ - taken());
        // A step that fails may have been taken. The operator decides whether to repeat it.
        const AdminClient::Call call{.method = "Histories.HistoryReplay",
                                     .limit = kReplayStepWithin,
                                     .progress = &progress,
                                     .once = true};
        v1::HistoryReplayReply reply;
        if (auto refusal = client_.call(call, asked, reply)) return refusal;
        replayed_ += reply.replayed();
        expired_ += reply.expired();
        unmatched_ += reply.unmatched();
        if (!reply.next().empty()) selection_.after = reply.next();
        complete_ = reply.complete();
        waiting_ = reply.waiting();
        return std::nullopt;
    }

    [[nodiscard]] std::string summary() const {
        std::string out = fmt::format("{} {}", request_.dry_run ? "would replay" : "replayed",
                                      counted(replayed_, "message"));
        if (!request_.dry_run && !selection_.after.empty())
            out += "; last confirmed position " + selection_.after;
        if (expired_ != 0) out += fmt::format("; {} expired", expired_);
        if (unmatched_ != 0) out += fmt::format("; {} not for the target", unmatched_);
        return out;
    }

    AdminClient& client_;
    const Request& request_;
    HistorySelection selection_;
    const uint64_t limit_;
    uint64_t replayed_ = 0;
    uint64_t expired_ = 0;
    uint64_t unmatched_ = 0;
    bool complete_ = false;
    bool waiting_ = false;
};

Answer<ExitCode> replay_history(AdminClient& client, const Request& request) {
    const ReplayTarget& target = request.replay;
    if (std::ranges::count(std::array{target.client, target.connector, target.queue}, "") != 2)
        return Refusal{ExitCode::Usage, "give either --to or --to-connector or --queue"};
    if (!target.tenant.empty() && target.queue.empty())
        return Refusal{ExitCode::Usage, "--tenant needs --queue"};
    if (target.dead_letters && target.connector.empty())
        return Refusal{ExitCode::Usage, "--dead-letters needs --to-connector"};
    if (auto refusal = check_selection(request)) return *refusal;
    HistorySelection selection = selection_of(request);
    if (auto refusal = pin_selection(PageFetcher(client, request), selection)) return *refusal;
    Replay replay(client, request, selection);
    std::optional<Refusal> refusal = replay.run();
    const bool interrupted = refusal && refusal->code == ExitCode::Unavailable;
    if (refusal && !interrupted && !replay.started()) return *refusal;
    const ExitCode code = replay.report();
    if (interrupted && !request.dry_run) {
        refusal->text += ". To continue, select the range with" + replay.rest();
    }
    if (refusal) return *refusal;
    if (!replay.complete() && !request.output.whole())
        remark("there may be more messages; continue with" + replay.rest());
    return code;
}

Answer<ExitCode> purge_history(AdminClient& client, const Request& request) {
    v1::HistoryPurgeRequest asked;
    asked.set_name(request.name);
    asked.set_before(request.history.until);
    asked.set_dry_run(request.dry_run);
    v1::HistoryPurgeReply reply;
    if (auto refusal = client.call({"Histories.HistoryPurge"}, asked, reply)) return *refusal;
    return tell_line(request, reply,
                     fmt::format("{} {}", request.dry_run ? "would remove" : "removed",
                                 counted(reply.messages(), "message")),
                     asked.name());
}

const char* check_history_filter(const std::string& text) {
    return mqtt::valid_topic_filter(text) ? nullptr : "a topic filter";
}

// An empty value, as of a variable that is not set, would select everything.
std::vector<Flag> with_selection_flags(Request& to, const char* limit,
                                       const std::vector<Flag>& own) {
    HistorySelection& selection = to.history;
    std::vector<Flag> flags{
        {"NAME", &to.name, "", "Name of the history", check_not_empty},
        {"--topic", &selection.topic, "FILTER", "Only topics that match (default: all)",
         check_history_filter},
        {"--since", &selection.since, "TIME",
         "Start at this time: RFC 3339, or a duration before now such as 12h", check_not_empty},
        {"--until", &selection.until, "TIME", "End before this time", check_not_empty},
        {"--after", &selection.after, "POSITION", "Start after this position", check_not_empty},
        {"--through", &selection.through, "POSITION", "End with this position", check_not_empty},
        {"--last", &selection.last, "NUMBER", "Only the newest NUMBER messages of the range",
         check_above_zero},
        {"--limit", &selection.limit, "NUMBER", limit, check_whole_number}};
    flags.insert(flags.end(), own.begin(), own.end());
    return flags;
}

}  // namespace

void add_history_commands(CommandTable& table) {
    Request& to = table.to;
    table.add_group("history", "Read, replay and purge recorded messages.");
    table.add("history list", list_histories, "List the histories with their sizes and time spans.",
              "", table.watch);
    table.add(
        "history read", read_history,
        "Print recorded messages, oldest first. Exits with 6 if the messages after a position "
        "have been deleted.",
        "plant --topic 'plant/7/#' --since 12h --until 2027-03-02T06:00:00Z\n"
        "plant --topic plant/7/state --last 20 --follow\nplant --limit 0 -o json >plant.json",
        with_selection_flags(
            to, "Maximum number of messages; 0 for all (default: 100, or all with --follow)",
            {{"-f,--follow", &to.follow, "", "Keep printing new messages until --timeout"},
             {"--no-payloads", &to.no_payloads, "",
              "Leave out payloads and user properties; the role read is then enough"}}));
    table.add_lasting(
        "history replay", replay_history,
        "Put recorded messages into a declared queue, or the queue of one durable session, sink or "
        "rule. After a failover it exits with 5 and prints the flags to continue with.",
        "plant --since 2h --to billing --dry-run\nplant --since 2h --to billing --yes\n"
        "plant --since 2h --queue jobs --yes\ndead --to-connector archive --dead-letters --yes",
        with_selection_flags(
            to, "Maximum number of messages (default: all)",
            {{"--to", &to.replay.client, "CLIENT", "Client ID of a durable session",
              check_not_empty},
             {"--to-connector", &to.replay.connector, "NAME", "Name of a sink or a rule",
              check_not_empty},
             {"--queue", &to.replay.queue, "NAME", "Name of a declared queue", check_not_empty},
             {"--tenant", &to.replay.tenant, "NAME", "The tenant of that queue", check_not_empty},
             {"--dead-letters", &to.replay.dead_letters, "",
              "Take only the dead letters of that connector, under their original topics"},
             table.yes,
             table.dry_run}));
    table.add("history purge", purge_history, "Delete the oldest messages of a history, or all.",
              "plant --before 3d --dry-run\nplant --before 2027-03-02T00:00:00Z --yes",
              Flag{"NAME", &to.name, "", "Name of the history", check_not_empty},
              Flag{"--before", &to.history.until, "TIME",
                   "Only messages recorded before this time: RFC 3339, or a duration before now "
                   "(default: all)",
                   check_not_empty},
              table.yes, table.dry_run);
}

}  // namespace quorate::ctl
