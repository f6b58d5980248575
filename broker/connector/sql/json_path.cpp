#include "broker/connector/sql/json_path.h"

#include <algorithm>

#include "broker/connector/sql/values.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::sqlite {
namespace {

// Removes the step from the front of `text`.
std::optional<PathStep> take_step(std::string_view& text) {
    const bool quoted = text.starts_with(".\"");
    const bool indexed = text.front() == '[';
    if (!indexed && text.front() != '.') return std::nullopt;
    text.remove_prefix(quoted ? 2 : 1);
    const std::size_t end = text.find_first_of(quoted ? "\"" : indexed ? "]" : ".[");
    const std::string_view inner = text.substr(0, end);
    text.remove_prefix(inner.size());
    if (quoted || indexed) {
        if (text.empty()) return std::nullopt;
        text.remove_prefix(1);
    }
    if (!quoted && inner.empty()) return std::nullopt;
    if (!indexed) return PathStep{PathStep::Kind::Key, inner};
    if (inner == "#") return PathStep{PathStep::Kind::FromEnd};
    const bool from_end = inner.starts_with("#-");
    const auto index = parse_number<uint64_t>(inner.substr(from_end ? 2 : 0));
    if (!index) return std::nullopt;
    return PathStep{from_end ? PathStep::Kind::FromEnd : PathStep::Kind::Index, {}, *index};
}

bool step_applies(const JsonDocument& document, uint32_t node, const PathStep& step) {
    return document.kind(node) == Value::Kind::Json &&
           document.is_object(node) == (step.kind == PathStep::Kind::Key);
}

std::optional<uint32_t> follow_step(const JsonDocument& document, uint32_t node,
                                    const PathStep& step) {
    if (!step_applies(document, node, step)) return std::nullopt;
    if (step.kind == PathStep::Kind::Key) return document.child(node, step.key);
    if (step.kind == PathStep::Kind::Index) return document.child(node, std::to_string(step.index));
    const std::vector<uint32_t> elements = document.children(node);
    if (step.index == 0 || step.index > elements.size()) return std::nullopt;
    return elements[elements.size() - step.index];
}

// Whether the step names a place that a container with `size` children can get.
bool step_adds(const PathStep& step, std::size_t size) {
    return step.kind == PathStep::Kind::Key ||
           step.index == (step.kind == PathStep::Kind::Index ? size : 0);
}

void append_key(std::string& out, std::string_view key) {
    append_json_string(out, key);
    out += ':';
}

// The child that the first step names, with containers for the other steps.
void append_new_child(std::string& out, JsonPath path, std::string_view value) {
    if (path.front().kind == PathStep::Kind::Key) append_key(out, path.front().key);
    if (path.size() == 1) {
        out += value;
        return;
    }
    const bool object = path[1].kind == PathStep::Kind::Key;
    out += object ? '{' : '[';
    append_new_child(out, path.subspan(1), value);
    out += object ? '}' : ']';
}

struct JsonEdit {
    const JsonDocument& document;
    std::optional<std::string_view> value;
    std::string out{};

    void append(uint32_t node, JsonPath path) {
        if (path.empty()) {
            out += value.value_or("null");
            return;
        }
        if (!step_applies(document, node, path.front())) return append_node(out, document, node);
        const std::optional<uint32_t> target = follow_step(document, node, path.front());
        const JsonPath rest = path.subspan(1);
        const bool object = document.is_object(node);
        const std::vector<uint32_t> children = document.children(node);
        out += object ? '{' : '[';
        const std::size_t begin = out.size();
        for (const uint32_t child : children) {
            if (child == target && rest.empty() && !value) continue;
            if (out.size() != begin) out += ',';
            if (object) append_key(out, document.key(child));
            if (child == target) {
                append(child, rest);
            } else {
                append_node(out, document, child);
            }
        }
        if (!target && value && step_adds(path.front(), children.size()) &&
            std::ranges::all_of(rest, [](const PathStep& step) { return step_adds(step, 0); })) {
            if (out.size() != begin) out += ',';
            append_new_child(out, path, *value);
        }
        out += object ? '}' : ']';
    }
};

}  // namespace

Result<std::vector<PathStep>> parse_path(std::string_view text) {
    constexpr const char* kExpected = "bad JSON path; expected one such as '$.a[0].\"b c\"'";
    if (!text.starts_with('$') || !mqtt::valid_utf8_payload(text)) return invalid(kExpected);
    text.remove_prefix(1);
    std::vector<PathStep> steps;
    while (!text.empty()) {
        if (steps.size() == kJsonNestingMax)
            return invalid("a JSON path is deeper than the limit of 64 levels");
        const std::optional<PathStep> step = take_step(text);
        if (!step) return invalid(kExpected);
        steps.push_back(*step);
    }
    return steps;
}

std::optional<uint32_t> find_node(const JsonDocument& document, JsonPath path) {
    std::optional<uint32_t> node = JsonDocument::kRoot;
    for (const PathStep& step : path) {
        if (node) node = follow_step(document, *node, step);
    }
    return node;
}

std::string edited(const JsonDocument& document, JsonPath path,
                   std::optional<std::string_view> value) {
    JsonEdit edit{document, value};
    edit.append(JsonDocument::kRoot, path);
    return std::move(edit.out);
}

}  // namespace quorate::broker::connector::sqlite
