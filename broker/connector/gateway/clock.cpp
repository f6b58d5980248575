#include "broker/connector/gateway/clock.h"

#include "proto/base/environment.h"

namespace quorate::broker::connector::gateway {

Now system_now() {
    return {std::chrono::duration_cast<Milliseconds>(SystemClock().now()), SystemClock().wall()};
}

}  // namespace quorate::broker::connector::gateway
