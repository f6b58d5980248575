#include "tests/sim/bacnet/site_simulation.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "broker/connector/bacnet/gateway.h"
#include "tests/sim/bacnet/model_device.h"
#include "tests/unit/connector_gateway/fake_broker.h"

namespace quorate::sim {
namespace {

using namespace std::chrono_literals;
using namespace bacnet;
namespace connector = broker::connector;

constexpr uint32_t kDirect = 4;
constexpr uint32_t kAnswering = 7;
constexpr uint32_t kSiteDevices = 12;
constexpr uint32_t kWithSilentObject = 3;
constexpr uint32_t kStranger = 31;  // takes the address of device 0
constexpr Milliseconds kFaultsEnd = 60s;
constexpr Milliseconds kSettled = 110s;
constexpr Milliseconds kSiteEnd = 125s;
constexpr Milliseconds kMaxAge = 5s;

// The number that follows `key` in a payload.
uint64_t number_after(const std::string& payload, const std::string& key) {
    return std::stoull(payload.substr(payload.find(key) + key.size()));
}

class SiteWorld final : public Link {
  public:
    SiteWorld(uint64_t seed, bool reuses_ids)
        : random_(seed),
          reuses_ids_(reuses_ids),
          fixed_port_(seed % 2 == 0),
          stalls_(seed % 6 == 3),
          ids_(fixed_port_, seed) {
        site_.table = {"site", {}, false, true, true};
        site_.every = seed % 3 == 0 ? 150ms : 1s;
        site_.timeout = 1s;
        for (uint32_t number = 0; number < kSiteDevices; ++number)
            add_device(number);
        for (std::size_t point = 0; point < site_.points.size(); ++point)
            reading_topics_[point] = site_.table.reading_topic(point);
    }

    SiteOutcome run();

    std::optional<Result<Endpoint>> address_of(std::size_t device) override {
        return Result<Endpoint>(Endpoint{1, site_.devices[device].port});
    }
    bool take_id(Milliseconds now, Milliseconds timeout, Transaction& transaction) override {
        if (!reuses_ids_) return ids_.take(now, timeout, transaction);
        transaction.invoke_id = static_cast<uint8_t>(random_.below(4));
        return true;
    }
    void settle_id(Milliseconds now, const Transaction& transaction, bool read) override {
        if (!reuses_ids_) ids_.settle(now, transaction, read);
    }
    Status send(const Transaction& transaction, std::string_view datagram,
                Milliseconds /*send_by*/) override;

  private:
    struct Command {
        uint32_t device = 0;
        Milliseconds at{0};
        bool fenced = false;
        bool sent = false;
        bool executed = false;
    };

    [[nodiscard]] Now now() const { return {now_, now_}; }
    [[nodiscard]] bool stalled() const { return stalls_ && now_ > 70s && now_ < 95s; }
    [[nodiscard]] Milliseconds age_max() const { return 2 * site_.every + 4 * site_.timeout + 2s; }
    [[nodiscard]] bool fault(uint64_t percent) {
        return now_ < kFaultsEnd && random_.chance(percent, 100);
    }
    [[nodiscard]] Milliseconds up_to(Milliseconds limit) {
        return 1ms + Milliseconds(random_.below(static_cast<uint64_t>(limit.count())));
    }
    void after(Milliseconds delay, std::function<void()> event) {
        events_.emplace(now_ + delay, std::move(event));
    }
    void expect(bool holds, const char* violation) {
        if (!holds) outcome_.violations.insert(violation);
    }

    void add_device(uint32_t number);
    void restart();
    void disturb();
    void send_command();
    void serve_broker();
    // Its delay.
    Milliseconds deliver(Datagram answer);
    void check_reading(std::size_t point, const std::string& payload);
    void check_result(const std::string& payload);
    void check_pace();
    void check_ages();

    Random random_;
    const bool reuses_ids_;
    const bool fixed_port_;
    const bool stalls_;
    InvokeIds ids_;
    Site site_;
    std::vector<ModelDevice> devices_;
    std::vector<Milliseconds> off_until_;
    Milliseconds reassigned_at_{0};
    // Times of the stranger's answers that the manual names as a limit of ReadProperty.
    std::set<uint64_t> within_round_;
    connector::gateway::FakeBroker broker_;
    std::optional<Gateway> gateway_;
    uint64_t attachment_ = 0;
    Milliseconds now_{1};
    std::multimap<Milliseconds, std::function<void()>> events_;
    std::map<uint64_t, Command> commands_;         // by value, which is also the packet ID
    std::map<std::size_t, Milliseconds> good_at_;  // by point
    std::set<std::size_t> overdue_;                // points
    std::vector<uint64_t> withheld_;               // tokens of publishes
    Milliseconds line_busy_until_{0};              // of the routed network
    std::map<std::size_t, std::string> reading_topics_;
    SiteOutcome outcome_;
};

void SiteWorld::add_device(uint32_t number) {
    Device& device = site_.devices.emplace_back(Device{std::to_string(number), "host"});
    device.port = static_cast<uint16_t>(std::min(number, kDirect));
    if (number >= kDirect) device.route = {2001, to_big_endian(number, 1)};
    device.instance = number;
    std::vector<uint32_t> objects{0, 1, ModelDevice::kMissingObject, 2};
    if (number == kWithSilentObject) objects.push_back(ModelDevice::kSilentObject);
    for (const uint32_t object : objects) {
        device.points.push_back(site_.points.size());
        site_.points.push_back({{{ObjectType::PositiveIntegerValue, object}},
                                WriteRule{{kMaxAge}, DataType::Unsigned}});
        site_.table.points.push_back(
            {device.name + "/" + std::to_string(object), 0, kMaxAge, number});
    }
    devices_.push_back({number, device.route, number == 0 || random_.chance(2, 3),
                        random_.chance(1, 2) ? 1476U : 80U});
    off_until_.push_back(number < kAnswering ? 0ms : connector::gateway::kNever);
}

void SiteWorld::restart() {
    ++attachment_;
    good_at_.clear();  // the will says so
    broker_.fences.clear();
    broker_.acknowledged.clear();
    gateway_.emplace(broker_.parts(), site_, *this, random_.next());
}

void SiteWorld::disturb() {
    devices_[0].instance = 0;
    if (now_ >= kFaultsEnd) return;
    if (fault(15)) restart();
    if (fault(50)) off_until_[random_.below(kAnswering)] = now_ + up_to(6s);
    if (fault(15)) {
        devices_[0].instance = kStranger;
        reassigned_at_ = now_;
    }
    after(up_to(8s), [this] { disturb(); });
}

void SiteWorld::send_command() {
    // Their checks would keep the points fresh.
    if (stalled()) return after(1s, [this] { send_command(); });
    const uint64_t value = commands_.size() + 1;
    const auto device = static_cast<uint32_t>(random_.below(kAnswering));
    commands_[value] = {device, now_};
    const std::string text = std::to_string(value);
    gateway_->on_event(now(), broker_.command(now(), "site/" + std::to_string(device) + "/0/set",
                                              R"({"value":)" + text + R"(,"id":)" + text + "}"));
    if (now_ < kSiteEnd - 2 * kMaxAge)
        after(up_to(now_ < kFaultsEnd ? 200ms : 2000ms), [this] { send_command(); });
}

Status SiteWorld::send(const Transaction& transaction, std::string_view datagram,
                       Milliseconds /*send_by*/) {
    if (fault(1)) return Error{ErrorCode::Io, "cannot send"};
    const std::size_t number = transaction.route.network == 0
                                   ? transaction.to.port
                                   : from_big_endian(transaction.route.mac);
    const SentRequest sent = parse_bacnet_request(datagram);
    const ModelDevice& device = devices_[number];
    const bool arrives = now_ >= off_until_[number] && !fault(5);
    if (const auto value = decode_number(sent.request.value, DataType::Unsigned)) {
        Command& command = commands_.at(*value);
        expect(!std::exchange(command.sent, true), "a write is sent twice");
        expect(command.fenced, "a write is sent before its fence");
        expect(now_ - command.at <= kMaxAge, "a write is sent too late");
        expect(command.device == number && sent.request.references[0].object.instance == 0 &&
                   (device.instance == number || now_ - reassigned_at_ < 2s),
               "a write goes to the wrong place");
        command.executed = arrives && *value % ModelDevice::kRefusedValue != 0;
    }
    if (device.instance == kStranger && sent.request.service == Service::ReadProperty &&
        now_ - reassigned_at_ < 2s)
        within_round_.insert(static_cast<uint64_t>(now_.count()));
    Milliseconds busy = 400ms;
    if (auto answer = arrives ? device.answer(sent, now_.count()) : std::nullopt)
        busy = deliver({transaction.to, transaction.socket, std::move(*answer)});
    if (number >= kDirect) {
        expect(now_ >= std::exchange(line_busy_until_, now_ + busy) || now_ < kSettled,
               "two requests are on the routed network");
    }
    return {};
}

Milliseconds SiteWorld::deliver(Datagram answer) {
    if (fault(5)) return 0ms;
    if (fault(3)) answer.bytes.resize(random_.below(answer.bytes.size()));
    const auto arrive = [this, answer] { gateway_->on_datagram(now(), answer); };
    const Milliseconds delay = up_to(fault(5) ? 30'000ms : 20ms);
    after(delay, arrive);
    while (fault(50))
        after(up_to(fault(50) ? 50'000ms : 100ms), arrive);
    return delay;
}

void SiteWorld::serve_broker() {
    if (!broker_.fences.empty()) {
        const uint64_t token = std::exchange(broker_.fences, {}).back();
        after(up_to(fault(2) ? 6000ms : 10ms),
              [this, token, of = attachment_, covered = broker_.acknowledged.size()] {
                  if (of != attachment_) return;
                  for (std::size_t i = 0; i < covered; ++i)
                      commands_.at(broker_.acknowledged[i]).fenced = true;
                  gateway_->on_event(now(), connector::Fenced{token});
              });
    }
    if (broker_.unanswered.empty() && (stalled() || withheld_.empty())) return;
    withheld_.insert(withheld_.end(), broker_.unanswered.begin(), broker_.unanswered.end());
    broker_.unanswered.clear();
    if (!stalled()) {
        for (const uint64_t token : std::exchange(withheld_, {}))
            gateway_->on_event(now(), connector::Published{token});
    }
    for (const auto& [point, topic] : reading_topics_) {
        for (const std::string& payload : broker_.take(topic))
            check_reading(point, payload);
    }
}

void SiteWorld::check_reading(std::size_t point, const std::string& payload) {
    const auto device = static_cast<uint32_t>(site_.table.points[point].device);
    const uint32_t object = site_.points[point].reference.object.instance;
    if (payload.find(R"("good")") == std::string::npos) {
        const bool overdue = payload.find("overdue") != std::string::npos;
        const bool paced = fixed_port_ && overdue;
        outcome_.overdue += overdue ? 1 : 0;
        if (overdue) overdue_.insert(point);
        if (now_ < kSettled) good_at_.erase(point);
        expect(now_ < kSettled || paced || device >= kAnswering ||
                   object >= ModelDevice::kMissingObject,
               "a sound point is not good");
        return;
    }
    expect(overdue_.erase(point) == 0 || payload.find(R"("gap")") != std::string::npos,
           "a reading lacks the gap flag");
    const uint64_t value = number_after(payload, R"("value":)");
    const bool excused = device == 0 && within_round_.contains(value >> 8U);
    expect((value & 0xffU) == ModelDevice::value_of(excused ? kStranger : device, object, 0),
           "a value is under the wrong point");
    const std::size_t seconds = payload.find(R"(Z",)") - 6;  // of 00:MM:SS.mmm
    const auto field = [&payload](std::size_t at) { return std::stoll(payload.substr(at, 3)); };
    const Milliseconds time(field(seconds - 3) * 60'000 + field(seconds) * 1000 +
                            field(seconds + 3));
    expect(time - Milliseconds(value >> 8U) <= site_.timeout, "an old value is good");
    expect(now_ - time <= age_max(), "a value is good when it is old");
    good_at_[point] = now_;
}

void SiteWorld::check_result(const std::string& payload) {
    const uint64_t id = number_after(payload, R"("id":)");
    const Command& command = commands_.at(id);
    const bool written = payload.starts_with(R"({"result":"written")");
    const bool unknown = payload.starts_with(R"({"result":"unknown")");
    expect(unknown || written == command.executed, "a result is wrong");
    expect(command.at < kSettled || written || id % ModelDevice::kRefusedValue == 0,
           "a command is not written");
    outcome_.written += written ? 1 : 0;
    outcome_.unknown += unknown ? 1 : 0;
}

void SiteWorld::check_pace() {
    for (const auto& [point, topic] : reading_topics_) {
        const std::size_t device = site_.table.points[point].device;
        if (device >= kAnswering ||
            site_.points[point].reference.object.instance >= ModelDevice::kMissingObject)
            continue;
        Milliseconds limit = site_.every + 200ms;
        if (device >= kDirect) limit += 700ms;
        if (device == kWithSilentObject) limit += site_.timeout;
        // A round of requests and a few writes, at the pace of a port that is short of IDs.
        if (fixed_port_) limit += 16 * InvokeIds::kPace;
        if (now_ - good_at_[point] > limit) outcome_.violations.insert(topic + " is delayed");
    }
    after(100ms, [this] { check_pace(); });
}

void SiteWorld::check_ages() {
    if (stalled()) good_at_.clear();
    for (const auto& [point, at] : good_at_)
        expect(now_ - at <= age_max(), "an old value stays good");
    if (now_ + 500ms < kSettled) after(500ms, [this] { check_ages(); });
}

SiteOutcome SiteWorld::run() {
    restart();
    disturb();
    send_command();
    check_ages();
    after(kSettled, [this] { check_pace(); });
    for (std::size_t steps = 0; now_ < kSiteEnd; ++steps) {
        Milliseconds next = now_ + gateway_->step(now());
        serve_broker();
        if (!events_.empty()) next = std::min(next, events_.begin()->first);
        now_ = std::max(now_, next);
        if (!events_.empty() && events_.begin()->first <= now_)
            events_.extract(events_.begin()).mapped()();
        if (steps == 500'000) return {{"the gateway spins"}};
    }
    for (std::size_t point = 0; point < site_.points.size(); ++point) {
        for (const std::string& payload : broker_.take(site_.table.result_topic(point)))
            check_result(payload);
    }
    return outcome_;
}

}  // namespace

SiteOutcome simulate_site(uint64_t seed, bool reuses_ids) {
    return SiteWorld(seed, reuses_ids).run();
}

}  // namespace quorate::sim
