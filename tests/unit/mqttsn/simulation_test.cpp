// The translator against a model client, over a network that loses, duplicates and reorders, while
// the client sleeps and forgets topic IDs and its node dies.
#include <algorithm>
#include <array>
#include <random>

#include "tests/unit/catch.h"
#include "tests/unit/mqttsn/rig.h"
#include "tests/unit/rounds.h"

namespace quorate::broker::mqttsn::test {
namespace {

constexpr int kMessages = 30;  // in each direction
constexpr LoopTime kStep{50};
constexpr uint32_t kDelayStepsMax = 8;  // well within Settings::retry
constexpr LoopTime kClientRetry{300};   // short, so that copies overtake each other
constexpr std::array<const char*, 5> kTopics{"a/0", "a/1", "a/2", "ab", "pre/defined"};

// A payload is its message's number, from which topic and QoS follow.
std::string topic_of(int number) {
    return kTopics[static_cast<std::size_t>(number) % kTopics.size()];
}
mqtt::QoS qos_of(int number) {
    return number % 3 == 0 ? mqtt::QoS::AtLeastOnce : mqtt::QoS::ExactlyOnce;
}

class Dice {
  public:
    explicit Dice(uint32_t seed) : engine_(seed) {}
    uint32_t below(uint32_t bound) { return static_cast<uint32_t>(engine_() % bound); }
    bool one_in(uint32_t bound) { return below(bound) == 0; }

  private:
    std::mt19937 engine_;
};

class LossyPath {
  public:
    void send(Dice& dice, LoopTime now, const std::string& datagram) {
        for (int copies = dice.one_in(4) ? 2 : 1; copies > 0; --copies) {
            if (dice.one_in(5)) continue;
            under_way_.emplace(now + kStep * dice.below(kDelayStepsMax), datagram);
        }
    }
    // Empty: none is due.
    std::string take(LoopTime now) {
        if (under_way_.empty() || under_way_.begin()->first > now) return {};
        return under_way_.extract(under_way_.begin()).mapped();
    }
    void clear() { under_way_.clear(); }

  private:
    std::multimap<LoopTime, std::string> under_way_;
};

// It has one request open at a time, and repeats it until it is answered.
class ModelClient {
  public:
    explicit ModelClient(Dice& dice) : dice_(dice) {}

    void step(LoopTime now) {
        if (dice_.one_in(150)) topics_.clear();
        if (now < due_) return;
        due_ = now + kClientRetry;
        if (phase_ == Phase::Active && !open_ && dice_.one_in(8)) phase_ = Phase::FallingAsleep;
        if (phase_ == Phase::Asleep) phase_ = dice_.one_in(2) ? Phase::Awake : Phase::Connecting;
        if (phase_ == Phase::Connecting)
            say({.type = Type::Connect, .number = kProtocolId, .duration = 600, .data = "c"});
        if (phase_ == Phase::FallingAsleep) say({.type = Type::Disconnect, .duration = 600});
        if (phase_ == Phase::Awake) say({.type = Type::Pingreq, .data = "c"});
        if (phase_ == Phase::Active) request();
    }

    void hear(LoopTime now, const Message& message) {
        if (message.type == Type::Disconnect || message.type == Type::Pingresp) {
            const bool sleeps = message.type == Type::Pingresp ? phase_ == Phase::Awake
                                                               : phase_ == Phase::FallingAsleep;
            if (sleeps) {
                phase_ = Phase::Asleep;
                due_ = now + LoopTime(1'500);
            } else if (message.type == Type::Disconnect && phase_ != Phase::Asleep) {
                phase_ = Phase::Connecting;
            }
        } else if (message.type == Type::Connack) {
            if (phase_ == Phase::Connecting) phase_ = Phase::Active;
        } else if (phase_ == Phase::Active || phase_ == Phase::Awake) {
            hear_exchange(message);
        }
    }

    std::deque<std::string> sent;
    std::vector<Stored> received;
    int acknowledged = 0;

  private:
    enum class Phase : uint8_t { Connecting, Active, FallingAsleep, Asleep, Awake };

    void say(const Message& message) { encode(message, sent.emplace_back()); }
    uint16_t request_id() const { return static_cast<uint16_t>(acknowledged + 1); }

    void request() {
        if (acknowledged == kMessages) return say({.type = Type::Pingreq});
        if (releasing_) return say({.type = Type::Pubrel, .message_id = request_id()});
        const std::string topic = topic_of(acknowledged);
        const TopicType type = topic == "ab"            ? TopicType::Short
                               : topic == "pre/defined" ? TopicType::Predefined
                                                        : TopicType::Normal;
        if (!open_ && type == TopicType::Normal) {
            const auto known = std::ranges::find_if(
                topics_, [&topic](const auto& each) { return each.second == topic; });
            if (known == topics_.end())
                return say({.type = Type::Register, .message_id = request_id(), .data = topic});
            topic_id_ = known->first;
        } else if (!open_) {
            topic_id_ = type == TopicType::Short ? id_of_bytes(topic) : uint16_t{7};
        }
        say({.type = Type::Publish,
             .flags = flags_of(qos_of(acknowledged), type, false, std::exchange(open_, true)),
             .topic_id = topic_id_,
             .message_id = request_id(),
             .data = std::to_string(acknowledged)});
    }

    void hear_exchange(const Message& message) {
        if (message.type == Type::Publish) return hear_publish(message);
        if (message.type == Type::Pingreq) return say({.type = Type::Pingresp});
        if (message.type == Type::Pubrel)
            return say({.type = Type::Pubcomp, .message_id = message.message_id});
        if (message.type == Type::Register) {
            topics_[message.topic_id] = message.data;
            return say({.type = Type::Regack,
                        .topic_id = message.topic_id,
                        .message_id = message.message_id});
        }
        REQUIRE(static_cast<int>(message.code) == 0);
        if (message.message_id != request_id()) return;
        due_ = {};
        if (message.type == Type::Regack) topics_[message.topic_id] = topic_of(acknowledged);
        if (message.type == Type::Pubrec) releasing_ = true;
        if (message.type != Type::Puback && message.type != Type::Pubcomp) return;
        ++acknowledged;
        open_ = releasing_ = false;
    }

    void hear_publish(const Message& message) {
        Message answer{
            .type = Type::Puback, .topic_id = message.topic_id, .message_id = message.message_id};
        std::string topic = short_name(message.topic_id);
        if (message.topic_type() == TopicType::Predefined && message.topic_id == 7)
            topic = "pre/defined";
        if (message.topic_type() == TopicType::Normal) {
            const auto known = topics_.find(message.topic_id);
            if (known == topics_.end()) {
                answer.code = ReturnCode::InvalidTopicId;
                return say(answer);
            }
            topic = known->second;
        }
        const bool qos2 = message.qos() == mqtt::QoS::ExactlyOnce;
        if (!qos2 || qos2_ids_.insert(message.message_id).second)
            received.push_back({topic, std::string(message.data), message.qos()});
        if (qos2) answer.type = Type::Pubrec;
        say(answer);
    }

    Dice& dice_;
    Phase phase_ = Phase::Connecting;
    LoopTime due_{0};
    std::map<uint16_t, std::string> topics_;
    std::set<uint16_t> qos2_ids_;
    uint16_t topic_id_ = 0;  // of the open PUBLISH
    bool open_ = false;
    bool releasing_ = false;
};

// Each at least once, with its own topic and QoS, first in order, and QoS 2 only once.
void check_stream(const std::vector<Stored>& messages) {
    int next = 0;
    for (const Stored& message : messages) {
        const int number = std::stoi(message.payload);
        REQUIRE(message.topic == topic_of(number));
        REQUIRE((message.qos == qos_of(number)));
        REQUIRE(number <= next);
        if (message.qos == mqtt::QoS::ExactlyOnce) REQUIRE(number == next);
        if (number == next) ++next;
    }
    REQUIRE(next == kMessages);
}

class Simulation {
  public:
    explicit Simulation(uint32_t seed) : dice_(seed) { rig_.random = seed * 0x9E37'79B9U; }

    void run() {
        for (int steps = 0; steps < 100'000 && !done(); ++steps)
            step();
        REQUIRE(rig_.channel_error.empty());
        REQUIRE(rig_.discarded.empty());
        REQUIRE(done());
        check_stream(rig_.shard.published);
        check_stream(client_.received);
    }
    int wake_ups = 0;
    int crashes = 0;

  private:
    bool done() const {
        return client_.acknowledged == kMessages && queued_ == kMessages &&
               rig_.shard.queue.empty();
    }

    void step() {
        if (queued_ < kMessages && dice_.one_in(20)) {
            rig_.shard.queue.push_back(
                {topic_of(queued_), std::to_string(queued_), qos_of(queued_)});
            ++queued_;
        }
        if (dice_.one_in(400)) {
            // What was under way to the dead node is lost with it.
            rig_.crash();
            up_.clear();
            ++crashes;
        }
        drive([this] { rig_.pass(kStep); });
        while (!dice_.one_in(3))
            drive([this] { rig_.commit_one(); });
        for (std::string datagram; !(datagram = up_.take(rig_.now)).empty();)
            drive([&] { rig_.receive(decode(as_bytes(datagram)).value_or(Message{})); });
        for (std::string datagram; !(datagram = down_.take(rig_.now)).empty();)
            client_.hear(rig_.now, decode(as_bytes(datagram)).value_or(Message{}));
        client_.step(rig_.now);
        for (const std::string& datagram : std::exchange(client_.sent, {}))
            up_.send(dice_, rig_.now, datagram);
    }

    // The PINGRESP of a wake-up follows all that was queued before it, and nothing follows it.
    void drive(const std::function<void()>& event) {
        const Shard& shard = rig_.shard;
        const int attaches = shard.attaches;
        event();
        if (shard.attaches != attaches) backlog_end_ = shard.first_number + shard.queue.size();
        for (; !rig_.sent.empty(); rig_.sent.pop_front()) {
            const Type type = decode(as_bytes(rig_.sent.front())).value_or(Message{}).type;
            if (type == Type::Pingresp && shard.sleep_s) {
                REQUIRE(shard.first_number >= backlog_end_);
                answered_attach_ = shard.attaches;
                ++wake_ups;
            } else if (type == Type::Publish || type == Type::Register || type == Type::Pubrel) {
                REQUIRE(shard.attaches != answered_attach_);
            }
            down_.send(dice_, rig_.now, rig_.sent.front());
        }
    }

    Dice dice_;
    Rig rig_;
    ModelClient client_{dice_};
    LossyPath up_;
    LossyPath down_;
    int queued_ = 0;
    uint64_t backlog_end_ = 0;
    int answered_attach_ = -1;
};

}  // namespace

TEST_CASE("messages survive loss, duplication, reordering, sleep and fail-over") {
    constexpr auto kSeeds = static_cast<int>(quorate::test::rounds(200));
    int wake_ups = 0;
    int crashes = 0;
    for (int seed = 1; seed <= kSeeds; ++seed) {
        CAPTURE(seed);
        Simulation simulation(static_cast<uint32_t>(seed));
        simulation.run();
        wake_ups += simulation.wake_ups;
        crashes += simulation.crashes;
    }
    CHECK(wake_ups > kSeeds);
    CHECK(crashes > kSeeds);
}

}  // namespace quorate::broker::mqttsn::test
