// Makes HTTP requests with libcurl, over connections that it keeps open. It follows no redirect.
// The auth hook, the download of token keys and the connectors all use it.
//
// Thread: one; wake() any. Errors: in the response. Bounded: a request by the timeout, its response
// by `body_bytes_max` and 64 KiB of headers. The caller bounds the number of requests.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace quorate::broker {

// An https:// URL goes through the proxy by CONNECT.
struct HttpProxy {
    std::string url;  // No proxy is used if it is empty.
    std::string username;
    std::string password;
    std::string ca;  // a path
};

// The client overwrites its own copies of the URL and the headers, since they may hold passwords.
struct HttpRequest {
    std::string_view method = "GET";
    std::string_view url{};
    std::vector<std::string_view> headers{};  // "Name: value", without control characters
    std::string_view body{};                  // It must stay valid until the request has ended.
};

// Says how far a request came that has no complete response.
enum class HttpFailure : uint8_t { NotSent, TimedOut, Broken };

struct HttpResponse {
    std::optional<HttpFailure> failure;
    // These four describe a failure.
    std::string cause;
    std::string unquoted_cause;  // It quotes nothing that the server has sent.
    bool timed_out = false;      // This is also set if the request was not sent.
    bool untrusted = false;      // The server's certificate was refused.

    long status = 0;
    std::string body;
    bool truncated = false;  // The body was longer than `body_bytes_max`, which is no failure.
    std::string content_type;
    std::string location;  // the absolute URL of a redirect
    std::chrono::milliseconds retry_after{0};
};

class HttpClient {
  public:
    struct Options {
        std::chrono::milliseconds timeout{0};
        std::chrono::milliseconds connect_timeout{0};  // With 0, only `timeout` applies.
        std::size_t body_bytes_max = 0;
        std::size_t connections_max = 0;  // With 0, libcurl chooses how many it keeps open.
        std::string user_agent = "quorate";
        bool http_1_only = false;
        bool requires_tls_1_2 = false;
        bool verify = true;
        // If a path or PEM text is given, it holds the only trusted CAs.
        std::string ca;
        std::string ca_pem;
        // These paths replace the system's defaults.
        std::string system_bundle;
        std::string system_directory;
        std::string cert;
        std::string key;
        HttpProxy proxy;
        bool proxy_from_environment = false;
    };
    // Ends a call that blocks. `requested` is polled once a second, and when `fd` is readable.
    struct Cancel {
        std::function<bool()> requested;
        int fd = -1;
    };
    using Then = std::function<void(HttpResponse)>;

    explicit HttpClient(Options options);
    // Drops the requests that are under way, without calling their `then`.
    ~HttpClient();
    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;

    // Blocks until the request has ended.
    [[nodiscard]] HttpResponse send(const HttpRequest& request, const Cancel& cancel);
    // Connects, with the TLS handshake, and sends nothing. Then it listens for a refusal, since in
    // TLS 1.3 the handshake ends before the server has judged the client's certificate.
    [[nodiscard]] Status probe(std::string_view url, std::chrono::milliseconds listen,
                               const Cancel& cancel);

    // Begins a request beside others. run_once() calls `then`, or start() does if it cannot begin.
    void start(const HttpRequest& request, Then then);
    [[nodiscard]] std::size_t under_way() const;
    // Advances all requests. If none has ended, it waits for the network, wake(), `fd` or `limit`.
    // Returns false if libcurl has failed, as it does without memory.
    bool run_once(std::chrono::milliseconds limit, int fd = -1);
    void wake();

  private:
    class Transfer;
    struct Transfers;

    [[nodiscard]] HttpResponse await(Transfer& transfer, const Cancel& cancel);

    const Options options_;
    std::unique_ptr<Transfers> transfers_;
};

}  // namespace quorate::broker
