// libFuzzer target: the first line as a template, and the other bytes as a payload.
// Oracle: a template of a JSON object gives JSON; one without JSON's punctuation joins its values;
// text is UTF-8; a serialized array or object is JSON that serializes to itself; an expanded topic
// is valid and matches the template's filters.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/connector/template/json_template.h"
#include "proto/base/json_text.h"
#include "proto/base/text.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

void check_topics(const Template& parsed, Fields& fields) {
    const Result<std::string> filter = parsed.topic_filter();
    if (!filter) return;
    const std::string covering = parsed.covering_filter();
    if (!mqtt::valid_topic_filter(*filter) || !mqtt::valid_topic_filter(covering)) std::abort();
    const auto usable = [](const std::string& topic) {
        return mqtt::valid_topic_name(topic) && !topic.starts_with('$');
    };
    const Result<std::string> topic = parsed.expand_topic(fields);
    if (topic && !(usable(*topic) && mqtt::filter_matches(*filter, *topic))) std::abort();
    const Result<Value> plain = parsed.evaluate(fields);
    if (plain && usable(plain->text) && !mqtt::filter_matches(covering, plain->text)) std::abort();
}

}  // namespace
}  // namespace quorate::broker::connector

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    using namespace quorate::broker::connector;
    std::string_view input(reinterpret_cast<const char*>(data), size);
    const Result<Template> parsed = Template::parse(take_line(input));
    if (!parsed) return 0;
    Message message;
    message.content.topic = "plant//state";
    message.content.payload = input;
    Fields fields(message, "s");
    check_topics(*parsed, fields);
    const Result<Value> value = parsed->evaluate(fields);
    std::string joined;
    const Status expanded = parsed->expand(
        fields, joined, [](std::string& out, const Value& each) { out += each.text; });
    if (const std::string shape = json_shape(*parsed); shape.find_first_of("\",[") != shape.npos) {
        const bool object = shape.starts_with("{\"") && is_json_text(shape, false);
        if (object && value && !check_json(value->text, {}, 3 * kJsonNestingMax).ok()) std::abort();
        return 0;
    }
    if (value.ok() != expanded.ok()) std::abort();
    if (!value) return 0;
    if (value->text != joined) std::abort();
    if (mqtt::valid_utf8_payload(joined) == (value->kind == Value::Kind::Bytes)) std::abort();
    if (value->kind != Value::Kind::Json) return 0;
    Message serialized;
    serialized.content.payload = joined;
    const Result<Value> again = Fields(serialized, "s").json("");
    if (!again || again->text != joined) std::abort();
    return 0;
}
