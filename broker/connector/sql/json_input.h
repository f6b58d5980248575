// Parses the JSON that a statement reads, and keeps the latest documents, since most statements
// ask one text for several values.
//
// Thread: the connection's. Errors: InvalidArgument; also when the budget is exceeded.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "broker/connector/sql/budget.h"
#include "broker/connector/template/json_document.h"

namespace quorate::broker::connector::sqlite {

// Its memory counts against the budget while it lives.
class ParsedJson {
  public:
    // Requires: `heap_bytes` have been taken from `budget`, which outlives it.
    ParsedJson(JsonDocument parsed, std::string source, Budget& budget, std::size_t heap_bytes)
        : document(std::move(parsed)),
          text(std::move(source)),
          budget_(budget),
          heap_bytes_(heap_bytes) {}
    ~ParsedJson() { budget_.return_heap(heap_bytes_); }
    ParsedJson(const ParsedJson&) = delete;
    ParsedJson& operator=(const ParsedJson&) = delete;

    const JsonDocument document;
    const std::string text;

  private:
    Budget& budget_;
    const std::size_t heap_bytes_;
};
using SharedJson = std::shared_ptr<const ParsedJson>;

class JsonInput {
  public:
    explicit JsonInput(Budget& budget) : budget_(budget) {}

    // Forgets all documents. `payload` is valid until the next call.
    void reset(std::string_view payload = {});

    // The column `data`, whose text is written from the document. Null: the payload is not JSON.
    [[nodiscard]] Result<SharedJson> data();
    // Why, if data() has given null.
    [[nodiscard]] const std::string& data_error() const { return data_error_; }
    [[nodiscard]] Result<SharedJson> parse(std::string_view text);

  private:
    [[nodiscard]] Result<SharedJson> keep(JsonDocument document, std::string text);

    Budget& budget_;
    std::string_view payload_;
    bool data_is_known_ = false;
    SharedJson data_;
    std::string data_error_;
    std::array<SharedJson, 2> latest_;  // the first is the newest
};

}  // namespace quorate::broker::connector::sqlite
