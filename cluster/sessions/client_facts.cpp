#include "cluster/sessions/client_facts.h"

#include <array>

namespace quorate::cluster {

// These names are part of the stored format, like everything else in an event.
std::string_view disconnect_cause_name(DisconnectCause cause) {
    static constexpr std::array<std::string_view, 12> kNames{
        "disconnect",     "connection_lost", "keep_alive",     "taken_over",
        "protocol_error", "not_authorized",  "quota_exceeded", "kicked",
        "server",         "refused",         "asleep",         "node_down"};
    static_assert(kNames.size() == static_cast<std::size_t>(DisconnectCause::NodeDown) + 1);
    return kNames.at(static_cast<std::size_t>(cause));
}

}  // namespace quorate::cluster
