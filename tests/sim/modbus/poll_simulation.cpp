#include "tests/sim/modbus/poll_simulation.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/connector/modbus/gateway.h"
#include "broker/connector/modbus/pacer.h"
#include "broker/connector/modbus/transactions.h"
#include "proto/base/environment.h"

namespace quorate::sim {
namespace {

namespace connector = broker::connector;
namespace modbus = connector::modbus;
using modbus::Milliseconds;

constexpr Milliseconds kPollTimeout{1000};
constexpr Milliseconds kSteadyTime{120'000};

// What the gateway does with a request that a unit does not answer.
enum class Silence : uint8_t { Nothing, Exception, Closes, Hangs, AnswersLate, OtherUnit };

class PollWorld final : connector::Session, connector::Reporter {
  public:
    explicit PollWorld(uint64_t seed)
        : random_(seed), transactions_(static_cast<uint16_t>(random_.next())) {
        device_.to = "d";
        device_.every = Milliseconds(random_.chance(1, 2) ? 500 : 5000);
        silence_ = static_cast<Silence>(random_.below(6));
        warm_up_ = Milliseconds(random_.chance(1, 2) ? 500 : 0);
        const auto units = static_cast<uint8_t>(1 + random_.below(4));
        // A gateway that hung at every request for a dead unit would disturb the others.
        for (uint8_t unit = 1; unit <= units; ++unit)
            add_unit(unit, unit > 1 && random_.chance(1, 2) && silence_ != Silence::Hangs);
        gateway_.emplace(modbus::GatewayParts{device_, settings_, *this, *this}, seed);
    }

    std::set<PollViolation> run() {
        noisy_ = true;
        run_for(Milliseconds(random_.below(60'000)));
        noisy_ = false;
        run_for(3 * kSteadyTime);
        steady_ = true;
        run_for(kSteadyTime);
        steady_ = false;
        // Half of the time is left to the units that answer.
        const auto reads_min = kSteadyTime / std::max(device_.every, kPollTimeout) / 3;
        for (const auto& [place, state] : registers_) {
            check(state.good == !state.silent, PollViolation::WrongQuality);
            check(state.silent || state.steady_reads >= reads_min, PollViolation::Starved);
        }
        for (auto& [place, state] : registers_)
            state.silent = false;
        run_for(Milliseconds(30'000));
        for (const auto& [place, state] : registers_)
            check(state.good == true, PollViolation::NotRecovered);
        return violations_;
    }

  private:
    struct Register {
        bool silent = false;
        std::optional<bool> good{};  // as published
        Milliseconds read_at{0};
        int64_t steady_reads = 0;
    };

    // A register holds this number, and it is the name of its point.
    static uint16_t place_of(int unit, int address) {
        return static_cast<uint16_t>(unit * 256 + address);
    }

    void add_unit(uint8_t unit, bool dead) {
        const uint64_t count = 1 + random_.below(12);
        const uint64_t answering = random_.below(count);
        uint16_t address = 0;
        for (uint64_t i = 0; i < count; ++i) {
            address = static_cast<uint16_t>(address + (random_.chance(1, 4) ? 2 : 1));
            modbus::Point& point = device_.points.emplace_back();
            point.name = std::to_string(place_of(unit, address));
            point.unit = unit;
            point.address = address;
            registers_[place_of(unit, address)].silent =
                dead || (i != answering && random_.chance(1, 6));
        }
    }

    void check(bool holds, PollViolation violation) {
        if (!holds) violations_.insert(violation);
    }

    const connector::SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t /*packet_id*/, connector::Ack /*kind*/) override {}
    void fence(uint64_t token) override { events_.emplace_back(connector::Fenced{token}); }
    void release(uint16_t /*packet_id*/) override {}
    std::size_t publish_backlog() const override { return 0; }
    void count(connector::Counter /*counter*/, uint64_t /*amount*/) override {}
    void connected() override {}
    void failed(std::string_view /*cause*/) override { check(!steady_, PollViolation::Restless); }
    void warn(std::string_view /*cause*/) override {}
    void publish(connector::Outgoing outgoing) override {
        events_.emplace_back(connector::Published{outgoing.token});
        const std::string name = outgoing.message.topic.substr(2);
        if (name == "status") return check(!steady_, PollViolation::Restless);
        const std::string& payload = outgoing.message.payload;
        const bool good = !payload.starts_with(R"({"value":null)");
        check(!good || payload.starts_with(R"({"value":)" + name + ","), PollViolation::WrongValue);
        Register& state = registers_.at(static_cast<uint16_t>(std::stoul(name)));
        check(!steady_ || state.good == good, PollViolation::Restless);
        state.good = good;
    }

    void run_for(Milliseconds time) {
        using Kind = modbus::Gateway::Step::Kind;
        for (const Milliseconds end = now_ + time; now_ < end; now_ += Milliseconds(1)) {
            for (connector::SessionEvent& event : std::exchange(events_, {}))
                gateway_->on_event({now_, now_}, std::move(event));
            const modbus::Gateway::Step step = gateway_->next({now_, now_});
            if (step.kind == Kind::Wait && events_.empty()) now_ += std::min(step.wait, end - now_);
            if (step.kind == Kind::Connect) connect();
            if (step.kind != Kind::Exchange) continue;
            const modbus::Reply reply = exchange(step.request);
            gateway_->on_reply({now_, now_}, reply);
        }
    }

    void connect() {
        open_ = !noisy_ || !random_.chance(1, 4);
        hung_ = false;
        transactions_.reset();
        pacer_.on_opened(now_);
        gateway_->on_connected({now_, now_}, open_ ? Status() : Error{ErrorCode::Io, "refused"});
    }

    // As Connection does it.
    modbus::Reply exchange(const modbus::Request& request) {
        using Kind = modbus::Reply::Kind;
        if (pacer_.postpones(now_, request)) return {Kind::Postponed};
        if (noisy_ && random_.chance(1, 40)) open_ = false;
        if (!open_) return {Kind::NotSent, {}, "closed"};
        const Milliseconds sent = now_;
        std::string input = std::exchange(late_, {});
        input += answer(request, transactions_.begin(request));
        std::optional<modbus::Reply> reply = transactions_.receive(input);
        if (!open_) reply = modbus::Reply{Kind::Lost, {}, "closed", modbus::Exception::Other, true};
        if (!reply) {
            now_ += kPollTimeout;
            reply = transactions_.give_up();
        }
        pacer_.on_reply(sent, now_, request.unit, *reply);
        if (open_ && pacer_.gives_up(now_)) open_ = false;
        return *reply;
    }

    // What comes within the timeout.
    std::string answer(const modbus::Request& request, const std::string& sent) {
        if (hung_ || now_ - pacer_.opened() < warm_up_) return {};
        std::string frame = sent.substr(0, 8) + static_cast<char>(2 * request.count);
        frame[5] = static_cast<char>(3 + 2 * request.count);
        bool silent = false;
        for (int at = request.address; at < request.address + request.count; ++at) {
            frame += {static_cast<char>(request.unit), static_cast<char>(at)};
            silent = silent || registers_.at(place_of(request.unit, at)).silent;
        }
        if (noisy_ && random_.chance(1, 8))
            return fall_silent(static_cast<Silence>(random_.below(6)), frame);
        if (silent) return fall_silent(silence_, frame);
        for (int at = request.address; at < request.address + request.count; ++at) {
            Register& state = registers_.at(place_of(request.unit, at));
            check(!steady_ || now_ - state.read_at <= device_.every + 8 * kPollTimeout,
                  PollViolation::Starved);
            state.read_at = now_;
            if (steady_) ++state.steady_reads;
        }
        return frame;
    }

    std::string fall_silent(Silence how, std::string frame) {
        switch (how) {
            case Silence::Nothing:
                break;
            case Silence::Exception:
                now_ += kPollTimeout / 2;
                frame[5] = 3;
                return frame.substr(0, 7) + "\x83\x0B";
            case Silence::Closes:
                open_ = false;
                break;
            case Silence::Hangs:
                hung_ = true;
                break;
            case Silence::AnswersLate:
                late_ = frame;
                break;
            case Silence::OtherUnit:
                frame[6] = frame[9] = 99;
                return frame;
        }
        return {};
    }

    Random random_;
    Milliseconds now_{1'000'000};
    modbus::DeviceSettings device_;
    connector::Settings settings_;
    connector::SessionInfo info_;
    std::vector<connector::SessionEvent> events_;
    std::optional<modbus::Gateway> gateway_;
    modbus::Transactions transactions_;
    modbus::Pacer pacer_;

    Silence silence_ = Silence::Nothing;
    Milliseconds warm_up_{0};
    std::map<uint16_t, Register> registers_;
    bool open_ = false;
    bool hung_ = false;  // this connection answers nothing more
    std::string late_;   // comes with the next request, on whichever connection
    bool noisy_ = false;
    bool steady_ = false;
    std::set<PollViolation> violations_;
};

}  // namespace

std::set<PollViolation> simulate_polling(uint64_t seed) {
    return PollWorld(seed).run();
}

}  // namespace quorate::sim
