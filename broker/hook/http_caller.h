// Makes HTTP requests side by side, over connections that it keeps open.
//
// It follows no redirect and uses no proxy, whatever the environment says: requests hold passwords.
//
// Thread: call() any; `then` runs on a thread of its own and may not block. Owner: AuthHook.
// Errors: Unavailable, with a cause that quotes neither request nor response. Bounded: a request by
// `timeout`, once it is sent; kUnderWayMax connections; kReplyBytesMax. The caller bounds the rest.
#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "broker/hook/http_message.h"
#include "proto/base/result.h"

namespace quorate::broker {

struct HttpCallerOptions {
    std::chrono::milliseconds timeout{2'000};
    std::string ca{};  // files; without this one, the system's CAs
    std::string cert{};
    std::string key{};
    bool verify = true;
};

class HttpCaller {
    class Impl;

  public:
    static constexpr std::size_t kUnderWayMax = 64;
    static constexpr std::size_t kReplyBytesMax = std::size_t{256} << 10U;
    using Then = std::function<void(const Result<HookReply>&)>;

    explicit HttpCaller(const HttpCallerOptions& options);
    ~HttpCaller();
    HttpCaller(const HttpCaller&) = delete;
    HttpCaller& operator=(const HttpCaller&) = delete;

    // False, and nothing will happen, when it has stopped.
    bool call(HookRequest request, Then then);
    // Drops what is unanswered. Once it returns no `then` runs.
    void stop();

  private:
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::broker
