// How values enter a template that builds JSON, so that they cannot become syntax.
//
// Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "broker/connector/template/template.h"

namespace quorate::broker::connector {

// With its type. Bytes become a string in Base64.
void append_json_value(std::string& out, const Value& value);
[[nodiscard]] std::string text_or_base64(const Value& value);

// Follows the double quotes of a growing text. An escaped value leaves their state as it was.
class QuoteTracker {
  public:
    QuoteTracker(std::size_t from, bool backslashes) : at_(from), backslashes_(backslashes) {}

    // Whether the end of `text` lies between quotes.
    bool inside(std::string_view text);

  private:
    std::size_t at_;
    bool backslashes_;
    bool inside_ = false;
};

// Between quotes as escaped text, and elsewhere as one JSON value.
void append_to_json(std::string& out, QuoteTracker& quotes, const Value& value);

// What the template gives with x for each placeholder in a string, and `bare` for the others. The
// stand-ins x and null fit only where every value does: x completes no escape, and null no number.
[[nodiscard]] std::string json_shape(const Template& source, std::string_view bare = "null");
// Puts the JSON that begins at `from` on one line.
void join_json_lines(std::string& text, std::ptrdiff_t from);
// With `lines`, one value on each line.
[[nodiscard]] bool is_json_text(std::string_view text, bool lines);

}  // namespace quorate::broker::connector
