// The release that this build belongs to, from the top CMakeLists.txt.
//
// Thread: any. Errors: none.
#pragma once

namespace quorate {

// Such as "0.4.0".
[[nodiscard]] const char* release_version();

}  // namespace quorate
