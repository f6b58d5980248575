// Stores delayed messages, which leave through the outbox like wills when they are due (G20, R-19).
#include <algorithm>
#include <utility>

#include "cluster/mutants.h"
#include "cluster/shard/shard_impl.h"
#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kRecentDelaysMax = 1024;

DelayedHolder delayed_holder(std::string_view tenant, std::string_view user) {
    return {std::string(tenant), tenant.empty() && !user.empty() ? hash64(user) : 0};
}

}  // namespace

DelayedHolder ShardState::Impl::holder_of(const Session& session) {
    return delayed_holder(session.own_name().tenant, session.identity.view());
}

// The Raft entry's time is rounded down, so add 1 ms: a message must never be early.
ClusterTime ShardState::Impl::due_after(uint32_t delay_s) const {
    return expiry_of(delay_s).next();
}

void ShardState::Impl::on(const Delay& body) {
    const auto view = decode(body.message);
    if (!view) return answer(AnswerCode::Malformed);
    Session* session = nullptr;
    // A packet ID marks QoS 2 from a durable session. The session keeps it until PUBREL.
    if (body.packet_id.value() != 0) {
        session = attached_session(body.session, body.epoch);
        if (session == nullptr) return;
        if (std::ranges::binary_search(session->durable->received, body.packet_id.value()))
            return answer(AnswerCode::Duplicate);
    }
    const auto held = delayed_.holders().find(body.holder);
    const uint64_t bytes = held != delayed_.holders().end() ? held->second.bytes : 0;
    if ((body.bytes_max != 0 && bytes + body.message.size() > body.bytes_max) ||
        (session != nullptr && session->durable->received.size() >= options_.received_ids_max))
        return answer(AnswerCode::LimitExceeded);
    if (session != nullptr) {
        auto& received = session->durable->received;
        received.insert(std::ranges::upper_bound(received, body.packet_id.value()),
                        body.packet_id.value());
        sessions_.mark(*session, SessionTable::kReceived);
    }
    const DelayedKey key =
        delayed_.add(due_after(body.delay_s), body.message,
                     shard_of_topic(view->topic, identity_.layout), body.holder, *batch_);
    if (!keeps_messages()) return answer(AnswerCode::Applied);
    if (recent_delays_.size() == kRecentDelaysMax) recent_delays_.pop_front();
    recent_delays_.push_back({header_->lane, header_->number, key});
    answer(AnswerCode::Applied, DelayResult{key});
}

void ShardState::Impl::duplicate_delay(const Delay& body) {
    bool taken = !producers_.was_refused(*header_);
    if (body.packet_id.value() != 0) {
        // As for an OutboxPut, the stored packet identifier says whether the message was accepted.
        const Session* session = attached_session(body.session, body.epoch);
        if (session == nullptr) return;
        taken = std::ranges::binary_search(session->durable->received, body.packet_id.value());
    }
    if (!taken) return answer(AnswerCode::LimitExceeded);
    const auto first = std::ranges::find_if(recent_delays_, [this](const RecentDelay& each) {
        return each.number == header_->number && each.lane == header_->lane;
    });
    if (first == recent_delays_.end()) return answer(AnswerCode::Duplicate);
    answer(AnswerCode::Duplicate, DelayResult{first->key});
}

void ShardState::Impl::on(const ReleaseDelayed& body) {
    const auto is_due = [this](const DelayedKey& key) {
        return key.due <= message_now() || mutated(RuleMutant::DelayedEarly);
    };
    const DelayedMessages::Entries& all = delayed_.all();
    for (uint32_t left = body.messages; left > 0 && outbox_.takes_delayed(); --left) {
        if (all.empty() || !is_due(all.begin()->key)) break;
        release_delayed(*all.begin());
    }
    for (const DelayedKey& key : body.keys) {
        const auto found = all.find(key);
        if (found != all.end() && is_due(key)) release_delayed(*found);
    }
    answer(AnswerCode::Applied);
}

void ShardState::Impl::release_delayed(DelayedMessages::Entry due) {
    OutboxEntry entry;
    entry.body = due.key.body;
    entry.bytes = due.bytes;
    entry.delayed = true;
    entry.account = account_of(due.holder->first);
    delayed_.take(due, *batch_);
    put_outbox({OutboxTargetKind::Topic, ShardId(due.target), Incarnation()}, std::move(entry));
    ++counters_.delayed_released;
}

void ShardState::Impl::on(const CancelDelayed& body) {
    for (const DelayedKey& key : body.keys) {
        const auto found = delayed_.all().find(key);
        if (found == delayed_.all().end()) continue;
        delayed_.take(*found, *batch_);
        bodies_.release(key.body);
        drop(DropReason::Purged, discarded(owner_name(identity_.shard)));
    }
    answer(AnswerCode::Applied);
}

const DelayedMessages& ShardState::delayed() const {
    return impl_->delayed_;
}

std::optional<DelayedHolder> ShardState::adds_delayed(const Command& command) const {
    if (const auto* delay = std::get_if<Delay>(&command.body); delay && may_refuse(command))
        return delay->holder;
    // A will cannot be refused when it is due, so its CONNECT is.
    if (const auto* attach = std::get_if<Attach>(&command.body)) {
        if (!attach->will || attach->will->later_s == 0 || attach->given_up ||
            !is_new(command.header))
            return std::nullopt;
        const auto name =
            attach->of_tenant ? mqtt::split_tenant_name(attach->client_id) : std::nullopt;
        return delayed_holder(name.value_or(mqtt::TenantName()).tenant, attach->identity);
    }
    const auto* forward = std::get_if<Forward>(&command.body);
    if (forward == nullptr || forward->delays_s.empty() || !may_refuse(command))
        return std::nullopt;
    const Session* const rule = impl_->sessions_.find(forward->session);
    return rule != nullptr ? std::optional(Impl::holder_of(*rule)) : std::nullopt;
}

std::optional<ClusterTime> ShardState::next_delayed(DelayedKey after) const {
    const DelayedMessages::Entries& all = impl_->delayed_.all();
    const auto first = after == DelayedKey() ? all.begin() : all.upper_bound(after);
    if (first == all.end()) return std::nullopt;
    return impl_->deadline_of(first->key.due);
}

uint32_t ShardState::delayed_due(ClusterTime leader_now, uint32_t max) const {
    const DelayedMessages::Entries& all = impl_->delayed_.all();
    uint32_t due = 0;
    for (auto at = all.begin(); at != all.end() && due < max; ++at, ++due) {
        if (impl_->deadline_of(at->key.due) > leader_now) break;
    }
    return due;
}

Status ShardState::read_delayed(DelayedKey after, ClusterTime leader_now,
                                const std::function<bool(const DelayedView&)>& visit) const {
    const DelayedMessages::Entries& all = impl_->delayed_.all();
    const uint64_t now = impl_->message_time(leader_now).value();
    std::string scratch;
    for (auto at = all.upper_bound(after); at != all.end(); ++at) {
        const auto flat = impl_->bodies_.read(at->key.body, *impl_->store_, scratch);
        if (!flat.ok()) return flat.error();
        const auto message = mqtt::decode_message(*flat);
        if (!message) return corrupt_record("message", *flat);
        const uint64_t due = at->key.due.value();
        if (!visit({at->key, due - std::min(due, now), at->holder->first.tenant, *message})) break;
    }
    return {};
}

}  // namespace quorate::cluster
