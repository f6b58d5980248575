#include "tests/sim/whole/checkers/expiry.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

constexpr const char* kAway = "away";
constexpr const char* kTopic = "e/1";
constexpr const char* kWill = "$will";  // which the "#" of other clients does not match
constexpr uint32_t kSession_s = 15;
constexpr uint32_t kShort_s = 2;
constexpr uint32_t kLong_s = 60;
// What clocks and the way to the client make of it.
constexpr Micros kMargin_us = kSecond_us;
constexpr Micros kDrift_us = 100'000;
constexpr Micros kWithoutLeader_us = 5 * kSecond_us;

class Play {
  public:
    explicit Play(const Epilogue& world)
        : world_(world),
          random_(world.stage.random("expiry")),
          away_(world.stage, world.lines, kAway),
          writer_(world.stage, world.lines, "writer") {}

    void run() {
        if (!prepare()) return;
        const bool delayed = world_.stage.now() + kDrift_us < left_ + kShort_s * kSecond_us;
        const bool disturbed =
            random_.chance(2, 3) && world_.disturb(shard_of(kAway, world_.stage.plan.shards));
        if (delayed && disturbed) ++world_.stage.counts[Count::WillDelayFailedOver];
        if (!pass(kShort_s * kSecond_us + kWithoutLeader_us)) return;
        if (!connect(away_, kSession_s) || !pass(kMargin_us)) return;
        judge_return(world_.stage.now() - left_);
        judge_will();
        away_.leave();
        if (!done(away_) || !pass(kSession_s * kSecond_us + kMargin_us)) return;
        if (!connect(away_, 0)) return;
        if (away_.session_present()) violate("a session is there long after it had to end");
        away_.leave();
        writer_.leave();
        (void)(done(away_) && done(writer_));
    }

  private:
    // Somebody who has subscribed is away, and two messages wait for him.
    [[nodiscard]] bool prepare() {
        writer_.subscribe(kWill);
        if (!connect(writer_, kLong_s)) return false;
        if (!connect(away_, kSession_s, Guest::Will{kWill, kWill, kShort_s})) return false;
        away_.subscribe(kTopic);
        if (!done(away_)) return false;
        away_.vanish();
        left_ = world_.stage.now();
        // What is sent to a connection that is not known to be lost is in flight, and does not
        // expire.
        if (!pass(kMargin_us / 2)) return false;
        for (const uint32_t expiry_s : {kShort_s, kLong_s}) {
            const MessageNo message =
                world_.ledger.publish(world_.stage.plan.clients, 0, kTopic, mqtt::QoS::AtLeastOnce);
            (expiry_s == kShort_s ? short_ : long_) = Ledger::payload_of(message);
            writer_.publish(kTopic, Ledger::payload_of(message), expiry_s);
            if (!done(writer_)) return false;
        }
        return true;
    }
    void judge_return(Micros after) {
        // It took too long to say anything.
        if (after + kMargin_us > kSession_s * kSecond_us) return;
        ++world_.stage.counts[Count::Expired];
        if (!away_.session_present()) return violate("a session ended early");
        if (away_.heard(long_) == nullptr) violate("a message expired early");
        if (away_.heard(short_) != nullptr) violate("a message came too late");
    }
    void judge_will() {
        const Guest::Heard* will = writer_.heard(kWill);
        if (will == nullptr) return violate("a will has not come long after its delay");
        if (will->at + kDrift_us < left_ + kShort_s * kSecond_us) violate("a will came early");
    }
    [[nodiscard]] bool connect(Guest& guest, uint32_t expiry_s,
                               std::optional<Guest::Will> will = {}) {
        guest.connect(static_cast<uint32_t>(random_.below(world_.stage.plan.nodes)), expiry_s,
                      std::move(will));
        return done(guest);
    }
    [[nodiscard]] bool done(const Guest& guest) {
        return world_.until([&guest] { return guest.idle(); });
    }
    [[nodiscard]] bool pass(Micros time) {
        const Micros end = world_.stage.now() + time;
        return world_.until([this, end] { return world_.stage.now() >= end; });
    }
    void violate(const char* what) { world_.stage.violate(fmt::format("M8: {}", what)); }

    const Epilogue& world_;
    Random random_;
    Guest away_;
    Guest writer_;
    Micros left_ = 0;
    std::string short_;
    std::string long_;
};

}  // namespace

void check_expiry(const Epilogue& world) {
    Play(world).run();
}

}  // namespace quorate::sim::whole
