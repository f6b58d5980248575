// Who a client is: what authentication proved, and what else a rule may ask about a connection.
//
// Thread: values of the client's loop. Owner: `Client` keeps the proof for as long as it lives; a
// `Principal` is a view into it, made for a question and valid until the client's next event.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/net/address.h"
#include "proto/mqtt/mount.h"

namespace quorate::cluster {
class TenantTable;
}

namespace quorate::broker {

using cluster::TenantTable;
struct ClientRules;  // broker/access/access_rules.h

enum class AuthMethod : uint8_t { Certificate, ClusterUsers, PasswordFile, Jwt, Scram, Hook };

// Among a client's groups: it has further ones that are not known. Every rule that denies a group
// applies to it. Not printable, so it is no name of a token or a password file.
inline constexpr std::string_view kUnknownGroups = "\x01";

// How a client proved its name, as operators tell the methods apart. SCRAM counts as the list that
// has the password. Configured: an option names the user, as for QoS -1 of MQTT-SN.
enum class Login : uint8_t { ClusterUsers, PasswordFile, Certificate, Psk, Jwt, Hook, Configured };

// Which of a client's groups came from the stored user of its name; see AuthChain::identify().
struct StoredGroups {
    uint16_t count = 0;      // they are the last ones
    bool allow = false;      // they also count for rules that allow
    uint16_t only_deny = 0;  // so many at their end never do

    // Those of all `groups` that can give a right.
    [[nodiscard]] std::span<const std::string> allowing(std::span<const std::string> groups) const {
        return allow ? groups.first(groups.size() - only_deny) : own(groups);
    }
    [[nodiscard]] std::span<const std::string> own(std::span<const std::string> groups) const {
        return groups.first(groups.size() - count);
    }
    bool operator==(const StoredGroups&) const = default;
};

// What an authentication method established. An anonymous client has none.
struct Proof {
    std::string username;                       // never empty
    std::vector<std::string> groups;            // in the order they were given
    std::shared_ptr<const ClientRules> access;  // null: nothing was said of access
    // On the loop's clock; the connection ends then. None: it does not end by itself.
    std::optional<std::chrono::milliseconds> ends_at;
    AuthMethod method = AuthMethod::PasswordFile;
    uint64_t entry = 0;  // what it rests on, for AuthChain::holds()
    // Of a user with a password: which list has him, and PasswordHash::mark().
    bool of_cluster = false;
    uint64_t password_mark = 0;
    uint64_t stored_hash = 0;  // of the text that the cluster holds for the user
    bool unused_acl_claim = false;
    StoredGroups stored{};
    std::string tenant{};       // that a token's claim or the auth hook has named; empty: none
    bool lacks_tenant = false;  // the auth hook had to name one
};

// All that is known of a connection. Empty texts are unknown, never a wildcard.
struct Principal {
    std::string_view username;     // as proved: empty for an anonymous client, whatever it said
    std::string_view client_id;    // as it is stored; also one that the server assigned
    std::string_view common_name;  // of the verified certificate
    std::span<const std::string> groups;
    const ClientRules* access = nullptr;  // null: no token spoke of access
    PeerAddress peer;
    std::string_view listener;  // its URL, on whatever node
    // What no rule decides counts as allowed: to find out what is left to the auth hook.
    bool allow_undecided = false;
    StoredGroups stored{};
    const mqtt::Mount* tenant = nullptr;   // null: it belongs to none
    const TenantTable* tenants = nullptr;  // all that exist; null: none does

    [[nodiscard]] bool anonymous() const { return username.empty(); }
    // As the client knows it, and as rules name it.
    [[nodiscard]] std::string_view own_client_id() const {
        return tenant != nullptr ? tenant->own_client_id(client_id) : client_id;
    }
};

}  // namespace quorate::broker
