// The key `body`: a template whose values are escaped for the content type, so that they cannot
// become syntax.
//
// Pure. Errors: InvalidArgument with a cause for operators.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

class BodyTemplate {
  public:
    // Refuses a content type that it cannot escape for, and JSON that some value would break.
    [[nodiscard]] static Result<BodyTemplate> make(Template source, std::string_view content_type);

    // After a failure `out` may end in a part of the body.
    [[nodiscard]] Status append(Fields& fields, std::string& out) const;
    [[nodiscard]] bool needs_origin() const { return source_.needs_origin(); }

    enum class Syntax : uint8_t { None, Json, Form, Xml, Csv };

  private:
    BodyTemplate(Template source, Syntax syntax) : source_(std::move(source)), syntax_(syntax) {}

    Template source_;
    Syntax syntax_;
};

}  // namespace quorate::broker::connector
