// Decides whether a client receives a topic, and says why, from the facts that the nodes sent.
//
// Pure. Thread: any. Errors: none; a fact that is missing makes the outcome "unknown".
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace quorate::v1 {
class DeliveryExplainReply;
class DeliveryPart;
}  // namespace quorate::v1

namespace quorate::broker {

// What is known apart from the client.
struct DeliveryRoute {
    bool topic_has_leader = true;
    std::map<std::string, uint32_t> members;  // of the matching shared groups, by whole filter
};

// `facts`: the parts of all nodes merged, with the history's newest event first.
void judge_delivery(const v1::DeliveryPart& facts, const DeliveryRoute& route,
                    v1::DeliveryExplainReply& reply);

}  // namespace quorate::broker
