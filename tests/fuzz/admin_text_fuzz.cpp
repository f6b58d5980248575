// libFuzzer target: any bytes as an admin socket's name, a JSON request and a text with URLs.
// Oracle: a name reads back from its text, a request with a field twice is refused, and no text in
// front of a URL lets its path through.
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "broker/admin_types/socket_name.h"
#include "proto/base/json_request.h"
#include "proto/base/json_string.h"
#include "proto/base/url_text.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto name = broker::AdminSocketName::parse(text)) {
        const auto again = broker::AdminSocketName::parse(name->text());
        if (!again || again->text() != name->text()) std::abort();
    }
    const Status checked = check_json_request("quorate.v1.UserPutRequest", text);
    if (!checked.ok() && !checked.error().message.starts_with("the field ")) std::abort();
    const std::string member = json_string(text) + ":1";
    if (check_json_request("", "{" + member + "," + member + "}").ok()) std::abort();
    if (!text.contains("SECRET") &&
        without_url_paths(std::string(text) + " https://host/SECRET?SECRET").contains("SECRET"))
        std::abort();
    return 0;
}
