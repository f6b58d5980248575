#include "broker/security/acl_store.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "broker/access/lifted_denies.h"
#include "broker/access/rules_text.h"
#include "broker/security/access_question.h"
#include "broker/security/affected_by.h"
#include "broker/security/rule_findings.h"
#include "broker/tenants/unmarked.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kNameBytesMax = 64;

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
    ParsedLists lists = lists_;
    auto all = join_access_rules(file_.rules, *cluster_rules_, listener_urls_, closed_, &lists);
    if (!all.ok()) return Error{all.error().code, "invalid cluster ACL: " + all.error().message};
    note_openness(all->get());
    use_rules(std::move(all).value(), std::move(lists));
    return {};
}

void AclStore::use_rules(std::shared_ptr<const AccessRules> rules, ParsedLists lists) {
    if (joined_file_ != file_.rules) affected_.add_everybody();
    add_affected_by_lists(lists_, lists, affected_);
    findings_due_ = true;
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
    lists_ = std::move(lists);
}

ParsedLists AclStore::parsed_lists() const {
    const std::lock_guard lock(rules_mutex_);
    return lists_;
}

void AclStore::follow_users(std::shared_ptr<const AuthChain> users,
                            std::shared_ptr<const QueueRules> queues) {
    logins_give_rights_ = !config_.auth.jwt.keys.empty() || !config_.auth.hook.url.empty();
    std::vector<std::string> unsettled = unsettled_listeners(config_);
    findings_due_ = findings_due_ || unsettled != unsettled_ || queues != queues_;
    {
        const std::lock_guard lock(rules_mutex_);
        unsettled_ = std::move(unsettled);
        queues_ = std::move(queues);
        users_ = std::move(users);
    }
    if (std::exchange(findings_due_, false)) log_findings();
}

bool AclStore::follow_tenants(std::shared_ptr<const TenantTable> tenants) {
    if (tenants == tenants_) return false;
    const bool changed = rules_ != nullptr && add_affected_by_tenants(tenants_.get(), tenants.get(),
                                                                      rules_.get(), affected_);
    findings_due_ = true;
    if (changed) ++rules_version_;
    const std::lock_guard lock(rules_mutex_);
    tenants_ = std::move(tenants);
    return changed;
}

RuleFindings AclStore::findings() const {
    std::unique_lock lock(rules_mutex_);
    const auto rules = rules_;
    const auto queues = queues_;
    const auto tenants = tenants_;
    const std::vector<std::string> unsettled = unsettled_;
    lock.unlock();
    return find_in_rules(rules.get(), queues.get(), tenants.get(), unsettled);
}

void AclStore::log_findings() {
    const RuleFindings found = findings();
    std::vector<std::string> lines;
    lines.reserve(found.unknown_tenants.size());
    for (const std::string& each : found.unknown_tenants)
        lines.push_back("there is no tenant " + each + ", so the rule matches nobody");
    for (const std::string& each : found.trusting)
        lines.push_back(each + ": the rule trusts ${clientid}; see auth.client_ids");
    for (const AccessRules* own : rules_of_listeners(file_.rules.get()))
        std::ranges::move(open_tenant_warnings(*own, tenants_.get()), std::back_inserter(lines));
    for (const std::string& line : lines) {
        if (!std::ranges::contains(logged_findings_, line))
            log_.warn({"rule_warning", "a rule may not work as intended"}, {{"warning", line}});
    }
    logged_findings_ = std::move(lines);
    metrics_.set<Metric::AclTrustsClientIds>(found.trusting.empty() ? 0 : 1);
}

TenantRules AclStore::tenant_rules(std::string_view tenant) const {
    std::unique_lock lock(rules_mutex_);
    const auto rules = rules_;
    lock.unlock();
    TenantRules out{rules != nullptr, false};
    for (const AccessRules* own : rules_of_listeners(rules.get())) {
        out.allow = out.allow || std::ranges::any_of(own->in_order(), [tenant](const auto& rule) {
                        return rule.allow && (std::ranges::contains(rule.tenants, tenant) ||
                                              std::ranges::contains(rule.tenants, kEveryTenant));
                    });
    }
    return out;
}

// The files come before the lists, so they make no difference here.
std::vector<std::string> AclStore::opened_by_lists(const RulesChanges& changes, bool open) const {
    const auto stored = cluster_.rules();
    if (stored == nullptr) return {};
    // Most lists deny nothing, and parsing all of them takes a while.
    const auto may_deny = [](const auto& list) { return list.second.contains("deny"); };
    if (std::ranges::none_of(*stored, may_deny)) return {};
    ParsedLists known = parsed_lists();
    const auto before = join_access_rules(nullptr, *stored, {}, true, &known);
    const auto after = join_access_rules(nullptr, lists_after(*stored, changes), {}, true, &known);
    if (!before.ok() || !after.ok()) return {};
    const auto pointers = [](const AccessRules& rules) {
        std::vector<const AccessRule*> all;
        for (const AccessRule& rule : rules.in_order())
            all.push_back(&rule);
        return all;
    };
    LiftedDenies lifted;
    lifted.compare(pointers(**before), pointers(**after), open || logins_give_rights_);
    return lifted.lines();
}

std::vector<std::string> AclStore::opened_by_groups(const std::vector<GroupChange>& changes) const {
    std::unique_lock lock(rules_mutex_);
    const auto rules = rules_;
    lock.unlock();
    const std::vector<const AccessRule*> denies = denies_of_groups(rules.get());
    LiftedDenies lifted;
    for (const GroupChange& each : changes) {
        if (each.before != each.after)
            lifted.compare_groups(denies, each.user, each.before, each.after);
    }
    return lifted.lines();
}

// The marks are to follow the rules as they were when level 18 began.
Status AclStore::check_marked(const AccessRules* fresh) const {
    if (!awaits_marks(tenants_.get()) || !cluster_.has(cluster::Feature::ClosedRights)) return {};
    const auto same = [](const AccessRules* one, const AccessRules* other) {
        return std::ranges::equal(one->in_order(), other->in_order(), same_rule);
    };
    if (std::ranges::equal(rules_of_listeners(file_.rules.get()), rules_of_listeners(fresh), same))
        return {};
    return Error{ErrorCode::Unavailable,
                 "some tenants are neither open nor closed yet; reload again when `quoratectl "
                 "tenant list` shows a mark for each"};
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
    Status usable = of_file.ok() ? check_not_emptied(config, file_.rules.get(), of_file->get())
                                 : Status(of_file.error());
    if (usable.ok()) usable = check_marked(of_file->get());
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

bool AclStore::take_cluster_rules(const cluster::BrokerRecords& records) {
    if (records.rules == nullptr) return false;
    const bool closed = records.rules->empty() && records.users->contains(kAclClosedKey);
    const bool changed = cluster_rules_ != records.rules || closed_ != closed;
    cluster_rules_ = records.rules;
    closed_ = closed;
    return changed;
}

bool AclStore::renew_rules() {
    ParsedLists lists = lists_;
    auto all = join_access_rules(file_.rules, *cluster_rules_, listener_urls_, closed_, &lists);
    metrics_.set<Metric::SecurityFileStale>(SecurityFile::Acl, all.ok() && !file_.stale ? 0 : 1);
    if (!all.ok()) {
        log_.error({"cluster_acl_invalid", "cluster ACL is invalid; keeping the previous rules"},
                   {{"error", all.error().message}});
        return false;
    }
    note_openness(all->get());
    if (*all == nullptr && rules_ == nullptr) return true;
    ++rules_version_;
    use_rules(std::move(all).value(), std::move(lists));
    return true;
}

Result<TriedRules> AclStore::rules_with(const RulesChanges& changes, bool open) const {
    if (changes.empty()) return TriedRules{rules_};
    const bool closes = !cluster_rules_->empty() && cluster_.has(cluster::Feature::ClosedRights);
    ParsedLists lists = lists_;
    auto rules = join_access_rules(file_.rules, lists_after(*cluster_rules_, changes),
                                   listener_urls_, !open && (closed_ || closes), &lists);
    if (!rules.ok()) return rules.error();
    TriedRules out{std::move(rules).value()};
    add_affected_by_lists(lists_, lists, out.affected);
    return out;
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
    CheckedRules checked{std::move(rules->text), rules->rules.warnings()};
    for (const AccessRule& rule : rules->rules.in_order()) {
        for (const std::string& tenant : rule.tenants.empty() ? rule.cross_tenants : rule.tenants) {
            if (tenant != kEveryTenant) checked.tenants.emplace(tenant, rule.line);
        }
    }
    std::unique_lock lock(rules_mutex_);
    const auto tenants = tenants_;
    const std::vector<std::string> unsettled = unsettled_;
    lock.unlock();
    if (const AccessRule* const rule = rule_trusting_client_id(rules->rules, unsettled))
        checked.refusal = client_id_error(*rule).message;
    std::ranges::move(open_tenant_warnings(rules->rules, tenants.get()),
                      std::back_inserter(checked.warnings));
    return checked;
}

void AclStore::note_openness(const AccessRules* rules) {
    left_open_ = leaves_open(rules) && cluster_.users()->contains(kAclRemovedKey);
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
