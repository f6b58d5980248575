#include "broker/frontend/grant_desk.h"

#include <chrono>
#include <vector>

namespace quorate::broker {

std::optional<mqtt::TenantGrant> GrantDesk::grant_of(const Client& client) const {
    // The filters of a tenant's client match only its own topics, and a connector gets them all.
    if (client.tenant() != nullptr || client.policy().trusted ||
        !loop_.port->has(cluster::Feature::ClosedRights))
        return std::nullopt;
    const AccessRules* const acl = access_.acl_of(client);
    return acl != nullptr ? acl->grant_of(client.principal()) : mqtt::TenantGrant();
}

const mqtt::TenantGrant& GrantDesk::told_of(const Client& client) const {
    static const mqtt::TenantGrant kNoGrant;
    const auto found = told_.find(client.slot());
    return found != told_.end() ? found->second.allowed : kNoGrant;
}

void GrantDesk::resumed(const Client& client, const cluster::AttachResult& session) {
    if (client.lifecycle.closed) return;
    const cluster::SessionGrant none;
    const cluster::SessionGrant& stored = session.grant ? *session.grant : none;
    // Subscriptions from before level 18 need no grant, so they have missed nothing.
    const auto grant = session.needs_grant ? grant_of(client) : std::nullopt;
    if (grant && !stored.stored.includes(*grant)) {
        loop_.log.warn({"session_grant_late",
                        "a resumed session has a grant for more tenants than before; it may lack "
                        "what they published while it was offline"},
                       {{"client", client.client_id()}});
    }
    if (!session.grant) return;
    // Only the shard knows how long ago a tenant was lost, so it is asked to look.
    const bool keeps_lost = stored.stored != stored.allowed;
    told_[client.slot()] = {
        stored.allowed,
        keeps_lost ? std::optional(loop_.now + loop_.options.suspend_for) : std::nullopt,
        keeps_lost};
}

bool GrantDesk::send(const Client& client, uint64_t token, cluster::Subscribe& body) {
    if (auto grant = grant_of(client)) {
        const auto told = told_.find(client.slot());
        const bool lapses = told != told_.end() && told->second.lapses_at &&
                            *told->second.lapses_at <= loop_.now &&
                            grant->includes(told->second.allowed);
        const auto keep = std::chrono::ceil<std::chrono::seconds>(loop_.options.suspend_for);
        body.grant = {std::move(*grant), lapses ? 0U : static_cast<uint32_t>(keep.count())};
    }
    if (!loop_.port->command(client.session.shard, token, body)) return false;
    if (body.grant) note_sent(client, *body.grant);
    return true;
}

void GrantDesk::note_sent(const Client& client, const cluster::GrantChange& change) {
    if (change.allowed.empty() && !told_.contains(client.slot())) return;
    Told& told = told_[client.slot()];
    if (!change.allowed.includes(told.allowed))
        told.lapses_at = loop_.now + loop_.options.suspend_for;
    if (change.keep_s == 0) told.lapses_at.reset();
    told.allowed = change.allowed;
    told.in_doubt = false;
}

void GrantDesk::review(const Client& client) {
    if (!client.session.attached || client.lifecycle.closed) return;
    const std::optional<mqtt::TenantGrant> grant = grant_of(client);
    if (!grant) return;
    const auto told = told_.find(client.slot());
    const bool in_doubt = told != told_.end() && told->second.in_doubt;
    if (!in_doubt && *grant == told_of(client)) return;
    tell(client);
}

void GrantDesk::tell(const Client& client) {
    cluster::Subscribe body{client.session.id, client.session.epoch, {}};
    const uint64_t token = next_token();
    if (!send(client, token, body)) return on_refused(client);
    await(token, client);
}

bool GrantDesk::on_answer(uint64_t token, bool applied) {
    if (token < kFirstToken) return false;
    const auto change = changes_.extract(token);
    const Client* const client = change && !applied ? loop_.find(change.mapped()) : nullptr;
    if (client != nullptr) on_refused(*client);
    return true;
}

void GrantDesk::on_refused(const Client& client) {
    if (client.session.durable && !client.lifecycle.closed && grant_of(client))
        told_[client.slot()].in_doubt = true;
}

bool GrantDesk::groups_are_behind(const Client& client) const {
    if (client.memberships().empty()) return false;
    const std::optional<mqtt::TenantGrant> grant = grant_of(client);
    return grant && *grant != told_of(client);
}

void GrantDesk::told_groups(const Client& client, const std::optional<mqtt::TenantGrant>& grant) {
    if (!grant || grant->empty()) return drop(client);
    told_[client.slot()] = {*grant};
}

void GrantDesk::sweep() {
    for (const auto& [slot, told] : told_) {
        if (!told.in_doubt && (!told.lapses_at || loop_.now < *told.lapses_at)) continue;
        const Client* const client = loop_.client(slot);
        if (client != nullptr && client->session.attached && !client->lifecycle.closed)
            tell(*client);
    }
}

}  // namespace quorate::broker
