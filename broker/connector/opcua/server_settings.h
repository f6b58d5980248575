// The keys of an OPC UA connector.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/definition/driver.h"
#include "broker/connector/gateway/point_table.h"
#include "broker/connector/opcua/services.h"

namespace quorate::broker::connector::opcua {

enum class Policy : uint8_t {
    Basic256Sha256,
    Aes128Sha256RsaOaep,
    Aes256Sha256RsaPss,
    None,
    Basic128Rsa15,  // only for a password, and too weak to protect it
};

struct SecuritySettings {
    Policy policy = Policy::None;
    SecurityMode mode = SecurityMode::None;
    // Names of files.
    std::string cert{};
    std::string key{};
    std::string trust{};
    std::string crl{};
};

struct Point {
    std::string name;
    NodeAddress node;
    double deadband = 0;
    Milliseconds sample{0};
    uint32_t queue = 10;
    std::optional<gateway::WriteLimits> write{};
};

struct ServerSettings {
    std::string to;
    Url url;
    SecuritySettings security;
    std::string user;  // empty: anonymous
    std::string password_file;
    bool plain_password = false;
    bool polls = false;
    bool retain = false;
    Milliseconds every{1000};
    Milliseconds timeout{5000};
    Milliseconds verify_every{10'000};
    Milliseconds repeat{0};
    std::vector<Point> points;

    [[nodiscard]] gateway::PointTable table() const;
};

[[nodiscard]] ServerSettings read_server_settings(Section& connector, const Settings& settings);

}  // namespace quorate::broker::connector::opcua
