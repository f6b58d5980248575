// While one exists, the process cannot start a thread: no stack of the default size can be mapped.
#pragma once

#include <cstddef>

#include <pthread.h>

namespace quorate::broker::connector {

class NoThreads {
  public:
    NoThreads() : before_(exchange_stack_bytes(std::size_t{1} << 60U)) {}
    ~NoThreads() { exchange_stack_bytes(before_); }
    NoThreads(const NoThreads&) = delete;
    NoThreads& operator=(const NoThreads&) = delete;

  private:
    static std::size_t exchange_stack_bytes(std::size_t bytes) {
        pthread_attr_t defaults;
        std::size_t before = 0;
        ::pthread_getattr_default_np(&defaults);
        ::pthread_attr_getstacksize(&defaults, &before);
        ::pthread_attr_setstacksize(&defaults, bytes);
        ::pthread_setattr_default_np(&defaults);
        ::pthread_attr_destroy(&defaults);
        return before;
    }

    std::size_t before_;
};

}  // namespace quorate::broker::connector
