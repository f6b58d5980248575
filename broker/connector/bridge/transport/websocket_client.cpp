#include "broker/connector/bridge/transport/websocket_client.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include <fmt/format.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <wslay/wslay.h>

#include "broker/connector/api/dead_letter.h"
#include "proto/base/ascii.h"
#include "proto/base/base64.h"
#include "proto/base/text_file.h"

namespace quorate::broker::connector::bridge {
namespace {

constexpr std::size_t kResponseBytesMax = std::size_t{16} << 10U;
constexpr std::size_t kFrameBytesMax = std::size_t{64} << 10U;
constexpr std::size_t kWslayChunkBytes = 4096;  // the most that it returns at once

Error websocket_error(std::string_view cause) {
    return {ErrorCode::Io, std::string("WebSocket: ").append(cause)};
}

std::string_view header_value(std::string_view head, std::string_view name) {
    for (std::size_t at = 0; (at = head.find("\r\n")) != std::string_view::npos;) {
        head.remove_prefix(at + 2);
        const std::string_view line = head.substr(0, head.find("\r\n"));
        if (line.find(':') == name.size() && equals_without_case(line.substr(0, name.size()), name))
            return trim_blanks(line.substr(name.size() + 1));
    }
    return {};
}

class WebSocketClient final : public Stream {
  public:
    WebSocketClient(std::unique_ptr<Stream> inner, const Endpoint& endpoint)
        : inner_(std::move(inner)) {
        const wslay_frame_callbacks callbacks{on_send, on_receive, on_mask};
        const int failed = wslay_frame_context_init(&frames_, &callbacks, this);
        ASSERT(failed == 0, "out of memory");
        std::string nonce(16, '\0');
        on_mask(reinterpret_cast<uint8_t*>(nonce.data()), nonce.size(), nullptr);
        const std::string key = encode_base64(nonce, Base64::Padded);
        accept_ = websocket_accept(key);
        unsent_ = fmt::format(
            "GET {} HTTP/1.1\r\nHost: {}\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
            "Sec-WebSocket-Key: {}\r\nSec-WebSocket-Version: 13\r\n"
            "Sec-WebSocket-Protocol: mqtt\r\n\r\n",
            endpoint.path, endpoint.authority(), key);
    }
    ~WebSocketClient() override { wslay_frame_context_free(frames_); }
    WebSocketClient(const WebSocketClient&) = delete;
    WebSocketClient& operator=(const WebSocketClient&) = delete;

    Result<bool> handshake() override {
        if (Status sent = flush(); !sent) return sent.error();
        if (Status received = fill(); !received) return received.error();
        const std::size_t end = received_.find("\r\n\r\n");
        if (end == std::string::npos && received_.size() <= kResponseBytesMax) return false;
        const std::string_view head = std::string_view(received_).substr(0, end);
        if (end == std::string::npos || !head.starts_with("HTTP/1.1 101")) {
            // The reason after the status may repeat the path.
            const std::size_t shown = std::min(head.find('\r'), head.find('/', head.find(' ')));
            return websocket_error("the server answered " + printable(head.substr(0, shown), 80));
        }
        if (header_value(head, "sec-websocket-accept") != accept_)
            return websocket_error("the answer has a wrong Sec-WebSocket-Accept");
        taken_ = end + 4;
        buffered_ = true;
        return true;
    }

    Result<std::size_t> read(std::span<char> into) override {
        if (closed_) return websocket_error("the remote broker closed the connection");
        if (Status received = buffered_ ? Status() : fill(); !received) return received.error();
        std::size_t size = 0;
        buffered_ = true;
        while (!closed_ && into.size() - size >= kWslayChunkBytes) {
            wslay_frame_iocb frame{};
            const ssize_t code = wslay_frame_recv(frames_, &frame);
            if (code == WSLAY_ERR_WANT_READ) {
                buffered_ = taken_ < received_.size();
                if (buffered_) continue;
                break;
            }
            if (code < 0 || frame.rsv != 0 || frame.mask != 0)
                return websocket_error("malformed frame");
            const std::string_view data(reinterpret_cast<const char*>(frame.data),
                                        frame.data_length);
            if (frame.opcode == WSLAY_BINARY_FRAME || frame.opcode == WSLAY_CONTINUATION_FRAME) {
                size += data.copy(into.data() + size, data.size());
            } else if (Status taken = on_control(frame, data); !taken) {
                return taken.error();
            }
        }
        return size;
    }

    Result<std::size_t> write(std::string_view bytes) override {
        if (Status sent = flush(); !sent) return sent.error();
        if (!unsent_.empty()) return std::size_t{0};
        if (std::exchange(pong_due_, false)) append_frame(WSLAY_PONG, pong_);
        bytes = bytes.substr(0, kFrameBytesMax);
        if (!bytes.empty()) append_frame(WSLAY_BINARY_FRAME, bytes);
        if (Status sent = flush(); !sent) return sent.error();
        return bytes.size();
    }

    bool wants_write() const override { return !unsent_.empty() || inner_->wants_write(); }
    bool has_buffered() const override { return buffered_ || inner_->has_buffered(); }
    int fd() const override { return inner_->fd(); }

  private:
    // Only the latest ping is answered (RFC 6455 §5.5.3).
    Status on_control(const wslay_frame_iocb& frame, std::string_view data) {
        closed_ = frame.opcode == WSLAY_CONNECTION_CLOSE;
        if (closed_ || frame.opcode == WSLAY_PONG) return {};
        if (frame.opcode != WSLAY_PING) return websocket_error("a frame is not binary");
        ping_ += data;
        if (ping_.size() < frame.payload_length) return {};
        pong_ = std::exchange(ping_, {});
        pong_due_ = true;
        return {};
    }

    void append_frame(uint8_t opcode, std::string_view payload) {
        wslay_frame_iocb frame{};
        frame.fin = 1;
        frame.mask = 1;
        frame.opcode = opcode;
        frame.payload_length = frame.data_length = payload.size();
        frame.data = reinterpret_cast<const uint8_t*>(payload.data());
        const ssize_t size = wslay_frame_send(frames_, &frame);
        ASSERT(size == std::ssize(payload), "on_send takes everything");
    }

    Status flush() {
        std::size_t size = 1;
        while (!unsent_.empty() && size != 0) {
            const Result<std::size_t> written = inner_->write(unsent_);
            if (!written) return written.error();
            size = *written;
            unsent_.erase(0, size);
        }
        return {};
    }

    Status fill() {
        received_.erase(0, std::exchange(taken_, 0));
        const Result<std::size_t> size = inner_->read(piece_);
        if (!size) return size.error();
        received_.append(piece_.data(), *size);
        return {};
    }

    static ssize_t on_send(const uint8_t* data, std::size_t size, int /*flags*/, void* user) {
        static_cast<WebSocketClient*>(user)->unsent_.append(reinterpret_cast<const char*>(data),
                                                            size);
        return static_cast<ssize_t>(size);
    }
    static ssize_t on_receive(uint8_t* into, std::size_t room, int /*flags*/, void* user) {
        auto& self = *static_cast<WebSocketClient*>(user);
        const std::size_t size =
            self.received_.copy(reinterpret_cast<char*>(into), room, self.taken_);
        self.taken_ += size;
        return size == 0 ? -1 : static_cast<ssize_t>(size);
    }
    static int on_mask(uint8_t* into, std::size_t size, void* /*user*/) {
        const int made = RAND_bytes(into, static_cast<int>(size));
        ASSERT(made == 1, "no random bytes");
        return 0;
    }

    std::unique_ptr<Stream> inner_;
    wslay_frame_context_ptr frames_ = nullptr;
    std::string accept_;
    std::string unsent_;
    std::string received_;
    std::size_t taken_ = 0;  // of received_
    std::array<char, kReadBytes> piece_{};
    std::string ping_;
    std::string pong_;
    bool pong_due_ = false;
    bool buffered_ = false;  // here or in wslay
    bool closed_ = false;
};

}  // namespace

std::string websocket_accept(std::string_view key) {
    const std::string text = std::string(key) + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    std::string digest(20, '\0');
    EVP_Digest(text.data(), text.size(), reinterpret_cast<uint8_t*>(digest.data()), nullptr,
               EVP_sha1(), nullptr);
    return encode_base64(digest, Base64::Padded);
}

std::unique_ptr<Stream> start_websocket(std::unique_ptr<Stream> inner, const Endpoint& endpoint) {
    return std::make_unique<WebSocketClient>(std::move(inner), endpoint);
}

}  // namespace quorate::broker::connector::bridge
