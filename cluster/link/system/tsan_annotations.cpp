// Shows the thread sanitizer an ordering that it cannot see in the uninstrumented gRPC library:
// what a thread did before it started a batch happens before a completion queue returns the batch's
// tag. The link relies on this when one thread starts a write and another completes it.
//
// Both ends of that edge lie inside calls of gRPC's C++ library, so the C functions that it calls
// are interposed. The edge is per tag and hides no other race. Other builds contain none of this.
#if defined(__SANITIZE_THREAD__)
#define QUORATE_THREAD_SANITIZER
#elif defined(__has_feature)
#if __has_feature(thread_sanitizer)
#define QUORATE_THREAD_SANITIZER
#endif
#endif

#ifdef QUORATE_THREAD_SANITIZER

#include <cstddef>

#include <dlfcn.h>
#include <grpc/grpc.h>
#include <sanitizer/tsan_interface.h>

#include "proto/base/assert.h"

namespace {

template <typename Function>
Function* library_function(const char* name) {
    void* found = dlsym(RTLD_NEXT, name);
    ASSERT(found != nullptr, "gRPC is a shared library");
    return reinterpret_cast<Function*>(found);
}

}  // namespace

grpc_call_error grpc_call_start_batch(grpc_call* call, const grpc_op* ops, std::size_t count,
                                      void* tag, void* reserved) {
    static auto* const real = library_function<decltype(grpc_call_start_batch)>(__func__);
    if (tag != nullptr) __tsan_release(tag);
    return real(call, ops, count, tag, reserved);
}

grpc_event grpc_completion_queue_next(grpc_completion_queue* queue, gpr_timespec deadline,
                                      void* reserved) {
    static auto* const real = library_function<decltype(grpc_completion_queue_next)>(__func__);
    const grpc_event event = real(queue, deadline, reserved);
    if (event.type == GRPC_OP_COMPLETE && event.tag != nullptr) __tsan_acquire(event.tag);
    return event;
}

int grpc_completion_queue_thread_local_cache_flush(grpc_completion_queue* queue, void** tag,
                                                   int* ok) {
    static auto* const real =
        library_function<decltype(grpc_completion_queue_thread_local_cache_flush)>(__func__);
    const int found = real(queue, tag, ok);
    if (found != 0 && *tag != nullptr) __tsan_acquire(*tag);
    return found;
}

#endif
