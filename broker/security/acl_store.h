// The ACL rules in force: the file's, read at the start and on SIGHUP, and the cluster's, which
// count as soon as `meta` has them here.
//
// Thread: the main thread, but for what administrators ask.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "broker/access/affected_clients.h"
#include "broker/access/tried_rules.h"
#include "broker/admin_types/acl_target.h"
#include "broker/admin_types/security.h"
#include "broker/security/access_file.h"

namespace quorate::broker {

class AuthChain;
class QueueRules;

struct AclFile {
    std::shared_ptr<const AccessRules> rules;  // null: the configuration names no file
    bool stale = false;                        // the file was not usable when last read
};

class AclStore {
  public:
    // `config`: the one in force.
    AclStore(const Config& config, cluster::Cluster& cluster, MetricsShard& metrics, const Log& log)
        : config_(config),
          cluster_(cluster),
          metrics_(metrics),
          log_(log),
          listener_urls_(listener_urls(config)),
          unsettled_(unsettled_listeners(config)),
          events_reserved_(config.events.any()) {}

    // `carried`: used in place of the file; may be null. Requires: cluster_rules() is not null.
    [[nodiscard]] Status open(const AclFile* carried);
    // Reads the file, for renew_rules(). If it cannot be used, `config` says what is in use.
    void reload_file(Config& config);
    // Takes the lists of `meta`, for renew_rules(); false: none, or they are taken already.
    bool take_cluster_rules(const cluster::BrokerRecords& records);
    // Joins those of the file and of the cluster as they were read last. False: the old ones stay.
    [[nodiscard]] bool renew_rules();

    // After the options in force have changed.
    void follow_options() { events_reserved_.store(config_.events.any()); }
    // For what administrators ask; each may be null.
    void follow_users(std::shared_ptr<const AuthChain> users,
                      std::shared_ptr<const QueueRules> queues);
    // True: a tenant's mark has changed or it has gone, so the rules count as another version.
    bool follow_tenants(std::shared_ptr<const TenantTable> tenants);

    // The clients whose rights may have changed with the versions since the last call.
    [[nodiscard]] AffectedClients take_affected() { return std::exchange(affected_, {}); }

    [[nodiscard]] const AclFile& file() const { return file_; }
    // Null until `meta` has reached this start of the node.
    [[nodiscard]] const cluster::MetaRules* cluster_rules() const { return cluster_rules_.get(); }
    // Of both; null: none.
    [[nodiscard]] const std::shared_ptr<const AccessRules>& rules() const { return rules_; }
    [[nodiscard]] uint64_t version() const { return rules_version_; }
    // See OwnFacts::rules_with.
    [[nodiscard]] Result<TriedRules> rules_with(const RulesChanges& changes, bool open) const;

    // Asked by administrators.
    [[nodiscard]] Result<CheckedRules> check_rules(const std::string& name,
                                                   const std::string& text) const;
    // Dead rules that these lists would cause in others, or have because of others.
    [[nodiscard]] std::vector<std::string> joined_warnings(const RulesChanges& changes) const;
    // The last list was removed, and that has left a listener of this node without an ACL.
    [[nodiscard]] bool left_open() const { return left_open_; }
    [[nodiscard]] Result<RulesVerdict> test_rules(const std::vector<std::string>& words) const;
    // See AccessTarget for these three.
    [[nodiscard]] TenantRules tenant_rules(std::string_view tenant) const;
    [[nodiscard]] std::vector<std::string> opened_by_lists(const RulesChanges& changes,
                                                           bool open) const;
    [[nodiscard]] std::vector<std::string> opened_by_groups(
        const std::vector<GroupChange>& changes) const;
    [[nodiscard]] RuleFindings findings() const;

  private:
    [[nodiscard]] Status check_marked(const AccessRules* fresh) const;
    void log_findings();
    void note_openness(const AccessRules* rules);
    void use_rules(std::shared_ptr<const AccessRules> rules, ParsedLists lists);
    [[nodiscard]] ParsedLists parsed_lists() const;

    const Config& config_;
    cluster::Cluster& cluster_;
    MetricsShard& metrics_;
    const Log log_;
    const std::vector<std::string> listener_urls_;  // as access rules name them
    std::vector<std::string> unsettled_;  // see unsettled_listeners(); guarded by rules_mutex_
    std::atomic<bool> events_reserved_;
    std::atomic<bool> logins_give_rights_{false};  // a token or the auth hook may allow
    std::atomic<bool> left_open_{false};
    AclFile file_;
    std::shared_ptr<const cluster::MetaRules> cluster_rules_;  // what Cluster::rules() gave last
    bool closed_ = false;                                      // `meta` had kAclClosedKey then
    mutable std::mutex rules_mutex_;
    std::shared_ptr<const AccessRules> rules_;        // written under rules_mutex_
    std::shared_ptr<const AccessRules> joined_file_;  // likewise; what rules_ were made of
    std::shared_ptr<const AuthChain> users_;          // guarded by rules_mutex_
    std::shared_ptr<const TenantTable> tenants_;      // likewise
    std::shared_ptr<const QueueRules> queues_;        // likewise
    ParsedLists lists_;                               // likewise; those in rules_
    AffectedClients affected_;
    bool findings_due_ = true;  // Rules, tenants or options have changed since log_findings().
    std::vector<std::string> logged_warnings_;
    std::vector<std::string> logged_findings_;
    uint64_t rules_version_ = 1;
};

}  // namespace quorate::broker
