// The broker's part of access rules: the file's, read at the start and on SIGHUP, and the
// cluster's, which count as soon as `meta` has them here.
#include <algorithm>
#include <csignal>
#include <utility>

#include <unistd.h>

#include "broker/access/rules_text.h"
#include "broker/security/access_file.h"
#include "broker/security/access_question.h"
#include "broker/server/broker.h"

namespace quorate::broker {
namespace {

// For a loop to do what it was posted: longer than any turn, shorter than loops may stand still.
constexpr std::chrono::seconds kRulesLimit{5};
constexpr std::chrono::milliseconds kRulesPoll{5};
constexpr std::size_t kNameBytesMax = 64;

// It stands in logs, in verdicts and on command lines.
bool is_list_name(std::string_view name) {
    constexpr std::string_view kOthers = "-_.";
    const auto plain = [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               kOthers.find(c) != std::string_view::npos;
    };
    return !name.empty() && name.size() <= kNameBytesMax && std::ranges::all_of(name, plain);
}

}  // namespace

std::optional<Broker::Failure> Broker::open_access() {
    if (!carried_) {
        auto of_file = load_access_rules(config_);
        if (!of_file.ok()) return Failure{2, of_file.error().message};
        file_rules_ = std::move(of_file).value();
    }
    auto all = join_access_rules(file_rules_, *cluster_rules_, listener_urls_);
    if (!all.ok()) return Failure{2, "access rules of the cluster: " + all.error().message};
    rules_ = std::move(all).value();
    return std::nullopt;
}

bool Broker::reload_access(Config& config) {
    auto of_file = load_access_rules(config);
    file_rules_stale_ = !of_file.ok();
    if (of_file.ok()) {
        file_rules_ = std::move(of_file).value();
    } else {
        config.auth.acl = config_.auth.acl;
        log_.error("access rules were not reloaded; the old ones stay",
                   {{"error", of_file.error().message}});
    }
    return renew_rules() && !file_rules_stale_;
}

void Broker::follow_cluster_rules() {
    const auto fresh = cluster_->rules();
    if (fresh == nullptr || fresh == cluster_rules_) return;
    cluster_rules_ = fresh;
    if (renew_rules()) log_.info("access rules of the cluster changed", {{"lists", fresh->size()}});
}

void Broker::wake_for_rights() {
    rights_changed_.store(true);
    ::kill(::getpid(), SIGUSR1);
}

// What changes while this goes on is seen by the next call: it has woken the main thread again.
void Broker::follow_rights() {
    const auto users = cluster_->users();
    const auto rules = cluster_->rules();
    const bool fresh = use_cluster_users();
    const bool bans = use_cluster_bans();
    if (use_token_keys() || fresh || bans) apply_limits();
    follow_cluster_rules();
    if (rules == nullptr || (users == obeyed_users_ && rules == obeyed_rules_)) return;
    if (!loops_are_through()) return;
    obeyed_users_ = users;
    obeyed_rules_ = rules;
    cluster_->obey(users, rules);
}

void Broker::note_will_rights() {
    WillRights::Known known{rules_, bans_, auth_.chain, audit_.get()};
    for (const auto& slot : tls_) {
        if (slot != nullptr) known.tls.push_back(slot->get());
    }
    known.among_others = among_others_;
    known.awaits_keys = KeyUrl::is_url(config_.auth.jwt.keys) && token_keys_ == nullptr;
    will_rights_.set(std::move(known));
}

bool Broker::renew_rules() {
    auto all = join_access_rules(file_rules_, *cluster_rules_, listener_urls_);
    own_metrics_.set<Metric::SecurityFileStale>(SecurityFile::Acl,
                                                all.ok() && !file_rules_stale_ ? 0 : 1);
    if (!all.ok()) {
        log_.error("access rules of the cluster cannot be read; the old ones stay",
                   {{"error", all.error().message}});
        return false;
    }
    if (*all == nullptr && rules_ == nullptr) return true;
    if (use_rules(std::move(all).value())) return true;
    log_.error("a loop that stands still has not taken the new access rules yet", {});
    return false;
}

// Whoever reads that the configuration is reloaded may rely on the new rules (G9).
bool Broker::use_rules(std::shared_ptr<const AccessRules> rules) {
    const uint64_t version = ++rules_version_;
    for (auto& made : loops_) {
        made->front_end->post([&front_end = *made->front_end, rules, version] {
            front_end.set_rules(rules, version);
        });
    }
    {
        const std::lock_guard lock(rules_mutex_);
        rules_ = std::move(rules);
    }
    note_will_rights();
    return loops_are_through();
}

bool Broker::loops_are_through() {
    const auto left = std::make_shared<std::atomic<std::size_t>>(loops_.size());
    for (auto& made : loops_)
        made->front_end->post([left] { left->fetch_sub(1); });
    const auto deadline = clock_.now() + kRulesLimit;
    while (left->load() > 0) {
        if (clock_.now() >= deadline) return false;
        std::this_thread::sleep_for(kRulesPoll);
    }
    return true;
}

Result<cluster::MetaCode> Broker::change_rules(const RulesOrder& order) {
    if (!order.text && order.dry_run) {
        const auto rules = cluster_->rules();
        return rules != nullptr && rules->contains(order.name) ? cluster::MetaCode::Applied
                                                               : cluster::MetaCode::NotFound;
    }
    if (!order.text) return cluster_->change_rules(order.name, order.text);
    if (!is_list_name(order.name)) {
        return Error{ErrorCode::InvalidArgument,
                     "expected a name of letters, digits, \"-\", \"_\" and \".\", 64 at most"};
    }
    const auto read = parse_yaml_rules({*order.text, order.name, listener_urls_});
    if (!read.ok()) return read.error();
    if (order.dry_run) return cluster::MetaCode::Applied;
    return cluster_->change_rules(order.name, order.text);
}

Result<RulesVerdict> Broker::test_rules(const std::vector<std::string>& words) const {
    const auto question = read_access_question(words);
    if (!question.ok()) return question.error();
    std::shared_ptr<const AccessRules> rules;
    {
        const std::lock_guard lock(rules_mutex_);
        rules = rules_;
    }
    const auto answer = explain_access(listener_urls_, rules.get(), *question);
    if (!answer.ok()) return answer.error();
    return RulesVerdict{answer->allowed, answer->text};
}

}  // namespace quorate::broker
