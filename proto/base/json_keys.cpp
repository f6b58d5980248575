#include "proto/base/json_keys.h"

#include <set>
#include <vector>

#include <nlohmann/json.hpp>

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

}  // namespace

std::optional<std::string> repeated_json_key(std::string_view text, JsonKeys keys) {
    using Json = nlohmann::json;
    using Event = Json::parse_event_t;
    std::vector<std::set<std::string>> open_objects;
    std::optional<std::string> repeated;
    const auto note = [&](int /*depth*/, Event event, const Json& at) {
        if (event == Event::object_start) open_objects.emplace_back();
        if (event == Event::object_end) open_objects.pop_back();
        if (event != Event::key || repeated) return true;
        const auto& name = at.get_ref<const std::string&>();
        const std::string key = keys == JsonKeys::Protobuf ? snake_case_field(name) : name;
        if (!open_objects.back().insert(key).second) repeated = name;
        return true;
    };
    [[maybe_unused]] const Json root = Json::parse(text, note, false);
    return repeated;
}

}  // namespace quorate
