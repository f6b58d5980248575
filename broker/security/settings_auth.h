// Users, keys of tokens, bans, content rules and queue rules, read from their files. Thread: any.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/access/ban_list.h"
#include "broker/auth/auth_chain.h"
#include "broker/config/checks.h"
#include "broker/queues/queue_rules.h"

namespace quorate::broker {

class ContentRules;

// See AuthOptions.
struct AuthSecrets {
    uint64_t seed = 0;
    std::string scram_key{};
};
// Who may connect, as the files say that the configuration names.
struct AuthFiles {
    std::shared_ptr<const AuthChain> chain;  // null: no method is configured
    std::shared_ptr<const BanList> bans;     // null: no list is configured
    std::string jwks_ca{};                   // PEM of auth.jwt.ca
    std::string hook_headers{};              // the text of auth.hook.headers_file
};
// Whether the cluster, `auth` or a listener has users with passwords.
[[nodiscard]] bool checks_passwords(const Config& config);
// Each file that cannot be used is a problem of its option; then nothing of the set is to be used,
// unless all problems are warnings.
[[nodiscard]] AuthFiles read_auth_files(const Config& config, const AuthSecrets& secrets,
                                        std::vector<ConfigProblem>& problems);
// For --check-config: warns of the users of password files whom another method of the node refuses.
void note_password_logins(const Config& config, std::vector<ConfigProblem>& problems);
// Null: mqtt.content_rules names no file.
[[nodiscard]] Result<std::shared_ptr<const ContentRules>> read_content_rules(const Config& config);
// What the mqtt.* options give a session that no queue rule selects.
[[nodiscard]] cluster::QueueLimits default_queue_limits(const Config& config);
// Null: mqtt.queue_rules names no file.
[[nodiscard]] Result<std::shared_ptr<const QueueRules>> read_queue_rules(const Config& config);

}  // namespace quorate::broker
