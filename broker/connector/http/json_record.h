// A message as one JSON object.
//
// Pure. Errors: InvalidArgument when a template has no value for the message.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

class JsonRecord {
  public:
    struct Member {
        enum class Kind : uint8_t { Scalar, Object, Array };

        std::string name;  // in an array, its index
        Template value;    // of a scalar
        Kind kind = Kind::Scalar;
        std::vector<Member> members{};
    };
    using Members = std::vector<Member>;

    // id, topic, received_at, client_id, payload_encoding and payload.
    [[nodiscard]] static JsonRecord standard();
    JsonRecord() = default;
    explicit JsonRecord(Members members) : members_(std::move(members)) {}

    // After a failure `out` may end in a part of the object.
    [[nodiscard]] Status append(Fields& fields, std::string& out) const;
    [[nodiscard]] bool needs_origin() const;

  private:
    Members members_;
    bool with_payload_ = false;
};

}  // namespace quorate::broker::connector
