// libFuzzer target: any bytes as the text of a topic search, and as its cursor.
// Oracle: a text without wildcards is found in a topic that contains it, and a topic survives the
// round trip through a cursor.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/admin/tree/search.h"
#include "proto/mqtt/topic.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string text(reinterpret_cast<const char*>(data), size);
    if (const auto topic = broker::topic_of_cursor(text); topic.ok()) {
        if (broker::cursor_of_topic(*topic).size() != size) std::abort();
    }
    auto pattern = broker::TopicSearchPattern::parse(text);
    if (pattern.ok() && !text.starts_with(pattern->prefix())) std::abort();
    if (!mqtt::valid_topic_name(text)) return 0;
    if (!pattern.ok() || !pattern->matches("É/" + text + "/z")) std::abort();
    const auto topic = broker::topic_of_cursor(broker::cursor_of_topic(text));
    if (!topic.ok() || *topic != text) std::abort();
    return 0;
}
