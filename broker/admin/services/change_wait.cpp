#include "broker/admin/services/change_wait.h"

#include <algorithm>
#include <thread>

#include <grpcpp/server_context.h>

namespace quorate::broker {

bool ChangeWait::over() const {
    using namespace std::chrono_literals;
    return std::chrono::steady_clock::now() - began_ > 60s ||
           std::chrono::system_clock::now() + pause_ + 250ms > context_.deadline() ||
           context_.IsCancelled();
}

bool ChangeWait::pause() {
    using namespace std::chrono_literals;
    if (over()) return false;
    std::this_thread::sleep_for(pause_);
    pause_ = std::min(pause_ + 5ms, 200ms);
    return true;
}

}  // namespace quorate::broker
