// Keys of tokens that their issuer publishes behind a URL (a JWK Set), fetched each minute and
// when a client shows a token of an unknown key.
//
//   https://issuer.example/jwks.json ──► keys(), which stay when a later try fails
//
// Plain http only from this machine, since whoever can change the answer can make himself any user.
//
// Thread: one of its own fetches; the rest any. Owner: the broker. Errors: failure() says why the
// last try brought nothing that can be used. Bounded: a try by download_jwks(); a wait by two
// tries; kWaitersMax.
// Spec: RFC 7517 §5; RFC 8414 §2 (jwks_uri).
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/auth/jwks_download.h"
#include "broker/auth/token_keys.h"
#include "proto/base/periodic_thread.h"

namespace quorate::broker {

class KeyUrl {
  public:
    static constexpr std::chrono::seconds kEvery{60};
    static constexpr std::chrono::seconds kAfterFailure{5};
    // Between fetches for unknown keys, which anybody can ask for. A client that comes earlier
    // waits for the next one: refusing it would let a stranger's token lock out a new key.
    static constexpr std::chrono::seconds kBetweenDemands{3};
    static constexpr std::size_t kWaitersMax = 4096;

    struct Waiter {
        std::string key_id;
        std::function<void(bool answered)> resume;  // false: the fetch failed
        bool covered = false;                       // a fetch began after it came
        bool answered = true;
    };

    // Whether this is a URL at all, rather than a file.
    [[nodiscard]] static bool is_url(std::string_view text);
    // https, or http of a loopback address; without user and password, since it stands in logs.
    [[nodiscard]] static bool is_safe(std::string_view url);

    // `tried` is called after each try, and when a waiter is served; on any thread.
    explicit KeyUrl(std::function<void()> tried);

    // Has it fetched now and from now on, and returns at once. No URL: nothing is fetched.
    void watch(const JwksSource& source);
    // Until the URL has been tried once: kJwksTimeout at most. Requires: one is watched.
    void await_first();
    // Returns at once. The waiter is served when the key has come, or when a fetch that began after
    // this call has ended. False: too many wait.
    [[nodiscard]] bool demand(std::string key_id, std::function<void(bool answered)> resume);
    // The caller resumes them once it has put in force what keys() gives after this call.
    [[nodiscard]] std::vector<Waiter> take_served();
    // Another object after each change; null: none have come from this URL yet.
    [[nodiscard]] std::shared_ptr<const TokenKeys> keys() const;
    // Of the last try; empty: it was good.
    [[nodiscard]] std::string failure() const;

  private:
    using Clock = std::chrono::steady_clock;

    [[nodiscard]] PeriodicThread::Pause fetch_if_due();
    // These three require that mutex_ is held.
    [[nodiscard]] Clock::time_point next_fetch() const;
    void accept(const Result<std::string>& text, Result<TokenKeys> read);
    void serve_waiters();

    const std::function<void()> tried_;
    mutable std::mutex mutex_;  // guards all below but the thread
    std::condition_variable changed_;
    JwksSource source_;
    Clock::time_point due_ = Clock::now() + kEvery;
    Clock::time_point next_demand_;
    std::vector<Waiter> waiting_;
    std::vector<Waiter> served_;
    std::shared_ptr<const TokenKeys> keys_;
    std::string text_;  // that keys_ were made of
    std::string failure_;
    PeriodicThread thread_{"token-keys"};
};

}  // namespace quorate::broker
