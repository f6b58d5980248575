// libFuzzer target: any bytes as a password file, and as names that a certificate gives.
// Oracle: a file is refused with its place, or has users who are all found; a certificate's name is
// taken only when a log line and an access rule can bear it.
#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/auth/auth_chain.h"
#include "proto/base/assert.h"

namespace {

using namespace quorate;
using namespace quorate::broker;

bool plain(std::string_view name) {
    return !name.empty() && std::ranges::none_of(name, [](char c) {
        return static_cast<unsigned char>(c) < 0x20 || c == 0x7F;
    });
}

void read_file(std::string_view text) {
    const auto file = PasswordFile::parse(text, "users", 1);
    if (!file) {
        ASSERT(file.error().message.starts_with("users:"), "told with its place");
        return;
    }
    ASSERT(file->size() > 0, "never without users");
    const PasswordUser& user = file->stand_in(text);
    ASSERT(plain(user.name) && file->find(user.name) != nullptr, "a user is found by its name");
}

void read_saved_file(std::string_view bytes) {
    const auto file = PasswordFile::parse_saved(bytes, "users", 1);
    if (!file) {
        ASSERT(file.error().message.starts_with("users:"), "told with its place");
    } else if (file->size() == 0) {
        ASSERT(!file->warnings().empty(), "an empty file is reported");
    } else {
        const PasswordUser& user = file->stand_in(bytes);
        ASSERT(plain(user.name) && file->find(user.name) != nullptr, "a user is found by its name");
    }
}

void read_certificate(std::string_view text) {
    AuthOptions options;
    options.chains = {{AuthMethod::Certificate}};
    options.certificate_name = CertificateName::CommonName;
    std::vector<AuthFault> faults;
    const auto chain = AuthChain::load(options, faults);
    TlsPeer peer;
    peer.verified = true;
    peer.common_name = text;
    Credentials shown;
    shown.peer = &peer;
    const AuthDecision decision = chain->judge(shown);
    if (decision.kind == AuthDecision::Kind::Refused) return;
    ASSERT(decision.proof->username == text && plain(text), "a name is taken whole or not at all");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    const std::string_view text(reinterpret_cast<const char*>(data), size);
    read_file(text);
    read_saved_file(text);
    read_certificate(text);
    return 0;
}
