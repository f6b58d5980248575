// The values of TraceLine::outcome. Scripts match them, so they never change.
#pragma once

namespace quorate::broker::outcome {

inline constexpr const char* kPending = "pending";
inline constexpr const char* kUnknown = "unknown";
inline constexpr const char* kDenied = "denied";    // by an access rule or a content rule
inline constexpr const char* kRefused = "refused";  // for any other cause
inline constexpr const char* kAccepted = "accepted";
// Of messages:
inline constexpr const char* kQueued = "queued";
inline constexpr const char* kNoSubscriber = "no_subscriber";
inline constexpr const char* kDropped = "dropped";
inline constexpr const char* kDuplicate = "duplicate";
inline constexpr const char* kSent = "sent";
// Of filters:
inline constexpr const char* kGranted = "granted";
inline constexpr const char* kRemoved = "removed";
inline constexpr const char* kNoSubscription = "no_subscription";
// Of wills:
inline constexpr const char* kStored = "stored";
inline constexpr const char* kDiscarded = "discarded";

}  // namespace quorate::broker::outcome
