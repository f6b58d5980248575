#include "broker/http/client.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <utility>

#include <curl/curl.h>
#include <poll.h>

#include <openssl/crypto.h>

#include "proto/pem/system_bundle.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kResponseHeaderBytesMax = std::size_t{64} << 10U;
constexpr curl_off_t kRetryAfterSecondsMax = 86'400;

HttpResponse transfer_failed(HttpFailure failure, const std::string& cause) {
    HttpResponse response;
    response.failure = failure;
    response.cause = response.unquoted_cause = cause;
    return response;
}

// Calls use(text) with a C string, of which libcurl makes its own copy.
template <typename Use>
void with_c_string(std::string_view secret, Use use) {
    std::string text(secret);
    use(text.c_str());
    OPENSSL_cleanse(text.data(), text.size());
}

void free_header_list(curl_slist* list) {
    for (const curl_slist* each = list; each != nullptr; each = each->next)
        OPENSSL_cleanse(each->data, std::strlen(each->data));
    curl_slist_free_all(list);
}

CURLM* make_curl_multi() {
    static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
    return ready == CURLE_OK ? curl_multi_init() : nullptr;
}

}  // namespace

class HttpClient::Transfer {
  public:
    Transfer(const Options& options, std::string_view url)
        : body_bytes_max_(options.body_bytes_max) {
        with_c_string(url, [this](const char* text) { set(CURLOPT_URL, text); });
        set(CURLOPT_PRIVATE, this);
        set(CURLOPT_PROTOCOLS_STR, "http,https");
        if (!options.proxy_from_environment) set(CURLOPT_PROXY, options.proxy.url.c_str());
        if (!options.proxy.url.empty()) set_proxy(options.proxy);
        if (!options.user_agent.empty()) set(CURLOPT_USERAGENT, options.user_agent.c_str());
        if (options.http_1_only) set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
        set(CURLOPT_NOSIGNAL, 1L);
        // Otherwise, ending a transfer waits for its DNS lookup.
        set(CURLOPT_QUICK_EXIT, 1L);
        set(CURLOPT_TCP_KEEPALIVE, 1L);
        set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options.connect_timeout.count()));
        set(CURLOPT_TIMEOUT_MS, static_cast<long>(options.timeout.count()));
        set(CURLOPT_ERRORBUFFER, detail_.data());
        set(CURLOPT_HEADERFUNCTION, &on_header);
        set(CURLOPT_HEADERDATA, this);
        set(CURLOPT_WRITEFUNCTION, &on_body);
        set(CURLOPT_WRITEDATA, this);
        set_tls(options);
    }

    ~Transfer() {
        if (multi_ != nullptr) curl_multi_remove_handle(multi_, easy_.get());
    }
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;

    [[nodiscard]] static Transfer& of(CURL* easy) {
        void* self = nullptr;
        curl_easy_getinfo(easy, CURLINFO_PRIVATE, &self);
        return *static_cast<Transfer*>(self);
    }

    template <typename T>
    void set(CURLoption option, T value) {
        usable_ = usable_ && easy_ && curl_easy_setopt(easy_.get(), option, value) == CURLE_OK;
    }

    void set_request(const HttpRequest& request) {
        for (const std::string_view header : request.headers)
            with_c_string(header, [this](const char* line) { add_header(line); });
        add_header("Expect:");  // This removes the header.
        set(CURLOPT_HTTPHEADER, headers_.get());
        set(CURLOPT_CUSTOMREQUEST, std::string(request.method).c_str());
        if (request.body.empty() && request.method == "GET") return;
        set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
        // With a null pointer libcurl would read standard input.
        set(CURLOPT_POSTFIELDS, request.body.empty() ? "" : request.body.data());
    }

    // If this returns false, take_response() says why.
    [[nodiscard]] bool begin(CURLM* multi) {
        if (usable_ && multi != nullptr && curl_multi_add_handle(multi, easy_.get()) == CURLM_OK)
            multi_ = multi;
        return multi_ != nullptr;
    }
    void end(CURLcode code) { result_ = code; }
    [[nodiscard]] bool ended() const { return result_.has_value(); }

    // A transfer that has not ended counts as cancelled.
    [[nodiscard]] HttpResponse take_response() {
        if (multi_ == nullptr)
            return transfer_failed(HttpFailure::NotSent, "cannot set up libcurl");
        if (!result_)
            return transfer_failed(failure_of(CURLE_ABORTED_BY_CALLBACK),
                                   "no answer from the server");
        if (header_bytes_ > kResponseHeaderBytesMax)
            return transfer_failed(HttpFailure::Broken,
                                   "the response has more than 64 KiB of headers");
        if (*result_ != CURLE_OK && !response_.truncated) return failed(*result_);
        curl_off_t seconds = 0;
        curl_easy_getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &response_.status);
        curl_easy_getinfo(easy_.get(), CURLINFO_RETRY_AFTER, &seconds);
        response_.content_type = text_info(CURLINFO_CONTENT_TYPE);
        response_.location = text_info(CURLINFO_REDIRECT_URL);
        response_.retry_after =
            std::chrono::seconds(std::clamp<curl_off_t>(seconds, 0, kRetryAfterSecondsMax));
        return std::move(response_);
    }

    // Requires: the transfer has only connected.
    [[nodiscard]] Status await_refusal(std::chrono::milliseconds time, int cancel_fd) {
        constexpr std::chrono::milliseconds kStep{50};
        curl_socket_t socket = CURL_SOCKET_BAD;
        curl_easy_getinfo(easy_.get(), CURLINFO_ACTIVESOCKET, &socket);
        for (; time.count() > 0 && socket != CURL_SOCKET_BAD; time -= kStep) {
            std::array<pollfd, 2> watched{{{socket, POLLIN, 0}, {cancel_fd, POLLIN, 0}}};
            (void)::poll(watched.data(), watched.size(), static_cast<int>(kStep.count()));
            char byte = 0;
            std::size_t count = 0;
            const CURLcode code = curl_easy_recv(easy_.get(), &byte, 1, &count);
            if (code == CURLE_AGAIN) continue;
            if (code != CURLE_RECV_ERROR) break;
            return Error{ErrorCode::Unavailable,
                         "the server ended the connection after the handshake, as for a missing or "
                         "wrong client certificate: " +
                             detail(code)};
        }
        return {};
    }

  private:
    void add_header(const char* line) {
        curl_slist* const list = curl_slist_append(headers_.get(), line);
        usable_ = usable_ && list != nullptr;
        if (!headers_) headers_.reset(list);
    }

    [[nodiscard]] const char* system_bundle() const {
        const char* built_in = nullptr;
        curl_easy_getinfo(easy_.get(), CURLINFO_CAINFO, &built_in);
        return pem::system_bundle(built_in);
    }

    void set_tls(const Options& options) {
        constexpr const char* kNone = nullptr;
        if (options.requires_tls_1_2) set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
        set(CURLOPT_SSL_VERIFYPEER, options.verify ? 1L : 0L);
        set(CURLOPT_SSL_VERIFYHOST, options.verify ? 2L : 0L);
        if (!options.ca.empty() || !options.ca_pem.empty()) {
            set(CURLOPT_CAINFO, options.ca.empty() ? kNone : options.ca.c_str());
            set(CURLOPT_CAPATH, kNone);
            std::string pem = options.ca_pem;
            curl_blob blob{pem.data(), pem.size(), CURL_BLOB_COPY};
            if (!pem.empty()) set(CURLOPT_CAINFO_BLOB, &blob);
        } else {
            const std::string& bundle = options.system_bundle;
            set(CURLOPT_CAINFO, bundle.empty() ? system_bundle() : bundle.c_str());
            if (!options.system_directory.empty())
                set(CURLOPT_CAPATH, options.system_directory.c_str());
        }
        if (options.cert.empty()) return;
        set(CURLOPT_SSLCERT, options.cert.c_str());
        set(CURLOPT_SSLKEY, options.key.c_str());
        set(CURLOPT_KEYPASSWD, "");  // Otherwise OpenSSL asks on the terminal.
    }

    void set_proxy(const HttpProxy& proxy) {
        set(CURLOPT_NOPROXY, "");  // Otherwise the environment could exempt the host.
        set(CURLOPT_PREREQFUNCTION, &on_connected);
        set(CURLOPT_PREREQDATA, this);
        awaits_proxy_ = true;
        if (!proxy.username.empty()) {
            set(CURLOPT_PROXYUSERNAME, proxy.username.c_str());
            set(CURLOPT_PROXYPASSWORD, proxy.password.c_str());
        }
        if (!proxy.ca.empty()) {
            set(CURLOPT_PROXY_CAINFO, proxy.ca.c_str());
            set(CURLOPT_PROXY_CAPATH, static_cast<const char*>(nullptr));
        } else if (proxy.url.starts_with("https:")) {
            set(CURLOPT_PROXY_CAINFO, system_bundle());
        }
    }

    [[nodiscard]] std::string text_info(CURLINFO which) const {
        const char* text = nullptr;
        curl_easy_getinfo(easy_.get(), which, &text);
        return text != nullptr ? text : "";
    }

    [[nodiscard]] std::string detail(CURLcode code) const {
        return detail_[0] != '\0' ? detail_.data() : curl_easy_strerror(code);
    }

    [[nodiscard]] HttpResponse failed(CURLcode code) const {
        HttpResponse response = transfer_failed(failure_of(code), detail(code));
        response.timed_out = code == CURLE_OPERATION_TIMEDOUT;
        response.untrusted = code == CURLE_PEER_FAILED_VERIFICATION;
        // The details of all other errors may quote what the server has sent.
        if (code != CURLE_COULDNT_CONNECT && code != CURLE_SSL_CONNECT_ERROR && !response.untrusted)
            response.unquoted_cause = curl_easy_strerror(code);
        return response;
    }

    [[nodiscard]] HttpFailure failure_of(CURLcode code) const {
        long tunnel_status = 0;
        curl_easy_getinfo(easy_.get(), CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
        // libcurl counts the bytes of CONNECT as those of the request.
        if (awaits_proxy_ || tunnel_status >= 300) return HttpFailure::NotSent;
        long sent_bytes = 0;
        curl_easy_getinfo(easy_.get(), CURLINFO_REQUEST_SIZE, &sent_bytes);
        // The bytes may have gone to a kept connection that the server had closed.
        if (sent_bytes == 0 || code == CURLE_COULDNT_CONNECT || code == CURLE_COULDNT_RESOLVE_HOST)
            return HttpFailure::NotSent;
        return code == CURLE_OPERATION_TIMEDOUT ? HttpFailure::TimedOut : HttpFailure::Broken;
    }

    static int on_connected(void* self, char*, char*, int, int) noexcept {
        static_cast<Transfer*>(self)->awaits_proxy_ = false;
        return CURL_PREREQFUNC_OK;
    }

    // Returning 0 ends the transfer.
    static std::size_t on_header(char*, std::size_t, std::size_t count, void* self) noexcept {
        auto& transfer = *static_cast<Transfer*>(self);
        transfer.header_bytes_ += count;
        return transfer.header_bytes_ > kResponseHeaderBytesMax ? 0 : count;
    }

    static std::size_t on_body(char* bytes, std::size_t, std::size_t count, void* self) noexcept {
        auto& transfer = *static_cast<Transfer*>(self);
        HttpResponse& response = transfer.response_;
        const std::size_t room = transfer.body_bytes_max_ - response.body.size();
        response.body.append(bytes, std::min(count, room));
        response.truncated = response.truncated || count > room;
        return response.truncated ? 0 : count;
    }

    const std::size_t body_bytes_max_;
    CURLM* multi_ = nullptr;  // It is null until the transfer has begun.
    std::optional<CURLcode> result_;
    HttpResponse response_;
    std::size_t header_bytes_ = 0;
    std::array<char, CURL_ERROR_SIZE> detail_{};
    bool usable_ = true;
    bool awaits_proxy_ = false;
    std::unique_ptr<curl_slist, decltype(&free_header_list)> headers_{nullptr, free_header_list};
    // The handle is last, because it points to the other members.
    std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> easy_{curl_easy_init(), curl_easy_cleanup};
};

struct HttpClient::Transfers {
    struct Started {
        Then then;  // It may own the request's body, so it outlives the transfer.
        std::unique_ptr<Transfer> transfer;
    };
    // The multi handle holds the connections between transfers.
    std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi{make_curl_multi(),
                                                                curl_multi_cleanup};
    std::map<const Transfer*, Started> started;
};

HttpClient::HttpClient(Options options)
    : options_(std::move(options)), transfers_(std::make_unique<Transfers>()) {
    curl_multi_setopt(transfers_->multi.get(), CURLMOPT_MAXCONNECTS,
                      static_cast<long>(options_.connections_max));
}

HttpClient::~HttpClient() = default;

HttpResponse HttpClient::send(const HttpRequest& request, const Cancel& cancel) {
    Transfer transfer(options_, request.url);
    transfer.set_request(request);
    return await(transfer, cancel);
}

Status HttpClient::probe(std::string_view url, std::chrono::milliseconds listen,
                         const Cancel& cancel) {
    Transfer transfer(options_, url);
    transfer.set(CURLOPT_CONNECT_ONLY, 1L);
    const HttpResponse response = await(transfer, cancel);
    if (response.failure) return Error{ErrorCode::Unavailable, response.cause};
    return transfer.await_refusal(listen, cancel.fd);
}

HttpResponse HttpClient::await(Transfer& transfer, const Cancel& cancel) {
    if (transfer.begin(transfers_->multi.get())) {
        while (!transfer.ended() && !cancel.requested()) {
            if (!run_once(std::chrono::seconds(1), cancel.fd)) transfer.end(CURLE_FAILED_INIT);
        }
    }
    return transfer.take_response();
}

void HttpClient::start(const HttpRequest& request, Then then) {
    auto transfer = std::make_unique<Transfer>(options_, request.url);
    transfer->set_request(request);
    if (!transfer->begin(transfers_->multi.get())) return then(transfer->take_response());
    const Transfer* const key = transfer.get();
    transfers_->started[key] = {std::move(then), std::move(transfer)};
}

std::size_t HttpClient::under_way() const {
    return transfers_->started.size();
}

bool HttpClient::run_once(std::chrono::milliseconds limit, int fd) {
    CURLM* const multi = transfers_->multi.get();
    int count = 0;
    if (curl_multi_perform(multi, &count) != CURLM_OK) return false;
    bool any_ended = false;
    while (const CURLMsg* const message = curl_multi_info_read(multi, &count)) {
        if (message->msg != CURLMSG_DONE) continue;
        any_ended = true;
        Transfer& transfer = Transfer::of(message->easy_handle);
        transfer.end(message->data.result);
        if (const auto started = transfers_->started.extract(&transfer))
            started.mapped().then(transfer.take_response());
    }
    curl_waitfd extra{fd, CURL_WAIT_POLLIN, 0};
    return any_ended || curl_multi_poll(multi, &extra, fd < 0 ? 0 : 1,
                                        static_cast<int>(limit.count()), nullptr) == CURLM_OK;
}

void HttpClient::wake() {
    curl_multi_wakeup(transfers_->multi.get());
}

}  // namespace quorate::broker
