#include "broker/edge/publish/json_body.h"

#include "tests/unit/catch.h"

namespace quorate::broker::publish {

TEST_CASE("the error of an outcome is a JSON string, whatever its bytes", "[publish]") {
    CHECK(outcome_json({StatusCode::BadRequest, "\"\\\b\f\n\r\t\x1f\x7f\xC3\xA9\xFF"}) ==
          R"({"status":400,"error":"\"\\\b\f\n\r\t\u001f)"
          "\x7f\xC3\xA9\xEF\xBF\xBD\"}");
}

}  // namespace quorate::broker::publish
