// libFuzzer target: any bytes as an ACL file of mosquitto-go-auth.
// Oracle: refused with a message that names the file; or anonymous clients may do nothing, and a
// subscription is allowed as a whole only if its topics are.
#include <cstdint>
#include <string_view>

#include "broker/access/rules_go_auth.h"
#include "proto/base/assert.h"
#include "proto/mqtt/topic.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    const auto rules =
        parse_go_auth_rules({text, "fuzz", {}}, [](std::string_view user) { return user != "z"; });
    if (!rules) {
        ASSERT(rules.error().message.starts_with("fuzz:"), "an error names its file");
        return 0;
    }
    const AccessKinds kind = subscribe_kind(mqtt::QoS::AtLeastOnce, false);
    for (const std::string_view name : {"", "a", "+", "a/b"}) {
        Principal who;
        who.client_id = who.username = name;
        for (const std::string_view filter : {"#", "a/#", "+/b", "a/b", "$SYS/#"}) {
            const AccessVerdict whole = rules->decide_subscription(who, filter, kind);
            ASSERT(!whole.allowed || !who.anonymous(), "anonymous clients may do nothing");
            if (!whole.allowed || whole.partly) continue;
            for (const std::string_view topic : {"a", "a/b", "z/b", "a/a/b", "$SYS/x"}) {
                ASSERT(
                    !mqtt::filter_matches(filter, topic) || rules->decide(who, topic, kind).allowed,
                    "all that a whole subscription matches is allowed");
            }
        }
    }
    return 0;
}
