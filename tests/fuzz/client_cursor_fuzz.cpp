// libFuzzer target: any bytes as the cursor of a client search, and as a position in one.
// Oracle: a cursor is refused as an invalid argument or accepted; the cursor of any position is
// accepted, and its page begins just behind that position.
#include <cstdint>
#include <cstdlib>
#include <string>

#include <quorate/v1/diagnostics.pb.h>

#include "broker/admin/clients/client_selection.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using quorate::broker::ClientSelection;
    const std::string bytes(reinterpret_cast<const char*>(data), size);
    quorate::v1::ClientSearchRequest request;
    request.set_sort("user");
    const quorate::broker::ClientPosition last{bytes.substr(0, size / 2), bytes.substr(size / 2)};
    const std::string cursor = ClientSelection::parse(request)->cursor_of(last);

    request.set_after(bytes);
    const auto any = ClientSelection::parse(request);
    if (!any && any.error().code != quorate::ErrorCode::InvalidArgument) std::abort();

    request.set_after(cursor);
    const auto next = ClientSelection::parse(request);
    if (!next || next->follows_cursor(last)) std::abort();
    if (!next->follows_cursor({last.key, last.client_id + '\0'})) std::abort();
    return 0;
}
