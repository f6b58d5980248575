#include "broker/connector/gateway/clock.h"

#include "proto/base/environment.h"

namespace quorate::broker::connector::gateway {

Now system_now() {
    const auto steady = std::chrono::steady_clock::now().time_since_epoch();
    return {std::chrono::duration_cast<Milliseconds>(steady), SystemClock().wall()};
}

}  // namespace quorate::broker::connector::gateway
