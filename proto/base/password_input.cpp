#include "proto/base/password_input.h"

#include <cstdio>

#include <termios.h>
#include <unistd.h>

#include <fmt/format.h>

#include "proto/base/text_file.h"

namespace quorate {
namespace {

constexpr std::size_t kPasswordBytesMax = 65'535;  // of CONNECT

// The terminal does not show what is typed while this exists.
class SilentTerminal {
  public:
    SilentTerminal() {
        changed_ = ::tcgetattr(STDIN_FILENO, &before_) == 0;
        termios silent = before_;
        silent.c_lflag &= ~static_cast<tcflag_t>(ECHO);
        changed_ = changed_ && ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent) == 0;
    }
    ~SilentTerminal() {
        if (changed_) ::tcsetattr(STDIN_FILENO, TCSAFLUSH, &before_);
        std::fputc('\n', stderr);
    }
    SilentTerminal(const SilentTerminal&) = delete;
    SilentTerminal& operator=(const SilentTerminal&) = delete;

  private:
    termios before_{};
    bool changed_ = false;
};

Result<std::string> read_line() {
    return read_secret_line(*stdin, "standard input", kPasswordBytesMax);
}

Result<std::string> ask(const std::string& prompt) {
    // First, or what is typed right after the prompt would be shown and then discarded.
    const SilentTerminal silent;
    std::fputs(prompt.c_str(), stderr);
    return read_line();
}

}  // namespace

Result<std::string> read_new_password(std::string_view user) {
    const bool typed = ::isatty(STDIN_FILENO) != 0;
    auto password = typed ? ask(fmt::format("Password for {}: ", user)) : read_line();
    if (!password) return password;
    if (password->empty()) {
        return Error{ErrorCode::InvalidArgument,
                     "expected a password of 1 to 65535 bytes on the first line"};
    }
    if (!typed) return password;
    const Result<std::string> again = ask("Repeat the password: ");
    if (!again || *again != *password)
        return Error{ErrorCode::InvalidArgument, "expected the same password twice"};
    return password;
}

}  // namespace quorate
