#include "tests/sim/whole/scale/survey.h"

#include <algorithm>
#include <bit>
#include <utility>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "tests/sim/whole/scale/crowd.h"

namespace quorate::sim::whole {
namespace {

constexpr Micros kRound_us = kSecond_us / 2;  // in which every client acts once
constexpr uint32_t kPublishRounds = 4;  // whole seconds: the period of the leaders' announcements
constexpr uint32_t kDurable_s = 3600;
// Subscriptions are measured one by one, so that they do not share log entries.
constexpr uint32_t kSubscriptions = 5;

class Surveyor {
  public:
    Surveyor(const SurveySize& size, SurveyProgress progress)
        : size_(size),
          progress_(std::move(progress)),
          fleet_(size.nodes, size.shards),
          random_(fleet_.stage().random("survey")) {}

    [[nodiscard]] Survey run() {
        result_.start_us = fleet_.pass_until("the start", [this] { return fleet_.serves(); });
        fleet_.pass_until_calm();
        result_.idle = fleet_.measure([this] { fleet_.pass(Fleet::kIdleSpan_us); });
        if (progress_) progress_(result_);
        for (const auto step : {&Surveyor::durable, &Surveyor::clean, &Surveyor::fail_over}) {
            if (!fleet_.stage().broken()) (this->*step)();
        }
        result_.failure = fleet_.stage().violation();
        return std::move(result_);
    }

  private:
    using Act = Crowd::Act;

    void clean() {
        connect("clean", 0);
        publish("clean QoS 0 publish", [this](Guest& guest, uint32_t number) {
            guest.publish_qos0(partner("clean", number), "x", false);
        });
        publish("clean QoS 1 publish", [this](Guest& guest, uint32_t number) {
            guest.publish(partner("clean", number), "x", kDurable_s);
        });
    }

    void durable() {
        connect("durable", kDurable_s);
        publish("durable QoS 1 publish", [this](Guest& guest, uint32_t number) {
            guest.publish(partner("durable", number), "x", kDurable_s);
        });
        guests_.front().subscribe("all/#", mqtt::RetainHandling::DoNotSend);
        guests_.settle("the collector's SUBACK");
        publish("the same to one subscriber", [](Guest& guest, uint32_t number) {
            guest.publish(fmt::format("all/{}", number), "x", kDurable_s);
        });
        subscribe("subscription to a topic", "state", mqtt::RetainHandling::Send);
        subscribe("the same with a wildcard", "+", mqtt::RetainHandling::DoNotSend);
        subscribe("and with retained messages", "#", mqtt::RetainHandling::Send);
    }

    void fail_over() {
        guests_.vanish();
        fleet_.kill_leader_of(cluster::kMetaGroup);
        result_.failover_us = fleet_.pass_until("the failover", [this] { return fleet_.serves(); });
    }

    // Replaces the clients with new ones, each subscribed to a topic of its own.
    void connect(const char* kind, uint32_t expiry_s) {
        guests_.leave();
        for (uint32_t i = 0; i < size_.clients; ++i) {
            const std::string name = fmt::format("{}/{}", kind, i);
            const auto node = static_cast<uint32_t>(random_.below(size_.nodes));
            guests_.add(name, node, expiry_s).subscribe(name);
        }
        guests_.settle("CONNACK and SUBACK");
    }

    [[nodiscard]] std::string partner(const char* kind, uint32_t number) const {
        return fmt::format("{}/{}", kind, (number + 1) % size_.clients);
    }

    void publish(const char* name, const Act& act) {
        const std::size_t owed =
            guests_.delivered() + std::size_t{size_.clients} * (1 + kPublishRounds);
        guests_.play(size_.clients, kRound_us, act);  // wakes the shards
        record(name, size_.clients * kPublishRounds, kRound_us * kPublishRounds, act);
        fleet_.pass_until(name, [this, owed] { return guests_.delivered() == owed; });
    }

    void subscribe(const char* name, const char* last_level, mqtt::RetainHandling handling) {
        fleet_.pass(Fleet::kFallAsleep_us);
        record(name, kSubscriptions, Fleet::kIdleSpan_us, [=](Guest& guest, uint32_t number) {
            guest.subscribe(fmt::format("device/{}/{}", number, last_level), handling);
        });
        guests_.settle(name);
    }

    void record(const char* name, uint32_t acts, Micros span, const Act& act) {
        const LinkRates rates = fleet_.measure([&] { guests_.play(acts, span, act); });
        const double per_second =
            static_cast<double>(acts * kSecond_us) / static_cast<double>(span);
        result_.loads.push_back({name, rates.per_operation(result_.idle, per_second)});
        if (progress_) progress_(result_);
    }

    const SurveySize size_;
    const SurveyProgress progress_;
    Fleet fleet_;
    Random random_;
    Crowd guests_{fleet_};
    Survey result_;
};

}  // namespace

uint32_t shards_for(uint32_t nodes) {
    return std::clamp(std::bit_ceil(6 * nodes), 64U, 512U);
}

Survey survey(const SurveySize& size, const SurveyProgress& progress) {
    return Surveyor(size, progress).run();
}

}  // namespace quorate::sim::whole
