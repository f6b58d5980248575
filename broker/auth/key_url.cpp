#include "broker/auth/key_url.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/base/url_text.h"

namespace quorate::broker {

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

KeyUrl::KeyUrl(std::function<void()> tried) : tried_(std::move(tried)) {
    thread_.start(kEvery, [this] { return fetch_if_due(); });
}

void KeyUrl::watch(const JwksSource& source) {
    const std::lock_guard lock(mutex_);
    if (std::exchange(source_, source).url != source.url) {
        keys_ = nullptr;
        failure_.clear();
    }
    due_ = Clock::now();
    thread_.wake();
}

void KeyUrl::await_first() {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, kJwksTimeout, [this] { return keys_ != nullptr || !failure_.empty(); });
}

bool KeyUrl::demand(std::string key_id, std::function<void(bool answered)> resume) {
    std::unique_lock lock(mutex_);
    if (waiting_.size() + served_.size() >= kWaitersMax) return false;
    // The key may have come, and be on its way to the caller's loop.
    const bool known = keys_ != nullptr && keys_->has_id(key_id);
    (known ? served_ : waiting_).push_back({std::move(key_id), std::move(resume)});
    lock.unlock();
    known ? tried_() : thread_.wake();
    return true;
}

std::vector<KeyUrl::Waiter> KeyUrl::take_served() {
    const std::lock_guard lock(mutex_);
    return std::exchange(served_, {});
}

KeyUrl::Clock::time_point KeyUrl::next_fetch() const {
    return waiting_.empty() ? due_ : std::min(due_, next_demand_);
}

PeriodicThread::Pause KeyUrl::fetch_if_due() {
    std::unique_lock lock(mutex_);
    const auto began = Clock::now();
    if (const auto next = next_fetch(); began < next) return next - began;
    due_ = Clock::time_point::max();  // unless watch() is called meanwhile
    if (!waiting_.empty()) next_demand_ = began + kBetweenDemands;
    for (Waiter& waiter : waiting_)
        waiter.covered = true;
    if (const JwksSource source = source_; !source.url.empty()) {
        lock.unlock();
        const Result<std::string> text = download_jwks(source, thread_.stopping());
        Result<TokenKeys> read =
            text.ok() ? TokenKeys::parse(*text, shown_url(source.url)) : text.error();
        lock.lock();
        if (source.url != source_.url) return {};
        accept(text, std::move(read));
    }
    due_ = std::min(due_, Clock::now() + (failure_.empty() ? kEvery : kAfterFailure));
    serve_waiters();
    lock.unlock();
    changed_.notify_all();
    tried_();
    return {};
}

void KeyUrl::accept(const Result<std::string>& text, Result<TokenKeys> read) {
    failure_ = read.ok() ? std::string() : read.error().message;
    if (!read.ok() || (keys_ != nullptr && text_ == *text)) return;
    text_ = *text;
    keys_ = std::make_shared<const TokenKeys>(std::move(read).value());
}

void KeyUrl::serve_waiters() {
    for (Waiter& waiter : std::exchange(waiting_, {})) {
        const bool known = keys_ != nullptr && keys_->has_id(waiter.key_id);
        waiter.answered = failure_.empty();
        (known || waiter.covered ? served_ : waiting_).push_back(std::move(waiter));
    }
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
