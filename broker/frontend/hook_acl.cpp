#include "broker/frontend/hook_acl.h"

#include <algorithm>

#include "broker/hook/auth_hook.h"
#include "broker/mqtt/subscriber_flow.h"
#include "broker/net/stages/tls_context.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

// A client can wait for a PUBLISH, a SUBSCRIBE, and the heads of its queues in memory and shard.
constexpr std::size_t kOpenPerClient = 4;
constexpr std::size_t kAnswerOverheadBytes = 200;  // its nodes in the list and in the map

bool has_parked(const Client& client) {
    const SubscriberFlow* flow = client.channel().flow();
    return flow != nullptr && flow->parked != nullptr;
}

bool has_wildcard_level(std::string_view name) {
    for (std::size_t at = 0; (at = name.find_first_of("+#", at)) != name.npos; ++at) {
        if ((at == 0 || name[at - 1] == '/') && (at + 1 == name.size() || name[at + 1] == '/'))
            return true;
    }
    return false;
}

// Returns null if the client has presented no valid certificate.
const TlsPeer* certificate_shown(const Client& client) {
    const TlsPeer* const peer = client.transport()->tls();
    return peer != nullptr && peer->verified ? peer : nullptr;
}

}  // namespace

bool HookAcl::judges_filters() const {
    return loop_.options.hook->options().http.format == HookFormat::Emqx;
}

// go-auth's format needs a user name. Endpoints put names into topic filters, and rely on the
// broker to keep wildcards out. A user name is chosen by the operator and may be an e-mail address
// with a +, so only a wildcard that fills a whole level counts there.
bool HookAcl::may_be_asked_about(const Client& client) {
    const Proof* const proof = client.auth.proof.get();
    if (client.transport() == nullptr || (proof == nullptr && !judges_filters())) return false;
    const bool special = mqtt::has_wildcard(client.client_id()) ||
                         (proof != nullptr && has_wildcard_level(proof->username));
    if (!special || !loop_.options.hook->options().http.deny_special_chars) return true;
    loop_.log_limit(
        {{"auth_hook_special_chars", "access denied: the client ID or user name has + or #"},
         client.client_id(),
         "auth.hook.deny_special_chars"});
    return false;
}

void HookAcl::set_key(const Client& client, HookAct act, std::string_view topic, AccessKinds kind) {
    // NUL separates the parts, since no name or topic can contain one.
    key_.assign(1, static_cast<char>(act));
    if (client.auth.proof != nullptr) key_.append(client.auth.proof->username);
    key_.append(1, '\0').append(client.client_id()).append(1, '\0').append(topic);
    if (!judges_filters()) return;
    const PeerAddress peer = client.transport()->peer();
    key_.append(1, '\0').append(1, static_cast<char>(std::countr_zero(kind)));
    key_.append(peer.bytes.begin(), peer.bytes.end());
    if (const TlsPeer* const shown = certificate_shown(client)) key_.append(shown->subject);
}

bool HookAcl::fails(const Client& client, std::string_view topic) {
    if (!may_be_asked_about(client)) return false;
    set_key(client, HookAct::Receive, topic, 0);
    // The delivery may be waiting under another key: for the check of its subscription, or of the
    // original topic of a dead letter.
    if (!open_.contains(key_) && awaited_by_ == client.key() && !client.channel().retained_waits())
        key_ = awaited_;
    const auto found = open_.find(key_);
    // One failure may be chance, so it takes two. But a client that already has parked messages
    // does not wait for a second failure with each further topic.
    if (found == open_.end() || found->second.failures < (has_parked(client) ? 1U : 2U))
        return false;
    if (!std::exchange(found->second.parked, true)) ++parked_;
    return true;
}

void HookAcl::close(const std::string& key) {
    if (open_.extract(key).mapped().parked) --parked_;
}

Clearance HookAcl::ask(const Client& client, HookAct act, std::string_view topic, Need need,
                       AccessKinds kind) {
    if (!may_be_asked_about(client)) return Clearance::Denied;
    const AuthHook& hook = *loop_.options.hook;
    set_key(client, act, topic, kind);
    // Parked checks keep failing, and must not use up the room of the others.
    const bool has_room = open_.size() - parked_ < kUnderWayMax;
    if (const auto found = by_key_.find(key_); found != by_key_.end()) {
        const Answer& answer = *found->second;
        const LoopTime age = loop_.now - answer.at;
        const LoopTime life = hook.options().acl_remember;
        // Another thread can begin a new generation at any time. Need::None ignores that, so an
        // answer that Need::Now has just found is still known to the verdict that follows.
        if (age < life && (need == Need::None || answer.generation == hook.generation())) {
            answers_.splice(answers_.begin(), answers_, found->second);
            if (need != Need::None && age > life - life / 4 && has_room)
                open(client, act, topic, kind);
            return answer.allowed ? Clearance::Allowed : Clearance::Denied;
        }
    }
    if (need == Need::Soon && has_room) open(client, act, topic, kind);
    if (need == Need::Now) await(client, act, topic, kind);
    return Clearance::Unknown;
}

HookAcl::Answer* HookAcl::cached() {
    const auto found = by_key_.find(key_);
    return found != by_key_.end() ? &*found->second : nullptr;
}

Clearance HookAcl::ask_despite_denial(const Client& client, std::string_view topic,
                                      std::string_view filter, AccessKinds kind) {
    set_key(client, HookAct::Receive, topic, 0);
    Answer* const denial = cached();
    if (denial == nullptr || denial->allowed || denial->steady) return Clearance::Allowed;
    const Clearance right = ask(client, HookAct::Subscribe, filter, Need::Now, kind);
    if (right != Clearance::Allowed) return right;
    const uint64_t allowed_at = cached()->serial;
    if (allowed_at < denial->denied_since) {
        await(client, HookAct::Subscribe, filter, kind);
    } else if (denial->serial < allowed_at) {
        set_key(client, HookAct::Receive, topic, 0);
        await(client, HookAct::Receive, topic, 0);
    } else {
        denial->steady = true;
    }
    return denial->steady ? Clearance::Allowed : Clearance::Unknown;
}

bool HookAcl::was_allowed(const Client& client, std::string_view topic) {
    set_key(client, HookAct::Receive, topic, 0);
    const Answer* const denial = cached();
    return denial != nullptr && denial->allowed_until &&
           loop_.now - *denial->allowed_until < loop_.options.suspend_for;
}

void HookAcl::await(const Client& client, HookAct act, std::string_view topic, AccessKinds kind) {
    awaited_ = key_;
    awaited_by_ = client.key();
    // A queue that drops its oldest messages leaves an open check behind for each. Beyond the
    // bound, the empty key stands for all checks not opened, and tick() resumes every client.
    if (open_.size() - parked_ >= kUnderWayMax + kOpenPerClient * loop_.clients.size() &&
        !open_.contains(key_) && act == HookAct::Receive) {
        if (open_.try_emplace("").second) retries_.emplace_back(loop_.now + kRetryAfter, "");
        return;
    }
    std::vector<Waiter>& waiters = open(client, act, topic, kind).waiters;
    if (std::ranges::find(waiters, client.key(), &Waiter::client) == waiters.end())
        waiters.push_back({client.key(), loop_.now});
}

HookAcl::Open& HookAcl::open(const Client& client, HookAct act, std::string_view topic,
                             AccessKinds kind) {
    const auto [entry, is_new] = open_.try_emplace(key_);
    if (is_new) {
        HookAclQuestion& asked = entry->second.question;
        asked = {std::string(client.principal().username), std::string(client.client_id()),
                 std::string(topic), act};
        if (const mqtt::Mount* const tenant = client.tenant()) {
            asked.client_id = client.channel().own_client_id();
            asked.topic = tenant->own_whole_filter(topic);
            asked.tenant = tenant->tenant();
            asked.prefix = tenant->prefix();
        }
        asked.qos = static_cast<uint8_t>(qos_of(kind));
        asked.retain = kind == publish_kind(qos_of(kind), true);
        asked.address = client.transport()->peer().host();
        if (const TlsPeer* const shown = certificate_shown(client)) {
            asked.common_name = shown->common_name;
            asked.subject = shown->subject;
        }
        line_.push_back(key_);
        send_next();
    }
    return entry->second;
}

void HookAcl::send_next() {
    AuthHook& hook = *loop_.options.hook;
    // Checks that are made ahead of need take at most half of this limit.
    for (; under_way_ < 2 * kUnderWayMax; line_.pop_front()) {
        if (line_.empty()) {
            if (repeats_.empty() || under_way_ >= kUnderWayMax / 2) return;
            line_.push_back(std::move(repeats_.front()));
            repeats_.pop_front();
        }
        const auto found = open_.find(line_.front());
        const auto gone = [this](const Waiter& each) { return loop_.find(each.client) == nullptr; };
        std::vector<Waiter>& waiters = found->second.waiters;
        if (std::erase_if(waiters, gone) > 0 && waiters.empty()) {
            close(line_.front());
            continue;
        }
        ++under_way_;
        hook.ask_acl(
            found->second.question, found->second.failures > 0,
            [this, key = line_.front(), generation = hook.generation()](HookAclAnswer got) {
                loop_.post([this, key, generation, got] { on_answer(key, generation, got); });
            });
    }
}

void HookAcl::on_failure(const std::string& key) {
    loop_.metrics.add<Metric::AuthHookAcl>(HookAclResult::Unavailable);
    // Even without waiters the check stays open until then, or each message would repeat it.
    retries_.emplace_back(loop_.now + kRetryAfter, key);
    send_next();
    Open& check = open_.at(key);
    const uint32_t failures = ++check.failures;
    if (failures % 60 == 2) {
        loop_.log.warn({"auth_hook_acl_failing",
                        "the auth hook keeps failing the ACL check of a topic; its messages wait"},
                       {{"client", check.question.client_id}, {"topic", check.question.topic}});
    }
    // Subscribers are resumed after the first two failures, so that they can park the topic, and
    // after every tenth, in case the access rules have come to decide it.
    if (check.question.act != HookAct::Receive || (failures > 2 && failures % 10 != 0)) return;
    for (const Waiter& waiter : std::vector(check.waiters)) {
        if (Client* client = loop_.find(waiter.client)) resume_(*client);
    }
}

void HookAcl::on_answer(const std::string& key, uint64_t generation, HookAclAnswer answer) {
    --under_way_;
    const auto found = open_.find(key);
    if (answer == HookAclAnswer::Unavailable) return on_failure(key);
    answered_at_ = loop_.now;
    const bool allowed = answer == HookAclAnswer::Allowed;
    loop_.metrics.add<Metric::AuthHookAcl>(allowed ? HookAclResult::Allowed
                                                   : HookAclResult::Denied);
    keep(key, generation, allowed);
    const std::vector<Waiter> waiters = std::move(found->second.waiters);
    close(key);
    send_next();
    for (const Waiter& waiter : waiters) {
        if (Client* client = loop_.find(waiter.client)) resume_(*client);
    }
}

void HookAcl::keep(const std::string& key, uint64_t generation, bool allowed) {
    ++answers_taken_;
    Answer answer{key, loop_.now, generation, allowed, answers_taken_, answers_taken_};
    if (const auto found = by_key_.find(key); found != by_key_.end()) {
        const Answer& older = *found->second;
        if (!allowed && older.allowed) {
            answer.allowed_until = loop_.now;
        } else if (!allowed) {
            answer.denied_since = older.denied_since;
            answer.allowed_until = older.allowed_until;
            answer.steady = older.steady;
        }
        forget(found->second);
    }
    const std::size_t bytes = key.size() + kAnswerOverheadBytes;
    while (!answers_.empty() && bytes_ + bytes > loop_.options.hook->options().acl_cache_bytes)
        forget(std::prev(answers_.end()));
    answers_.push_front(std::move(answer));
    by_key_.emplace(answers_.front().key, answers_.begin());
    bytes_ += bytes;
}

void HookAcl::forget(std::list<Answer>::iterator answer) {
    bytes_ -= answer->key.size() + kAnswerOverheadBytes;
    by_key_.erase(answer->key);
    answers_.erase(answer);
}

void HookAcl::tick() {
    AuthHook* const hook = loop_.options.hook;
    if (hook == nullptr) return;
    hook->tick();
    // Limits the retries, so an endpoint that is down is not asked each second for every client.
    std::size_t room = hook->failing() ? kUnderWayMax : retries_.size();
    for (; room > 0 && !retries_.empty() && retries_.front().first <= loop_.now; --room) {
        std::string key = std::move(retries_.front().second);
        retries_.pop_front();
        if (!open_.at(key).waiters.empty()) {
            repeats_.push_back(std::move(key));
            continue;
        }
        close(key);
        for (uint32_t slot = 0; key.empty() && slot < loop_.clients.size(); ++slot) {
            Client* const client = loop_.client(slot);
            if (client != nullptr && client->channel().state() == Channel::State::Connected)
                resume_(*client);
        }
    }
    send_next();
    constexpr int kForgottenATick = 4096;
    for (int left = kForgottenATick; left > 0 && !answers_.empty(); --left) {
        const Answer& oldest = answers_.back();
        // A right to receive is outdated like any answer, but shows that a later denial is new.
        const bool shows_right = oldest.key.front() == static_cast<char>(HookAct::Receive) &&
                                 (oldest.allowed || oldest.allowed_until);
        const LoopTime age = loop_.now - oldest.at;
        if (age < hook->options().acl_remember || (shows_right && age < loop_.options.suspend_for))
            break;
        forget(std::prev(answers_.end()));
    }
    loop_.metrics.set<Metric::AuthHookAclCache>(bytes_);
    if (loop_.now - looked_at_ >= kRetryAfter) end_late();
}

// Disconnects clients that have waited too long. A delivery may wait for as long as flow control
// lets it (G11). So may a client whose session in memory holds messages, which its end would lose.
void HookAcl::end_late() {
    looked_at_ = loop_.now;
    for (auto& entry : open_) {
        const bool delivery = entry.second.question.act == HookAct::Receive;
        std::erase_if(entry.second.waiters, [&](const Waiter& waiter) {
            const Client* const client = loop_.find(waiter.client);
            if (client == nullptr || client->lifecycle.closed) return true;
            // A check that is only queued is not late while the hook answers others.
            const LoopTime since =
                entry.second.failures > 0 ? waiter.since : std::max(waiter.since, answered_at_);
            if (delivery || loop_.now - since < loop_.options.publish_timeout) return false;
            if (!client->session.durable &&
                (client->channel().queued_messages() > 0 || has_parked(*client)))
                return false;
            loop_.log_limit({{"auth_hook_acl_timeout",
                              "connection closed: the auth hook did not answer an ACL check"},
                             client->client_id(),
                             "mqtt.publish_timeout"});
            const bool connected = client->channel().state() == Channel::State::Connected;
            loop_.ending.push_back(
                {waiter.client,
                 connected ? mqtt::ReasonCode::ServerBusy : mqtt::ReasonCode::ServerUnavailable,
                 "the auth hook did not answer an ACL check"});
            return true;
        });
    }
}

}  // namespace quorate::broker
