// Does for a rule's outputs what the channel and the front-end do for a PUBLISH before they pass it
// on.
//
// Thread: the loop's. Errors: as a cause for operators.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "broker/frontend/front_end.h"
#include "proto/mqtt/envelope.h"

namespace quorate::broker::connector {

// As a PUBLISH of MQTT 5.
[[nodiscard]] bool fits_packet(const mqtt::MessageView& message, uint32_t packet_size_max);

// Returns the envelope of an output for a `$delayed/` topic. The result points into the output.
[[nodiscard]] std::optional<mqtt::Envelope> envelope_of(const mqtt::Message& output);
// Nothing: it is a Unix time that is too far away.
[[nodiscard]] std::optional<uint32_t> seconds_until(const mqtt::Envelope& delayed);

// Why the broker does not take it; empty: it does. A content rule refuses it whatever its action,
// because a quarantine topic could close a loop of rules that no definition shows.
[[nodiscard]] std::string output_refusal(FrontEnd& front_end, Client& client,
                                         const mqtt::Message& output);

// Makes it ready for the outbox, and shows it to traces and traffic meters. False: it has to wait
// for a Sparkplug certificate, and is unchanged.
[[nodiscard]] bool admit_output(FrontEnd& front_end, Client& client, mqtt::Message& output);

}  // namespace quorate::broker::connector
