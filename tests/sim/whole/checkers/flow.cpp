#include "tests/sim/whole/checkers/flow.h"

#include <set>
#include <string>

#include <fmt/format.h>

#include "cluster/topics/destination.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

class FlowStories {
  public:
    static constexpr uint32_t kLimit = 600;  // with room for the window of a guest above its half

    explicit FlowStories(const Epilogue& world)
        : world_(world),
          random_(world.stage.random("flow")),
          crashes_(world.stage.plan.flow_mistake == FlowMistake::None && random_.chance(1, 2)),
          writer_(world.stage, world.lines, "flow-writer") {}

    void run() {
        writer_.allow_mqtt3();
        writer_.connect(any_node(), 0);
        outrun_subscribers();
        world_.stage.budgets_enforced = true;
        if (!world_.stage.broken()) exceed_budgets();
        world_.stage.budgets_enforced = false;
        if (!world_.stage.broken()) hang_in_group();
        writer_.leave();
        (void)world_.until([this] { return writer_.idle(); });
    }

  private:
    static constexpr uint32_t kLasting_s = 3600;
    static constexpr Micros kReturn_us = 5'000'000;  // for an evicted guest to connect again
    static constexpr std::size_t kSlowStep = 16;     // messages in a tick

    void outrun_subscribers() {
        Guest slow(world_.stage, world_.lines, "small-slow");
        Guest hung(world_.stage, world_.lines, "small-hung");
        if (!begin(slow, "$flow") || !begin(hung, "$flow")) return;
        slow.set_acknowledging(false);
        hung.set_acknowledging(false);
        std::size_t answered = 0;
        // A new leader does not pace before it has seen progress, and this queue is small.
        const ShardId shard = shard_of("small-slow", world_.stage.plan.shards);
        const void* const first_leader = world_.leader(shard);
        bool leader_changed = false;
        const auto slowly = [&](const std::function<bool()>& goal) {
            return world_.until([&] {
                for (std::size_t i = 0; i < kSlowStep && answered < slow.heard().size();
                     ++answered) {
                    const Guest::Heard& next = slow.heard()[answered];
                    if (next.connection != slow.connections()) continue;
                    slow.acknowledge(next.id);
                    ++i;
                }
                leader_changed = leader_changed || world_.leader(shard) != first_leader;
                return goal();
            });
        };
        // A subscriber paces once it has shown progress.
        write("$flow", kLimit / 3);
        if (!slowly([&] { return slow.heard().size() >= kLimit / 8 && writer_.idle(); })) return;
        write("$flow", 3 * kLimit);
        // Around the eviction of the hung one.
        const uint64_t crash_at = kLimit + random_.below(kLimit / 2);
        if (!slowly([&] { return writer_.granted() >= crash_at; })) return;
        crash(random_.chance(1, 2) ? "small-hung" : "small-slow");
        if (!slowly([this] { return writer_.idle(); })) return;
        const Micros back_by = world_.stage.now() + kReturn_us;
        if (!slowly([&] { return hung.connections() > 1 || world_.stage.now() > back_by; })) return;
        // The slow one may have been evicted last.
        if (!slowly([&, by = world_.stage.now() + kTick_us] {
                return world_.stage.now() > by && slow.idle();
            }))
            return;

        if (hung.connections() > 1) ++world_.stage.counts[Count::Evicted];
        if (hung.connections() == 1)
            violate("a hung subscriber's queue is full and it stays connected");
        if (!crashes_ && !leader_changed && slow.connections() > 1)
            violate("a subscriber that makes progress was evicted");
        finish(slow, "$flow");
        finish(hung, "$flow");
    }

    void exceed_budgets() {
        Guest bystander(world_.stage, world_.lines, "flow-bystander");
        if (!begin(bystander, "$aside")) return;
        bystander.leave();
        if (!world_.until([&] { return bystander.idle(); })) return;
        write("$aside", 20);
        if (!world_.until([&] { return writer_.idle(); })) return;
        Guest away(world_.stage, world_.lines, "flow-away");
        if (!begin(away, "$budget")) return;
        away.leave();
        if (!world_.until([&] { return away.idle(); })) return;
        first_ = written_ + 1;
        const uint64_t back_at = writer_.granted() + 2000 + random_.below(1000);
        write("$budget", 3000);
        if (!world_.until([&] { return writer_.granted() + 500 >= back_at; })) return;
        crash("flow-away");
        if (!world_.until([&] { return writer_.granted() >= back_at; })) return;
        away.connect(any_node(), kLasting_s);
        if (!world_.until([&] { return writer_.idle() && away.idle(); })) return;
        finish(away, "$budget");
        if (away.told_dropped() > 0) ++world_.stage.counts[Count::Trimmed];
        first_ = written_ + 1;
        finish(bystander, "$aside");
        if (!world_.stage.broken() && bystander.heard().size() <= 20)
            world_.stage.violate("G17: a small queue has paid for a large one");
    }

    void hang_in_group() {
        Guest hung(world_.stage, world_.lines, "guest-hung");
        if (!begin(hung, "$share/guests/$jobs")) return;
        hung.set_acknowledging(false);
        write("$jobs", kLimit);
        crash("guest-hung");
        if (!world_.until([&] { return writer_.idle(); })) return;
        first_ = written_ + 1;
        finish(hung, "$jobs");
        if (hung.heard().size() >= kLimit)
            world_.stage.violate("G17: a group ignores the queue rule of its member");
    }

    [[nodiscard]] bool begin(Guest& reader, const std::string& topic) {
        reader.connect(any_node(), kLasting_s);
        reader.subscribe(topic);
        return world_.until([&] { return reader.idle(); });
    }

    // The reader takes all that is left, is judged, and ends its session.
    void finish(Guest& reader, const std::string& topic) {
        if (world_.stage.broken()) return;
        reader.vanish();
        reader.set_acknowledging(true);
        reader.connect(any_node(), kLasting_s);
        const std::string last = fmt::format("last {}", ++marks_);
        if (!world_.until([&] { return reader.idle(); })) return;
        writer_.publish(topic, last, kLasting_s);
        // A long queue may take longer than one wait allows.
        while (reader.heard(last) == nullptr) {
            if (!world_.until(
                    [&, before = reader.heard().size()] { return reader.heard().size() > before; }))
                return;
        }
        std::set<std::string> heard;
        for (const Guest::Heard& each : reader.heard())
            heard.insert(each.payload);
        uint64_t missing = 0;
        for (uint32_t number = first_; number <= written_; ++number)
            missing += heard.contains(std::to_string(number)) ? 0U : 1U;
        if (missing > reader.told_dropped()) {
            violate(fmt::format("{} acknowledged messages are missing, and CONNACK told of {}",
                                missing, reader.told_dropped()));
        }
        reader.vanish();
        reader.connect(any_node(), 0);
        if (!world_.until([&] { return reader.idle() && writer_.idle(); })) return;
        reader.leave();
        (void)world_.until([&] { return reader.idle(); });
    }

    void write(const std::string& topic, uint32_t count) {
        for (uint32_t i = 0; i < count; ++i)
            writer_.publish(topic, std::to_string(++written_), kLasting_s);
    }

    void crash(std::string_view client) {
        if (crashes_) (void)world_.disturb(shard_of(client, world_.stage.plan.shards));
    }

    void violate(const std::string& what) { world_.stage.violate("G11: " + what); }

    [[nodiscard]] uint32_t any_node() {
        return static_cast<uint32_t>(random_.below(world_.stage.plan.nodes));
    }

    const Epilogue& world_;
    Random random_;
    const bool crashes_;
    Guest writer_;
    uint32_t first_ = 1;  // of this story's messages
    uint32_t written_ = 0;
    uint32_t marks_ = 0;
};

}  // namespace

std::shared_ptr<const broker::QueueRules> flow_rules(const Plan& plan) {
    if (!plan.flow) return nullptr;
    broker::QueueRule rule;
    rule.client_ids = {"small-*"};
    const bool drops = plan.flow_mistake == FlowMistake::DropsWhileConnected;
    rule.limits = {FlowStories::kLimit, uint64_t{1} << 30U,
                   drops ? cluster::QueuePolicy::DropOldest : cluster::QueuePolicy::Pace};
    const broker::QueueRule guests{
        {}, {}, {"guest-*"}, {40, uint64_t{1} << 30U, cluster::QueuePolicy::DropOldest}};
    return std::make_shared<const broker::QueueRules>(std::vector{rule, guests});
}

void check_flow(const Epilogue& world) {
    FlowStories(world).run();
}

}  // namespace quorate::sim::whole
