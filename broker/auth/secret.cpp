#include "broker/auth/secret.h"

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

}  // namespace quorate::broker
