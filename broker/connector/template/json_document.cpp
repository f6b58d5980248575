#include "broker/connector/template/json_document.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/connector/template/value_readers.h"
#include "proto/base/json_string.h"
#include "proto/base/json_text.h"
#include "proto/base/number.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector {
namespace {

std::string unescape_pointer_token(std::string_view token) {
    std::string out;
    for (std::size_t i = 0; i < token.size(); ++i) {
        if (token[i] == '~' && i + 1 < token.size()) {
            out += token[++i] == '1' ? '/' : '~';
        } else {
            out += token[i];
        }
    }
    return out;
}

std::optional<uint32_t> array_index(std::string_view token) {
    if (token.size() > 1 && token.front() == '0') return std::nullopt;
    return parse_number<uint32_t>(token);
}

}  // namespace

bool valid_json_pointer(std::string_view pointer) {
    for (std::size_t at = pointer.find('~'); at != pointer.npos; at = pointer.find('~', at + 1)) {
        const std::string_view escape = pointer.substr(at, 2);
        if (escape != "~0" && escape != "~1") return false;
    }
    return pointer.empty() || pointer.front() == '/';
}

// Receives the events of nlohmann's parser.
class JsonDocument::Builder {
  public:
    explicit Builder(JsonDocument& into) : into_(into) {}

    bool null() { return add(Value::Kind::Null, {}); }
    bool boolean(bool value) { return add(Value::Kind::Boolean, value ? "true" : "false"); }
    bool number_integer(int64_t value) { return add_integer(fmt::format_int(value)); }
    bool number_unsigned(uint64_t value) { return add_integer(fmt::format_int(value)); }
    // Integers beyond 64 bits arrive here as well.
    bool number_float(double /*rounded*/, const std::string& digits) {
        const bool whole = digits.find_first_of(".eE") == std::string::npos;
        return add(whole ? Value::Kind::Integer : Value::Kind::Real, digits);
    }
    bool string(const std::string& text) { return add(Value::Kind::Text, text); }
    static bool binary(const nlohmann::json::binary_t& /*bytes*/) { return false; }
    bool key(const std::string& text) {
        key_ = store(text);
        return true;
    }
    bool start_object(std::size_t /*size*/) { return begin(true); }
    bool start_array(std::size_t /*size*/) { return begin(false); }
    bool end_object() { return end(); }
    bool end_array() { return end(); }
    [[nodiscard]] std::size_t error_at() const { return error_at_; }
    bool parse_error(std::size_t position, const std::string& /*token*/,
                     const nlohmann::json::exception& /*failure*/) {
        error_at_ = position;
        return false;
    }

  private:
    [[nodiscard]] uint32_t count() const { return static_cast<uint32_t>(into_.nodes_.size()); }
    Span store(std::string_view text) {
        const Span span{static_cast<uint32_t>(into_.strings_.size()),
                        static_cast<uint32_t>(text.size())};
        into_.strings_ += text;
        return span;
    }
    bool add(Value::Kind kind, std::string_view text) {
        into_.nodes_.push_back({std::exchange(key_, {}), store(text), count() + 1, kind, false});
        return true;
    }
    bool add_integer(const fmt::format_int& digits) {
        return add(Value::Kind::Integer, {digits.data(), digits.size()});
    }
    bool begin(bool object) {
        if (depth_ == open_.size()) return false;
        open_[depth_++] = count();
        add(Value::Kind::Json, {});
        into_.nodes_.back().object = object;
        return true;
    }
    bool end() {
        into_.nodes_[open_[--depth_]].next = count();
        return true;
    }

    JsonDocument& into_;
    Span key_;
    std::array<uint32_t, kJsonNestingMax> open_{};
    std::size_t depth_ = 0;
    std::size_t error_at_ = 0;  // from 1
};

Result<JsonDocument> JsonDocument::parse(std::string_view text) {
    constexpr std::size_t kTypicalNodes = 32;
    text = without_final_nuls(text);  // the parser skips a byte order mark
    JsonDocument document;
    // The parser would take a NUL for the end of the text.
    std::size_t error_at = text.find('\0') + 1;
    if (text.size() < std::numeric_limits<uint32_t>::max() && error_at == 0) {
        document.nodes_.reserve(kTypicalNodes);
        document.strings_.reserve(text.size());
        Builder builder(document);
        if (nlohmann::json::sax_parse(text, &builder)) return document;
        error_at = builder.error_at();
    }
    if (scan_json(text) != JsonScan::TooDeep) {
        std::string cause = fmt::format("it has an error at byte {}", error_at);
        if (error_at > text.size()) cause = text.empty() ? "it is empty" : "it ends early";
        if (!mqtt::valid_utf8_payload(text)) cause = "it is not UTF-8";
        return Error{ErrorCode::InvalidArgument, "the payload is not JSON: " + cause};
    }
    return Error{
        ErrorCode::InvalidArgument,
        fmt::format("the payload is not JSON of at most {} nested levels", kJsonNestingMax)};
}

std::optional<uint32_t> JsonDocument::child(uint32_t parent, std::string_view token) const {
    const Node& container = nodes_[parent];
    std::optional<uint32_t> found;
    if (container.object) {
        for (uint32_t at = parent + 1; at < container.next; at = nodes_[at].next) {
            if (view(nodes_[at].key) == token) found = at;
        }
    } else if (const std::optional<uint32_t> wanted = array_index(token)) {
        uint32_t index = 0;
        for (uint32_t at = parent + 1; at < container.next && !found; at = nodes_[at].next) {
            if (index++ == *wanted) found = at;
        }
    }
    return found;
}

std::vector<uint32_t> JsonDocument::children(uint32_t parent) const {
    std::vector<uint32_t> found;
    for (uint32_t at = parent + 1; at < nodes_[parent].next; at = nodes_[at].next)
        found.push_back(at);
    if (!nodes_[parent].object) return found;
    // Sorted, not hashed: the publisher chooses the keys.
    std::sort(found.begin(), found.end(), [this](uint32_t a, uint32_t b) {
        const int order = key(a).compare(key(b));
        return order != 0 ? order < 0 : a > b;
    });
    const auto same_key = [this](uint32_t a, uint32_t b) { return key(a) == key(b); };
    found.erase(std::unique(found.begin(), found.end(), same_key), found.end());
    std::sort(found.begin(), found.end());
    return found;
}

Value JsonDocument::find(std::string_view pointer) const {
    uint32_t index = 0;
    while (!pointer.empty()) {
        pointer.remove_prefix(1);
        const std::string_view token = pointer.substr(0, pointer.find('/'));
        pointer.remove_prefix(token.size());
        const std::optional<uint32_t> next = token.find('~') == token.npos
                                                 ? child(index, token)
                                                 : child(index, unescape_pointer_token(token));
        if (!next) return {};
        index = *next;
    }
    Value value{nodes_[index].kind, std::string(view(nodes_[index].text))};
    if (value.kind == Value::Kind::Json) serialize(index, value.text);
    return value;
}

void JsonDocument::serialize(uint32_t index, std::string& out) const {
    const Node& node = nodes_[index];
    if (node.kind == Value::Kind::Text) return append_json_string(out, view(node.text));
    if (node.kind != Value::Kind::Json) {
        out += node.kind == Value::Kind::Null ? "null" : view(node.text);
        return;
    }
    out += node.object ? '{' : '[';
    for (uint32_t at = index + 1; at < node.next; at = nodes_[at].next) {
        if (at != index + 1) out += ',';
        if (node.object) {
            append_json_string(out, view(nodes_[at].key));
            out += ':';
        }
        serialize(at, out);
    }
    out += node.object ? '}' : ']';
}

}  // namespace quorate::broker::connector
