// Keys of tokens that their issuer publishes behind a URL (a JWK Set), fetched each minute.
//
//   https://issuer.example/jwks.json ──► keys(), which stay when a later try fails
//
// Plain http only from this machine, since whoever can change the answer can make himself any user.
//
// Thread: one of its own fetches; the rest any. Owner: the broker. Errors: failure() says why the
// last try brought nothing that can be used. Bounded: a try by kFetchLimit and kBytesMax.
// Spec: RFC 7517 §5; RFC 8414 §2 (jwks_uri).
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>

#include "broker/auth/token_keys.h"

namespace quorate::broker {

class KeyUrl {
  public:
    static constexpr std::chrono::seconds kEvery{60};
    static constexpr std::chrono::seconds kAfterFailure{5};
    static constexpr std::chrono::seconds kFetchLimit{5};
    static constexpr std::size_t kBytesMax = 1U << 20;

    // Whether this is a URL at all, rather than a file.
    [[nodiscard]] static bool is_url(std::string_view text);
    // https, or http of a loopback address; without user and password, since it stands in logs.
    [[nodiscard]] static bool is_safe(std::string_view url);

    // `tried` is called on its thread after each try.
    explicit KeyUrl(std::function<void()> tried);
    ~KeyUrl();
    KeyUrl(const KeyUrl&) = delete;
    KeyUrl& operator=(const KeyUrl&) = delete;

    // Has it fetched now and from now on, and returns at once. Empty: nothing is fetched any more.
    void watch(const std::string& url);
    // Until the URL has been tried once: kFetchLimit at most. Requires: one is watched.
    void await_first();
    // Another object after each change; null: none have come from this URL yet.
    [[nodiscard]] std::shared_ptr<const TokenKeys> keys() const;
    // Of the last try; empty: it was good.
    [[nodiscard]] std::string failure() const;

  private:
    void run();
    void fetch(const std::string& url);

    const std::function<void()> tried_;
    std::atomic<bool> stops_{false};
    mutable std::mutex mutex_;
    std::condition_variable changed_;
    std::string url_;     // these five guarded by mutex_
    bool asked_ = false;  // to fetch at once
    std::shared_ptr<const TokenKeys> keys_;
    std::string text_;  // that keys_ were made of
    std::string failure_;
    std::thread thread_;
};

}  // namespace quorate::broker
