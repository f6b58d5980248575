#include "broker/connector/opcua/transport.h"

#include <array>
#include <cerrno>
#include <utility>

#include <open62541/plugin/eventloop.h>
#include <open62541/types_generated_handling.h>
#include <poll.h>
#include <sys/socket.h>

#include "broker/connector/api/dialer.h"

namespace quorate::broker::connector::opcua {

struct Transport::Manager : UA_ConnectionManager {
    Transport* owner = nullptr;
    UA_ConnectionManager_connectionCallback callback = nullptr;  // null: no connection
    void* application = nullptr;
    void* context = nullptr;
    std::array<UA_Byte, 65'536> buffer{};

    void notify(UA_ConnectionState state, std::size_t bytes) {
        callback(this, 1, application, &context, state, &UA_KEYVALUEMAP_NULL,
                 {bytes, bytes == 0 ? nullptr : buffer.data()});
    }

    static UA_StatusCode on_open(UA_ConnectionManager* base, const UA_KeyValueMap* /*address*/,
                                 void* client, void* initial,
                                 UA_ConnectionManager_connectionCallback to) noexcept {
        auto& self = *static_cast<Manager*>(base);
        if (!self.owner->socket_ || self.callback != nullptr) return UA_STATUSCODE_BADNOTCONNECTED;
        self.callback = to;
        self.application = client;
        self.context = initial;
        self.notify(UA_CONNECTIONSTATE_ESTABLISHED, 0);
        return UA_STATUSCODE_GOOD;
    }

    // The library learns of a failure when the connection closes.
    static UA_StatusCode on_send(UA_ConnectionManager* base, uintptr_t /*id*/,
                                 const UA_KeyValueMap* /*options*/, UA_ByteString* bytes) noexcept {
        Transport& transport = *static_cast<Manager*>(base)->owner;
        if (transport.unsent_.size() + bytes->length > kUnsentBytesMax)
            transport.fail("the server does not take requests");
        if (!transport.closing_) {
            transport.unsent_.append(reinterpret_cast<const char*>(bytes->data), bytes->length);
            transport.flush();
        }
        UA_ByteString_clear(bytes);
        return UA_STATUSCODE_GOOD;
    }

    static UA_StatusCode on_close(UA_ConnectionManager* base, uintptr_t /*id*/) noexcept {
        static_cast<Manager*>(base)->owner->closing_ = true;
        return UA_STATUSCODE_GOOD;
    }
};

Transport::Transport() : manager_(std::make_unique<Manager>()) {
    Manager& manager = *manager_;
    manager.owner = this;
    manager.protocol = UA_STRING(const_cast<char*>("tcp"));
    manager.openConnection = Manager::on_open;
    manager.sendWithConnection = Manager::on_send;
    manager.closeConnection = Manager::on_close;
    manager.allocNetworkBuffer = [](UA_ConnectionManager*, uintptr_t, UA_ByteString* bytes,
                                    std::size_t size) noexcept {
        return UA_ByteString_allocBuffer(bytes, size);
    };
    manager.freeNetworkBuffer = [](UA_ConnectionManager*, uintptr_t,
                                   UA_ByteString* bytes) noexcept { UA_ByteString_clear(bytes); };
    UA_EventSource& source = manager.eventSource;
    source.eventSourceType = UA_EVENTSOURCETYPE_CONNECTIONMANAGER;
    source.start = [](UA_EventSource* self) noexcept -> UA_StatusCode {
        self->state = UA_EVENTSOURCESTATE_STARTED;
        return UA_STATUSCODE_GOOD;
    };
    source.stop = [](UA_EventSource* self) noexcept { self->state = UA_EVENTSOURCESTATE_STOPPED; };
    source.free = [](UA_EventSource*) noexcept -> UA_StatusCode { return UA_STATUSCODE_GOOD; };
}

Transport::~Transport() = default;

UA_EventSource* Transport::event_source() {
    return &manager_->eventSource;
}

void Transport::adopt(UniqueFd socket, MessageGuard* guard) {
    socket_ = std::move(socket);
    guard_ = guard;
    error_.clear();
    acknowledge_.clear();
}

short Transport::events() const {
    // A socket is nearly always writable, so one that is closing gets its serve() at once.
    return static_cast<short>(POLLIN | (closing_ || !flushed() ? POLLOUT : 0));
}

void Transport::serve() {
    if (!socket_) return;
    if (!closing_) flush();
    receive();
    if (!closing_) return;
    if (!flushed() || !error_.empty()) return abort();
    finish();
}

void Transport::abort() {
    const linger reset{1, 0};
    if (socket_) ::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &reset, sizeof reset);
    finish();
}

void Transport::finish() {
    socket_.reset();
    unsent_.clear();
    closing_ = true;
    if (manager_->callback != nullptr) manager_->notify(UA_CONNECTIONSTATE_CLOSING, 0);
    manager_->callback = nullptr;
    closing_ = false;
}

void Transport::flush() {
    while (!unsent_.empty()) {
        const ssize_t sent = ::send(socket_.get(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
        if (sent < 0 && errno == EINTR) continue;
        if (sent < 0 && errno == EAGAIN) return;
        if (sent < 0) return fail("the connection is lost: " + io_error(errno).message);
        unsent_.erase(0, static_cast<std::size_t>(sent));
    }
}

void Transport::receive() {
    // So that a server that never stops sending leaves time for the rest.
    constexpr int kReadsMax = 16;
    auto& buffer = manager_->buffer;
    for (int reads = 0; reads < kReadsMax && !closing_ && manager_->callback != nullptr; ++reads) {
        const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
        if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
        if (got < 0) return fail("the connection is lost: " + io_error(errno).message);
        if (got == 0) return fail("the server has closed the connection");
        const std::string_view bytes(reinterpret_cast<const char*>(buffer.data()),
                                     static_cast<std::size_t>(got));
        acknowledge_ += bytes.substr(0, kAcknowledgeBytes - acknowledge_.size());
        if (guard_ != nullptr && !guard_->admits_bytes(bytes)) return fail({});
        manager_->notify(UA_CONNECTIONSTATE_ESTABLISHED, bytes.size());
        if (bytes.size() < buffer.size()) return;
    }
}

void Transport::fail(std::string cause) {
    if (!std::exchange(closing_, true)) error_ = std::move(cause);
}

}  // namespace quorate::broker::connector::opcua
