#include "broker/auth/password_prompt.h"

#include <cstdio>

#include <termios.h>
#include <unistd.h>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "broker/auth/password_file.h"
#include "broker/auth/password_hash.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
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
    std::fputs(prompt.c_str(), stderr);
    const SilentTerminal silent;
    return read_line();
}

std::string hash_as(const std::string& form, const std::string& password) {
    if (form == "scram-sha-256") return PasswordHash::make_scram(password, ScramHash::Sha256);
    if (form == "scram-sha-512") return PasswordHash::make_scram(password, ScramHash::Sha512);
    return PasswordHash::make(password);
}

}  // namespace

int hash_password(const std::string& user, const std::string& form) {
    const auto fail = [](const char* expected) {
        fmt::print(stderr, "quorate: expected {}\n", expected);
        return 2;
    };
    const bool typed = ::isatty(STDIN_FILENO) != 0;
    auto password = typed ? ask(fmt::format("Password for {}: ", user)) : read_line();
    if (!password) {
        fmt::print(stderr, "quorate: {}\n", password.error().message);
        return 2;
    }
    if (password->empty()) return fail("a password of 1 to 65535 bytes on the first line");
    if (typed) {
        const Result<std::string> again = ask("Repeat the password: ");
        if (!again || *again != *password) return fail("the same password twice");
    }
    if (trim_blanks(*password) != *password) {
        std::fputs("quorate: warning: the blanks around the password are part of it\n", stderr);
    }
    const std::string line = user + ":" + hash_as(form, *password);
    OPENSSL_cleanse(password->data(), password->size());
    // What a broker would say of the line.
    if (!PasswordFile::parse(line, "", 0)) {
        return fail("a user name without colons, control characters or a leading #");
    }
    fmt::print("{}\n", line);
    return 0;
}

}  // namespace quorate::broker
