// libFuzzer target: any bytes as a file with access rules, in both of its forms.
// Oracle: refused as a whole with a message that names the file, or accepted with a rule or
// a warning; and then a subscription is allowed as a whole only if the topics it was made from are.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/access/rules_text.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

constexpr std::array<std::string_view, 6> kFilters = {"#", "a/#", "+/b", "a/b", "$SYS/#", "a/+/c"};
constexpr std::array<std::string_view, 7> kTopics = {"a/a/b",  "a",     "a/b", "z/b",
                                                     "$SYS/x", "a/z/c", "a//c"};
constexpr std::array<std::string_view, 4> kNames = {"a", "+", "$SYS", "a/b"};

void check(const Result<AccessRules>& rules) {
    if (!rules) {
        if (!rules.error().message.starts_with("fuzz:")) std::abort();
        return;
    }
    if (rules->size() == 0 && rules->warnings().empty()) std::abort();
    const AccessKinds kind = subscribe_kind(mqtt::QoS::AtLeastOnce, false);
    for (const std::string_view name : kNames) {
        Principal who;
        who.client_id = name;
        who.username = name;
        for (const std::string_view filter : kFilters) {
            const AccessVerdict whole = rules->decide_subscription(who, filter, kind);
            if (!whole.allowed || whole.partly) continue;
            for (const std::string_view topic : kTopics) {
                if (!mqtt::filter_matches(filter, topic)) continue;
                if (!rules->decide(who, topic, kind).allowed) std::abort();
            }
        }
    }
}

}  // namespace
}  // namespace quorate::broker

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate::broker;
    constexpr std::array<std::string_view, 1> kListener = {"tcp://127.0.0.1:1883"};
    const std::vector<std::string> listeners(kListener.begin(), kListener.end());
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    check(parse_access_rules({text, "fuzz", listeners}));
    check(parse_yaml_rules({text, "fuzz", listeners}));
    check(parse_mosquitto_rules({text, "fuzz", listeners}));
    const auto list = storable_rules({text, "fuzz", listeners});
    if (list) check(parse_yaml_rules({list->text, "fuzz", listeners, true}));
    return 0;
}
