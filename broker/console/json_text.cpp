#include "broker/console/json_text.h"

#include <fmt/format.h>
#include <nlohmann/json.hpp>

namespace quorate::broker::console {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kJsonDepthMax = 16;
constexpr std::size_t kJsonMembersMax = 64;

// Without recursion, unlike the library's copy and dump().
bool nested_too_deeply(const Json& root) {
    std::vector<std::pair<const Json*, std::size_t>> open{{&root, 1}};
    while (!open.empty()) {
        const auto [value, depth] = open.back();
        open.pop_back();
        if (depth > kJsonDepthMax) return true;
        for (const Json& child : *value) {
            if (child.is_structured()) open.emplace_back(&child, depth + 1);
        }
    }
    return false;
}

Error bad_json(std::string message) {
    return {ErrorCode::InvalidArgument, std::move(message)};
}

}  // namespace

Result<std::vector<JsonMember>> read_json_object(std::string_view text) {
    Json root;
    try {
        root = Json::parse(text);
    } catch (const Json::parse_error& error) {
        return bad_json(fmt::format("malformed JSON at byte {} of the body", error.byte));
    } catch (const Json::exception&) {
        return bad_json("malformed JSON: a number is out of range");
    }
    if (!root.is_object()) return bad_json("expected a JSON object as the body");
    if (root.size() > kJsonMembersMax)
        return bad_json(fmt::format("the JSON object has more than {} fields", kJsonMembersMax));
    if (nested_too_deeply(root))
        return bad_json(fmt::format("the JSON is nested deeper than {} levels", kJsonDepthMax));
    std::vector<JsonMember> members;
    for (auto each = root.begin(); each != root.end(); ++each) {
        members.push_back({each.key(),
                           fmt::format("{{{}:{}}}", Json(each.key()).dump(), each->dump()),
                           std::nullopt});
        if (each->is_string()) members.back().string = each->get<std::string>();
    }
    return members;
}

std::vector<std::string_view> json_parts(std::string_view text) {
    std::vector<std::string_view> parts;
    std::size_t begin = 1;
    int depth = 0;
    const char* const bytes = text.data();
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = bytes[at];
        if (c == '"') {
            for (++at; at < text.size() && bytes[at] != '"'; ++at) {
                if (bytes[at] == '\\') ++at;
            }
        } else if (c == '{' || c == '[') {
            ++depth;
        } else if (c == '}' || c == ']' ? --depth == 0 : depth == 1 && (c == ',' || c == ':')) {
            if (at > begin) parts.push_back(text.substr(begin, at - begin));
            begin = at + 1;
        }
    }
    return parts;
}

std::string_view json_member(std::span<const std::string_view> parts, std::string_view name) {
    for (std::size_t at = 0; at + 1 < parts.size(); at += 2) {
        if (parts[at].substr(1, parts[at].size() - 2) == name) return parts[at + 1];
    }
    return {};
}

std::string json_object(std::initializer_list<std::pair<const char*, std::string_view>> members) {
    Json object = Json::object();
    for (const auto& [name, value] : members)
        object[name] = std::string(value);
    return object.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string failure_json(const Failure& failure) {
    return json_object({{"code", failure.code_name()}, {"message", failure.message}});
}

}  // namespace quorate::broker::console
