#include "proto/base/json_request.h"

#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "proto/base/json_keys.h"
#include "proto/base/json_string.h"

namespace quorate {
namespace {

Error repeated_field(const std::string& name) {
    constexpr std::size_t kShownMax = 31;  // shorter than any token
    return {ErrorCode::InvalidArgument,
            fmt::format("the field {} is given twice", json_string(name.substr(0, kShownMax)))};
}

}  // namespace

Status check_json_request(std::string_view type, std::string_view text) {
    using Json = nlohmann::json;
    if (const auto name = repeated_json_key(text, JsonKeys::Protobuf)) return repeated_field(*name);
    const Json root = Json::parse(text, nullptr, false);
    if (!root.is_object()) return {};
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
