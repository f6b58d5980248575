#include "broker/hook/http_caller.h"

#include <array>
#include <atomic>
#include <cstring>
#include <deque>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <curl/curl.h>
#include <pthread.h>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "proto/base/assert.h"
#include "proto/pem/system_bundle.h"

namespace quorate::broker {
namespace {

struct Transfer {
    Transfer() = default;
    Transfer(const Transfer&) = delete;
    Transfer& operator=(const Transfer&) = delete;
    ~Transfer() {
        curl_easy_cleanup(handle);
        for (curl_slist* each = headers; each != nullptr; each = each->next)
            OPENSSL_cleanse(each->data, std::strlen(each->data));
        curl_slist_free_all(headers);
    }

    HookRequest request;
    HttpCaller::Then then;
    CURL* handle = nullptr;
    curl_slist* headers = nullptr;
    HookReply reply;
    bool too_large = false;
    std::array<char, CURL_ERROR_SIZE> detail{};
};

std::size_t take_reply(char* bytes, std::size_t, std::size_t count, void* into) noexcept {
    auto& transfer = *static_cast<Transfer*>(into);
    transfer.too_large = transfer.reply.body.size() + count > HttpCaller::kReplyBytesMax;
    if (transfer.too_large) return 0;  // which ends the transfer
    transfer.reply.body.append(bytes, count);
    return count;
}

// Calls use(text) with a C string, of which libcurl makes its own copy.
template <typename Use>
void with_c_string(const SecretText& secret, Use use) {
    std::string text(secret.view());
    use(text.c_str());
    OPENSSL_cleanse(text.data(), text.size());
}

void set_request(Transfer& transfer) {
    CURL* const it = transfer.handle;
    const HookRequest& request = transfer.request;
    const auto add_header = [&transfer](const char* header) {
        transfer.headers = curl_slist_append(transfer.headers, header);
        ASSERT(transfer.headers != nullptr, "out of memory");
    };
    with_c_string(request.url, [it](const char* url) { curl_easy_setopt(it, CURLOPT_URL, url); });
    for (const SecretText& header : request.headers)
        with_c_string(header, add_header);
    add_header("Expect:");
    curl_easy_setopt(it, CURLOPT_HTTPHEADER, transfer.headers);
    curl_easy_setopt(it, CURLOPT_CUSTOMREQUEST, request.method.c_str());
    const std::string_view body = request.body.view();
    if (body.empty() && request.method == "GET") return;
    curl_easy_setopt(it, CURLOPT_POSTFIELDSIZE, static_cast<long>(body.size()));
    curl_easy_setopt(it, CURLOPT_POSTFIELDS, body.empty() ? "" : body.data());
}

void set_tls(CURL* it, const HttpCallerOptions& options) {
    curl_easy_setopt(it, CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
    curl_easy_setopt(it, CURLOPT_SSL_VERIFYPEER, options.verify ? 1L : 0L);
    curl_easy_setopt(it, CURLOPT_SSL_VERIFYHOST, options.verify ? 2L : 0L);
    if (!options.ca.empty()) {
        curl_easy_setopt(it, CURLOPT_CAINFO, options.ca.c_str());
        curl_easy_setopt(it, CURLOPT_CAPATH, nullptr);
    } else {
        char* built_in = nullptr;
        curl_easy_getinfo(it, CURLINFO_CAINFO, &built_in);
        curl_easy_setopt(it, CURLOPT_CAINFO, pem::system_bundle(built_in));
    }
    if (options.cert.empty()) return;
    curl_easy_setopt(it, CURLOPT_SSLCERT, options.cert.c_str());
    curl_easy_setopt(it, CURLOPT_SSLKEY, options.key.c_str());
}

CURLM* open_multi() {
    static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
    CURLM* const multi = ready == CURLE_OK ? curl_multi_init() : nullptr;
    ASSERT(multi != nullptr, "out of memory");
    curl_multi_setopt(multi, CURLMOPT_MAXCONNECTS, static_cast<long>(HttpCaller::kUnderWayMax));
    return multi;
}

}  // namespace

class HttpCaller::Impl {
  public:
    explicit Impl(HttpCallerOptions options)
        : options_(std::move(options)), multi_(open_multi()), thread_([this] { run(); }) {}
    ~Impl() {
        stop();
        for (const auto& [handle, transfer] : under_way_)
            curl_multi_remove_handle(multi_, handle);
        under_way_.clear();
        curl_multi_cleanup(multi_);
    }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    bool call(HookRequest request, Then then) {
        auto transfer = std::make_unique<Transfer>();
        transfer->request = std::move(request);
        transfer->then = std::move(then);
        {
            const std::lock_guard lock(mutex_);
            if (stopped_) return false;
            waiting_.push_back(std::move(transfer));
        }
        curl_multi_wakeup(multi_);
        return true;
    }

    void stop() {
        if (stopped_.exchange(true)) return;
        curl_multi_wakeup(multi_);
        thread_.join();
    }

  private:
    void run() {
        ::pthread_setname_np(::pthread_self(), "auth-hook");
        constexpr int kIdleMs = 60'000;
        while (!stopped_) {
            start_waiting();
            int running = 0;
            curl_multi_perform(multi_, &running);
            if (!finish_ended()) curl_multi_poll(multi_, nullptr, 0, kIdleMs, nullptr);
        }
    }

    void start_waiting() {
        while (under_way_.size() < kUnderWayMax) {
            std::unique_lock lock(mutex_);
            if (waiting_.empty()) return;
            std::unique_ptr<Transfer> next = std::move(waiting_.front());
            waiting_.pop_front();
            lock.unlock();
            start(std::move(next));
        }
    }

    void start(std::unique_ptr<Transfer> transfer) {
        CURL* const it = transfer->handle = curl_easy_init();
        ASSERT(it != nullptr, "out of memory");
        set_request(*transfer);
        set_tls(it, options_);
        curl_easy_setopt(it, CURLOPT_PROXY, "");
        curl_easy_setopt(it, CURLOPT_PROTOCOLS_STR, "http,https");
        // A connection that has gone silent then fails one request, and is closed with it.
        curl_easy_setopt(it, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
        curl_easy_setopt(it, CURLOPT_NOSIGNAL, 1L);
#if LIBCURL_VERSION_NUM >= 0x075700
        curl_easy_setopt(it, CURLOPT_QUICK_EXIT, 1L);  // a timeout does not wait for the resolver
#endif
        curl_easy_setopt(it, CURLOPT_TIMEOUT_MS, static_cast<long>(options_.timeout.count()));
        curl_easy_setopt(it, CURLOPT_ERRORBUFFER, transfer->detail.data());
        curl_easy_setopt(it, CURLOPT_WRITEFUNCTION, take_reply);
        curl_easy_setopt(it, CURLOPT_WRITEDATA, transfer.get());
        if (curl_multi_add_handle(multi_, it) != CURLM_OK)
            return transfer->then(result_of(*transfer, CURLE_OUT_OF_MEMORY));
        under_way_[it] = std::move(transfer);
    }

    // False: none has ended.
    bool finish_ended() {
        bool any = false;
        int left = 0;
        while (const CURLMsg* const message = curl_multi_info_read(multi_, &left)) {
            if (message->msg != CURLMSG_DONE) continue;
            const auto ended = under_way_.extract(message->easy_handle);
            Transfer& transfer = *ended.mapped();
            const Result<HookReply> result = result_of(transfer, message->data.result);
            curl_multi_remove_handle(multi_, transfer.handle);
            transfer.then(result);
            any = true;
        }
        return any;
    }

    [[nodiscard]] Result<HookReply> result_of(Transfer& transfer, CURLcode code) const {
        if (code == CURLE_OK) {
            const char* type = nullptr;
            curl_easy_getinfo(transfer.handle, CURLINFO_RESPONSE_CODE, &transfer.reply.status);
            curl_easy_getinfo(transfer.handle, CURLINFO_CONTENT_TYPE, &type);
            if (type != nullptr) transfer.reply.content_type = type;
            return std::move(transfer.reply);
        }
        // Other details may quote what the endpoint has sent.
        const bool detailed = code == CURLE_COULDNT_CONNECT || code == CURLE_SSL_CONNECT_ERROR ||
                              code == CURLE_PEER_FAILED_VERIFICATION;
        std::string cause = detailed && transfer.detail.front() != '\0' ? transfer.detail.data()
                                                                        : curl_easy_strerror(code);
        if (code == CURLE_PEER_FAILED_VERIFICATION) cause += "; see auth.hook.ca";
        if (code == CURLE_OPERATION_TIMEDOUT) {
            cause = fmt::format("no complete response within {} ms; see auth.hook.timeout",
                                options_.timeout.count());
        } else if (transfer.too_large) {
            cause = fmt::format("the response is larger than the limit of {} KiB",
                                kReplyBytesMax >> 10U);
        }
        return Error{ErrorCode::Unavailable, std::move(cause)};
    }

    const HttpCallerOptions options_;
    CURLM* const multi_;
    std::map<CURL*, std::unique_ptr<Transfer>> under_way_;  // of the thread
    std::atomic<bool> stopped_{false};
    std::mutex mutex_;
    std::deque<std::unique_ptr<Transfer>> waiting_;  // guarded by mutex_
    std::thread thread_;                             // last: it uses the rest
};

HttpCaller::HttpCaller(const HttpCallerOptions& options) : impl_(std::make_unique<Impl>(options)) {}

HttpCaller::~HttpCaller() = default;

bool HttpCaller::call(HookRequest request, Then then) {
    return impl_->call(std::move(request), std::move(then));
}

void HttpCaller::stop() {
    impl_->stop();
}

}  // namespace quorate::broker
