#include "tests/sim/wrong_clock.h"

#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <ctime>
#include <mutex>

#include <linux/futex.h>
#include <pthread.h>
#include <sys/syscall.h>

#include "proto/base/assert.h"

namespace quorate::sim {
namespace {

constexpr int64_t kSecond = 1'000'000'000;

struct Rate {
    std::mutex mutex;
    int64_t from = 0;   // true time of the last change
    int64_t shown = 0;  // what the clock said then
    int64_t percent = 100;
};

Rate& boot_rate() {
    static Rate rate;
    return rate;
}

std::atomic<bool> drifts{false};
std::atomic<int64_t> wall_step{0};

// The system call itself: `syscall` is ours below.
long call_kernel(long number, long a, long b, long c, long d, long e, long f) {
#if defined(__x86_64__)
    long result = 0;
    register long r10 __asm__("r10") = d;
    register long r8 __asm__("r8") = e;
    register long r9 __asm__("r9") = f;
    __asm__ volatile("syscall"
                     : "=a"(result)
                     : "a"(number), "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9)
                     : "rcx", "r11", "memory");
    return result;
#elif defined(__aarch64__)
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;
    register long x4 __asm__("x4") = e;
    register long x5 __asm__("x5") = f;
    __asm__ volatile("svc #0"
                     : "+r"(x0)
                     : "r"(x8), "r"(x1), "r"(x2), "r"(x3), "r"(x4), "r"(x5)
                     : "memory");
    return x0;
#else
#error "a test program for x86-64 and aarch64"
#endif
}

long with_errno(long result) {
    if (result >= 0 || result < -4095) return result;
    errno = static_cast<int>(-result);
    return -1;
}

int64_t nanoseconds(const timespec& time) {
    return time.tv_sec * kSecond + time.tv_nsec;
}

int64_t true_boot_time() {
    timespec now{};
    call_kernel(SYS_clock_gettime, CLOCK_BOOTTIME, reinterpret_cast<long>(&now), 0, 0, 0, 0);
    return nanoseconds(now);
}

int64_t shown_at(const Rate& rate, int64_t now) {
    return rate.shown + (now - rate.from) / 100 * rate.percent;
}

// A wait until a moment of the wall clock as it is shown ends when the true one is as far.
long wait_until_shown(const long (&arguments)[6], int64_t step) {
    timespec until = *reinterpret_cast<const timespec*>(arguments[3]);
    until.tv_sec -= step;
    if (until.tv_sec < 0) until = {};
    return call_kernel(SYS_futex, arguments[0], arguments[1], arguments[2],
                       reinterpret_cast<long>(&until), arguments[4], arguments[5]);
}

}  // namespace

void set_clock_rate(uint32_t percent) {
    ASSERT(percent > 0, "a clock goes on");
    Rate& rate = boot_rate();
    const std::lock_guard lock(rate.mutex);
    const int64_t now = true_boot_time();
    rate.shown = drifts.load() ? shown_at(rate, now) : now;
    rate.from = now;
    rate.percent = percent;
    drifts.store(true);
}

void set_wall_step(int64_t seconds) {
    wall_step.store(seconds);
}

}  // namespace quorate::sim

extern "C" {

__attribute__((visibility("default"))) int clock_gettime(clockid_t id, timespec* out) noexcept {
    namespace sim = quorate::sim;
    const long result = sim::with_errno(
        sim::call_kernel(SYS_clock_gettime, id, reinterpret_cast<long>(out), 0, 0, 0, 0));
    if (result != 0) return static_cast<int>(result);
    if (id == CLOCK_REALTIME) out->tv_sec += sim::wall_step.load(std::memory_order_relaxed);
    if (id == CLOCK_BOOTTIME && sim::drifts.load(std::memory_order_acquire)) {
        sim::Rate& rate = sim::boot_rate();
        const std::lock_guard lock(rate.mutex);
        const int64_t shown = sim::shown_at(rate, sim::nanoseconds(*out));
        *out = {shown / sim::kSecond, shown % sim::kSecond};
    }
    return 0;
}

__attribute__((visibility("default"))) long syscall(long number, ...) noexcept {
    namespace sim = quorate::sim;
    std::va_list list;
    va_start(list, number);
    long arguments[6];
    for (long& each : arguments)
        each = va_arg(list, long);
    va_end(list);
    const int64_t step = sim::wall_step.load(std::memory_order_relaxed);
    const bool until = number == SYS_futex && step != 0 && arguments[3] != 0 &&
                       (arguments[1] & FUTEX_CLOCK_REALTIME) != 0;
    if (until) return sim::with_errno(sim::wait_until_shown(arguments, step));
    return sim::with_errno(sim::call_kernel(number, arguments[0], arguments[1], arguments[2],
                                            arguments[3], arguments[4], arguments[5]));
}

// The C library makes this wait without `syscall`. The clock of a condition variable cannot be
// asked for, but no machine has been up for as long as the wall clock shows.
__attribute__((visibility("default"))) int pthread_cond_timedwait(pthread_cond_t* condition,
                                                                  pthread_mutex_t* mutex,
                                                                  const timespec* until) {
    constexpr time_t kUptimeMax = 1'000'000'000;
    if (until->tv_sec < kUptimeMax)
        return ::pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, until);
    timespec truly = *until;
    truly.tv_sec -= quorate::sim::wall_step.load(std::memory_order_relaxed);
    return ::pthread_cond_clockwait(condition, mutex, CLOCK_REALTIME, &truly);
}

}  // extern "C"
