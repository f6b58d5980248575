// Declared queues, commands and delayed messages on three nodes that crash, pause and lose their
// links, with clean workers and devices that come and go (G18 to G20).
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "cluster/meta/queue_table.h"
#include "cluster/mutants.h"
#include "proto/mqtt/envelope.h"
#include "proto/mqtt/properties.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

class WaitingScenario {
  public:
    // `full`: the queue is so small that it is mostly full, and some of its jobs are delayed.
    explicit WaitingScenario(uint64_t seed, bool full = false)
        : nodes_(plan_of(seed)), full_(full) {
        for (uint32_t i = 0; i < 3; ++i)
            senders_.emplace_back(stage_, nodes_.lines(), fmt::format("sender-{}", i));
        for (uint32_t i = 0; i < kDevices; ++i)
            devices_.emplace_back(stage_, nodes_.lines(), fmt::format("device-{}", i));
        cluster::QueueRecord queue{"jobs", "jobs/#"};
        queue.settings.deliveries_max = 3;
        if (full) queue.settings.limits.messages_max = 2;
        const std::string key = queue.key();
        const std::string text = queue.text();
        const uint32_t leader = nodes_.leader(cluster::kMetaGroup);
        std::string command;
        cluster::encode_meta_command(command, 1, cluster::ChangeUsers{{{key, text}}});
        nodes_.site(leader).process()->propose_to_meta(command);
        nodes_.site(leader).process()->put_rules("all", "rules: [{allow: command}, {allow: all}]",
                                                 [] {});
        nodes_.pass(3 * kSecond_us);
        reader_.connect(0, UINT32_MAX);
        for (const char* filter : {"receipts", "late/#", "$share/jobs:dead/jobs/#"})
            reader_.subscribe(filter);
        for (uint32_t i = 0; i < senders_.size(); ++i) {
            senders_[i].set_retrying(false);
            senders_[i].connect(i, 0);
        }
        REQUIRE(nodes_.pass_until([this] { return reader_.idle(); }));
    }

    // What is broken, or nothing.
    [[nodiscard]] std::string run() {
        Faults faults(stage_, nodes_.links(), nodes_.sites());
        faults.begin();
        for (uint32_t step = 0; step < 400; ++step) {
            for (std::size_t i = 0; i < senders_.size(); ++i)
                send(senders_[i], open_[i]);
            stir_device();
            // A full queue's workers are away for two seconds in every four.
            if (full_ && step / 40 % 2 == 0) {
                workers_.clear();
                seen_.clear();
            } else {
                stir_workers(random_.chance(1, 6));
            }
            nodes_.pass(kStep_us);
        }
        faults.heal();
        for (Guest& device : devices_) {
            device.vanish();
            device.connect(0, UINT32_MAX);
        }
        for (uint32_t step = 0; step < 1200 && (step < 150 || !violation().empty()); ++step) {
            stir_workers(false);
            nodes_.pass(kStep_us);
        }
        return violation();
    }

  private:
    static constexpr uint32_t kDevices = 6;
    static constexpr Micros kStep_us = 50'000;
    enum class Kind : uint8_t { Job, Poison, Command, Delayed };
    struct Sent {
        Kind kind = Kind::Job;
        Micros not_before = 0;
        std::string series{};  // of a delayed message: those of one keep their order
        bool accepted = false;
        bool once = false;  // its sender has not sent it again
    };
    // The one message that a sender waits for, and the sender's counts before it.
    struct Open {
        std::string payload;
        uint32_t granted = 0;
        uint32_t connections = 0;
    };

    static Plan plan_of(uint64_t seed) {
        Plan plan = Bystander::plan_of(seed);
        plan.limits.spread_period_ms = seed % 2 == 0 ? 1000 : 0;
        plan.crash_every_us = 8 * kSecond_us;
        plan.pause_every_us = plan.partition_every_us = 15 * kSecond_us;
        plan.pause_max_us = plan.partition_max_us = 3 * kSecond_us;
        plan.break_every_us = 3 * kSecond_us;
        return plan;
    }

    [[nodiscard]] uint32_t below(uint64_t end) { return static_cast<uint32_t>(random_.below(end)); }

    void send(Guest& sender, Open& open) {
        if (!sender.idle()) return;
        if (!open.payload.empty()) {
            sent_[open.payload].accepted = sender.granted() > open.granted;
            sent_[open.payload].once = sender.connections() == open.connections;
        }
        const Kind kind = below(100) == 0
                              ? Kind::Poison
                              : std::array{Kind::Job, Kind::Command, Kind::Delayed}[below(3)];
        open = {fmt::format("{:06}", sent_.size()), sender.granted(), sender.connections()};
        Sent& sent = sent_[open.payload] = {kind};
        if (kind == Kind::Command) {
            std::string properties;
            mqtt::PropertyWriter writer(properties);
            writer.user(mqtt::kTargetProperty, fmt::format("device-{}", below(kDevices)));
            writer.user(mqtt::kReceiptProperty, "receipts");
            writer.user(mqtt::kDeviceCommandIdProperty, open.payload);
            sender.publish("$command/stop", open.payload, below(2) == 0 ? 2 : 3600, properties);
        } else if (kind == Kind::Delayed) {
            const uint32_t delay_s = below(5);
            sent.not_before = stage_.now() + delay_s * kSecond_us;
            sent.series = fmt::format("$delayed/{}/late/{}", delay_s, &open - open_.data());
            sender.publish(sent.series, open.payload, 3600);
        } else {
            const char* const prefix = full_ && below(2) == 0 ? "$delayed/1/" : "";
            sender.publish(fmt::format("{}jobs/{}", prefix, below(8)), open.payload, 3600);
        }
    }

    // A device goes, and comes back clean, durable or with a session that soon ends.
    void stir_device() {
        const uint32_t which = below(kDevices * 4);
        if (which >= kDevices) return;
        devices_[which].vanish();
        if (below(2) == 0) devices_[which].connect(below(3), std::array{0U, 1U, 3600U}[below(3)]);
    }

    // A worker acknowledges its jobs in order, and dies of the first one that is poison.
    void stir_workers(bool replace) {
        if (workers_.empty() || (replace && below(3) == 0)) {
            Guest& worker = workers_.emplace_back(stage_, nodes_.lines(),
                                                  fmt::format("worker-{}", workers_made_++));
            worker.set_acknowledging(false);
            worker.connect(below(3), 0);
            worker.subscribe("$share/jobs/jobs/#");
            seen_.push_back(0);
        }
        Guest& worker = workers_.front();
        bool dies = replace || worker.connections() > 1;
        for (; !dies && seen_.front() < worker.heard().size(); ++seen_.front()) {
            const Guest::Heard& job = worker.heard()[seen_.front()];
            dies = sent_[job.payload].kind == Kind::Poison;
            if (dies) break;
            worker.acknowledge(job.id);
            done_.insert(job.payload);
        }
        if (!dies) return;
        workers_.pop_front();
        seen_.pop_front();
        if (replace) nodes_.pass(below(4) * kStep_us);
    }

    [[nodiscard]] std::string violation() {
        // A delivery that is sent again on a later connection has the same packet ID.
        std::map<std::string, std::set<PacketId>> copies;
        std::map<std::string, std::string> newest;
        for (const Guest::Heard& each : reader_.heard()) {
            std::string payload = each.payload;
            if (payload.starts_with('{')) {
                const auto receipt = nlohmann::json::parse(payload);
                payload = receipt["command_id"];
                const auto has = [&](const Guest& at) { return at.heard(payload) != nullptr; };
                if (receipt["outcome"] == "delivered" && std::ranges::none_of(devices_, has))
                    return "G19: no device has the delivered command " + payload;
            }
            const Sent& sent = sent_[payload];
            const bool first = copies[payload].empty();
            copies[payload].insert(each.id);
            if (each.at < sent.not_before) return "G20: early: " + payload;
            if (sent.series.empty() || !first || !sent.accepted || !sent.once) continue;
            if (std::exchange(newest[sent.series], payload) > payload)
                return "G20: out of order: " + payload;
        }
        for (const auto& [payload, sent] : sent_) {
            const std::size_t count = copies[payload].size();
            const char* const rule = sent.kind == Kind::Command ? "G19" : "G20";
            if (sent.kind <= Kind::Poison) {
                if (sent.accepted && count == 0 && !done_.contains(payload))
                    return "G18: neither done nor a dead letter: " + payload;
            } else if ((sent.accepted && count == 0) || (sent.once && count > 1)) {
                return fmt::format("{}: {} arrived {} times", rule, payload, count);
            }
        }
        const auto refused = [](const auto& each) {
            return each.second.kind == Kind::Job && !each.second.accepted;
        };
        if (full_ && std::ranges::count_if(sent_, refused) < 5) return "the queue was never full";
        const auto accepted = [](const auto& each) { return each.second.accepted; };
        return std::ranges::count_if(sent_, accepted) < 20 ? "too little was accepted" : "";
    }

    Bystander nodes_;
    bool full_;
    Stage& stage_ = nodes_.stage();
    Random random_ = stage_.random("waiting");
    Guest reader_{stage_, nodes_.lines(), "reader"};
    std::deque<Guest> senders_;
    std::array<Open, 3> open_;
    std::deque<Guest> devices_;
    std::deque<Guest> workers_;
    std::deque<std::size_t> seen_;  // of each worker's jobs
    uint32_t workers_made_ = 0;
    std::map<std::string, Sent> sent_;
    std::set<std::string> done_;
};

TEST_CASE("Jobs, commands and delayed messages keep their guarantees through faults",
          "[G18][G19][G20][R-17][R-18][R-19]") {
    for (uint64_t seed = 1; seed <= test::rounds(6); ++seed) {
        INFO("seed " << seed);
        const std::string violation = WaitingScenario(seed).run();
        INFO(violation);
        CHECK(violation.empty());
    }
}

TEST_CASE("A queue that is full and often has no worker keeps every job through faults",
          "[G1][G18][R-21]") {
    for (uint64_t seed = 1; seed <= test::rounds(4); ++seed) {
        INFO("seed " << seed);
        const std::string violation = WaitingScenario(seed, true).run();
        INFO(violation);
        CHECK(violation.empty());
    }
}

MUTANT_CASE("The checks of waiting messages catch their mutants") {
    using enum cluster::RuleMutant;
    for (const auto& [mutant, rule] : {std::pair{AttemptNotCounted, "G18"},
                                       {QueueEndsWithMembers, "G18"},
                                       {NoReceiptAtEnd, "G19"},
                                       {DelayedEarly, "G20"}}) {
        cluster::rule_mutant = mutant;
        bool caught = false;
        for (uint64_t seed = 1; seed <= 10 && !caught; ++seed)
            caught = WaitingScenario(seed).run().starts_with(rule);
        cluster::rule_mutant = None;
        INFO("mutant " << static_cast<int>(mutant));
        CHECK(caught);
    }
}

}  // namespace
}  // namespace quorate::sim::whole
