#include "broker/auth/secret.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include <fmt/format.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

namespace quorate::broker {

SecretText::~SecretText() {
    OPENSSL_cleanse(bytes_.data(), bytes_.size());
}

bool same_secret(std::string_view one, std::string_view other) {
    return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

std::string random_bytes(std::size_t count) {
    std::string bytes(count, '\0');
    ASSERT(RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count)) == 1,
           "the system gives no random numbers");
    return bytes;
}

Result<std::string> read_secret_file(const std::string& file, std::size_t bytes_max) {
    const auto unreadable = [&file] {
        return Error{ErrorCode::Io,
                     fmt::format("cannot read \"{}\": {}", file, std::strerror(errno))};
    };
    const std::unique_ptr<FILE, int (*)(FILE*)> in(std::fopen(file.c_str(), "re"), &std::fclose);
    if (!in) return unreadable();
    std::string text;
    std::array<char, 65'536> piece{};
    for (;;) {
        const std::size_t size = std::fread(piece.data(), 1, piece.size(), in.get());
        if (std::ferror(in.get()) != 0) return unreadable();
        if (size == 0) return text;
        text.append(piece.data(), size);
        if (text.size() <= bytes_max) continue;
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("expected at most {} bytes in \"{}\"", bytes_max, file)};
    }
}

}  // namespace quorate::broker
