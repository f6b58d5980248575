#include "broker/connector/modbus/connection.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include "broker/connector/api/dialer.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector::modbus {
namespace {

// A wait for a turn cannot include the interrupt's descriptor.
constexpr Milliseconds kInterruptPeriod{50};
// The device's timeout is meant for a local network, and may be too short for DNS.
constexpr Milliseconds kLookupTimeMax = std::chrono::minutes(1);
// For a device that takes one connection to notice the end of the last one.
constexpr Milliseconds kRedialPause{100};
constexpr int kUnaskedReadsMax = 16;
constexpr uint8_t kOwedAnswersMax = 7;
constexpr const char* kLateCause = "the answer may be a late one to an earlier request";
constexpr const char* kBusyCause = "the connection is busy with a request of another connector";

Milliseconds steady_now() {
    return std::chrono::duration_cast<Milliseconds>(SystemClock().now());
}

}  // namespace

class Connection::Turn {
  public:
    explicit Turn(Connection& connection) : connection_(connection) {
        const std::lock_guard lock(connection_.mutex_);
        connection_.turns_.push_back(this);
    }
    ~Turn() {
        const std::lock_guard lock(connection_.mutex_);
        std::erase(connection_.turns_, this);
        connection_.turn_ended_.notify_all();
    }
    Turn(const Turn&) = delete;
    Turn& operator=(const Turn&) = delete;

    // Also waits for the request that an interrupted caller has left open. False: it is too late.
    [[nodiscard]] bool await(const Caller& caller) {
        const auto wanted = [&caller] {
            return !caller.interrupt.requested() && steady_now() <= caller.start_by;
        };
        std::unique_lock lock(connection_.mutex_);
        while (connection_.turns_.front() != this) {
            if (!wanted()) return false;
            connection_.turn_ended_.wait_for(lock, kInterruptPeriod);
        }
        lock.unlock();
        if (connection_.transactions_.open() &&
            !connection_.await_reply(caller.interrupt, caller.start_by))
            return false;
        return wanted();
    }

  private:
    Connection& connection_;
};

Connection::Connection(Framing framing)
    : transactions_(static_cast<uint16_t>(system_seed()), framing) {}

Result<Connection::Opened> Connection::open(const Caller& caller) {
    Turn turn(*this);
    if (!turn.await(caller)) return Error{ErrorCode::Unavailable, kBusyCause};
    discard_input();
    if (!socket_) {
        if (const Status dialed = dial(caller); !dialed.ok()) return dialed.error();
        ++generation_;
        pacer_.on_opened(steady_now());
    }
    return Opened{generation_, pacer_.opened()};
}

Status Connection::dial(const Caller& caller) {
    const auto within = [&caller](Milliseconds most) {
        return std::min(most, caller.end_by - steady_now());
    };
    (void)caller.interrupt.wait(-1, 0, dial_at_ - steady_now());
    const DeviceAddress& address = caller.address;
    const auto peers =
        resolve(address.host, address.port, caller.interrupt, within(kLookupTimeMax));
    if (!peers) return peers.error();
    Status dialed = io_error(ECANCELED);
    for (const addrinfo* peer = peers->get(); peer != nullptr && !caller.interrupt.requested();
         peer = peer->ai_next) {
        UniqueFd fd(::socket(peer->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
        dialed = fd ? connect_socket(fd.get(), *peer, caller.interrupt, within(address.timeout))
                    : Status(io_error(errno));
        if (!dialed.ok()) continue;
        socket_ = std::move(fd);
        break;
    }
    return dialed;
}

Reply Connection::exchange(const Caller& caller, uint64_t generation, const Request& request) {
    Turn turn(*this);
    if (!turn.await(caller) || pacer_.postpones(steady_now(), request))
        return {Reply::Kind::Postponed, {}, kBusyCause};
    discard_input();
    if (!socket_ || generation != generation_) return {Reply::Kind::NotSent, {}, end_cause_};
    Reply reply = ask(caller, request);
    if (caller.address.framing == Framing::Tcp || owed_[request.unit] == 0 || !reply.answered())
        return reply;
    if (!request.words.empty())
        return reply.kind == Reply::Kind::Ok ? reply : Reply{Reply::Kind::Lost, {}, kLateCause};
    // RTU has no identifiers, so these may be the registers of an earlier request.
    if (!await_silence(caller))
        return {.kind = Reply::Kind::Lost, .cause = kLateCause, .closed = !socket_};
    owed_[request.unit] = 0;
    return ask(caller, request);
}

bool Connection::await_silence(const Caller& caller) {
    // The answer has shown that the unit needs at most so long for each that it owes.
    const Milliseconds silence = (owed_[unit_] + 1) * caller.address.timeout;
    const Milliseconds limit = std::min(steady_now() + 4 * silence, caller.end_by);
    std::optional<Reply> ignored;
    unit_spoke_ = false;
    for (Milliseconds until = steady_now() + silence;
         socket_ && until <= limit && !caller.interrupt.requested();) {
        const Milliseconds now = steady_now();
        (void)caller.interrupt.wait(socket_.get(), POLLIN, until - now);
        const bool more = read_input(ignored);
        if (std::exchange(unit_spoke_, false)) until = steady_now() + silence;
        if (socket_ && now >= until && !more) return true;
        if (now > limit) break;
    }
    return false;
}

Reply Connection::ask(const Caller& caller, const Request& request) {
    const std::string frame = transactions_.begin(request);
    const ssize_t sent = ::send(socket_.get(), frame.data(), frame.size(), MSG_NOSIGNAL);
    if (sent != static_cast<ssize_t>(frame.size())) {
        Reply reply = on_broken(sent < 0 ? errno : EAGAIN);
        if (sent <= 0) reply.kind = Reply::Kind::NotSent;
        return reply;
    }
    unit_ = request.unit;
    sent_at_ = steady_now();
    deadline_ = std::min(sent_at_ + caller.address.timeout, caller.end_by);
    return await_reply(caller.interrupt, deadline_)
        .value_or(Reply{Reply::Kind::Lost, {}, "interrupted"});
}

std::optional<Reply> Connection::await_reply(const Interrupt& interrupt, Milliseconds limit) {
    std::optional<Reply> reply;
    while (!reply) {
        // The clock is read first, so that a thread that was held up still takes its answer.
        const Milliseconds now = steady_now();
        (void)interrupt.wait(socket_.get(), POLLIN, std::min(limit, deadline_) - now);
        read_input(reply);
        if (reply) break;
        if (now >= deadline_) {
            reply = transactions_.give_up();
        } else if (now >= limit || interrupt.requested()) {
            return std::nullopt;
        }
    }
    const Milliseconds now = steady_now();
    if (!reply->answered() && owed_[unit_] < kOwedAnswersMax) ++owed_[unit_];
    pacer_.on_reply(sent_at_, now, unit_, *reply);
    if (socket_ && pacer_.gives_up(now)) close(reply->cause);
    return reply;
}

bool Connection::read_input(std::optional<Reply>& reply) {
    std::array<char, 4096> bytes{};
    const ssize_t got = ::recv(socket_.get(), bytes.data(), bytes.size(), 0);
    if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR)) {
        reply = on_broken(got == 0 ? ECONNRESET : errno);
        return true;
    }
    const std::string_view input(bytes.data(), got < 0 ? 0 : static_cast<std::size_t>(got));
    unit_spoke_ = unit_spoke_ || may_begin_rtu_frame(input, unit_);
    reply = transactions_.receive(input);
    if (reply && reply->closed) close(reply->cause);
    return got > 0;
}

void Connection::discard_input() {
    std::optional<Reply> ignored;
    int reads = 0;
    while (socket_ && reads < kUnaskedReadsMax && read_input(ignored))
        ++reads;
    // The next answer would be taken for the rest of a partial frame.
    if (socket_ && (reads == kUnaskedReadsMax || transactions_.mid_frame()))
        close("the device sent data without a request");
}

Reply Connection::on_broken(int number) {
    Reply reply{Reply::Kind::Lost, {}, io_error(number).message};
    reply.closed = true;
    if (number == ECONNRESET || number == EPIPE) {
        reply.cause = "the device closed the connection";
        if (!pacer_.heard())
            reply.cause += " before any answer; it may have no free one, or need connect_delay";
    }
    close(reply.cause);
    dial_at_ = {};
    return reply;
}

void Connection::close(std::string_view cause) {
    socket_.reset();
    transactions_.reset();
    end_cause_ = cause;
    dial_at_ = steady_now() + kRedialPause;
}

}  // namespace quorate::broker::connector::modbus
