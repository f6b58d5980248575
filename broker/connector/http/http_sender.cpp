#include "broker/connector/http/http_sender.h"

#include <algorithm>

#include "broker/connector/api/dead_letter.h"
#include "broker/http/url.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

HttpClient::Options client_options(const HttpSender::Options& given) {
    HttpClient::Options options;
    options.connect_timeout = given.connect_timeout;
    options.timeout = given.timeout;
    options.body_bytes_max = given.body_bytes_max;
    options.ca = given.tls.ca;
    options.cert = given.tls.cert;
    options.key = given.tls.key;
    options.proxy = given.proxy;
    return options;
}

HttpClient::Cancel cancel_by(const Interrupt& interrupt) {
    return {[&interrupt] { return interrupt.requested(); }, interrupt.fd()};
}

}  // namespace

std::string origin_of_url(const std::string& url) {
    if (!url.starts_with("http://") && !url.starts_with("https://")) return {};
    std::string origin = url.substr(0, url.find_first_of("/?", url.find("//") + 2));
    if (origin.ends_with('/') || origin.find('@') != std::string::npos || !is_request_url(url))
        return {};
    return origin;
}

Result<std::string> read_credential(const Secrets& secrets, const std::string& file) {
    Result<std::string> secret = secrets.line(file);
    if (secret && (secret->empty() || mqtt::traits_of(*secret).control)) {
        return Error{ErrorCode::InvalidArgument,
                     file + ": the first line is empty or has a control character"};
    }
    return secret;
}

std::string quote_answer(std::string_view text, std::span<const std::string> hidden) {
    constexpr std::size_t kQuotedBytesMax = 300;
    std::string quoted(text.substr(0, kQuotedBytesMax));
    for (const std::string& secret : hidden) {
        for (std::size_t at = text.find(secret); at < quoted.size();
             at = text.find(secret, at + 1)) {
            const std::size_t length = std::min(secret.size(), quoted.size() - at);
            quoted.replace(at, length, length, '*');
        }
    }
    quoted = printable(quoted, kQuotedBytesMax);
    return std::string(trim_blanks(quoted));
}

HttpSender::HttpSender(Options options, const Interrupt& interrupt)
    : options_(std::move(options)), interrupt_(interrupt), client_(client_options(options_)) {}

Status HttpSender::probe(const std::string& url, std::chrono::milliseconds listen) const {
    // Its connection is of no use for a request, so it has a client of its own.
    return HttpClient(client_options(options_)).probe(url, listen, cancel_by(interrupt_));
}

HttpResponse HttpSender::send(const std::string& url, const Headers& headers,
                              std::string_view body) {
    std::vector<std::string> lines;
    for (const Headers* list : {&options_.headers, &headers}) {
        // libcurl writes an empty header as "Name;".
        for (const auto& [name, value] : *list)
            lines.push_back(value.empty() ? name + ";" : name + ": " + value);
    }
    return client_.send({options_.put ? "PUT" : "POST", url, {lines.begin(), lines.end()}, body},
                        cancel_by(interrupt_));
}

}  // namespace quorate::broker::connector
