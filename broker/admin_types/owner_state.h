// What the front-end and the admin API tell each other about the owner of a session.
//
// Thread: any. Errors: none. Spec: G9; docs/authentication.md, "Session ownership".
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

namespace quorate::broker {

enum class OwnerState : uint8_t {
    Gone,
    Present,  // some node could log it in
    Unknown,  // some node has not answered
};

// Asks all nodes whether an owner can log in to the tenant of its session, which is empty for none.
// Calls the function once, on any thread.
using AskAboutOwner =
    std::function<void(std::string owner, std::string tenant, std::function<void(OwnerState)>)>;

// Whether a user may speak under a client ID.
enum class ClientIdUse : uint8_t {
    Allowed,  // it has no session, or one of that user
    Foreign,
    Unknown,  // the leader of its shard has not answered
};

// Asks the shard of a stored client ID, and calls the function at most once, on any thread.
using AskAboutClientId =
    std::function<void(std::string client_id, std::string user, std::function<void(ClientIdUse)>)>;

// Begins the reason why a client is refused the session of another owner.
inline constexpr std::string_view kForeignSession = "the session of this client ID belongs to";

}  // namespace quorate::broker
