#include <array>
#include <utility>

#include <sqlite3.h>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/json_path.h"
#include "broker/connector/sql/sql_limits.h"

namespace quorate::broker::connector::sqlite {
namespace {

Status append_argument(std::string& out, const Call& call, std::size_t at) {
    return append_as_json(out, call.arguments[at], is_marked_json(call.arguments[at]));
}

Result<SharedJson> document_of(const Call& call) {
    if (call.type(0) != SQLITE_FLOAT) return call.environment.json.parse(call.bytes(0));
    std::string digits;  // SQLite would print only 15
    if (const Status printed = append_argument(digits, call, 0); !printed.ok())
        return printed.error();
    return call.environment.json.parse(digits);
}

using NodeResult = void (*)(sqlite3_context*, const JsonDocument&, uint32_t);

void return_node_as_json(sqlite3_context* context, const JsonDocument& document, uint32_t node) {
    std::string json;
    append_node(json, document, node);
    return_json(context, json);
}

void return_node_type(sqlite3_context* context, const JsonDocument& document, uint32_t node) {
    return_text(context, type_of_node(document, node));
}

void return_array_length(sqlite3_context* context, const JsonDocument& document, uint32_t node) {
    const std::size_t length = document.is_object(node) ? 0 : document.children(node).size();
    sqlite3_result_int64(context, static_cast<int64_t>(length));
}

Status return_at(const Call& call, JsonPath path, NodeResult result) {
    const Result<SharedJson> json = document_of(call);
    if (!json.ok()) return json.error();
    if (const std::optional<uint32_t> node = find_node((*json)->document, path))
        result(call.context, (*json)->document, *node);
    return {};
}

// F(JSON) and F(JSON, PATH).
template <NodeResult kResult>
Status at_path(const Call& call) {
    const auto path = parse_path(call.arguments.size() > 1 ? call.bytes(1) : "$");
    if (!path.ok()) return path.error();
    return return_at(call, *path, kResult);
}

// a.b is that key if the object has it, and otherwise the path $.a.b.
Status at_key_or_path(const Call& call, const PathStep& key, NodeResult result) {
    const Result<SharedJson> json = document_of(call);
    if (!json.ok()) return json.error();
    const std::string text = std::string(key.key.starts_with('[') ? "$" : "$.").append(key.key);
    const auto path = parse_path(text);
    const bool as_key = !path.ok() || find_node((*json)->document, {&key, 1});
    return return_at(call, as_key ? JsonPath(&key, 1) : JsonPath(*path), result);
}

Status is_valid_json(const Call& call) {
    const bool valid = document_of(call).ok();
    if (!valid) call.environment.took_null = true;
    sqlite3_result_int(call.context, valid ? 1 : 0);
    return {};
}

// The right side of an arrow may also be a key, or a position that counts from the end if negative.
template <NodeResult kResult>
Status at_arrow(const Call& call) {
    PathStep step;
    if (call.type(1) == SQLITE_INTEGER) {
        const int64_t index = sqlite3_value_int64(call.arguments[1]);
        step.kind = index < 0 ? PathStep::Kind::FromEnd : PathStep::Kind::Index;
        step.index = index < 0 ? 0 - static_cast<uint64_t>(index) : static_cast<uint64_t>(index);
    } else {
        step.key = call.bytes(1);
        if (step.key == "$" || step.key.starts_with("$.") || step.key.starts_with("$["))
            return at_path<kResult>(call);
        if (step.key.find_first_of(".[") != step.key.npos)
            return at_key_or_path(call, step, kResult);
    }
    return return_at(call, {&step, 1}, kResult);
}

// The arguments as elements, or as keys and values in turn.
Status append_children(std::string& out, const Call& call, bool object) {
    for (std::size_t at = 0; at < call.arguments.size(); ++at) {
        const bool key = object && at % 2 == 0;
        if (at != 0 && (key || !object)) out += ',';
        Status appended =
            key ? append_as_key(out, call.arguments[at]) : append_argument(out, call, at);
        if (!appended.ok()) return appended;
    }
    return {};
}

template <bool kObject>
Status make_container(const Call& call) {
    if (kObject && call.arguments.size() % 2 != 0) return invalid("expected keys and values");
    std::string json = kObject ? "{" : "[";
    Status appended = append_children(json, call, kObject);
    if (appended.ok()) return_json(call.context, json + (kObject ? '}' : ']'));
    return appended;
}

// json_set(JSON, PATH, VALUE, ...) and json_remove(JSON, PATH, ...).
template <bool kSets>
Status edit_json(const Call& call) {
    const std::size_t count = call.arguments.size();
    if (count < 2 || (kSets && count % 2 == 0))
        return invalid(kSets ? "expected JSON, then paths and values" : "expected JSON and paths");
    if (call.type(0) == SQLITE_NULL) return {};
    Result<SharedJson> json = document_of(call);
    for (std::size_t at = 1; json.ok(); at += kSets ? 2 : 1) {
        if (call.type(at) == SQLITE_NULL) return {};
        const auto path = parse_path(call.bytes(at));
        if (!path.ok()) return path.error();
        if (!kSets && path->empty()) return {};
        std::string value;
        if (Status made = kSets ? append_argument(value, call, at + 1) : Status(); !made.ok())
            return made;
        const std::string text =
            edited((*json)->document, *path,
                   kSets ? std::optional<std::string_view>(value) : std::nullopt);
        if (text.size() > kValueBytesMax) return invalid(kValueTooLarge);
        if (at + (kSets ? 2 : 1) == count) {
            return_json(call.context, text);
            return {};
        }
        json = call.environment.json.parse(text);  // which also looks at the clock
    }
    return json.error();
}

// SQLite fills it with zeros at first. The text is in SQLite's memory, so that it is counted.
struct JsonGroup {
    sqlite3_str* children;
};

Status extend_group(const Call& call, std::string_view separator, std::string part) {
    auto* const group =
        static_cast<JsonGroup*>(sqlite3_aggregate_context(call.context, sizeof(JsonGroup)));
    if (group == nullptr) return invalid("out of memory");
    if (group->children != nullptr) {
        part.insert(0, separator);
    } else {
        group->children = sqlite3_str_new(sqlite3_context_db_handle(call.context));
    }
    sqlite3_str_append(group->children, part.data(), static_cast<int>(part.size()));
    if (sqlite3_str_errcode(group->children) != SQLITE_OK)
        sqlite3_result_error_toobig(call.context);
    return {};
}

// None: it had no rows.
std::optional<std::string> take_group(const Call& call) {
    auto* const group = static_cast<JsonGroup*>(sqlite3_aggregate_context(call.context, 0));
    if (group == nullptr || group->children == nullptr) return std::nullopt;
    const auto size = static_cast<std::size_t>(sqlite3_str_length(group->children));
    char* const children = sqlite3_str_finish(std::exchange(group->children, nullptr));
    std::string out = children != nullptr ? std::string(children, size) : std::string();
    sqlite3_free(children);
    return out;
}

template <bool kObject>
Status add_to_group(const Call& call) {
    std::string child;
    if (Status appended = append_children(child, call, kObject); !appended.ok()) return appended;
    return extend_group(call, ",", std::move(child));
}

template <bool kObject>
Status finish_group(const Call& call) {
    std::string json = kObject ? "{" : "[";
    return_json(call.context,
                json.append(take_group(call).value_or("")).append(kObject ? "}" : "]"));
    return {};
}

Status add_to_concat(const Call& call) {
    return extend_group(call, call.arguments.size() > 1 ? call.bytes(1) : ",", call.text(0));
}

Status finish_concat(const Call& call) {
    if (const std::optional<std::string> text = take_group(call)) return_text(call.context, *text);
    return {};
}

}  // namespace

std::span<const Function> json_functions() {
    using enum Function::Nulls;
    static constexpr auto kFunctions = std::to_array<Function>({
        {"->", 2, at_arrow<return_node_as_json>},
        {"->>", 2, at_arrow<return_node>},
        {"group_concat", 1, add_to_concat, GiveNull, finish_concat},
        {"group_concat", 2, add_to_concat, GiveNull, finish_concat},
        {"json", 1, at_path<return_node_as_json>},
        {"json_array", -1, make_container<false>, AreValues},
        {"json_array_length", 1, at_path<return_array_length>},
        {"json_array_length", 2, at_path<return_array_length>},
        {"json_extract", 2, at_path<return_node>},
        {"json_group_array", 1, add_to_group<false>, AreValues, finish_group<false>},
        {"json_group_object", 2, add_to_group<true>, AreValues, finish_group<true>},
        {"json_object", -1, make_container<true>, AreValues},
        {"json_remove", -1, edit_json<false>},
        {"json_set", -1, edit_json<true>, AreValues},
        {"json_type", 1, at_path<return_node_type>},
        {"json_type", 2, at_path<return_node_type>},
        {"json_valid", 1, is_valid_json},
    });
    return kFunctions;
}

}  // namespace quorate::broker::connector::sqlite
