// What a node that hears nothing asks the others: does the cluster still have me, and who is in it?
//
// A node on its way out is told nothing by its groups once they are without it, and a node that was
// down when it left hears of it from nobody. Members answer, whoever asks: who has left is none of
// them any more. Of that only what was decided for good is said: that the node is gone. To a member
// they also name the others, since it may have missed who has joined: with its own copy of `meta`
// it would listen to none of them, not even to the leader that could tell it.
//
// Values. Thread: any. Errors: decoding gives Corrupt for anything but what was encoded.
// Spec: design §6 (Join, drain, leave).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/meta/meta_state.h"
#include "cluster/node/admission.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

struct StandingRequest {
    uint64_t cluster_id = 0;
    NodeId node;
    bool operator==(const StandingRequest&) const = default;
};

// Of a node that left, forgotten ones included; false for one that this state does not know yet.
[[nodiscard]] bool has_left(const MetaState& meta, const StandingRequest& request);
// Its ID was never given out, as far as this state knows.
[[nodiscard]] bool is_unknown(const MetaState& meta, const StandingRequest& request);

[[nodiscard]] std::string encode(const StandingRequest& request);
[[nodiscard]] Result<StandingRequest> decode_standing_request(std::string_view bytes);

struct StandingReply {
    bool left = false;
    // Of `meta`, as which the members are; 0: nothing is said of them.
    LogIndex as_of;
    Admission members;
};
// A version that knows nothing of members reads whether the node has left all the same.
[[nodiscard]] std::string encode(const StandingReply& reply);
[[nodiscard]] Result<StandingReply> decode_standing_reply(std::string_view bytes);

}  // namespace quorate::cluster
