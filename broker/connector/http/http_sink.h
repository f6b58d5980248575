// Sends batches to an HTTP server, one request at a time.
//
// Thread: one.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/http/http_sender.h"
#include "broker/connector/http/request_encoder.h"
#include "broker/connector/http/response_link.h"

namespace quorate::broker::connector {

class HttpSink final : public Sink {
  public:
    // The references outlive it. Without `session` and `reporter` it cannot write.
    HttpSink(HttpSinkSettings settings, const Secrets& secrets, const Interrupt& interrupt,
             ResponseLink* session, Reporter* reporter)
        : settings_(std::move(settings)),
          secrets_(secrets),
          interrupt_(interrupt),
          session_(session),
          reporter_(reporter) {
        if (settings_.oauth) tokens_.emplace(*settings_.oauth, secrets, interrupt);
    }

    [[nodiscard]] Result<uint64_t> connect() override;
    void disconnect() override;
    [[nodiscard]] WriteResult write(std::span<const Message> batch) override;
    // See Driver::test.
    [[nodiscard]] Result<std::string> test();

  private:
    // Reads the files, and makes a new client.
    [[nodiscard]] Status prepare();
    [[nodiscard]] Status read_url();
    [[nodiscard]] Result<HttpSender::Headers> read_secret_headers();
    [[nodiscard]] Result<std::string> read_secret(const std::string& file);
    [[nodiscard]] Status probe_server(std::chrono::milliseconds listen);
    [[nodiscard]] Status renew_token();
    // With the token of `oauth`, and after status 401 once more with a new one.
    [[nodiscard]] HttpResponse send(const RequestRoute& route, std::string_view body);
    [[nodiscard]] bool may_name_lines(const HttpResponse& response) const;
    // Goes on with a request whose `response` may name lines, and returns the messages that are
    // left open. `response` is then the last failure.
    [[nodiscard]] std::vector<std::size_t> sift(const EncodedRequest& request,
                                                HttpResponse& response, BatchProgress& progress);
    [[nodiscard]] Status respond(const EncodedRequest& request, std::span<const Message> batch,
                                 HttpResponse response);
    // None: the server has taken the request.
    [[nodiscard]] std::optional<WriteResult::Kind> failure_of(const HttpResponse& response) const;
    [[nodiscard]] Result<std::string> try_empty_write();
    [[nodiscard]] std::string describe(const HttpResponse& response) const;
    [[nodiscard]] std::string describe_status(long status, std::string_view words) const;
    [[nodiscard]] std::string with_host(const std::string& cause) const;

    HttpSinkSettings settings_;  // with the URL of url_file
    const Secrets& secrets_;
    const Interrupt& interrupt_;
    ResponseLink* session_;
    Reporter* reporter_;
    std::optional<pem::Mirror> mirror_;  // libcurl reads its files for each connection
    std::optional<HttpSender> client_;
    std::vector<std::string> hidden_;  // secrets, which a server may quote in an error
    std::optional<TokenSource> tokens_;
    std::string token_;
    bool renewal_fails_ = false;
    bool forbidden_ = false;  // the last status was 403
    bool stuck_ = false;      // the server has taken no request for a minute
    bool reached_ = false;
};

}  // namespace quorate::broker::connector
