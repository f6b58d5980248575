// What the auth hook is asked, and what it answers, whichever way it is reached.
//
// Thread: any; values.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/auth/principal.h"
#include "broker/auth/secret.h"

namespace quorate::broker {

// As in hook.proto, which has neither `port` nor `subject`.
struct HookClient {
    std::string client_id;
    std::string username;
    SecretText password;
    std::string address;
    uint16_t port = 0;
    std::string listener;
    bool certificate = false;  // it showed one, with these:
    std::string common_name;
    std::string subject;
    std::string fingerprint_sha256;
    std::vector<std::string> dns_names;
    std::vector<std::string> uris;
    std::vector<std::string> emails;
};

// How a question waits for the service.
struct HookScheduling {
    uint64_t source = 0;  // sources take turns
    // Once it is set, the question is dropped if it was not sent yet. May be null.
    std::shared_ptr<const std::atomic<bool>> abandoned{};
    bool if_spare = false;  // it is refused unless the service has time to spare

    [[nodiscard]] bool is_abandoned() const { return abandoned != nullptr && abandoned->load(); }
};

struct HookVerdict {
    bool answered = false;               // false: the service is not there, or makes no sense
    std::unique_ptr<const Proof> proof;  // null: refused
};

// The numbers are mosquitto's, and are sent.
enum class HookAct : uint8_t { Receive = 1, Publish = 2, Subscribe = 4 };

struct HookAclQuestion {
    std::string username;
    std::string client_id;
    std::string topic;  // or a filter, with its "$share/name/"
    HookAct act = HookAct::Publish;
    // EMQX's format alone sends these.
    uint8_t qos = 0;
    bool retain = false;
    std::string address{};
    std::string common_name{};
    std::string subject{};
    std::string tenant{};  // the names above are its own
    std::string prefix{};
};

enum class HookAclAnswer : uint8_t { Allowed, Denied, Unavailable };

}  // namespace quorate::broker
