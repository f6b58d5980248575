#include "tests/sim/whole/scale/survey.h"

#include <algorithm>
#include <bit>
#include <functional>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

constexpr Micros kRound_us = kSecond_us / 2;  // in which every client acts once
constexpr uint32_t kPublishRounds = 4;  // whole seconds: the period of the leaders' announcements
constexpr Micros kFallAsleep_us = 5 * kSecond_us;
constexpr Micros kIdleSpan_us = 2 * kSecond_us;  // a multiple of the heartbeat and lease periods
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
        result_.idle = fleet_.measure([this] { fleet_.pass(kIdleSpan_us); });
        if (progress_) progress_(result_);
        for (const auto step : {&Surveyor::durable, &Surveyor::clean, &Surveyor::fail_over}) {
            if (!fleet_.stage().broken()) (this->*step)();
        }
        result_.failure = fleet_.stage().violation();
        return std::move(result_);
    }

  private:
    using Act = std::function<void(Guest& guest, uint32_t number)>;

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
        guests_.front()->subscribe("all/#", mqtt::RetainHandling::DoNotSend);
        settle("the collector's SUBACK");
        publish("the same to one subscriber", [](Guest& guest, uint32_t number) {
            guest.publish(fmt::format("all/{}", number), "x", kDurable_s);
        });
        subscribe("subscription to a topic", "state", mqtt::RetainHandling::Send);
        subscribe("the same with a wildcard", "+", mqtt::RetainHandling::DoNotSend);
        subscribe("and with retained messages", "#", mqtt::RetainHandling::Send);
    }

    void fail_over() {
        guests_.clear();
        fleet_.kill_leader_of(cluster::kMetaGroup);
        result_.failover_us = fleet_.pass_until("the failover", [this] { return fleet_.serves(); });
    }

    // Replaces the clients with new ones, each subscribed to a topic of its own.
    void connect(const char* kind, uint32_t expiry_s) {
        for (const auto& guest : guests_)
            guest->leave();
        settle("DISCONNECT");
        guests_.clear();
        for (uint32_t i = 0; i < size_.clients; ++i) {
            const std::string name = fmt::format("{}/{}", kind, i);
            guests_.push_back(std::make_unique<Guest>(fleet_.stage(), fleet_.lines(), name));
            guests_.back()->connect(static_cast<uint32_t>(random_.below(size_.nodes)), expiry_s);
            guests_.back()->subscribe(name);
        }
        settle("CONNACK and SUBACK");
    }

    [[nodiscard]] std::string partner(const char* kind, uint32_t number) const {
        return fmt::format("{}/{}", kind, (number + 1) % size_.clients);
    }

    void publish(const char* name, const Act& act) {
        const std::size_t owed = delivered() + std::size_t{size_.clients} * (1 + kPublishRounds);
        play(size_.clients, kRound_us, act);  // wakes the shards
        record(name, size_.clients * kPublishRounds, kRound_us * kPublishRounds, act);
        fleet_.pass_until(name, [this, owed] { return delivered() == owed; });
    }

    void subscribe(const char* name, const char* last_level, mqtt::RetainHandling handling) {
        fleet_.pass(kFallAsleep_us);
        record(name, kSubscriptions, kIdleSpan_us, [=](Guest& guest, uint32_t number) {
            guest.subscribe(fmt::format("device/{}/{}", number, last_level), handling);
        });
        settle(name);
    }

    void record(const char* name, uint32_t acts, Micros span, const Act& act) {
        const LinkRates rates = fleet_.measure([&] { play(acts, span, act); });
        const double per_second =
            static_cast<double>(acts * kSecond_us) / static_cast<double>(span);
        result_.loads.push_back({name, rates.per_operation(result_.idle, per_second)});
        if (progress_) progress_(result_);
    }

    // The clients take turns, at even intervals.
    void play(uint32_t acts, Micros span, const Act& act) {
        for (uint32_t i = 0; i < acts; ++i) {
            act(*guests_[i % size_.clients], i % size_.clients);
            fleet_.pass(span / acts);
        }
    }

    void settle(const char* what) {
        fleet_.pass_until(what, [this] {
            return std::ranges::all_of(guests_, [](const auto& guest) { return guest->idle(); });
        });
    }

    [[nodiscard]] std::size_t delivered() const {
        std::size_t count = 0;
        for (const auto& guest : guests_)
            count += guest->heard().size();
        return count;
    }

    const SurveySize size_;
    const SurveyProgress progress_;
    Fleet fleet_;
    Random random_;
    std::vector<std::unique_ptr<Guest>> guests_;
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
