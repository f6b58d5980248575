// Publishes an administrator's test message as an internal client without a session, which exists
// only until the message is acknowledged. Authentication, ACLs and rate limits do not apply to it.
//
// Thread: one that may wait, for 8 seconds at most. Errors: see DataTarget::publish.
#pragma once

#include <functional>

#include "broker/admin_types/test_message.h"

namespace quorate::broker {
class FrontEnd;
}

namespace quorate::broker::publish {

[[nodiscard]] Result<TestMessageAck> publish_as_admin(FrontEnd& loop, TestMessage message,
                                                      const std::function<bool()>& cancelled);

}  // namespace quorate::broker::publish
