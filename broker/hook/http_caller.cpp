#include "broker/hook/http_caller.h"

#include <atomic>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include <pthread.h>

#include <fmt/format.h>

#include "broker/http/client.h"

namespace quorate::broker {
namespace {

struct WaitingHttpCall {
    HookRequest request;
    HttpCaller::Then then;
};

HttpClient::Options hook_client_options(const HttpCallerOptions& given) {
    HttpClient::Options options;
    options.timeout = given.timeout;
    options.body_bytes_max = HttpCaller::kReplyBytesMax;
    options.connections_max = HttpCaller::kUnderWayMax;
    options.user_agent.clear();
    options.ca = given.ca;
    options.cert = given.cert;
    options.key = given.key;
    options.verify = given.verify;
    options.requires_tls_1_2 = true;
    // A connection that has gone silent then fails one request, and is closed with it.
    options.http_1_only = true;
    return options;
}

Result<HookReply> hook_reply_of(HttpResponse response, std::chrono::milliseconds timeout) {
    if (!response.failure && !response.truncated)
        return HookReply{response.status, std::move(response.content_type),
                         std::move(response.body)};
    std::string cause = std::move(response.unquoted_cause);
    if (response.untrusted) cause += "; see auth.hook.ca";
    if (response.timed_out) {
        cause = fmt::format("no complete response within {} ms; see auth.hook.timeout",
                            timeout.count());
    } else if (response.truncated) {
        cause = fmt::format("the response is larger than the limit of {} KiB",
                            HttpCaller::kReplyBytesMax >> 10U);
    }
    return Error{ErrorCode::Unavailable, std::move(cause)};
}

}  // namespace

class HttpCaller::Impl {
  public:
    explicit Impl(const HttpCallerOptions& options)
        : timeout_(options.timeout),
          client_(hook_client_options(options)),
          thread_([this] { run(); }) {}
    ~Impl() { stop(); }
    Impl(const Impl&) = delete;
    Impl& operator=(const Impl&) = delete;

    bool call(HookRequest request, Then then) {
        auto call =
            std::make_shared<WaitingHttpCall>(WaitingHttpCall{std::move(request), std::move(then)});
        {
            const std::lock_guard lock(mutex_);
            if (stopped_) return false;
            waiting_.push_back(std::move(call));
        }
        client_.wake();
        return true;
    }

    void stop() {
        if (stopped_.exchange(true)) return;
        client_.wake();
        thread_.join();
    }

  private:
    void run() {
        ::pthread_setname_np(::pthread_self(), "auth-hook");
        while (!stopped_) {
            start_waiting();
            client_.run_once(std::chrono::minutes(1));
        }
    }

    void start_waiting() {
        while (client_.under_way() < kUnderWayMax) {
            std::unique_lock lock(mutex_);
            if (waiting_.empty()) return;
            const std::shared_ptr<WaitingHttpCall> next = std::move(waiting_.front());
            waiting_.pop_front();
            lock.unlock();
            start(next);
        }
    }

    void start(const std::shared_ptr<WaitingHttpCall>& call) {
        const HookRequest& given = call->request;
        HttpRequest request{given.method, given.url.view(), {}, given.body.view()};
        for (const SecretText& header : given.headers)
            request.headers.push_back(header.view());
        // The capture keeps the body alive until the request has ended.
        client_.start(request, [this, call](HttpResponse response) {
            call->then(hook_reply_of(std::move(response), timeout_));
        });
    }

    const std::chrono::milliseconds timeout_;
    HttpClient client_;
    std::atomic<bool> stopped_{false};
    std::mutex mutex_;
    std::deque<std::shared_ptr<WaitingHttpCall>> waiting_;  // guarded by mutex_
    std::thread thread_;  // It is last, because it uses the other members.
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
