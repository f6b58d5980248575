#include "broker/security/reload_opens.h"

#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/access/lifted_denies.h"
#include "broker/security/rule_findings.h"

namespace quorate::broker {
namespace {

std::vector<const AccessRule*> each_rule_of(const AccessRules* rules) {
    std::vector<const AccessRule*> all;
    if (rules == nullptr) return all;
    for (const AccessRule& rule : rules->in_order())
        all.push_back(&rule);
    return all;
}

void compare_password_files(const PasswordFile& before, const PasswordFile* after,
                            const AuthChain& users, std::span<const AccessRule* const> denies,
                            LiftedDenies& lifted) {
    for (const PasswordUser& was : before.all()) {
        if (was.groups.empty()) continue;
        const PasswordUser* const now = after != nullptr ? after->find(was.name) : nullptr;
        if (now != nullptr && now->groups == was.groups) continue;
        // A name that has left all files has a tombstone, or no other method to log in by.
        if (now == nullptr && !users.knows(was.name)) continue;
        lifted.compare_groups(denies, was.name, fmt::format("{}", fmt::join(was.groups, ",")),
                              now != nullptr ? fmt::format("{}", fmt::join(now->groups, ",")) : "");
    }
}

}  // namespace

std::vector<std::string> opened_by_reload(const Config& config, const RightsInForce& before,
                                          const RightsInForce& after) {
    if (before.rules == nullptr) return {};
    const bool others_allow = !config.auth.jwt.keys.empty() || !config.auth.hook.url.empty();
    const std::vector<const AccessRule*> denies = denies_of_groups(after.rules);
    const bool both_have_users = before.users != nullptr && after.users != nullptr;
    std::vector<std::string> lines;
    LiftedDenies lifted;
    std::set<std::pair<const void*, const void*>> compared;  // Most listeners share their files.
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const AccessRules* const had = before.rules->of_listener(i);
        const AccessRules* const has =
            after.rules != nullptr ? after.rules->of_listener(i) : nullptr;
        if (had != nullptr && has == nullptr) {
            lines.push_back(fmt::format("every topic for the clients of {}, which has no ACL now",
                                        config.listeners[i].url.text()));
        } else if (had != nullptr && had != has && compared.emplace(had, has).second) {
            lifted.compare(each_rule_of(had), each_rule_of(has), others_allow);
        }
        if (denies.empty() || !both_have_users) continue;
        const PasswordFile* const was = before.users->password_file(i);
        const PasswordFile* const now = after.users->password_file(i);
        if (was != nullptr && was != now && compared.emplace(was, now).second)
            compare_password_files(*was, now, *after.users, denies, lifted);
    }
    for (std::string& line : lifted.lines())
        lines.push_back(std::move(line));
    return lines;
}

}  // namespace quorate::broker
