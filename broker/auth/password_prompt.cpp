#include "broker/auth/password_prompt.h"

#include <cstdio>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "broker/auth/password_file.h"
#include "broker/auth/user_form.h"
#include "proto/base/password_input.h"
#include "proto/base/text_file.h"

namespace quorate::broker {

int hash_password(const std::string& user, const std::string& form) {
    const auto fail = [](const std::string& text) {
        fmt::print(stderr, "quorate: {}\n", text);
        return 2;
    };
    auto password = read_new_password(user);
    if (!password) return fail(password.error().message);
    if (trim_blanks(*password) != *password) {
        std::fputs("quorate: warning: the blanks around the password are part of it\n", stderr);
    }
    const std::string line = user + ":" + new_hash(form, "", *password);
    OPENSSL_cleanse(password->data(), password->size());
    // What a broker would say of the line.
    if (!PasswordFile::parse(line, "", 0)) {
        return fail("expected a user name without colons, control characters or a leading #");
    }
    fmt::print("{}\n", line);
    return 0;
}

}  // namespace quorate::broker
