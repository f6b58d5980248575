#include "proto/base/version.h"

namespace quorate {

const char* release_version() {
    return QUORATE_VERSION;
}

}  // namespace quorate
