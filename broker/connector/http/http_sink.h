// Sends batches to an HTTP server, one request at a time.
//
// Thread: one.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/http/curl_client.h"
#include "broker/connector/http/request_encoder.h"
#include "broker/connector/http/response_link.h"

namespace quorate::broker::connector {

class HttpSink final : public Sink {
  public:
    // The references outlive it. Without `session` it cannot write.
    HttpSink(HttpSinkSettings settings, const Secrets& secrets, const Interrupt& interrupt,
             ResponseLink* session)
        : settings_(std::move(settings)),
          secrets_(secrets),
          interrupt_(interrupt),
          session_(session) {}

    [[nodiscard]] Result<uint64_t> connect() override;
    [[nodiscard]] WriteResult write(std::span<const Message> batch) override;
    // See Driver::test.
    [[nodiscard]] Result<std::string> test();

  private:
    // Reads the files, and makes a new client.
    [[nodiscard]] Status prepare();
    [[nodiscard]] Status read_url();
    [[nodiscard]] Result<CurlClient::Headers> read_secret_headers();
    [[nodiscard]] Result<std::string> read_secret(const std::string& file);
    [[nodiscard]] Status respond(const EncodedRequest& request, std::span<const Message> batch,
                                 CurlClient::Response response);
    // None: the server has taken the request.
    [[nodiscard]] std::optional<WriteResult::Kind> failure_of(
        const CurlClient::Response& response) const;
    [[nodiscard]] Result<std::string> try_empty_write();
    [[nodiscard]] std::string describe(const CurlClient::Response& response) const;

    HttpSinkSettings settings_;  // with the URL of url_file
    const Secrets& secrets_;
    const Interrupt& interrupt_;
    ResponseLink* session_;
    std::optional<pem::Mirror> mirror_;  // libcurl reads its files for each connection
    std::optional<CurlClient> client_;
    std::vector<std::string> hidden_;  // secrets, which a server may quote in an error
    bool reached_ = false;
};

}  // namespace quorate::broker::connector
