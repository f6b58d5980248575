#include "tests/sim/whole/checkers/replay.h"

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "tests/sim/whole/backlog/mistakes.h"
#include "tests/sim/whole/backlog/workload.h"

namespace quorate::sim::whole {
namespace {

using mqtt::QoS;

class ReplayStory {
  public:
    ReplayStory(const Epilogue& world, Events& events)
        : world_(world),
          stage_(world.stage),
          events_(events),
          random_(world.stage.random("replay")),
          topics_(one_of(random_, {1U, 10U, 10U, 50U, 50U, 300U})),  // the last needs two pages
          qos_(one_of(random_, {QoS::AtLeastOnce, QoS::ExactlyOnce})),
          event_(random_.chance(1, 4) ? events.draw() : Event::None),
          writer_(stage_, world.lines, {"state-writer", events.any_node(), true, false, 1024, 0},
                  journal_) {}

    void run() {
        if (!prepare()) return;
        const uint64_t elections = events_.elections();
        const Micros began = stage_.now();
        if (!subscribe_beside_writes()) return;
        if (!events_.play(event_, events_.any_node(), [] {})) return;
        held_up_ = stage_.now() - began > kReplayPatience_us;
        if (!world_.until([this] { return settled(); })) return;
        for (const Reader& reader : readers_) {
            const auto judge = [&] {
                disturbed_ = event_ != Event::None || events_.elections() != elections;
                return reader.connections() > 1 ? "" : fault(reader);
            };
            const std::string what =
                events_.await_none(judge, [&] { return reader.receipts().size(); });
            if (what.empty()) {
                count(reader);
                continue;
            }
            stage_.violate(fmt::format("M15: {}, for {} at QoS {}; after {}", what,
                                       describe(reader.options()), static_cast<int>(reader.qos()),
                                       events_.history()));
        }
    }

  private:
    static constexpr uint32_t kLiveWrites = 30;
    static constexpr Micros kReplayPatience_us = 9 * kSecond_us;  // 10 s on the fastest clock

    [[nodiscard]] bool prepare() {
        writer_.connect();
        for (uint32_t topic = 0; topic < topics_; ++topic)
            write(topic, qos_, true);
        for (const char* id : {"state-reader-0", "state-reader-1"}) {
            readers_
                .emplace_back(stage_, world_.lines, draw_reader(random_, stage_.plan, id), journal_)
                .connect();
        }
        return world_.until([this] { return settled(); });
    }

    [[nodiscard]] bool subscribe_beside_writes() {
        // The writes span a few commits and round trips, as a SUBSCRIBE does.
        const Plan& plan = stage_.plan;
        const Micros gap = 1'000 + plan.lazy_us + (plan.delay_spread_us + plan.sync_spread_us) / 2;
        const uint64_t second_at = random_.below(kLiveWrites);
        for (uint32_t i = 0; i < kLiveWrites; ++i) {
            if (i == 0) readers_[0].subscribe({"state/#"}, any_qos());
            if (i == second_at)
                readers_[1].subscribe({topics_ == 1 ? "state/0" : "state/+"}, any_qos());
            const bool retain = random_.chance(2, 3);
            const QoS qos = retain ? qos_ : any_qos();
            write(random_.below(topics_ + topics_ / 4), qos, retain);
            if (!events_.pass(random_.below(gap))) return false;
        }
        return true;
    }

    void write(uint64_t topic, QoS qos, bool retain) {
        Publication message;
        message.topic = fmt::format("state/{}", topic);
        message.qos = qos;
        message.retain = retain;
        writer_.publish(std::move(message));
    }

    [[nodiscard]] std::string fault(const Reader& reader) const {
        std::vector<Receipt> receipts = reader.receipts();
        falsify_replay(stage_.plan.backlog_mistake, receipts);
        std::map<std::size_t, bool> replayed;  // of all that came
        std::set<std::size_t> sent_live;
        std::map<std::string_view, std::size_t> newest;  // value, by topic
        std::vector<const Publication*> live;            // the receipts since the last replayed one
        for (const Receipt& each : receipts) {
            const auto [first, fresh] = replayed.try_emplace(each.message, each.retained);
            // A leader may have committed a value without distributing it. The older one that was
            // held then has to leave first (G4), and all that was held leaves with it.
            const Publication& sent = journal_[each.message];
            if (sent.retain && !sent.sent_again && !sent.maybe_refused && sent.acknowledged &&
                std::exchange(newest[sent.topic], each.message) > each.message)
                return "an older value follows: " + describe(journal_, each.message);
            const auto older = [&](const Publication* held) {
                return held->retain && held->topic == sent.topic;
            };
            if (each.retained && disturbed_ && fresh && std::ranges::any_of(live, older))
                live.clear();
            if (each.retained && !live.empty() && !held_up_)
                return "replayed after a live message: " + describe(journal_, each.message);
            if (each.retained) {
                live.clear();
            } else {
                live.push_back(&sent);
            }
            // A new leader distributes such a value when its publish is resent, perhaps after the
            // replay.
            // Below QoS 2 it may do so more than once.
            const bool once_more =
                disturbed_ && !each.retained && sent_live.insert(each.message).second;
            if (!fresh && first->second && !once_more &&
                (each.qos == QoS::ExactlyOnce || !disturbed_))
                return "replayed and sent again: " + describe(journal_, each.message);
        }
        return disturbed_ && reader.qos() == QoS::AtMostOnce ? "" : gap(reader, replayed);
    }

    // Of each topic the reader is owed the last value, and every value after one that it got.
    [[nodiscard]] std::string gap(const Reader& reader,
                                  const std::map<std::size_t, bool>& came) const {
        std::set<std::string_view> begun;
        std::map<std::string_view, std::size_t> unread;
        for (std::size_t message = 0; message < journal_.size(); ++message) {
            const Publication& each = journal_[message];
            if (came.contains(message)) {
                if (!each.retain) continue;
                begun.insert(each.topic);
                unread.erase(each.topic);
            } else if (each.acknowledged) {
                if (each.sent > reader.subscribed_at() ||
                    (each.retain && begun.contains(each.topic)))
                    return "not delivered live: " + describe(journal_, message);
                if (each.retain) unread[each.topic] = message;
            }
        }
        if (unread.empty()) return "";
        return "neither replayed nor live: " + describe(journal_, unread.begin()->second);
    }

    void count(const Reader& reader) {
        if (reader.connections() > 1) return;
        std::set<std::string_view> topics;
        for (const Receipt& each : reader.receipts()) {
            const Publication& sent = journal_[each.message];
            if (sent.retain && topics.insert(sent.topic).second)
                ++stage_.counts[each.retained ? Count::ReplayedBeforeLive : Count::LiveNotReplayed];
        }
    }

    [[nodiscard]] bool settled() const {
        return writer_.idle() && std::ranges::all_of(readers_, &Reader::settled);
    }
    [[nodiscard]] QoS any_qos() { return static_cast<QoS>(random_.below(3)); }

    const Epilogue& world_;
    Stage& stage_;
    Events& events_;
    Random random_;
    const uint32_t topics_;
    const QoS qos_;  // of all retained writes, so that they keep their order
    const Event event_;
    bool disturbed_ = false;
    bool held_up_ = false;  // for so long that live messages no longer wait
    Journal journal_;
    Writer writer_;
    std::deque<Reader> readers_;
};

}  // namespace

void check_replay(const Epilogue& world, Events& events) {
    ReplayStory(world, events).run();
}

}  // namespace quorate::sim::whole
