#include "tests/sim/whole/checkers/order.h"

#include <algorithm>
#include <memory>
#include <string>

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "tests/sim/whole/checkers/epilogue.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

// Topics begin with $, which the "#" of other clients does not match.
class OrderPlay {
  public:
    explicit OrderPlay(const Epilogue& world)
        : world_(world),
          stage_(world.stage),
          random_(world.stage.random("order")),
          durable_(world.stage, world.lines, "order-durable"),
          memory_(world.stage, world.lines, "order-memory"),
          writer_(world.stage, world.lines, "order-writer") {}

    void run() {
        durable_.connect(any_node(), kSessionExpiry_s);
        memory_.connect(any_node(), 0);
        writer_.allow_mqtt3();
        writer_.connect(any_node(), 0, Guest::Will{kStatus, "Offline", 0});
        for (Guest* reader : {&durable_, &memory_}) {
            // A replay that is still running would repeat retained messages.
            reader->subscribe("$order/#", mqtt::RetainHandling::DoNotSend);
            reader->subscribe("$stream/#", mqtt::RetainHandling::DoNotSend);
        }
        const auto idle = [this] { return durable_.idle() && memory_.idle() && writer_.idle(); };
        if (world_.until(idle) && burst() && stream()) will();
    }

  private:
    static constexpr uint32_t kSessionExpiry_s = 3600;
    static constexpr const char* kStatus = "$order/status";

    [[nodiscard]] uint32_t any_node() {
        return static_cast<uint32_t>(random_.below(stage_.plan.nodes));
    }
    void send(const std::string& topic, bool retain) {
        writer_.publish_qos0(topic, std::to_string(sent_++), retain);
    }
    [[nodiscard]] bool pass(Micros time) {
        return world_.until([this, end = stage_.now() + time] { return stage_.now() >= end; });
    }

    // Until both readers have everything, or nothing more has come for some seconds.
    [[nodiscard]] bool all_arrive(const char* fault) {
        const auto heard = [this] { return durable_.heard().size() + memory_.heard().size(); };
        std::size_t count = heard();
        Micros last = stage_.now();
        const bool waited = world_.until([&] {
            if (std::exchange(count, heard()) != count) last = stage_.now();
            return count >= 2 * sent_ || stage_.now() > last + 5 * kSecond_us;
        });
        for (const Guest* reader : {&durable_, &memory_}) {
            const auto& got = reader->heard();
            for (std::size_t at = 0; waited && at < std::max(sent_, got.size()); ++at) {
                if (at < got.size() && got[at].payload == std::to_string(at)) continue;
                stage_.violate(fmt::format("{}: a {} session gets {} in the place of {}", fault,
                                           reader == &durable_ ? "durable" : "memory",
                                           at < got.size() ? got[at].payload : "nothing", at));
                break;
            }
        }
        return !stage_.broken();
    }

    [[nodiscard]] bool burst() {
        for (uint32_t n = 0; n < 24; ++n)
            send(fmt::format("$order/{}", random_.below(6)), random_.chance(1, 4));
        return all_arrive("M12: QoS 0 across topics");
    }

    [[nodiscard]] bool stream() {
        constexpr Micros kEvery_us = 2'000;
        constexpr Micros kFor_us = kSecond_us;
        const auto running = std::make_shared<bool>(true);
        for (Micros at = 0; at < kFor_us; at += kEvery_us) {
            stage_.after(at, [this, running] {
                if (*running) send("$stream/0", random_.chance(1, 100));
            });
        }
        bool good = pass(kTick_us);
        for (uint32_t shard = 0; good && shard < stage_.plan.shards; ++shard) {
            if (world_.transfer(ShardId(shard))) ++stage_.counts[Count::TransferredUnderQos0];
        }
        good = good && pass(kFor_us);
        *running = false;
        return good && all_arrive("M13: QoS 0 through a leadership transfer");
    }

    void will() {
        writer_.vanish();
        if (random_.chance(1, 2)) (void)world_.disturb(shard_of(kStatus, stage_.plan.shards));
        const bool unrelated = stage_.plan.mistake == Mistake::WillNotAwaited;
        Guest next(stage_, world_.lines, unrelated ? "order-stranger" : "order-writer");
        next.allow_mqtt3();
        next.connect(any_node(), 0);
        next.retain(kStatus, "Online");
        const auto both = [this] {
            return durable_.heard("Online") != nullptr && durable_.heard("Offline") != nullptr;
        };
        if (world_.until(both) && durable_.heard("Online") < durable_.heard("Offline"))
            stage_.violate("M12: a will follows what its client's next connection has published");
    }

    const Epilogue& world_;
    Stage& stage_;
    Random random_;
    Guest durable_;
    Guest memory_;
    Guest writer_;
    std::size_t sent_ = 0;
};

}  // namespace

void OrderCheck::delivered(const Delivery& delivery) {
    uint64_t& newest =
        newest_[{delivery.subscriber, delivery.publisher, delivery.connection, delivery.qos}];
    if (delivery.message < newest)
        overtaken_.push_back({delivery.subscriber, delivery.message, newest});
    newest = std::max(newest, delivery.message);
}

void check_order(const Epilogue& world) {
    OrderPlay(world).run();
}

}  // namespace quorate::sim::whole
