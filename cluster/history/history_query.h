// Defines the requests to a history and their responses. A history is the log of one connector
// session, whose messages have numbers that rise by one from 1.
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
    uint64_t first = 1;  // the oldest readable number; equals `next` if the history is empty
    uint64_t next = 1;
    uint64_t messages = 0;
    uint64_t bytes = 0;  // counted in the same way as for HistoryLimits::bytes_max
    uint64_t oldest_ms = 0;
    uint64_t newest_ms = 0;
    // These count the messages dropped since the session began, by cause.
    uint64_t dropped_age = 0;
    uint64_t dropped_bytes = 0;
    uint64_t dropped_budget = 0;
    uint64_t dropped_purged = 0;
};

// Requests one page of the messages with numbers in (after, through].
struct HistoryQuery {
    static constexpr uint32_t kMessagesMax = 1000;
    static constexpr uint32_t kBytesMax = uint32_t{1} << 20U;  // a first message may exceed it
    static constexpr std::chrono::milliseconds kScanMax{200};
    static constexpr std::chrono::milliseconds kWaitMax{1000};

    std::string client_id;             // Names the history's session.
    SessionId session{};               // The numbers belong to this session; 0 accepts any.
    std::string filter{};              // a valid topic filter; empty: all topics, also below `$`
    std::optional<uint64_t> after{};   // If unset, the read starts at the oldest message.
    uint64_t through = UINT64_MAX;     // A number above the newest means the newest.
    uint64_t since_ms = 0;             // inclusive
    uint64_t until_ms = UINT64_MAX;    // exclusive
    uint32_t messages = kMessagesMax;  // 0 reads nothing, and only checks the range
    uint32_t bytes = kBytesMax;
    bool newest_first = false;
    bool waits = false;  // Wait up to kWaitMax if nothing has been recorded after `after`.
};

struct HistoryMessage {
    uint64_t number = 0;
    uint64_t time_ms = 0;
    bool expired = false;
    std::string flat;  // Includes the origin; its Message Expiry Interval is the time left.
};

enum class HistoryCode : uint8_t {
    Ok,
    NotFound,      // the client ID has no history
    OtherSession,  // the client ID's session is not HistoryQuery::session
    Gone,          // the successor of `after` has been deleted or hidden
    Future,        // `after` is above the newest
    Unavailable,   // no confirmed leader, or no room for the request: ask again
    Failed,        // the store could not be read
};

struct HistoryPage {
    HistoryCode code = HistoryCode::Ok;
    SessionId session{};
    std::vector<HistoryMessage> messages{};  // may be empty although the range is not exhausted
    // Pass this as the next query's `after`, or as its `through` if newest_first is set.
    uint64_t next = 0;
    bool complete = false;  // The range is exhausted, as far as it was recorded at the read.
    uint64_t newest = 0;  // the history's newest number when the read began; 0 if it never had one
    Timelines timelines{};
};

}  // namespace quorate::cluster
