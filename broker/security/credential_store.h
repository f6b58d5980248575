// What decides who may connect: the files of authentication, read at the start and on SIGHUP, the
// cluster's users and bans, the JWKS, and the threads and the hook that check credentials.
//
// Thread: the main thread, unless a method says otherwise.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/access/affected_clients.h"
#include "broker/auth/key_url.h"
#include "broker/auth/secret.h"
#include "broker/auth/work_pool.h"
#include "broker/hook/auth_hook.h"
#include "broker/security/audit_trail.h"
#include "broker/security/cluster_users.h"
#include "broker/security/line_tombstones.h"
#include "broker/security/login_mark.h"
#include "broker/security/settings_auth.h"
#include "broker/tenants/tenant_table.h"
#include "cluster/meta/queue_table.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker {

struct CredentialState {
    AuthFiles files;                              // its chain has the cluster's users and the JWKS
    std::shared_ptr<const TokenKeys> token_keys;  // of the URL, in use
};

class CredentialStore {
  public:
    struct Parts {
        const Config& config;  // the one in force
        cluster::Cluster& cluster;
        const AuditTrail& audit;
        MetricsShard& metrics;
        Log log;
        uint64_t seed;  // see AuthOptions
        uint32_t password_workers;
        uint64_t acl_cache_bytes;       // of each loop
        std::function<void()> fetched;  // the JWKS was tried: call refresh(). On another thread
        const std::atomic<uint64_t>& memory_limit;
    };
    explicit CredentialStore(Parts parts)
        : parts_(std::move(parts)), lines_(parts_.cluster, parts_.memory_limit, parts_.log) {}

    // `carried`: used in place of the files; may be null.
    [[nodiscard]] Status open(const CredentialState* carried);
    // False when some file could not be read: then `config` says what is in use.
    [[nodiscard]] bool reload_auth(Config& config);
    // Takes the cluster's users, bans, tenants and queues, and the latest JWKS, and adds the
    // clients whose logins that concerns. False: none has changed.
    bool refresh(const cluster::BrokerRecords& records, AffectedClients& affected);
    // Of clients that waited for a JWKS fetch. Requires: the loops were sent what refresh() took.
    void resume_clients();
    void stop();

    [[nodiscard]] const CredentialState& credentials() const { return auth_; }
    // Of the file and the cluster; null: none.
    [[nodiscard]] const std::shared_ptr<const BanList>& bans() const { return bans_; }
    // Null: none exists.
    [[nodiscard]] const std::shared_ptr<const TenantTable>& tenants() const { return tenants_; }
    // Null: the cluster's records have not been read yet.
    [[nodiscard]] const std::shared_ptr<const cluster::QueueTable>& queues() const {
        return queues_;
    }
    // Null: no password was ever to be checked.
    [[nodiscard]] WorkPool* passwords() const { return passwords_.get(); }
    // Null: no chain asks it. Thread: any.
    [[nodiscard]] AuthHook* hook() const { return hook_.get(); }
    // Null: the keys of tokens are not behind a URL.
    [[nodiscard]] KeyUrl* key_url() const;
    [[nodiscard]] const LineTombstones& lines() const { return lines_; }
    // For FrontEndOptions::rehash.
    [[nodiscard]] std::function<void(const std::string&, SecretText)> rehasher() const;

  private:
    [[nodiscard]] AuthSecrets auth_secrets() const;
    // Joins the users and bans that refresh() has taken with those of the files.
    void use_cluster_users();
    // Keys of tokens behind a URL: fetched from now on, by another thread.
    void watch_token_keys(const Config& config);
    // Those that came last; false: they are in use already, or there is no such URL.
    bool use_token_keys();
    // Threads that check passwords, once there are some to check.
    void start_passwords(const Config& config);
    // Gives a user of the cluster a hash of today. Thread: that of rehashes_.
    void rehash(const std::string& user, std::string_view password) const;

    const Parts parts_;
    CredentialState auth_;
    // Null until this node's copy of `meta` has reached this start of the node. From then on the
    // users never go back to an earlier state, also not while the copy is renewed.
    std::shared_ptr<const cluster::MetaUsers> taken_users_;
    std::shared_ptr<const BanList> bans_;
    std::shared_ptr<const TenantTable> tenants_;
    std::shared_ptr<const cluster::QueueTable> queues_;
    std::shared_ptr<const ClusterUsers> cluster_users_;
    std::unique_ptr<AuthHook> hook_;
    std::unique_ptr<KeyUrl> key_url_;  // null: keys of tokens were never behind a URL
    std::string key_url_failure_;      // as it was last told
    bool ca_stale_ = false;            // the last reload could not read auth.jwt.ca
    std::vector<KeyUrl::Waiter> served_;
    std::unique_ptr<WorkPool> passwords_;
    std::unique_ptr<WorkPool> rehashes_;  // apart, since it waits for `meta`; may be null
    LineTombstones lines_;
    LoginMark login_mark_{parts_.cluster};
};

}  // namespace quorate::broker
