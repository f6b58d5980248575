// Any payload through the HTTP connector's encoders: the result is one JSON object, or one line of
// InfluxDB's line protocol with its three parts. As a template, it makes JSON of itself or is
// refused.
#include <cstdint>
#include <string>

#include "broker/connector/http/body_template.h"
#include "broker/connector/http/json_record.h"
#include "broker/connector/http/line_protocol.h"
#include "proto/base/json_text.h"

namespace {

using namespace quorate;
using namespace quorate::broker::connector;

Template parsed(std::string_view text) {
    return Template::parse(text).value();
}

void check_line(std::string_view line) {
    ASSERT(line.find('\n') == line.size() - 1, "not one line");
    int spaces = 0;
    bool quoted = false;
    for (std::size_t i = 0; i < line.size(); ++i) {
        if (line[i] == '"' && spaces == 1) quoted = !quoted;
        if (line[i] == ' ' && !quoted) ++spaces;
        if (line[i] == '\\') ++i;
    }
    ASSERT(spaces == 2 && !quoted, "a value has become syntax");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    Message message;
    message.content.payload.assign(reinterpret_cast<const char*>(data), size);
    Fields fields(message, "s");
    for (const JsonRecord& record :
         {JsonRecord::standard(), JsonRecord(JsonRecord::Members{{"a", parsed("${json:}")}})}) {
        std::string object;
        if (!record.append(fields, object)) continue;
        ASSERT(check_json(object, "f", kJsonNestingMax + 1).ok(), "not JSON");
    }
    for (const std::string_view text : {std::string_view(message.content.payload),
                                        std::string_view(R"(["${payload}", ${payload}])")}) {
        const Result<Template> source = Template::parse(text);
        if (!source || source->constant()) continue;
        const auto body = BodyTemplate::make(*source, "application/json");
        std::string json;
        if (body && body->append(fields, json))
            ASSERT(check_json(json, "f", 2 * kJsonNestingMax).ok(), "a value has become syntax");
    }
    const Template payload = parsed("${payload}");
    using enum InfluxPoint::Type;
    for (const InfluxPoint& point :
         {InfluxPoint{payload, {{"t", payload}}, {{"v", payload, String}}, {}},
          InfluxPoint{parsed("m"), {}, {{"v", payload, String}}, {}},
          InfluxPoint{parsed("m"), {}, {{"v", payload, Integer}}, {}},
          InfluxPoint{parsed("m"), {}, {{"v", payload, Float}}, payload, TimeUnit::Seconds},
          InfluxPoint{parsed("m"), {{"t", payload, Float, payload}}, {{"v", parsed("1")}}, {}}}) {
        std::string line;
        if (point.append(fields, line)) check_line(line);
    }
    return 0;
}
