#include "broker/security/record_fingerprint.h"

#include <string>

#include <re2/re2.h>

#include "broker/auth/password_hash.h"
#include "proto/base/hash.h"
#include "proto/base/user_line.h"

namespace quorate::broker {

uint64_t fingerprint_of(cluster::RecordKind kind, std::string_view text) {
    if (text.empty()) return 0;
    if (kind == cluster::RecordKind::User) {
        if (const auto hash = PasswordHash::parse(text.substr(0, text.find(':'))))
            return hash64(groups_of_entry(text), hash->mark()) | 1U;
    }
    // A restore writes a bridge's default client ID into its definition, which is no change.
    static const RE2 kRestoredId("\n {6}client_id: quorate-[0-9a-f]{16}-[^\n]*");
    std::string kept(text);
    if (kind == cluster::RecordKind::Connector) RE2::Replace(&kept, kRestoredId, "");
    return hash64(kept) | 1U;
}

}  // namespace quorate::broker
