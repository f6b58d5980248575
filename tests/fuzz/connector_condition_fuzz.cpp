// libFuzzer target: the first line as a condition, and the other bytes as a payload.
// Oracle: `or` with a comparison that is false changes nothing, and with a true one selects the
// message.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/connector/template/condition.h"
#include "proto/base/text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker::connector;
    std::string_view input(reinterpret_cast<const char*>(data), size);
    const std::string text(take_line(input));
    const Result<Condition> condition = Condition::parse(text);
    if (!condition || condition->empty()) return 0;
    Message message;
    message.content.topic = "plant/7/state";
    message.content.payload = input;
    Fields fields(message, "s");
    const Result<Condition> same = Condition::parse(text + " or ${topic[2]} != 7");
    const Result<Condition> always = Condition::parse(text + " or ${topic[2]} == 7");
    if (!same || !always) {
        if (same || same.error().message.find("at most") == std::string::npos) std::abort();
        return 0;
    }
    const auto outcome = [&fields](const Condition& each) {
        const Result<bool> holds = each.holds(fields);
        return holds.ok() ? int{*holds} : -1;
    };
    if (outcome(*same) != outcome(*condition) || outcome(*always) != 1) std::abort();
    return 0;
}
