// Whether a will that is due may still be published: who left it has gone, and rules, bans and
// users may have changed since (G9). What has to be known of him travels with the will.
//
//   CONNECT ─► will_author() ─► ... due ─► judge() on the node that publishes it
//
// Thread: judge() and denied() any; set() the broker's. Owner: the broker; outlives the cluster.
// Errors: an author that cannot be read may publish nothing.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/access_rules.h"
#include "broker/access/ban_list.h"
#include "broker/audit/audit_log.h"
#include "broker/auth/auth_chain.h"
#include "proto/base/log.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

class TlsContext;
class TraceHub;
struct TlsPeer;

// How a will came to be left.
struct WillOrigin {
    const Proof* proof = nullptr;  // null: by an anonymous client
    const TlsPeer* tls = nullptr;  // null: without TLS
    uint64_t tls_mark = 0;         // see ClientTransport::tls_mark()
    bool delayed = false;
    bool of_message = false;      // see WillAuthor
    bool tenant_of_user = false;  // nothing but its stored user has named the author's tenant
};

// `will`: as it was left. `goes_to`: its topic, behind a prefix if it is for quarantine.
[[nodiscard]] std::string will_author(const Principal& who, const WillOrigin& origin,
                                      const mqtt::MessageView& will, std::string_view goes_to);

class WillRights {
  public:
    // What counts now; a null pointer forbids nothing, but for `users`: without them there are
    // none.
    struct Known {
        std::shared_ptr<const AccessRules> rules;
        std::shared_ptr<const BanList> bans;
        std::shared_ptr<const AuthChain> users;
        AuditLog* audit = nullptr;                             // null: none is kept
        std::vector<std::shared_ptr<const TlsContext>> tls{};  // of the listeners that have one
        bool among_others = false;     // the files of another node may have let the author in
        bool awaits_keys = false;      // those of tokens have not come yet: none was taken back
        bool events_reserved = false;  // no will is published below $events/
        // What this node knew before, oldest first; set() fills it in. Among others a credential
        // counts as withdrawn only if it is in here: another node may have newer files or keys, or
        // the same password under another salt.
        struct Credentials {
            std::shared_ptr<const AuthChain> users;
            std::vector<std::shared_ptr<const TlsContext>> tls;
        };
        static constexpr std::size_t kEarlierMax = 16;
        std::vector<Credentials> earlier{};
        std::shared_ptr<const TenantTable> tenants{};
        std::chrono::milliseconds suspend_for{0};  // auth.suspend_for
    };

    // `traces` outlives it, or is null.
    explicit WillRights(const Log& log, TraceHub* traces = nullptr) : log_(log), traces_(traces) {}
    void set(Known known);
    // Nothing before set().
    [[nodiscard]] std::optional<bool> judge(const mqtt::MessageView& will) const;
    // A cluster::DelayJudge. Only a denial by access rules waits: a ban or a removal is no mistake.
    [[nodiscard]] bool awaits_right(const mqtt::MessageView& message,
                                    std::chrono::milliseconds overdue) const;
    // A cluster::WillTracer.
    [[nodiscard]] uint64_t trace(const mqtt::MessageView& will) const;
    [[nodiscard]] uint64_t denied() const { return denied_.load(std::memory_order_relaxed); }

  private:
    const Log log_;
    TraceHub* const traces_;
    mutable std::mutex mutex_;
    std::shared_ptr<const Known> known_;  // guarded by mutex_; null: nothing is known yet
    mutable std::atomic<uint64_t> denied_{0};
};

}  // namespace quorate::broker
