#include "broker/security/will_rights.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "broker/access/will_author.h"
#include "broker/net/stages/tls_context.h"
#include "broker/tenants/tenant_table.h"
#include "broker/tracing/trace_hub.h"
#include "broker/tracing/trace_outcome.h"
#include "proto/base/environment.h"
#include "proto/base/hash.h"
#include "proto/mqtt/event_format.h"

namespace quorate::broker {
namespace {

using Basis = WillAuthor::Basis;

// Begins an author's last group, which names the login method of Basis::Other.
constexpr char kLoginMark = '\x02';
// An author's first group, if WillOrigin::tenant_of_user.
constexpr std::string_view kTenantOfUserMark = "\x03";

// Nothing for a will stored without that mark: its author's stored groups then only deny.
std::optional<Login> login_of(const WillAuthor& author) {
    if (author.basis == Basis::ClusterUser) return Login::ClusterUsers;
    if (author.basis == Basis::FileUser) return Login::PasswordFile;
    if (author.basis == Basis::TokenKey) return Login::Jwt;
    if (author.groups.empty() || !author.groups.back().starts_with(kLoginMark)) return std::nullopt;
    return login_named(std::string_view(author.groups.back()).substr(1));
}

Basis basis_of(const Proof& proof) {
    switch (proof.method) {
        case AuthMethod::ClusterUsers:
        case AuthMethod::PasswordFile:
        case AuthMethod::Scram:
            return proof.of_cluster ? Basis::ClusterUser : Basis::FileUser;
        case AuthMethod::Jwt:
            return Basis::TokenKey;
        case AuthMethod::Certificate:
        case AuthMethod::Hook:
            break;
    }
    return Basis::Other;
}

std::optional<PasswordUser> user_of(const AuthChain& users, const WillAuthor& author) {
    auto of_file =
        users.user(AuthMethod::PasswordFile, author.username, author.listener, author.mark);
    if (author.basis == Basis::FileUser) return of_file;
    if (author.basis == Basis::SomeUser && of_file) return of_file;
    return users.user(AuthMethod::ClusterUsers, author.username);
}

const Tenant* tenant_of(const WillRights::Known& known, const WillAuthor& author) {
    if (!author.of_tenant || known.tenants == nullptr) return nullptr;
    return known.tenants->of_client(author.client_id);
}

// Why the tenants forbid a will. Null: they do not.
const char* tenant_fault(const WillRights::Known& known, const WillAuthor& author,
                         std::string_view topic) {
    const Tenant* const own = tenant_of(known, author);
    if (author.of_tenant && (own == nullptr || own->record.gone()))
        return "the client's tenant was removed";
    const Tenant* const owner = known.tenants != nullptr ? known.tenants->owner_of(topic) : nullptr;
    return owner != nullptr && owner->record.gone() ? "the topic's tenant was removed" : nullptr;
}

// Whether the stored user of the author is now in another tenant than the author was, or in none.
// `groups` are those of its line, if it showed a password.
bool has_moved(const WillRights::Known& known, const AuthChain& users, const WillAuthor& author,
               std::span<const std::string> groups) {
    const Tenant* const own = tenant_of(known, author);
    const std::vector<std::string> named = tenants_among(
        users.identify(author.username, login_of(author), groups, author.listener).groups);
    if (named.empty()) {
        // The files of another node may have named it.
        return std::ranges::count(author.groups, kTenantOfUserMark) > 0 &&
               (!known.among_others || users.knows(author.username));
    }
    return std::ranges::any_of(named, [own](const std::string& each) {
        return own == nullptr || each != own->record.name;
    });
}

// Why the author's name may not be used any more. Null: it may.
const char* name_fault(const AuthChain& users, const WillAuthor& author) {
    if (users.was_removed(author.username)) return "the user was deleted";
    const std::optional<Login> login = login_of(author);
    // As a new password does, this stops no message that was acknowledged.
    const bool refused =
        login && !author.of_message && users.refusal(author.username, *login) != nullptr;
    return refused ? "the user may not use this login method any more" : nullptr;
}

bool rules_allow(const WillRights::Known& known, const WillAuthor& author, const Identity& identity,
                 const mqtt::MessageView& will, std::string& rule) {
    if (author.prefix_bytes >= will.topic.size()) return false;
    const std::string_view topic = will.topic.substr(author.prefix_bytes);
    Principal who;
    who.tenants = known.tenants.get();
    if (const Tenant* const tenant = tenant_of(known, author)) who.tenant = tenant->mount.get();
    if (known.rules == nullptr && !author.token && crossed_tenant(who, topic).empty()) return true;
    const AccessRules none;
    const AccessRules& rules = known.rules != nullptr ? *known.rules : none;
    const ClientRules access;
    who.username = author.username;
    who.client_id = author.client_id;
    who.common_name = author.common_name;
    who.groups = identity.groups;
    who.stored = identity.stored;
    who.access = author.token ? &access : nullptr;
    who.allow_undecided = author.token_allows;
    who.peer = author.peer;
    who.listener = author.listener;
    // Without a delay its own node, which knows the listener, has watched over it until now.
    const auto tie = author.delayed ? AccessRules::Tie::AllAllow : AccessRules::Tie::AnyAllows;
    const AccessKinds kind = publish_kind(will.qos, will.retain || author.retain);
    const AccessVerdict verdict = rules.decide(who, topic, kind, tie);
    if (verdict.allowed) return true;
    rule = verdict.rule == nullptr ? "no rule allows it"
                                   : fmt::format("{}:{}: {}", verdict.rule->file,
                                                 verdict.rule->line, verdict.rule->text);
    return false;
}

// Why a will is not published. Null: it is. `rule` is set if access rules deny it.
const char* fault(const WillRights::Known& known, const WillAuthor& author,
                  const mqtt::MessageView& will, std::string& rule) {
    if (const char* const why = tenant_fault(known, author, will.topic)) return why;
    const std::string_view own =
        known.tenants != nullptr ? known.tenants->own_topic(will.topic) : will.topic;
    if (known.events_reserved && own.starts_with(mqtt::kEventPrefix))
        return "$events/ is reserved while an events option is on";
    const bool banned =
        known.bans != nullptr &&
        known.bans->holds(author.username, author.client_id, author.peer, SystemClock().wall());
    if (banned) return "the client is banned";
    const auto revokes = [&](const auto& tls) { return tls->revokes_marked(author.certificate); };
    if (std::ranges::any_of(known.tls, revokes)) return "the client certificate was revoked";
    // Without a delay its own node has watched over it until now, and that one's files may be
    // newer.
    const auto withdrawn = [&](const auto& has) {
        if (has(known)) return false;
        return !known.among_others || (author.delayed && std::ranges::any_of(known.earlier, has));
    };
    const auto shared_key = [&](const auto& then) {
        return std::ranges::any_of(then.tls, [&](const auto& tls) {
            return tls->shared_key_mark(author.key_identity) == author.key;
        });
    };
    const auto token_key = [&](const auto& then) {
        return then.users != nullptr && then.users->has_token_key(author.mark);
    };
    const auto password = [&](const auto& then) {
        const auto user = then.users != nullptr ? user_of(*then.users, author) : std::nullopt;
        return user && user->hash.may_have(author.mark);
    };
    if (author.key != 0 && withdrawn(shared_key)) return "the pre-shared key was removed";
    const AuthChain nobody{};
    const AuthChain& users = known.users != nullptr ? *known.users : nobody;
    if (const char* const why = name_fault(users, author)) return why;
    std::vector<std::string> groups;
    if (author.basis == Basis::TokenKey) {
        if (!author.of_message && !known.awaits_keys && withdrawn(token_key))
            return "the JWT key was removed";
    } else if (author.basis != Basis::Other) {
        const auto user = user_of(users, author);
        if (!user) return "the user was deleted";
        const bool changed = author.basis == Basis::ClusterUser
                                 ? !password(known)
                                 : author.basis == Basis::FileUser && withdrawn(password);
        if (changed && !author.of_message) return "the user's password has changed";
        groups = user->groups;
    }
    if (has_moved(known, users, author, groups)) return "the user has moved to another tenant";
    if (author.basis == Basis::TokenKey || author.basis == Basis::Other) groups = author.groups;
    std::erase(groups, kTenantOfUserMark);
    const Identity identity =
        users.identify(author.username, login_of(author), groups, author.listener);
    return rules_allow(known, author, identity, will, rule) ? nullptr : "denied by access rules";
}

TraceEvent will_event(const WillAuthor& author, const mqtt::MessageView& will) {
    return {.what = author.of_message ? "publish" : "will",
            .client_id = author.client_id,
            .user = author.username,
            .peer = author.peer,
            .topic = will.topic,
            .qos = will.qos,
            .bytes = will.payload.size(),
            .properties = will.forward,
            .retain = will.retain};
}

}  // namespace

std::string will_author(const Principal& who, const WillOrigin& origin,
                        const mqtt::MessageView& will, std::string_view goes_to) {
    WillAuthor author;
    author.username = who.username;
    author.client_id = who.client_id;
    author.of_tenant = who.tenant != nullptr;
    author.common_name = who.common_name;
    author.listener = who.listener;
    author.peer = who.peer;
    // The stored groups are looked up when the will is due.
    const auto own = who.stored.own(who.groups);
    if (origin.tenant_of_user) author.groups.emplace_back(kTenantOfUserMark);
    author.groups.insert(author.groups.end(), own.begin(), own.end());
    author.delayed = origin.delayed;
    author.of_message = origin.of_message;
    if (origin.tls != nullptr) {
        author.key_identity = origin.tls->psk_identity;
        (author.key_identity.empty() ? author.certificate : author.key) = origin.tls_mark;
    }
    if (const Proof* const proof = origin.proof) {
        author.basis = basis_of(*proof);
        if (author.basis == Basis::Other)
            author.groups.push_back(kLoginMark + std::string(login_name(login_of(*proof))));
        author.mark = author.basis == Basis::TokenKey ? proof->entry : proof->password_mark;
    }
    if (who.access != nullptr) {
        const AccessRules none;  // so that the token decides
        author.token = true;
        author.token_allows =
            none.decide(who, will.topic, publish_kind(will.qos, will.retain)).allowed;
    }
    author.retain = will.retain;
    author.prefix_bytes = static_cast<uint16_t>(goes_to.size() - will.topic.size());
    return write_author(author);
}

void WillRights::set(Known known) {
    const std::lock_guard lock(mutex_);
    if (known_ != nullptr && known.among_others) {
        known.earlier = known_->earlier;
        // Without the cluster's users, which are the same on all nodes and may be many.
        const AuthChain* const before = known_->users.get();
        const bool same = before != nullptr && known.users != nullptr
                              ? before->has_files_of(*known.users)
                              : before == known.users.get();
        if (!same || known.tls != known_->tls)
            known.earlier.push_back(
                {before != nullptr ? before->with_cluster_users(nullptr) : nullptr, known_->tls});
        if (known.earlier.size() > Known::kEarlierMax) known.earlier.erase(known.earlier.begin());
    }
    known_ = std::make_shared<const Known>(std::move(known));
}

uint64_t WillRights::trace(const mqtt::MessageView& will) const {
    if (traces_ == nullptr || !traces_->on()) return 0;
    const auto author = read_author(will.author);
    if (!author) return 0;
    TraceEvent event = will_event(*author, will);
    const auto now = static_cast<uint64_t>(SystemClock().wall() / std::chrono::nanoseconds(1));
    const uint8_t traces = traces_->wanting(event);
    const uint64_t stamp = traces == 0 ? 0 : (now & ~mqtt::kTraceBits) | traces;
    event.mark = mqtt::trace_mark(stamp, will.publisher);
    event.outcome = outcome::kPending;
    traces_->note(event);
    traces_->answer(event.mark, {outcome::kAccepted});
    return stamp;
}

bool WillRights::awaits_right(const mqtt::MessageView& message,
                              std::chrono::milliseconds overdue) const {
    std::shared_ptr<const Known> known;
    {
        const std::lock_guard lock(mutex_);
        known = known_;
    }
    if (known == nullptr) return true;
    if (known->rules == nullptr || overdue >= known->suspend_for) return false;
    const auto author = read_author(message.author);
    std::string rule;
    if (!author || fault(*known, *author, message, rule) == nullptr || rule.empty()) return false;
    // It is asked again each second.
    if (overdue % std::chrono::minutes(10) < std::chrono::seconds(1)) {
        log_.warn({"delayed_message_suspended", "delayed message waits: access rules deny it"},
                  {{"client", shortened(author->client_id)}, {"topic", message.topic}});
    }
    return true;
}

std::optional<bool> WillRights::judge(const mqtt::MessageView& will) const {
    std::shared_ptr<const Known> known;
    {
        const std::lock_guard lock(mutex_);
        known = known_;
    }
    if (known == nullptr) return std::nullopt;
    const auto author = read_author(will.author);
    std::string rule;
    const char* const why =
        author ? fault(*known, *author, will, rule) : "the will's author cannot be decoded";
    if (why == nullptr) return true;
    if (author && traces_ != nullptr && traces_->on()) {
        TraceEvent event = will_event(*author, will);
        event.outcome = outcome::kDenied;
        event.why = rule.empty() ? why : "";
        event.rule = rule;
        traces_->note(event);
    }
    const bool of_message = author && author->of_message;  // Its shard counts it as a drop.
    if (!of_message) denied_.fetch_add(1, std::memory_order_relaxed);
    AuditEntry entry;
    entry.act = of_message ? "delayed publish" : "will";
    if (author) {
        entry.who = author->username;
        entry.client = shortened(author->client_id);
        entry.from = author->peer.text();
    }
    entry.on = shortened(will.topic);
    entry.result = why;
    log_.info(of_message
                  ? LogMessage{"delayed_message_denied",
                               "delayed message is no longer authorized; dropping it"}
                  : LogMessage{"will_denied", "will message is no longer authorized; dropping it"},
              {{"client", entry.client}, {"topic", will.topic}, {"why", why}});
    const uint64_t cause = hash64(entry.on, hash64(entry.client, hash64(entry.act)));
    if (known->audit != nullptr && known->audit->due(cause))
        known->audit->note(std::move(entry), AuditSide::Client);
    return false;
}

}  // namespace quorate::broker
