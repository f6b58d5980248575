// libFuzzer target: any bytes to the web console, whole and in pieces, and as the body of a call.
// Oracle: both give the same statuses, nothing becomes a call without a session, and what protobuf
// accepts as a request can be parsed.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <vector>

#include <quorate/v1/admin.pb.h>

#include "broker/console/router.h"

namespace quorate::broker::console {
namespace {

constexpr std::array<Asset, 1> kFuzzFiles{{{"/index.html", "<p>", "ab"}}};

RouterOptions fuzz_options() {
    RouterOptions options;
    options.hosts = {"h", "::1"};
    options.idle_timeout = std::chrono::minutes(1);
    options.files = kFuzzFiles;
    options.holder_of = [](std::string_view token) {
        return token == "t" ? std::optional(TokenHolder{"token t", "read"}) : std::nullopt;
    };
    options.note = [](const LoginEvent&) {};
    return options;
}

std::vector<int> statuses(std::string_view input, std::size_t step) {
    Router router(fuzz_options());
    RequestReader reader;
    std::vector<int> out;
    for (std::size_t at = 0; at < input.size(); at += step) {
        if (!reader.append(input.substr(at, step))) std::abort();
        for (auto next = reader.next(); next.index() != 0; next = reader.next()) {
            if (const auto* failure = std::get_if<Failure>(&next)) {
                out.push_back(response_of(*failure).status);
                return out;
            }
            const auto decision = router.route(std::get<Request>(next), {}, std::chrono::hours(1));
            const auto* response = std::get_if<Response>(&decision);
            if (response == nullptr) std::abort();  // the input cannot know a session's secrets
            if (!response_bytes(*response, true, true).ends_with("\r\n\r\n")) std::abort();
            out.push_back(response->status);
        }
    }
    return out;
}

void convert_body(const std::string& json) {
    const std::optional<Method> method = find_method("Admin/TraceTail");
    if (!method) std::abort();
    const Result<std::string> bytes = request_from_json(*method, json);
    if (bytes.ok() && !v1::TraceTailRequest().ParseFromString(*bytes)) std::abort();
}

}  // namespace
}  // namespace quorate::broker::console

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    namespace console = quorate::broker::console;
    if (size == 0 || size > 4096) return 0;
    const std::string input(reinterpret_cast<const char*>(data), size);
    if (console::statuses(input, size) != console::statuses(input, 3)) std::abort();
    console::convert_body(input);
    return 0;
}
