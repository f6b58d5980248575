// Why a datagram or a request is refused, as it is logged and counted.
#pragma once

#include <optional>
#include <string_view>

#include "proto/base/log.h"
#include "proto/base/metrics.h"

namespace quorate::broker::mqttsn {

struct Refusal {
    LogMessage message;
    std::optional<DatagramDrop> drop{};  // none: it is not counted as a dropped datagram
    std::string_view option{};           // that decided, if any
};

namespace refused {

inline constexpr Refusal kMalformed{
    {"mqttsn_malformed", "datagram dropped: it is not a message of an MQTT-SN 1.2 client"},
    DatagramDrop::Malformed};
inline constexpr Refusal kOversized{{"datagram_too_large", "datagram dropped: too large"},
                                    DatagramDrop::Oversized,
                                    "listeners[].mqttsn.max_datagram"};
inline constexpr Refusal kNotListening{
    {"mqttsn_not_served", "datagram refused: the listener is disabled, or the node is draining"},
    DatagramDrop::Refused};
inline constexpr Refusal kProtocolVersion{
    {"mqttsn_connect_refused", "CONNECT refused: its protocol ID is not that of MQTT-SN 1.2"},
    DatagramDrop::Refused};
inline constexpr Refusal kEmptyClientId{
    {"mqttsn_connect_refused", "CONNECT refused: an empty client ID requires CleanSession"},
    DatagramDrop::Refused};
inline constexpr Refusal kHandshakeFailed{
    {"mqttsn_connect_refused", "CONNECT refused: its handshake failed"}};
inline constexpr Refusal kUnaskedWill{
    {"mqttsn_out_of_turn", "datagram dropped: the gateway has not asked for this part of a will"},
    DatagramDrop::Refused};
inline constexpr Refusal kNotActive{
    {"mqttsn_out_of_turn", "datagram dropped: the client is still connecting, or is leaving"},
    DatagramDrop::UnknownPeer};
inline constexpr Refusal kUnknownPeer{
    {"mqttsn_unknown_peer", "datagram refused: no client is connected at this address"},
    DatagramDrop::UnknownPeer};
inline constexpr Refusal kUnnamedSleeper{
    {"mqttsn_sleeper_not_named",
     "datagram refused: without DTLS, only a message with its client ID reaches a sleeper"},
    DatagramDrop::UnknownPeer};
inline constexpr Refusal kShorterSleep{
    {"mqttsn_sleeper_not_named",
     "sleep not shortened: without DTLS, only a message with its client ID reaches a sleeper"}};
inline constexpr Refusal kTooManyRequests{
    {"mqttsn_overloaded", "datagram dropped: too many requests of the client are unanswered"},
    DatagramDrop::Overload};
inline constexpr Refusal kCongestion{
    {"mqttsn_publish_unanswered",
     "PUBLISH refused without an answer: a quota, overload or a missing quorum"}};
inline constexpr Refusal kUnknownTopicId{
    {"mqttsn_topic_id_unknown", "request refused: its topic ID is not registered or predefined"}};
inline constexpr Refusal kInvalidTopic{
    {"mqttsn_request_refused", "request refused: its topic or filter is invalid or not allowed"}};
inline constexpr Refusal kUnsupportedMessage{
    {"mqttsn_request_refused",
     "request refused: it exceeds mqtt.max_qos, mqtt.retain or mqtt.max_packet_size"}};
inline constexpr Refusal kDenied{
    {"mqttsn_request_refused", "request refused by an access rule, a content rule or a limit"}};
inline constexpr Refusal kWillWithoutTopic{
    {"mqttsn_request_refused", "WILLMSGUPD refused: the session has no will topic"}};

// Of QoS -1.
inline constexpr Refusal kSessionlessOff{
    {"mqttsn_qos_minus_one_refused", "message dropped: QoS -1 is off"},
    DatagramDrop::Refused,
    "listeners[].mqttsn.qos_minus_one"};
inline constexpr Refusal kSessionlessTopic{
    {"mqttsn_qos_minus_one_refused", "message dropped: QoS -1 needs a predefined or short topic"},
    DatagramDrop::Refused,
    "listeners[].mqttsn.predefined"};
inline constexpr Refusal kSessionlessDenied{
    {"mqttsn_qos_minus_one_refused",
     "message dropped: a ban, a rule or a limit refuses this QoS -1 message"},
    DatagramDrop::Refused};
inline constexpr Refusal kSessionlessOverload{
    {"mqttsn_overloaded", "message dropped: QoS -1 exceeds a publish rate, or the broker is busy"},
    DatagramDrop::Overload};

}  // namespace refused
}  // namespace quorate::broker::mqttsn
