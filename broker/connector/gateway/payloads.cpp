#include "broker/connector/gateway/payloads.h"

#include <array>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/connector/api/dead_letter.h"
#include "broker/connector/template/value_readers.h"
#include "proto/base/json_text.h"

namespace quorate::broker::connector::gateway {
namespace {

using Json = nlohmann::json;

Error bad_command(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

Result<PointValue> scalar_of(const Json& json) {
    if (json.is_boolean()) return PointValue(json.get<bool>());
    if (json.is_number_unsigned()) return PointValue(json.get<uint64_t>());
    if (json.is_number_integer()) return PointValue(json.get<int64_t>());
    if (json.is_number_float()) return PointValue(json.get<double>());
    if (json.is_string()) return PointValue(json.get<std::string>());
    return bad_command("the value must be a number, a string, true or false");
}

std::string time_member(Milliseconds time, std::string_view key = "time") {
    using namespace std::chrono;
    const sys_days day(floor<days>(time));
    const year_month_day date(day);
    const hh_mm_ss<Milliseconds> clock(time - day.time_since_epoch());
    return fmt::format(R"("{}":"{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z")", key,
                       static_cast<int>(date.year()), static_cast<unsigned>(date.month()),
                       static_cast<unsigned>(date.day()), clock.hours().count(),
                       clock.minutes().count(), clock.seconds().count(),
                       clock.subseconds().count());
}

std::string error_member(std::string_view cause) {
    constexpr std::size_t kCauseBytesMax = 512;
    return fmt::format(R"("error":{})", Json(printable(cause, kCauseBytesMax)).dump());
}

}  // namespace

CommandPayload parse_command(std::string_view payload, bool takes_null) {
    if (payload.size() > kCommandBytesMax)
        return {{}, bad_command("the command is larger than 1024 bytes")};
    // The tree keeps only the last of two equal keys, so they are counted while parsing.
    std::size_t keys = 0;
    const auto count_keys = [&keys](int depth, Json::parse_event_t event, Json& /*parsed*/) {
        if (depth == 1 && event == Json::parse_event_t::key) ++keys;
        return true;
    };
    const Json json = scan_json(payload) == JsonScan::Parsable
                          ? Json::parse(payload, count_keys, false)
                          : Json(Json::value_t::discarded);
    if (json.is_discarded()) {
        if (const std::optional<bool> word = read_boolean(payload)) return {{}, PointValue(*word)};
        return {{}, bad_command("the command is not valid JSON")};
    }
    if (takes_null && json.is_null())
        return {{}, bad_command(R"(null is taken only in an object: {"value":null})")};
    if (!json.is_object()) return {{}, scalar_of(json)};
    std::string id;
    if (const auto found = json.find("id"); found != json.end()) {
        if (!found->is_string() && !found->is_number_integer())
            return {{}, bad_command("id must be a string or an integer")};
        id = found->dump(-1, ' ', true, Json::error_handler_t::replace);
    }
    const auto value = json.find("value");
    if (value == json.end() || keys != (id.empty() ? 1U : 2U))
        return {id, bad_command("a command has the key value, an optional id, and nothing else")};
    if (takes_null && value->is_null()) return {id, null_value()};
    return {id, scalar_of(*value)};
}

std::string reading_payload(const Sample& sample, bool gap) {
    const bool ok = sample.value.ok();
    std::string quality = R"("good")";
    if (!ok) {
        quality = R"("bad",)" + error_member(sample.value.error().message);
    } else if (!sample.uncertain.empty()) {
        quality = R"("uncertain",)" + error_member(sample.uncertain);
    }
    if (sample.source_time)
        quality.append(",").append(time_member(*sample.source_time, "source_time"));
    if (sample.repeated) quality += R"(,"repeat":true)";
    return fmt::format(R"({{"value":{},{},"quality":{}{}{}}})",
                       ok ? value_text(*sample.value) : "null", time_member(sample.time), quality,
                       sample.alarm ? R"(,"alarm":true)" : "", gap ? R"(,"gap":true)" : "");
}

std::string result_payload(Outcome outcome, const Result<PointValue>& value, std::string_view id,
                           Milliseconds time) {
    constexpr std::array kNames{"written", "rejected", "expired", "failed", "unknown"};
    return fmt::format(
        R"({{"result":"{}",{},{}{}{}}})", kNames[static_cast<std::size_t>(outcome)],
        value.ok() ? R"("value":)" + value_text(*value) : error_member(value.error().message),
        time_member(time), id.empty() ? "" : R"(,"id":)", id);
}

std::string status_payload(std::string_view cause, Milliseconds time) {
    if (cause.empty()) return fmt::format(R"({{"state":"online",{}}})", time_member(time));
    return fmt::format(R"({{"state":"offline",{},{}}})", time_member(time), error_member(cause));
}

}  // namespace quorate::broker::connector::gateway
