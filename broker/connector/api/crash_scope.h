// Says which connector a thread works for, so that a crash can be blamed on it.
//
// Thread: it applies to the one that has made it, while it exists.
#pragma once

#include <array>
#include <csignal>
#include <memory>
#include <string>
#include <string_view>

namespace quorate::broker::connector {

class CrashScope {
  public:
    // It also lets a handler run here: libraries block all signals, and a stack may overflow.
    explicit CrashScope(std::string connector);
    ~CrashScope();
    CrashScope(const CrashScope&) = delete;
    CrashScope& operator=(const CrashScope&) = delete;

    // Both are safe in a signal handler. Empty: the thread works for none.
    [[nodiscard]] static std::string_view connector();
    // Whether any thread works for one.
    [[nodiscard]] static bool any();

    static constexpr std::array kSignals{SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP};

  private:
    using Stack = std::array<char, std::size_t{64} << 10U>;

    const std::string connector_;
    const std::unique_ptr<Stack> stack_;
    stack_t earlier_stack_{};
};

}  // namespace quorate::broker::connector
