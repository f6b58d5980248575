// Sends a connector's HTTP requests, one at a time, over a connection that it keeps. It follows no
// redirect and ignores the proxy variables of the environment.
//
// Thread: one. Calls block until the time limit or the interrupt. Errors: Unavailable.
#pragma once

#include <chrono>
#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/connector/api/interrupt.h"
#include "broker/connector/definition/definition.h"
#include "broker/http/client.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

// Scheme, host and port. Empty unless it is a request URL of HTTP or HTTPS without credentials.
[[nodiscard]] std::string origin_of_url(const std::string& url);
// The first line of a file, if a header can hold it.
[[nodiscard]] Result<std::string> read_credential(const Secrets& secrets, const std::string& file);
// The beginning of what a server said, printable, and with stars for the secrets in `hidden`.
[[nodiscard]] std::string quote_answer(std::string_view text, std::span<const std::string> hidden);

class HttpSender {
  public:
    using Headers = std::vector<std::pair<std::string, std::string>>;
    struct Options {
        TlsFiles tls;     // paths
        Headers headers;  // of every request
        bool put = false;
        std::chrono::milliseconds connect_timeout{0};
        std::chrono::milliseconds timeout{0};
        std::size_t body_bytes_max = 0;
        HttpProxy proxy{};
    };

    HttpSender(Options options, const Interrupt& interrupt);

    // See HttpClient::probe().
    [[nodiscard]] Status probe(const std::string& url, std::chrono::milliseconds listen) const;
    // Requires: no control characters in `headers`.
    [[nodiscard]] HttpResponse send(const std::string& url, const Headers& headers,
                                    std::string_view body);

  private:
    const Options options_;
    const Interrupt& interrupt_;
    HttpClient client_;
};

}  // namespace quorate::broker::connector
