#include "broker/edge/quic/abort_guard.h"

#include <csetjmp>
#include <csignal>
#include <cstdlib>
#include <cstring>

#include <dlfcn.h>

namespace quorate::broker::quic {
namespace {

thread_local sigjmp_buf* innermost_guard = nullptr;
thread_local const char* abort_cause = "";

using AssertFail = void(const char*, const char*, unsigned, const char*);

// Looked up at the start, because a process that aborts may have a corrupt heap.
auto* const kLibcAbort = reinterpret_cast<void (*)()>(::dlsym(RTLD_NEXT, "abort"));
auto* const kLibcAssertFail = reinterpret_cast<AssertFail*>(::dlsym(RTLD_NEXT, "__assert_fail"));

void return_to_guard_if_ngtcp2(const void* caller, const char* cause) {
    Dl_info library{};
    if (innermost_guard == nullptr || ::dladdr(caller, &library) == 0 ||
        std::strstr(library.dli_fname, "libngtcp2") == nullptr) {
        return;
    }
    abort_cause = cause;
    siglongjmp(*innermost_guard, 1);
}

[[noreturn]] void end_process() {
    if (kLibcAbort != nullptr) kLibcAbort();
    (void)std::raise(SIGABRT);
    std::_Exit(EXIT_FAILURE);
}

}  // namespace

std::string_view guard_against_abort(void (*call)(void*), void* context) {
    sigjmp_buf guard;
    sigjmp_buf* const outer = innermost_guard;
    if (sigsetjmp(guard, 0) != 0) {
        innermost_guard = outer;
        return abort_cause;
    }
    innermost_guard = &guard;
    call(context);
    innermost_guard = outer;
    return {};
}

}  // namespace quorate::broker::quic

// The dynamic linker gives ngtcp2 these two in place of the C library's. Unlike a handler of
// SIGABRT, they can tell who calls.
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-*)
extern "C" {

[[gnu::noinline, gnu::visibility("default")]] void abort() noexcept {
    using namespace quorate::broker::quic;
    return_to_guard_if_ngtcp2(__builtin_return_address(0), "unreachable code");
    end_process();
}

[[gnu::noreturn, gnu::noinline, gnu::visibility("default")]] void __assert_fail(
    const char* condition, const char* file, unsigned line, const char* function) noexcept {
    using namespace quorate::broker::quic;
    return_to_guard_if_ngtcp2(__builtin_return_address(0), condition);
    if (kLibcAssertFail != nullptr) kLibcAssertFail(condition, file, line, function);
    end_process();
}
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp,readability-*)
