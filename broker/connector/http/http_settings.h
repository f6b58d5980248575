// The section `http` of a definition.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/definition/definition.h"
#include "broker/connector/http/json_record.h"
#include "broker/connector/http/line_protocol.h"
#include "broker/connector/sink/sink.h"

namespace quorate::broker::connector {

struct HttpSinkSettings {
    enum class Format : uint8_t { Json, Raw, Influx };

    SinkSettings sink;
    Template url;
    std::string origin;  // scheme, host and port, which no message can change
    std::string target;  // the URL as written, without its query
    bool put = false;
    std::vector<std::pair<std::string, Template>> headers;  // with the defaults of the format

    std::vector<std::pair<std::string, std::string>> header_files;
    std::string token_file;
    std::string username;
    std::string password_file;
    TlsFiles tls;
    std::chrono::milliseconds connect_timeout{10'000};
    std::chrono::milliseconds timeout{30'000};
    std::vector<long> reject_statuses{400, 413, 422};

    Format format = Format::Json;
    JsonRecord record;
    InfluxPoint point;

    Template response_topic;
    std::size_t response_bytes_max = std::size_t{1} << 20U;

    [[nodiscard]] bool needs_origin() const;
    // Whether all messages have the same URL, headers and response topic.
    [[nodiscard]] bool constant_route() const;
};

// `connector` is the whole definition.
[[nodiscard]] HttpSinkSettings read_http_settings(Section& connector);

}  // namespace quorate::broker::connector
