#include "proto/base/json_request.h"

#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/json_string.h"

namespace quorate {
namespace {

std::string snake_case_field(std::string_view name) {
    std::string out;
    for (const char c : name) {
        const bool upper = c >= 'A' && c <= 'Z';
        if (upper) out += '_';
        out += upper ? static_cast<char>(c - 'A' + 'a') : c;
    }
    return out;
}

Error repeated_field(const std::string& name) {
    constexpr std::size_t kShownMax = 31;  // shorter than any token
    return {ErrorCode::InvalidArgument,
            fmt::format("the field {} is given twice", json_string(name.substr(0, kShownMax)))};
}

}  // namespace

Status check_json_request(std::string_view type, std::string_view text) {
    using Json = nlohmann::json;
    using Event = Json::parse_event_t;
    std::vector<std::set<std::string>> open_objects;
    Status status;
    const auto note = [&](int /*depth*/, Event event, const Json& at) {
        if (event == Event::object_start) open_objects.emplace_back();
        if (event == Event::object_end) open_objects.pop_back();
        if (event != Event::key || !status.ok()) return true;
        const auto& name = at.get_ref<const std::string&>();
        if (!open_objects.back().insert(snake_case_field(name)).second)
            status = repeated_field(name);
        return true;
    };
    const Json root = Json::parse(text, note, false);
    if (!status.ok() || !root.is_object()) return status;
    const auto is = [&root](const char* name, Json::value_t kind) {
        return root.contains(name) && root[name].type() == kind;
    };
    // Serializers write null for an unset field. Protobuf reads it as no groups, which would lift
    // the rules that deny them.
    if (type == "quorate.v1.UserPutRequest" && is("groups", Json::value_t::null) &&
        !is("line", Json::value_t::string)) {
        return Error{ErrorCode::InvalidArgument,
                     "the field groups is null; give all of the user's groups, or \"\" for none"};
    }
    return {};
}

}  // namespace quorate
