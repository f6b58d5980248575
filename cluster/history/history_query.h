// What is asked of a history, and what it answers. A history is the log of one connector session,
// whose messages have numbers that rise by one from 1.
//
// Pure. Thread: any; values. Spec: G13.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/ids.h"
#include "proto/base/timelines.h"

namespace quorate::cluster {

// Times are those of the leader's wall clock, in ms since the Unix epoch.
struct HistoryStatus {
    SessionId session;
    uint64_t first = 1;  // the oldest that a read may show; equal to `next` if there is none
    uint64_t next = 1;
    uint64_t messages = 0;
    uint64_t bytes = 0;  // as its limit counts them
    uint64_t oldest_ms = 0;
    uint64_t newest_ms = 0;
    // Messages, since the session began.
    uint64_t dropped_age = 0;
    uint64_t dropped_bytes = 0;
    uint64_t dropped_budget = 0;
    uint64_t dropped_purged = 0;
};

// One page of the messages with numbers in (after, through].
struct HistoryQuery {
    static constexpr uint32_t kMessagesMax = 1000;
    static constexpr uint32_t kBytesMax = uint32_t{1} << 20U;  // a first message may exceed it
    static constexpr std::chrono::milliseconds kScanMax{200};
    static constexpr std::chrono::milliseconds kWaitMax{1000};

    std::string client_id;             // of the session
    SessionId session{};               // that the numbers belong to; 0: whichever has the ID
    std::string filter{};              // a valid topic filter; empty: all topics, also below `$`
    std::optional<uint64_t> after{};   // none: from the oldest that is kept
    uint64_t through = UINT64_MAX;     // above the newest, it means the newest
    uint64_t since_ms = 0;             // inclusive
    uint64_t until_ms = UINT64_MAX;    // exclusive
    uint32_t messages = kMessagesMax;  // 0 reads nothing, and only checks the range
    uint32_t bytes = kBytesMax;
    bool newest_first = false;
    bool waits = false;  // for up to kWaitMax, if nothing has been recorded behind `after`
};

struct HistoryMessage {
    uint64_t number = 0;
    uint64_t time_ms = 0;
    bool expired = false;
    std::string flat;  // with its origin; its Message Expiry Interval is what remains
};

enum class HistoryCode : uint8_t {
    Ok,
    NotFound,      // the client ID has no history
    OtherSession,  // it has another one than HistoryQuery::session
    Gone,          // the successor of `after` has been deleted or hidden
    Future,        // `after` is above the newest
    Unavailable,   // no confirmed leader, or no room for the request: ask again
    Failed,        // the store could not be read
};

struct HistoryPage {
    HistoryCode code = HistoryCode::Ok;
    SessionId session{};
    std::vector<HistoryMessage> messages{};  // may be empty although the range is not exhausted
    // The next query's `after`, or with newest_first its `through`.
    uint64_t next = 0;
    bool complete = false;  // nothing of the range, as it was recorded then, is left
    uint64_t newest = 0;    // of the history when the read began; 0: it has never had a message
    Timelines timelines{};
};

}  // namespace quorate::cluster
