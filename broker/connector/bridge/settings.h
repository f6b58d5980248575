// The keys `mqtt`, `out` and `in` of a definition, and the profiles of clouds.
#pragma once

#include <string>
#include <vector>

#include "broker/connector/bridge/core/options.h"
#include "broker/connector/bridge/transport/endpoint.h"
#include "broker/connector/bridge/transport/tls_stream.h"
#include "broker/connector/definition/driver.h"

namespace quorate::broker::connector::bridge {

enum class Profile : uint8_t { Generic, AwsIot, AzureIotHub, AzureEventGrid };

// Names of files, never their contents.
struct Credentials {
    std::string user;
    std::string password_file;
    std::string device_key_file;
    Time token_lifetime{0};
    std::string psk_file;
    // A bridge section that has remote_password or bridge_psk.
    std::string mosquitto_file;
    std::string mosquitto_connection;
};

struct BridgeSettings {
    Profile profile = Profile::Generic;
    std::vector<Endpoint> endpoints;
    std::string bind;
    Time connect_timeout{0};
    TlsSettings tls;
    Credentials credentials;
    std::string test_client_id;
    bool persist_qos0 = false;
    Options options;
};

[[nodiscard]] BridgeSettings read_bridge_settings(Section& connector, const Settings& common);

}  // namespace quorate::broker::connector::bridge
