#include "tests/sim/whole/checkers/backlog.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "tests/sim/whole/backlog/workload.h"

namespace quorate::sim::whole {
namespace {

// In the order of Event.
constexpr std::array kEventCounts = {
    Count::BacklogUndisturbed, Count::BacklogTransfers, Count::BacklogDrains,
    Count::BacklogRestarts,    Count::BacklogJoins,     Count::BacklogDecommissions,
    Count::BacklogBrokenLinks, Count::BacklogKills,     Count::BacklogPauses,
    Count::BacklogPartitions,  Count::BacklogOutages};

class BacklogStory {
  public:
    BacklogStory(const Epilogue& world, Events& events)
        : world_(world),
          stage_(world.stage),
          events_(events),
          random_(world.stage.random("backlog")),
          workload_(world.stage, world.lines) {}

    void run() {
        if (!world_.until([this] { return workload_.readers_settled(); })) return;
        if (!spread_groups()) return;
        for (uint64_t left = 1 + random_.below(3); left > 0; --left) {
            if (!play_round()) return;
        }
        const std::string stalled = serve_the_healthy();
        stage_.note("all readers are released");
        workload_.release_readers();
        // A loss also looks like a stall, so it is reported first.
        report("M14", events_.await_none([this] { return unaccounted(); }, progress()));
        report("M14", stalled);
        for (const Account& account : workload_.accounts()) {
            report("M2", account.duplicate());
            report("M3", account.disorder());
            count(account);
        }
    }

  private:
    // Otherwise they spread in the middle of a burst, if the plan lets them.
    [[nodiscard]] bool spread_groups() {
        if (stage_.plan.limits.spread_period_ms == 0 || stage_.plan.seed % 4 == 0) return true;
        for (int i = 0; i < 4; ++i) {
            workload_.write_one_to_each_group();
            if (!events_.pass(3 * kTick_us)) return false;
        }
        return true;
    }

    [[nodiscard]] bool play_round() {
        workload_.connect_devices();
        workload_.move_readers();
        if (!events_.pass(2 * kTick_us)) return false;
        workload_.write_burst();
        // What the owner holds must outlive the node that sent it.
        const bool kills_writer = workload_.piles_up_at_owner() && events_.history().empty();
        if (!await_answers(kills_writer ? 5 : one_of(random_, {20U, 60U, 100U, 100U})))
            return false;
        workload_.lose_devices();
        workload_.move_readers();
        const Event event = kills_writer ? Event::Kill : events_.draw();
        if (!lost().empty()) ++stage_.counts[kEventCounts[static_cast<std::size_t>(event)]];
        const uint32_t node = kills_writer ? workload_.node_of_writer() : draw_node(event);
        return events_.play(event, stage_.present_from(node), [this] {
            for (Account& account : workload_.accounts())
                account.checkpoint();
        });
    }

    // The event then meets publishes in flight, or only their backlog.
    [[nodiscard]] bool await_answers(uint32_t percent) {
        const std::size_t left = workload_.unfinished_publishes() * (100 - percent) / 100;
        const Micros by = stage_.now() + 3 * kSecond_us;
        while (workload_.unfinished_publishes() > left && stage_.now() < by && !stage_.broken())
            stage_.step();
        return events_.pass(random_.below(left == 0 ? 3 * kTick_us : 3'000));
    }

    [[nodiscard]] uint32_t draw_node(Event event) {
        const uint32_t leader = events_.node_leading(workload_.shard_of_first_group());
        const uint32_t reader = workload_.node_of_any_reader();
        if (event == Event::RollingRestart) return reader;
        if (event == Event::Drain && random_.chance(2, 3)) return leader;
        return one_of(random_,
                      {leader, reader, reader, workload_.node_of_writer(), events_.any_node()});
    }

    // What stalls beside stuck readers; empty: nothing.
    [[nodiscard]] std::string serve_the_healthy() {
        workload_.hurry_slow_readers();
        if (!world_.until([this] { return workload_.readers_settled(); })) return "";
        std::string what = events_.await_none([this] { return stall(); }, progress());
        if (!what.empty()) return what;
        for (const Account& account : workload_.accounts()) {
            if (account.shared() && account.has_healthy_reader() && account.stuck_slots() > 0)
                ++stage_.counts[Count::ServedBesideStuck];
        }
        // Finished entries leave the outbox a little later.
        if (!events_.pass(kSecond_us)) return "";
        const std::size_t probe = workload_.publish_as_bystander();
        what = events_.await_none([this] { return stall(); }, progress());
        return workload_.journal()[probe].acknowledged ? what : "stalled: a bystander is refused";
    }

    [[nodiscard]] std::string stall() {
        for (const Account& account : workload_.accounts()) {
            if (!account.has_healthy_reader()) continue;
            const Account::Balance balance = account.balance();
            if (balance.missing.size() > account.stuck_slots())
                return "stalled: " + account.describe_missing(balance);
        }
        return workload_.unfinished_publishes() > 0 ? "stalled: publishes are not answered" : "";
    }

    [[nodiscard]] std::string lost() {
        for (const Account& account : workload_.accounts()) {
            const Account::Balance balance = account.balance();
            if (!balance.missing.empty()) return account.describe_missing(balance);
        }
        return "";
    }

    [[nodiscard]] std::string unaccounted() {
        if (!workload_.readers_settled() || workload_.unfinished_publishes() > 0)
            return "a client is not answered";
        const uint64_t stored = events_.stored_messages();
        if (const std::string what = lost(); !what.empty())
            return (stored == 0 ? "lost: " : "never delivered: ") + what;
        if (stored > 0) return fmt::format("replicas keep {} messages that nobody gets", stored);
        return uncounted();
    }

    [[nodiscard]] std::string uncounted() {
        Drops excused;
        std::set<std::size_t> expired_qos2;
        for (const Account& account : workload_.accounts()) {
            const Account::Balance balance = account.balance();
            excused += balance.excused;
            // In its publisher's outbox, it expires once for all subscriptions.
            for (const std::size_t message : balance.expired_qos2) {
                if (!expired_qos2.insert(message).second) --excused.expired;
            }
        }
        const bool silent = stage_.plan.backlog_mistake == BacklogMistake::DropsUncounted;
        const Drops counted = silent ? Drops() : events_.counted_drops();
        // An expiring message may have ended with its member first.
        if (counted.too_large >= excused.too_large &&
            counted.session_ended >= excused.session_ended &&
            counted.expired + counted.session_ended >= excused.expired + excused.session_ended)
            return "";
        return fmt::format(
            "uncounted: the counters have {} of {} expired, {} of {} too large, {} of {} that "
            "ended with a member",
            counted.expired, excused.expired, counted.too_large, excused.too_large,
            counted.session_ended, excused.session_ended);
    }

    void count(const Account& account) {
        const auto durable = [](const Reader* reader) { return reader->options().durable; };
        Count kind = Count::AccountedMixedGroup;
        if (std::ranges::all_of(account.readers(), durable)) kind = Count::AccountedDurableGroup;
        if (std::ranges::none_of(account.readers(), durable)) kind = Count::AccountedCleanGroup;
        const Account::Balance balance = account.balance();
        stage_.counts[account.shared() ? kind : Count::AccountedPlain] += balance.delivered;
        stage_.counts[Count::AccountedExpired] += balance.excused.expired;
        stage_.counts[Count::AccountedTooLarge] += balance.excused.too_large;
        stage_.counts[Count::AccountedWithMember] += balance.excused.session_ended;
    }

    [[nodiscard]] std::function<uint64_t()> progress() const {
        return [this] { return workload_.progress(); };
    }

    void report(const char* invariant, const std::string& what) {
        if (what.empty()) return;
        stage_.violate(fmt::format("{}: {}; after {}", invariant, what, events_.history()));
    }

    const Epilogue& world_;
    Stage& stage_;
    Events& events_;
    Random random_;
    Workload workload_;
};

}  // namespace

void check_backlog(const Epilogue& world, Events& events) {
    if (events.await_whole()) BacklogStory(world, events).run();
}

}  // namespace quorate::sim::whole
