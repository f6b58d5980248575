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
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/result.h"

namespace quorate::broker {

// Null when it is JSON within kJsonNestingMax; else what is wrong, a literal.
[[nodiscard]] const char* json_fault(std::string_view payload);

class JsonSchema {
  public:
    // What a payload may cost; a step is about one value held against one subschema.
    static constexpr std::size_t kStepsMin = 10'000;
    static constexpr std::size_t kStepsAByte = 32;
    static constexpr std::size_t kStepsMax = 500'000;

    // `bytes` in any encoding that decode_text() reads; `file` is for messages.
    [[nodiscard]] static Result<JsonSchema> parse(std::string_view bytes,
                                                  std::string_view file = "JSON Schema");
    // What other validators read in another way, each as "FILE: cause".
    [[nodiscard]] std::vector<std::string> warnings() const;
    // Null when the payload is JSON that fits; else what is wrong, a literal.
    [[nodiscard]] const char* fault(std::string_view payload) const;

    struct Compiled;

  private:
    explicit JsonSchema(std::shared_ptr<const Compiled> compiled)
        : compiled_(std::move(compiled)) {}

    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace quorate::broker
