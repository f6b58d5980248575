// What this loop's clients may do, by the access rules that all loops share (G9).
//
// Asked where a PUBLISH is accepted, where a filter is subscribed to, where a will is left, and for
// each message that is about to be sent to a client, unless a memory session has only
// subscriptions that are allowed as a whole: then nothing they match can be denied.
//
// Thread: the loop's. Owner: the front-end. Errors: none; verdicts are counted. Bounded: see
// VerdictCache.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "broker/access/access_rules.h"
#include "broker/access/verdict_cache.h"
#include "broker/audit/audit_log.h"
#include "broker/mqtt/host.h"
#include "proto/base/metrics.h"
#include "proto/mqtt/message.h"

namespace quorate::broker {

class Client;

class AccessDesk {
  public:
    explicit AccessDesk(MetricsShard& metrics) : metrics_(metrics) {}

    // Null: no rules, and whoever has no token that says otherwise may do everything.
    void set_rules(std::shared_ptr<const AccessRules> rules);
    // Where denials are noted, but for those of single messages to a client; null: nowhere.
    void set_audit(AuditLog* audit) { audit_ = audit; }

    // Nothing limits this client.
    [[nodiscard]] bool free(const Client& client) const;
    [[nodiscard]] bool may_publish(const Client& client, const mqtt::MessageView& message);
    [[nodiscard]] bool may_leave_will(const Client& client, std::string_view topic,
                                      AccessKinds kind);
    // A new subscription, or one that is looked at again.
    [[nodiscard]] AccessVerdict may_subscribe(const Client& client, const SubscribeEntry& entry);
    [[nodiscard]] bool may_receive(const Client& client, std::string_view topic);

  private:
    [[nodiscard]] const AccessRules& rules() const { return rules_ != nullptr ? *rules_ : kNone; }
    [[nodiscard]] bool ask(const Client& client, AccessKinds kinds, std::string_view topic);
    bool count(AclResult allowed, AclResult denied, bool verdict);
    void note_denied(const Client& client, std::string_view act, std::string_view topic) const;

    static const AccessRules kNone;

    MetricsShard& metrics_;
    AuditLog* audit_ = nullptr;
    std::shared_ptr<const AccessRules> rules_;
    VerdictCache cache_;
};

}  // namespace quorate::broker
