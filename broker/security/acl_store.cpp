#include "broker/security/acl_store.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/access/rules_text.h"
#include "broker/security/access_question.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kNameBytesMax = 64;

// Kept among the users from the first time that the last list is removed. Part of the stored
// format.
constexpr const char* kLastListRemoved = "#acl removed";

cluster::MetaRules lists_after(cluster::MetaRules lists, const RulesChanges& changes) {
    for (const auto& [name, text] : changes) {
        lists.erase(name);
        if (!text.empty()) lists.emplace(name, text);
    }
    return lists;
}

// It stands in logs, in verdicts and on command lines.
bool is_list_name(std::string_view name) {
    constexpr std::string_view kOthers = "-_.";
    const auto plain = [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               kOthers.find(c) != std::string_view::npos;
    };
    return !name.empty() && name.size() <= kNameBytesMax && std::ranges::all_of(name, plain);
}

// An editor truncates a file before it writes it, and a reload at that moment would cut off every
// client.
Status check_not_emptied(const Config& config, const AccessRules* before, const AccessRules* now) {
    for (std::size_t i = 0; before != nullptr && now != nullptr && i < config.listeners.size();
         ++i) {
        const AccessRules* const old = before->of_listener(i);
        const AccessRules* const fresh = now->of_listener(i);
        if (old == nullptr || old->size() == 0 || fresh == nullptr || fresh->size() > 0) continue;
        return access_text_error({{}, acl_file_of(config, config.listeners[i]), {}}, 1,
                                 "the file has no rules and may be half written; to deny "
                                 "everything, write rules: [{deny: all}]");
    }
    return {};
}

}  // namespace

Status AclStore::open(const AclFile* carried) {
    if (carried != nullptr) {
        file_ = *carried;
    } else {
        auto of_file = load_access_rules(config_);
        if (!of_file.ok()) return of_file.error();
        file_.rules = std::move(of_file).value();
    }
    auto all = join_access_rules(file_.rules, *cluster_rules_, listener_urls_);
    if (!all.ok()) return Error{all.error().code, "invalid cluster ACL: " + all.error().message};
    note_openness(all->get());
    use_rules(std::move(all).value());
    return {};
}

void AclStore::use_rules(std::shared_ptr<const AccessRules> rules) {
    std::vector<std::string> warnings;
    if (!cluster_rules_->empty()) warnings = dead_rule_warnings(file_.rules.get(), rules.get());
    for (const std::string& warning : warnings) {
        if (std::ranges::count(logged_warnings_, warning) == 0)
            log_.warn({"cluster_acl_warning", "cluster ACL may not work as intended"},
                      {{"warning", warning}});
    }
    logged_warnings_ = std::move(warnings);
    const std::lock_guard lock(rules_mutex_);
    rules_ = std::move(rules);
    joined_file_ = file_.rules;
}

void AclStore::follow_users(std::shared_ptr<const AuthChain> users,
                            std::shared_ptr<const TenantTable> tenants) {
    binds_client_ids_ =
        !config_.auth.client_ids.empty() || !config_.auth.jwt.client_id_claim.empty();
    const std::lock_guard lock(rules_mutex_);
    tenants_ = std::move(tenants);
    users_ = std::move(users);
}

std::vector<std::string> AclStore::joined_warnings(const RulesChanges& changes) const {
    std::unique_lock lock(rules_mutex_);
    const auto joined = rules_;
    const auto of_file = joined_file_;
    lock.unlock();
    std::map<std::string_view, AccessRules> parsed;
    ChangedLists changed;
    for (const auto& [name, text] : changes) {
        changed[name] = nullptr;
        if (text.empty()) continue;
        if (auto list = parse_yaml_rules({text, name, listener_urls_, true}))
            changed[name] = &(parsed[name] = std::move(list).value());
    }
    return dead_rule_warnings(of_file.get(), joined.get(), &changed);
}

void AclStore::reload_file(Config& config) {
    auto of_file = load_access_rules(config);
    const Status usable = of_file.ok()
                              ? check_not_emptied(config, file_.rules.get(), of_file->get())
                              : Status(of_file.error());
    file_.stale = !usable.ok();
    if (usable.ok()) {
        file_.rules = std::move(of_file).value();
        if (file_.rules == nullptr) return;
        for (const std::string& warning : file_.rules->warnings())
            log_.warn({"acl_warning", "ACL file may not work as intended"}, {{"warning", warning}});
        return;
    }
    config.auth.acl = config_.auth.acl;
    for (std::size_t i = 0; i < config.listeners.size(); ++i)
        config.listeners[i].auth.acl = config_.listeners[i].auth.acl;
    log_.error({"acl_reload_failed", "ACL file reload failed; keeping the previous rules"},
               {{"error", usable.error().message}});
}

bool AclStore::take_cluster_rules(const std::shared_ptr<const cluster::MetaRules>& fresh) {
    return fresh != nullptr && std::exchange(cluster_rules_, fresh) != fresh;
}

bool AclStore::renew_rules() {
    auto all = join_access_rules(file_.rules, *cluster_rules_, listener_urls_);
    metrics_.set<Metric::SecurityFileStale>(SecurityFile::Acl, all.ok() && !file_.stale ? 0 : 1);
    if (!all.ok()) {
        log_.error({"cluster_acl_invalid", "cluster ACL is invalid; keeping the previous rules"},
                   {{"error", all.error().message}});
        return false;
    }
    note_openness(all->get());
    if (*all == nullptr && rules_ == nullptr) return true;
    ++rules_version_;
    use_rules(std::move(all).value());
    return true;
}

Result<std::shared_ptr<const AccessRules>> AclStore::rules_with(const RulesChanges& changes) const {
    return join_access_rules(file_.rules, lists_after(*cluster_rules_, changes), listener_urls_);
}

Result<CheckedRules> AclStore::check_rules(const std::string& name, const std::string& text) const {
    if (!is_list_name(name)) {
        return Error{ErrorCode::InvalidArgument,
                     "invalid ACL name: use 1 to 64 letters, digits, \"-\", \"_\" or \".\""};
    }
    Result<StorableRules> rules = storable_rules({text, name, listener_urls_});
    if (!rules.ok()) return rules.error();
    if (rules->cross_tenant_true_at != 0 && !cluster_.has(cluster::Feature::CrossTenantTrue)) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}:{}: cross_tenant: true requires feature level 18; write \"*\" "
                                 "instead, or upgrade all nodes first",
                                 name, rules->cross_tenant_true_at)};
    }
    if (rules->trusts_client_id_at != 0 && !binds_client_ids_) {
        rules->warnings.push_back(fmt::format(
            "{}:{}: the rule trusts ${{clientid}}, and a client can choose the ID of another one "
            "that is offline; use ${{username}}, or bind IDs with auth.client_ids: "
            "\"${{username}}[:*]\"",
            name, rules->trusts_client_id_at));
    }
    return CheckedRules{std::move(rules->text), std::move(rules->warnings)};
}

Result<cluster::MetaCode> AclStore::change_rules(const RulesChanges& changes, bool dry_run) {
    using cluster::MetaCode;
    const auto stored = cluster_.rules();
    const cluster::MetaRules before = stored != nullptr ? *stored : cluster::MetaRules();
    const cluster::MetaRules after = lists_after(before, changes);
    std::vector<cluster::TextChange> command;
    for (const auto& [name, text] : changes) {
        if (dry_run && text.empty() && !before.contains(name)) return MetaCode::NotFound;
        if (text.size() > cluster::kAclListBytesMax) {
            return Error{ErrorCode::LimitExceeded,
                         fmt::format("the ACL list \"{}\" exceeds the limit of {} KiB; split it",
                                     name, cluster::kAclListBytesMax >> 10U)};
        }
        command.push_back(
            {name, text.empty() ? std::nullopt : std::optional<std::string_view>(text)});
    }
    if (after.size() > cluster::kAclListsMax) {
        return Error{
            ErrorCode::LimitExceeded,
            fmt::format(
                "the cluster would have more than its limit of {} ACL lists; merge or remove some",
                cluster::kAclListsMax)};
    }
    if (dry_run) return MetaCode::Applied;
    if (after.empty() && !before.empty()) {
        if (auto noted = cluster_.change_user(kLastListRemoved, "1"); !noted.ok()) return noted;
    }
    return cluster_.change_rules(std::move(command));
}

void AclStore::note_openness(const AccessRules* rules) {
    left_open_ = leaves_open(rules) && cluster_.users()->contains(kLastListRemoved);
    metrics_.set<Metric::AclRemoved>(left_open_ ? 1 : 0);
}

Result<RulesVerdict> AclStore::test_rules(const std::vector<std::string>& words) const {
    auto question = read_access_question(words);
    if (!question.ok()) return question.error();
    question->events_reserved = events_reserved_.load();
    std::unique_lock lock(rules_mutex_);
    const auto rules = rules_;
    const auto users = users_;
    const auto tenants = tenants_;
    lock.unlock();
    question->tenants = tenants.get();
    const auto answer = explain_access(listener_urls_, rules.get(), users.get(), *question);
    if (!answer.ok()) return answer.error();
    return RulesVerdict{answer->allowed, answer->text, answer->groups};
}

}  // namespace quorate::broker
