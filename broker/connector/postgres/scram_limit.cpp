#include "broker/connector/postgres/scram_limit.h"

#include <dlfcn.h>

#include <openssl/types.h>

namespace quorate::broker::connector::postgres {
namespace {

thread_local ScramLimit* scram_limit = nullptr;

}  // namespace

ScramLimit::ScramLimit() {
    scram_limit = this;
}

ScramLimit::~ScramLimit() {
    scram_limit = nullptr;
}

}  // namespace quorate::broker::connector::postgres

// The dynamic linker gives libpq this in place of OpenSSL's. Each iteration calls it once, and a
// failure ends the login.
// NOLINTNEXTLINE(readability-*)
extern "C" [[gnu::visibility("default")]] int HMAC_Init_ex(HMAC_CTX* context, const void* key,
                                                           int size, const EVP_MD* digest,
                                                           ENGINE* engine) {
    using quorate::broker::connector::postgres::scram_limit;
    using Init = int(HMAC_CTX*, const void*, int, const EVP_MD*, ENGINE*);
    static auto* const kOpenSsl = reinterpret_cast<Init*>(::dlsym(RTLD_NEXT, "HMAC_Init_ex"));
    if (kOpenSsl == nullptr || (scram_limit != nullptr && !scram_limit->take())) return 0;
    return kOpenSsl(context, key, size, digest, engine);
}
