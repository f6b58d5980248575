// JSON Schema, draft 7, by the library valijson, made fit for payloads of strangers.
//
// Patterns are RE2's, which take time in proportion to the text whatever it is; every value has its
// place in a count of steps, and a document its greatest depth: so no payload can hold up a loop or
// overflow its stack. `format` and what else only annotates asks for nothing; what stands beside
// a `$ref` counts. Refused when a schema has them: references to other documents, unknown keywords.
//
// Thread: any; immutable. Owner: the rule that asks it. Errors: parse() says what of the schema is
// not understood. Bounded: kStepsMax for a payload. Spec: JSON Schema draft 7, Core and Validation.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker {

// A text of JSON whose arrays and objects stand in each other deeper than this is none for us.
inline constexpr uint32_t kJsonDepthMax = 64;
// Whether it is JSON, within that depth.
[[nodiscard]] bool is_json(std::string_view text);

class JsonSchema {
  public:
    // What a payload may cost; a step is about one value held against one subschema.
    static constexpr std::size_t kStepsMin = 10'000;
    static constexpr std::size_t kStepsAByte = 32;
    static constexpr std::size_t kStepsMax = 500'000;

    [[nodiscard]] static Result<JsonSchema> parse(std::string_view text);
    // Null when the payload is JSON that fits; else what is wrong, a literal.
    [[nodiscard]] const char* fault(std::string_view payload) const;

    struct Compiled;

  private:
    explicit JsonSchema(std::shared_ptr<const Compiled> compiled)
        : compiled_(std::move(compiled)) {}

    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace quorate::broker
