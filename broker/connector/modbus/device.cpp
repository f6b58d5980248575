#include "broker/connector/modbus/device.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <utility>

#include <modbus.h>
#include <netdb.h>
#include <pthread.h>
#include <sys/select.h>
#include <sys/socket.h>
#include <unistd.h>

#include <fmt/format.h>

namespace quorate::broker::connector::modbus {
namespace {

// A thread with its own descriptor table cannot signal a descriptor that the caller polls.
constexpr Milliseconds kInterruptPeriod{50};
// The device's timeout is meant for a local network, and may be too short for DNS.
constexpr std::chrono::minutes kLookupTimeMax{1};

// libmodbus waits with select(), which overruns its set for a descriptor from FD_SETSIZE on. In a
// broker with that many connections, this thread changes to an empty descriptor table of its own.
Result<int> open_selectable_socket(int family) {
    const auto open_socket = [family] {
        return ::socket(family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    };
    int fd = open_socket();
    if (fd >= FD_SETSIZE) {
        ::close(fd);
        if (::close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE) != 0) {
            return Error{ErrorCode::Io,
                         "with more than 1024 open files, libmodbus needs close_range() of "
                         "Linux 5.9, which failed: " +
                             io_error(errno).message};
        }
        fd = open_socket();
    }
    if (fd < 0) return io_error(errno);
    return fd;
}

// A libmodbus context and its socket. Error recovery stays off: it would repeat writes.
class Context {
  public:
    Context() = default;
    ~Context() { close(); }
    Context(const Context&) = delete;
    Context& operator=(const Context&) = delete;

    // modbus_connect() would use select() before the descriptor could be checked.
    [[nodiscard]] Status connect(const DeviceAddress& address, const addrinfo& peer) {
        close();
        const Result<int> opened = open_selectable_socket(peer.ai_family);
        if (!opened.ok()) return opened.error();
        fd_ = *opened;
        // The caller's interrupt may not be in this thread's descriptor table.
        if (Status made = connect_socket(fd_, peer, Interrupt(), address.timeout); !made)
            return made;
        const auto ms = static_cast<uint32_t>(address.timeout.count());
        context_ = modbus_new_tcp_pi(address.host.c_str(), std::to_string(address.port).c_str());
        // Without a byte timeout, the response timeout covers the whole answer.
        if (context_ == nullptr || modbus_set_socket(context_, fd_) != 0 ||
            modbus_set_slave(context_, address.unit) != 0 ||
            modbus_set_response_timeout(context_, ms / 1000, ms % 1000 * 1000) != 0 ||
            modbus_set_byte_timeout(context_, 0, 0) != 0)
            return io_error(errno);
        return {};
    }

    [[nodiscard]] Reply exchange(const Request& request) {
        char unasked = 0;
        if (const ssize_t got = ::recv(fd_, &unasked, 1, MSG_PEEK); got >= 0 || errno != EAGAIN) {
            return {Reply::Kind::NotSent,
                    {},
                    got > 0 ? "the device sent data without a request" : kClosed};
        }
        std::vector<uint16_t> words;
        const int count = request.words.empty() ? read(request, words) : write(request);
        if (count == request.count) return {Reply::Kind::Ok, std::move(words)};
        return failure_of(count < 0 ? errno : EMBBADDATA);
    }

    void close() {
        if (context_ != nullptr) modbus_free(std::exchange(context_, nullptr));
        if (fd_ >= 0) ::close(std::exchange(fd_, -1));
    }

  private:
    static constexpr const char* kClosed = "the device closed the connection";

    static Reply failure_of(int number) {
        if (number >= MODBUS_ENOBASE && number <= EMBXGTAR) {
            const int code = number - MODBUS_ENOBASE;
            return {Reply::Kind::Refused,
                    {},
                    fmt::format("exception {}: {}", code, modbus_strerror(number)),
                    static_cast<Exception>(code)};
        }
        if (number == EMBBADEXC) return {Reply::Kind::Refused, {}, "an unknown exception"};
        if (number == ETIMEDOUT)
            return {Reply::Kind::Lost, {}, "the device did not answer within the timeout"};
        if (number == ECONNRESET || number == EPIPE) return {Reply::Kind::Lost, {}, kClosed};
        if (number > MODBUS_ENOBASE)
            return {Reply::Kind::Lost, {}, "the device sent an invalid answer"};
        return {Reply::Kind::Lost, {}, io_error(number).message};
    }

    int read(const Request& request, std::vector<uint16_t>& words) {
        words.resize(request.count);
        if (!holds_bits(request.table)) {
            const auto call = request.table == Table::Holding ? modbus_read_registers
                                                              : modbus_read_input_registers;
            return call(context_, request.address, request.count, words.data());
        }
        bits_.resize(request.count);
        const auto call = request.table == Table::Coil ? modbus_read_bits : modbus_read_input_bits;
        const int count = call(context_, request.address, request.count, bits_.data());
        std::ranges::copy(bits_, words.begin());
        return count;
    }

    int write(const Request& request) {
        if (request.table == Table::Coil)
            return modbus_write_bit(context_, request.address, request.words[0]);
        if (request.count == 1)
            return modbus_write_register(context_, request.address, request.words[0]);
        return modbus_write_registers(context_, request.address, request.count,
                                      request.words.data());
    }

    modbus_t* context_ = nullptr;
    int fd_ = -1;
    std::vector<uint8_t> bits_;
};

}  // namespace

struct Device::Handoff {
    std::mutex mutex;
    std::condition_variable changed;
    std::optional<Request> request;
    std::optional<Reply> reply;  // the first one answers connect()
    std::atomic<bool> closed{false};
};

std::string address_text(const DeviceAddress& address) {
    if (address.host.find(':') == std::string::npos)
        return fmt::format("{}:{}", address.host, address.port);
    return fmt::format("[{}]:{}", address.host, address.port);
}

void Device::serve(const DeviceAddress& address, const addrinfo* peer, Handoff& handoff) {
    ::pthread_setname_np(::pthread_self(), "modbus");
    Context context;
    Status dialed = io_error(ECANCELED);
    for (; peer != nullptr && !dialed.ok() && !handoff.closed; peer = peer->ai_next)
        dialed = context.connect(address, *peer);
    Reply reply;
    if (!dialed.ok()) reply = {Reply::Kind::NotSent, {}, dialed.error().message};
    for (;;) {
        const bool usable = reply.answered();
        // Before the caller connects again: some devices take only one connection.
        if (!usable) context.close();
        std::unique_lock lock(handoff.mutex);
        handoff.reply = std::move(reply);
        handoff.changed.notify_all();
        if (!usable) return;
        handoff.changed.wait(lock, [&handoff] { return handoff.closed || handoff.request; });
        if (handoff.closed) return;
        const Request request = *std::exchange(handoff.request, std::nullopt);
        lock.unlock();
        reply = context.exchange(request);
    }
}

Status Device::connect() {
    close();
    const auto failure = [this](const std::string& cause) {
        return Error{ErrorCode::Unavailable,
                     fmt::format("cannot connect to {}: {}", address_text(address_), cause)};
    };
    const auto peers = resolve(address_.host, address_.port, interrupt_, kLookupTimeMax);
    if (!peers) return failure(peers.error().message);
    const auto handoff = std::make_shared<Handoff>();
    const Status started = start_thread(
        [address = address_, list = *peers, handoff] { serve(address, list.get(), *handoff); });
    if (!started) return failure(started.error().message);
    handoff_ = handoff;
    const Reply reply = await_reply();
    return reply.answered() ? Status() : failure(reply.cause);
}

Reply Device::exchange(const Request& request) {
    if (interrupt_.requested()) close();
    if (handoff_ == nullptr) return {Reply::Kind::NotSent, {}, "the connection is closed"};
    {
        const std::lock_guard lock(handoff_->mutex);
        handoff_->request = request;
        handoff_->changed.notify_all();
    }
    return await_reply();
}

Reply Device::await_reply() {
    std::unique_lock lock(handoff_->mutex);
    while (!handoff_->reply && !interrupt_.requested())
        handoff_->changed.wait_for(lock, kInterruptPeriod);
    Reply reply = std::exchange(handoff_->reply, std::nullopt)
                      .value_or(Reply{Reply::Kind::Lost, {}, "interrupted"});
    lock.unlock();
    if (!reply.answered()) close();
    return reply;
}

void Device::close() {
    const std::shared_ptr<Handoff> handoff = std::exchange(handoff_, nullptr);
    if (handoff == nullptr) return;
    const std::lock_guard lock(handoff->mutex);
    handoff->closed = true;
    handoff->changed.notify_all();
}

}  // namespace quorate::broker::connector::modbus
