#include "broker/connector/sql/json_input.h"

#include <utility>

#include "broker/connector/sql/values.h"
#include "proto/base/json_text.h"
#include "proto/mqtt/utf8.h"

namespace quorate::broker::connector::sqlite {
namespace {

constexpr const char* kJsonTooDeep = "JSON is nested deeper than the limit of 64 levels";
// Database replaces it with the limit.
constexpr const char* kBudgetExceeded = "a limit is exceeded";

}  // namespace

void JsonInput::reset(std::string_view payload) {
    payload_ = payload;
    data_is_known_ = false;
    data_.reset();
    data_error_.clear();
    latest_ = {};
}

Result<SharedJson> JsonInput::data() {
    if (data_is_known_) return data_;
    Result<JsonDocument> document = JsonDocument::parse(payload_);
    if (document.ok()) {
        std::string text;
        text.reserve(payload_.size());
        append_node(text, *document, JsonDocument::kRoot);
        Result<SharedJson> kept = keep(std::move(document).value(), std::move(text));
        if (!kept.ok()) return kept;
        data_ = std::move(kept).value();
    } else if (scan_json(payload_) == JsonScan::TooDeep && mqtt::valid_utf8_payload(payload_)) {
        return invalid(kJsonTooDeep);
    } else {
        data_error_ = document.error().message;
    }
    data_is_known_ = true;
    return data_;
}

Result<SharedJson> JsonInput::parse(std::string_view text) {
    if (!budget_.has_time()) return invalid(kBudgetExceeded);
    if (data_ != nullptr && data_->text == text) return data_;
    if (latest_[0] != nullptr && latest_[0]->text == text) return latest_[0];
    std::swap(latest_[0], latest_[1]);
    if (latest_[0] != nullptr && latest_[0]->text == text) return latest_[0];
    latest_[0].reset();
    Result<JsonDocument> document = JsonDocument::parse(text);
    if (!document.ok())
        return invalid(scan_json(text) == JsonScan::TooDeep ? kJsonTooDeep : "malformed JSON");
    Result<SharedJson> kept = keep(std::move(document).value(), std::string(text));
    if (kept.ok()) latest_[0] = *kept;
    return kept;
}

Result<SharedJson> JsonInput::keep(JsonDocument document, std::string text) {
    const std::size_t bytes = document.heap_bytes() + text.capacity();
    if (!budget_.take_heap(bytes)) return invalid(kBudgetExceeded);
    return std::make_shared<const ParsedJson>(std::move(document), std::move(text), budget_, bytes);
}

}  // namespace quorate::broker::connector::sqlite
