#include "broker/auth/key_url.h"

#include <algorithm>
#include <array>
#include <utility>

#include <curl/curl.h>
#include <pthread.h>

#include "proto/base/result.h"

namespace quorate::broker {
namespace {

std::size_t take(char* bytes, std::size_t, std::size_t count, void* into) noexcept {
    auto& text = *static_cast<std::string*>(into);
    if (text.size() + count > KeyUrl::kBytesMax) return 0;  // which ends the transfer
    text.append(bytes, count);
    return count;
}

int go_on(void* stops, curl_off_t, curl_off_t, curl_off_t, curl_off_t) noexcept {
    return static_cast<const std::atomic<bool>*>(stops)->load() ? 1 : 0;
}

// For messages: a query may hold a secret.
std::string shown(const std::string& url) {
    return url.substr(0, url.find('?'));
}

Result<std::string> download(const std::string& url, std::atomic<bool>& stops) {
    static const CURLcode ready = curl_global_init(CURL_GLOBAL_DEFAULT);
    const std::unique_ptr<CURL, decltype(&curl_easy_cleanup)> handle(
        ready == CURLE_OK ? curl_easy_init() : nullptr, curl_easy_cleanup);
    if (!handle) return Error{ErrorCode::Unavailable, shown(url) + ": cannot initialize libcurl"};
    const long limit = std::chrono::milliseconds(KeyUrl::kFetchLimit).count();
    std::string text;
    CURL* const it = handle.get();
    curl_easy_setopt(it, CURLOPT_URL, url.c_str());
    curl_easy_setopt(it, CURLOPT_PROTOCOLS_STR, "http,https");
    curl_easy_setopt(it, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(it, CURLOPT_TIMEOUT_MS, limit);
    curl_easy_setopt(it, CURLOPT_FAILONERROR, 1L);
    curl_easy_setopt(it, CURLOPT_WRITEFUNCTION, take);
    curl_easy_setopt(it, CURLOPT_WRITEDATA, &text);
    curl_easy_setopt(it, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(it, CURLOPT_XFERINFOFUNCTION, go_on);
    curl_easy_setopt(it, CURLOPT_XFERINFODATA, &stops);
    const CURLcode done = curl_easy_perform(it);
    if (done == CURLE_OK) return text;
    return Error{ErrorCode::Unavailable, shown(url) + ": " + curl_easy_strerror(done)};
}

}  // namespace

bool KeyUrl::is_url(std::string_view text) {
    return text.find("://") != std::string_view::npos;
}

bool KeyUrl::is_safe(std::string_view url) {
    constexpr std::array<std::string_view, 3> kOwn = {"http://127.0.0.1", "http://[::1]",
                                                      "http://localhost"};
    const std::size_t path = url.find('/', url.find("://") + 3);
    if (url.substr(0, path).find('@') != std::string_view::npos) return false;
    return url.starts_with("https://") || std::ranges::any_of(kOwn, [url](std::string_view own) {
               const std::string_view rest = url.substr(std::min(own.size(), url.size()));
               return url.starts_with(own) && (rest.starts_with(':') || rest.starts_with('/'));
           });
}

KeyUrl::KeyUrl(std::function<void()> tried)
    : tried_(std::move(tried)), thread_([this] { run(); }) {}

KeyUrl::~KeyUrl() {
    {
        const std::lock_guard lock(mutex_);
        stops_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void KeyUrl::watch(const std::string& url) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(url_, url) != url) {
        keys_ = nullptr;
        failure_.clear();
    }
    asked_ = true;
    changed_.notify_all();
}

void KeyUrl::await_first() {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kFetchLimit, [this] { return keys_ != nullptr || !failure_.empty(); });
}

void KeyUrl::run() {
    ::pthread_setname_np(::pthread_self(), "token-keys");
    for (;;) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, failure_.empty() ? kEvery : kAfterFailure,
                          [this] { return asked_ || stops_; });
        if (stops_) return;
        asked_ = false;
        const std::string url = url_;
        lock.unlock();
        if (url.empty()) continue;
        fetch(url);
        changed_.notify_all();
        tried_();
    }
}

void KeyUrl::fetch(const std::string& url) {
    const Result<std::string> text = download(url, stops_);
    Result<TokenKeys> read = text.ok() ? TokenKeys::parse(*text, shown(url)) : text.error();
    const std::lock_guard lock(mutex_);
    if (url != url_) return;
    failure_ = read.ok() ? std::string() : read.error().message;
    if (!read.ok() || (keys_ != nullptr && text_ == *text)) return;
    text_ = *text;
    keys_ = std::make_shared<const TokenKeys>(std::move(read).value());
}

std::shared_ptr<const TokenKeys> KeyUrl::keys() const {
    const std::lock_guard lock(mutex_);
    return keys_;
}

std::string KeyUrl::failure() const {
    const std::lock_guard lock(mutex_);
    return failure_;
}

}  // namespace quorate::broker
