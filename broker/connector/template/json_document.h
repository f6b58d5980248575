// A parsed JSON text in two flat buffers. Unlike nlohmann's tree it keeps the digits of every
// number, and it needs no allocation per value.
//
// Pure. Errors: InvalidArgument with a cause that does not quote the text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

// RFC 6901.
[[nodiscard]] bool valid_json_pointer(std::string_view pointer);

class JsonDocument {
  public:
    // It may begin with a byte order mark, and end with NULs.
    [[nodiscard]] static Result<JsonDocument> parse(std::string_view text);

    // Null if there is no such value. Of equal keys, the last one counts.
    [[nodiscard]] Value find(std::string_view pointer) const;

    // The values by their index, for other forms of path.
    static constexpr uint32_t kRoot = 0;
    [[nodiscard]] Value::Kind kind(uint32_t index) const { return nodes_[index].kind; }
    [[nodiscard]] bool is_object(uint32_t index) const { return nodes_[index].object; }
    // Of a member of an object.
    [[nodiscard]] std::string_view key(uint32_t index) const { return view(nodes_[index].key); }
    // As Value::text, but empty for an array or object.
    [[nodiscard]] std::string_view text(uint32_t index) const { return view(nodes_[index].text); }
    // By a key, or by the digits of a position in an array.
    [[nodiscard]] std::optional<uint32_t> child(uint32_t parent, std::string_view token) const;
    // In the order of the text. Of equal keys, only the last one.
    [[nodiscard]] std::vector<uint32_t> children(uint32_t parent) const;
    [[nodiscard]] std::size_t heap_bytes() const {
        return nodes_.capacity() * sizeof(Node) + strings_.capacity();
    }

  private:
    class Builder;
    struct Span {
        uint32_t at = 0;
        uint32_t size = 0;
    };
    // In the order of the text, so the children of a container follow it.
    struct Node {
        Span key;
        Span text;
        uint32_t next = 0;  // the index after its last descendant
        Value::Kind kind = Value::Kind::Null;
        bool object = false;
    };

    [[nodiscard]] std::string_view view(Span span) const {
        return std::string_view(strings_).substr(span.at, span.size);
    }
    void serialize(uint32_t index, std::string& out) const;

    std::vector<Node> nodes_;
    std::string strings_;
};

}  // namespace quorate::broker::connector
