// Unary gRPC calls over HTTP/2. A call that waits for its turn can send only HTTP/2's initial
// window of 64 KiB; take_body() opens the window for the rest.
#include <array>
#include <map>
#include <utility>

#include <nghttp2/nghttp2.h>

#include <fmt/format.h>

#include "broker/edge/publish/codec.h"
#include "broker/edge/publish/grpc_body.h"
#include "proto/base/assert.h"
#include "proto/base/hex.h"

namespace quorate::broker::publish {
namespace {

constexpr uint32_t kStreamsMax = 100;
constexpr int32_t kConnectionWindow = 1 << 20;

std::string_view grpc_status(StatusCode status) {
    switch (status) {
        case StatusCode::Ok:
            return "0";
        case StatusCode::BadRequest:
            return "3";  // INVALID_ARGUMENT
        case StatusCode::Gone:
            return "10";  // ABORTED
        case StatusCode::Timeout:
        case StatusCode::NotAcknowledged:
            return "4";  // DEADLINE_EXCEEDED
        case StatusCode::Forbidden:
            return "7";  // PERMISSION_DENIED
        case StatusCode::TooLarge:
        case StatusCode::Quota:
        case StatusCode::HeaderTooLarge:
            return "8";  // RESOURCE_EXHAUSTED
        case StatusCode::BadContent:
            return "9";  // FAILED_PRECONDITION
        case StatusCode::NotFound:
        case StatusCode::MethodNotAllowed:
        case StatusCode::UnsupportedType:
            return "12";  // UNIMPLEMENTED
        case StatusCode::Unauthorized:
            return "16";  // UNAUTHENTICATED
        case StatusCode::Unavailable:
            break;
    }
    return "14";  // UNAVAILABLE
}

// nghttp2 copies both texts and changes neither.
nghttp2_nv http2_header(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
        return reinterpret_cast<uint8_t*>(const_cast<char*>(text.data()));
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

struct GrpcCall {
    Codec::Head head;
    std::optional<Outcome> fault;  // of its header
    std::size_t header_bytes = 0;
    std::string forwarded;  // the header of a trusted proxy
    std::string body;       // of the request, then of the reply
    std::size_t sent = 0;
    bool post = false;
    bool grpc = false;  // by its content type
    bool known_method = false;
    bool batch = false;
    bool window_open = false;
    bool complete = false;

    void take_header(std::string_view name, std::string_view value) {
        if (name == ":method") {
            post = value == "POST";
        } else if (name == ":path") {
            batch = value == "/quorate.v1.Publisher/PublishBatch";
            known_method = batch || value == "/quorate.v1.Publisher/Publish";
        } else if (name == "content-type") {
            grpc = value == "application/grpc" || value == "application/grpc+proto";
        } else if (name == "quorate-client-id") {
            head.login.client_id = value;
        } else if (name == "authorization") {
            if (head.login.password || !head.login.read_authorization(value))
                fault = bad_authorization();
        } else if (name == "origin") {
            fault = {StatusCode::Forbidden, "web pages may not call this listener"};
        }
    }

    [[nodiscard]] std::optional<Outcome> header_fault() const {
        if (fault) return fault;
        if (!post || !grpc) return Outcome{StatusCode::UnsupportedType, "expected a gRPC call"};
        if (!known_method)
            return Outcome{StatusCode::NotFound, "unknown method; see quorate.v1.Publisher"};
        return std::nullopt;
    }
};

class GrpcCodec final : public Codec {
  public:
    explicit GrpcCodec(CodecOptions options) : options_(std::move(options)) {
        nghttp2_session_callbacks* callbacks = nullptr;
        nghttp2_option* settings = nullptr;
        const bool made =
            nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&settings) == 0;
        ASSERT(made, "nghttp2 has memory");
        nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
        nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
        nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
        nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
        nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
        nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_closed);
        nghttp2_option_set_no_auto_window_update(settings, 1);
        nghttp2_option_set_no_closed_streams(settings, 1);
        nghttp2_session* session = nullptr;
        const int opened = nghttp2_session_server_new2(&session, callbacks, this, settings);
        ASSERT(opened == 0, "nghttp2 has memory");
        session_.reset(session);
        nghttp2_option_del(settings);
        nghttp2_session_callbacks_del(callbacks);
        const nghttp2_settings_entry streams{NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kStreamsMax};
        check(nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, &streams, 1));
        check(nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0,
                                                    kConnectionWindow));
    }

    void receive(std::string_view bytes) override {
        if (broken_) return;
        const auto* const data = reinterpret_cast<const uint8_t*>(bytes.data());
        broken_ = nghttp2_session_mem_recv(session_.get(), data, bytes.size()) < 0;
        if (broken_) waiting_.clear();
    }
    bool wants_input() const override { return true; }
    Arrival arrival() const override {
        if (waiting_.empty()) return {};
        const GrpcCall& call = *waiting_.begin()->second;
        return {call.head.id, call.body.size()};
    }
    const Head* head() const override {
        return waiting_.empty() ? nullptr : &waiting_.begin()->second->head;
    }

    std::optional<std::vector<Message>> take_body() override {
        const int32_t stream = waiting_.begin()->first;
        GrpcCall& call = *waiting_.begin()->second;
        if (!call.complete) {
            // Larger than the limit, so that a body above it is refused and does not stall.
            const auto window =
                static_cast<int32_t>(options_.body_bytes_max + NGHTTP2_INITIAL_WINDOW_SIZE);
            if (!std::exchange(call.window_open, true))
                check(nghttp2_session_set_local_window_size(session_.get(), 0, stream, window));
            return std::nullopt;
        }
        waiting_.erase(stream);
        Decoded decoded = read_grpc_body(call.body, call.batch);
        drop_body(call);
        if (auto* messages = std::get_if<std::vector<Message>>(&decoded))
            return std::move(*messages);
        fail(stream, std::get<Outcome>(decoded));
        return std::nullopt;
    }

    void reply(RequestId id, const std::vector<Outcome>& outcomes) override {
        const auto stream = static_cast<int32_t>(id);
        GrpcCall* const call = find(stream);
        if (call == nullptr) return;  // cancelled
        const StatusCode status = overall_status(outcomes);
        if (!call->batch && status != StatusCode::Ok) return fail(stream, outcomes.front());
        call->body = grpc_reply_body(outcomes, call->batch);
        buffered_ += call->body.size();
        const std::array headers{http2_header(":status", "200"),
                                 http2_header("content-type", "application/grpc")};
        nghttp2_data_provider provider{};
        provider.read_callback = read_reply;
        check(nghttp2_submit_response(session_.get(), stream, headers.data(), headers.size(),
                                      &provider));
        output_.statuses.push_back(status);
    }
    void refuse(const Outcome& why) override {
        fail(waiting_.begin()->first, why);
        go_away();
    }
    void shut_down(const Outcome& why) override {
        while (!waiting_.empty())
            fail(waiting_.begin()->first, why);
        go_away();
        shut_down_ = true;
    }

    Output take_output() override {
        while (!broken_) {
            const uint8_t* data = nullptr;
            const ssize_t size = nghttp2_session_mem_send(session_.get(), &data);
            broken_ = size < 0;
            if (size <= 0) break;
            output_.bytes.append(reinterpret_cast<const char*>(data),
                                 static_cast<std::size_t>(size));
        }
        return std::exchange(output_, {});
    }
    bool finished() const override {
        return broken_ || shut_down_ ||
               (nghttp2_session_want_read(session_.get()) == 0 &&
                nghttp2_session_want_write(session_.get()) == 0);
    }
    std::size_t buffered_bytes() const override { return buffered_; }

  private:
    static GrpcCodec& of(void* self) { return *static_cast<GrpcCodec*>(self); }
    static bool is_request(const nghttp2_frame& frame) {
        return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
    }
    static bool ends_stream(const nghttp2_frame& frame) {
        return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
               (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
    }

    static int on_begin_headers(nghttp2_session*, const nghttp2_frame* frame, void* self) noexcept {
        const int32_t stream = frame->hd.stream_id;
        if (is_request(*frame)) of(self).calls_[stream].head.id = static_cast<RequestId>(stream);
        return 0;
    }

    static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name,
                         std::size_t name_size, const uint8_t* value, std::size_t value_size,
                         uint8_t, void* self) noexcept {
        GrpcCall* const call = of(self).find(frame->hd.stream_id);
        if (call == nullptr || !is_request(*frame)) return 0;
        call->header_bytes += name_size + value_size;
        const CodecOptions& options = of(self).options_;
        const std::string_view key(reinterpret_cast<const char*>(name), name_size);
        const std::string_view text(reinterpret_cast<const char*>(value), value_size);
        if (call->header_bytes > options.header_bytes_max) {
            call->fault = header_too_large();
        } else if (options.proxies != nullptr && key == options.proxies->header_name()) {
            call->forwarded.append(",").append(text);
        } else {
            call->take_header(key, text);
        }
        return 0;
    }

    static int on_data(nghttp2_session* session, uint8_t, int32_t stream, const uint8_t* data,
                       std::size_t size, void* self) noexcept {
        GrpcCodec& codec = of(self);
        const auto found = codec.waiting_.find(stream);
        if (found != codec.waiting_.end()) {
            std::string& body = found->second->body;
            if (body.size() + size > codec.options_.body_bytes_max + kGrpcPrefixBytes) {
                codec.fail(stream, body_too_large(codec.options_.body_bytes_max));
            } else {
                body.append(reinterpret_cast<const char*>(data), size);
                codec.buffered_ += size;
            }
        }
        return nghttp2_session_consume_connection(session, size);
    }

    static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self) noexcept {
        const int32_t stream = frame->hd.stream_id;
        GrpcCall* const call = of(self).find(stream);
        if (call == nullptr) return 0;
        if (ends_stream(*frame)) call->complete = true;
        if (!is_request(*frame)) return 0;
        if (const auto& admit = of(self).options_.admit) {
            call->head.login.address = admit(std::exchange(call->forwarded, {}));
            if (!call->head.login.address) call->fault = address_not_allowed();
        }
        if (const auto fault = call->header_fault()) {
            of(self).fail(stream, *fault);
        } else {
            of(self).waiting_[stream] = call;
        }
        return 0;
    }

    // After an early answer the peer need not send the rest (RFC 9113 §8.1).
    static int on_frame_sent(nghttp2_session* session, const nghttp2_frame* frame,
                             void* self) noexcept {
        const int32_t stream = frame->hd.stream_id;
        const GrpcCall* const call = of(self).find(stream);
        if (call == nullptr || call->complete || !ends_stream(*frame)) return 0;
        return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, stream, NGHTTP2_NO_ERROR);
    }

    static int on_stream_closed(nghttp2_session*, int32_t stream, uint32_t, void* self) noexcept {
        GrpcCodec& codec = of(self);
        if (GrpcCall* call = codec.find(stream)) codec.drop_body(*call);
        codec.waiting_.erase(stream);
        codec.calls_.erase(stream);
        return 0;
    }

    static ssize_t read_reply(nghttp2_session* session, int32_t stream, uint8_t* buffer,
                              std::size_t room, uint32_t* flags, nghttp2_data_source*,
                              void* self) noexcept {
        GrpcCall* const call = of(self).find(stream);
        if (call == nullptr) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
        const std::size_t size = call->body.copy(reinterpret_cast<char*>(buffer), room, call->sent);
        call->sent += size;
        if (call->sent == call->body.size()) {
            *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
            const nghttp2_nv trailer = http2_header("grpc-status", "0");
            if (nghttp2_submit_trailer(session, stream, &trailer, 1) != 0)
                return NGHTTP2_ERR_CALLBACK_FAILURE;
        }
        return static_cast<ssize_t>(size);
    }

    [[nodiscard]] GrpcCall* find(int32_t stream) {
        const auto found = calls_.find(stream);
        return found == calls_.end() ? nullptr : &found->second;
    }

    void check(int result) { broken_ = broken_ || nghttp2_is_fatal(result) != 0; }

    void drop_body(GrpcCall& call) {
        buffered_ -= call.body.size();
        std::string().swap(call.body);
    }

    void fail(int32_t stream, const Outcome& why) {
        GrpcCall& call = calls_.at(stream);
        waiting_.erase(stream);
        drop_body(call);
        std::string message;
        append_percent_encoded(message, why.error,
                               [](char c) { return c >= ' ' && c <= '~' && c != '%'; });
        // A client that does not speak gRPC would take 200 for success.
        const std::array headers{
            http2_header(":status", call.grpc ? "200" : "415"),
            http2_header("content-type", "application/grpc"),
            http2_header("grpc-status",
                         why.no_such_client ? "5" /* NOT_FOUND */ : grpc_status(why.status)),
            http2_header("grpc-message", message),
            http2_header("grpc-accept-encoding", "identity")};
        check(nghttp2_submit_response(session_.get(), stream, headers.data(), headers.size(),
                                      nullptr));
        output_.statuses.push_back(why.status);
    }

    void go_away() {
        if (std::exchange(going_away_, true)) return;
        const int32_t last = nghttp2_session_get_last_proc_stream_id(session_.get());
        check(nghttp2_submit_goaway(session_.get(), NGHTTP2_FLAG_NONE, last, NGHTTP2_NO_ERROR,
                                    nullptr, 0));
    }

    CodecOptions options_;
    std::map<int32_t, GrpcCall> calls_;     // by stream
    std::map<int32_t, GrpcCall*> waiting_;  // those with a good header that were not taken
    std::size_t buffered_ = 0;
    Output output_;
    bool broken_ = false;
    bool going_away_ = false;
    bool shut_down_ = false;
    std::unique_ptr<nghttp2_session, void (*)(nghttp2_session*)> session_{nullptr,
                                                                          nghttp2_session_del};
};

}  // namespace

std::unique_ptr<Codec> make_grpc_codec(CodecOptions options) {
    return std::make_unique<GrpcCodec>(std::move(options));
}

}  // namespace quorate::broker::publish
