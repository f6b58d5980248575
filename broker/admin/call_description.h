// What a request adds to the row of its method: the role that it needs, and how the logs name it.
//
// Thread: any; functions. They run before the caller is known, so they only read the request.
#pragma once

#include <cstddef>
#include <string>

#include "broker/admin/admin_call.h"

namespace google::protobuf {
class Message;
}
namespace quorate::v1 {
class HistoryRange;
}

namespace quorate::broker {

// A larger batch is one entry of the audit log, with the first and the last name.
inline constexpr std::size_t kAuditedSinglyMax = 100;

// Most requests need no code there. Their field `dry_run` is taken, and as the subject the first
// that they have of `name`, `client_id`, `group`, `node`, `topic`, `filter` and `prefix`.
void describe_request(const google::protobuf::Message& request, AdminCall& call);

[[nodiscard]] std::string range_text(const std::string& history, const v1::HistoryRange& range);

}  // namespace quorate::broker
