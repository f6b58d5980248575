#include "broker/inspect/tenant_messages.h"

#include <algorithm>
#include <map>
#include <utility>

#include "broker/admin/readable.h"
#include "broker/admin/tenants/tenant_views.h"
#include "broker/frontend/internal_client.h"

namespace quorate::broker {
namespace {

constexpr uint32_t kSearchedEntries = 1024;
constexpr uint32_t kPassedEntries = 32'768;
constexpr uint64_t kSearchedBytes = 4U << 20U;
constexpr uint32_t kSearchedSessions = 256;
constexpr std::size_t kSearchDeletionsMax = 500;
constexpr std::size_t kSearchCancelsMax = 32'768;
constexpr std::size_t kSearchPlacesMax = 1000;  // that one answer names
constexpr std::size_t kPlaceNameBytesMax = 300;

// The values of Place::store and Place::step, which the next leader of the shard may be given.
enum class SearchedStore : uint8_t { Delayed, Outbox, Sessions, Groups, Receipts, End };
enum class SessionStep : uint8_t { Letters, Queue, BesideQueue, End };

// Returns the lowest of `bodies` above `after`, in order, and no more than fit into a page.
std::vector<cluster::BodyId> page_of_bodies(std::vector<cluster::BodyId> bodies, uint64_t after) {
    std::erase_if(bodies, [after](cluster::BodyId each) { return each.value() <= after; });
    const auto end =
        bodies.begin() + std::min<std::ptrdiff_t>(std::ssize(bodies), kSearchedEntries);
    std::ranges::partial_sort(bodies, end);
    bodies.erase(end, bodies.end());
    return bodies;
}

// Returns the next sessions that may keep a message or a grant of a tenant other than their own.
std::vector<SessionId> page_of_sessions(const cluster::ShardRunner& shard, SessionId after) {
    std::vector<SessionId> page = shard.state().sessions_keeping(
        cluster::ShardState::Keeping::OutsideTenants, after, kSearchedSessions);
    shard.kept_qos0().add_sessions(after, kSearchedSessions, page);
    std::ranges::sort(page);
    page.erase(std::ranges::unique(page).begin(), page.end());
    page.resize(std::min<std::size_t>(page.size(), kSearchedSessions));
    return page;
}

}  // namespace

TenantMessageSearch::TenantMessageSearch(const TenantTable& tenants,
                                         const v1::TenantSweepQuestion& question,
                                         v1::TenantSweepQuestion::Place& place,
                                         v1::TenantSweepPart& part)
    : tenants_(tenants),
      question_(question),
      place_(place),
      part_(part),
      passes_([this](cluster::PrefixHash hash) {
          return !prefixes_.may_cover(hash) && page_passed_++ < kPassedEntries;
      }) {
    for (const Tenant& each : tenants.all()) {
        prefixes_.add(each.record.prefix);
        prefixes_.add(mqtt::tenant_root(each.name()));
    }
}

bool TenantMessageSearch::done() const {
    const SearchedStore end = question_.leaving() ? SearchedStore::End : SearchedStore::Outbox;
    return place_.store() >= std::to_underlying(end);
}

bool TenantMessageSearch::has_batch() const {
    return deletions_.size() >= kSearchDeletionsMax || delayed_.keys.size() >= kSearchCancelsMax;
}

bool TenantMessageSearch::has_room() const {
    return page_entries_ < kSearchedEntries && page_bytes_ < kSearchedBytes &&
           page_passed_ < kPassedEntries && !has_batch();
}

Status TenantMessageSearch::pass_and_read(const std::function<void()>& pass,
                                          const std::function<Status()>& read) {
    for (pass(); has_room(); pass()) {
        ruled_out_ = false;
        if (Status done = read(); !done.ok() || !ruled_out_) return done;
    }
    return {};
}

Status TenantMessageSearch::read_page(const cluster::ShardRunner& shard) {
    page_passed_ = 0;
    page_entries_ = 0;
    page_bytes_ = 0;
    while (!done()) {
        Status read;
        switch (static_cast<SearchedStore>(place_.store())) {
            case SearchedStore::Delayed:
                read = read_delayed(shard);
                break;
            case SearchedStore::Outbox:
                read = read_outbox(shard.state());
                break;
            case SearchedStore::Sessions:
                read = read_sessions(shard);
                break;
            case SearchedStore::Groups:
                read = read_groups(shard);
                break;
            case SearchedStore::Receipts:
                if (question_.search()) read_receipts(shard.state());
                break;
            case SearchedStore::End:
                break;
        }
        if (!read.ok() || !has_room()) return read;
        place_.set_store(place_.store() + 1);
        place_.clear_holder();
        place_.clear_number();
    }
    return {};
}

Status TenantMessageSearch::remove(const cluster::ShardLook& look) {
    if (!question_.remove()) return {};
    if (!delayed_.keys.empty()) deletions_.emplace_back(std::move(delayed_));
    if (deletions_.empty()) return {};
    const Result<uint64_t> deleted = look.commit(deletions_);
    // The last message may have left by itself.
    return deleted.ok() || deleted.error().code == ErrorCode::NotFound ? Status() : deleted.error();
}

const Tenant* TenantMessageSearch::look_at(const mqtt::MessageView& message) {
    ++page_entries_;
    page_bytes_ += message.payload.size();
    ruled_out_ = !prefixes_.may_cover(cluster::prefix_hash(message));
    return owner_of_message(tenants_, message);
}

v1::TenantHoldings& TenantMessageSearch::holdings_of(const Tenant& tenant) {
    return (*part_.mutable_found())[tenant.record.name];
}

void TenantMessageSearch::note_leftover(const Tenant* tenant, std::string_view kind,
                                        std::string_view name, uint64_t messages) {
    if (tenant == nullptr || !question_.search()) return;
    v1::TenantHoldings& held = holdings_of(*tenant);
    const std::string shown = readable(std::string(name.substr(0, kPlaceNameBytesMax)));
    if (v1::TenantLeftover* const listed = find_leftover(held, kind, shown))
        return listed->set_messages(listed->messages() + messages);
    if (!places_.emplace(tenant, kind, shown).second) return;
    held.set_other_queues(held.other_queues() + 1);
    if (places_.size() > kSearchPlacesMax || held.leftovers_size() >= kLeftoversListedMax) return;
    v1::TenantLeftover& added = *held.add_leftovers();
    added.set_kind(std::string(kind));
    added.set_name(shown);
    added.set_messages(messages);
}

void TenantMessageSearch::note_queued(const Tenant* tenant, const cluster::SessionView& session) {
    std::string_view name = session.client_id;
    if (!name.starts_with(kInternalClientPrefix)) return note_leftover(tenant, "session", name);
    name.remove_prefix(kInternalClientPrefix.size());
    note_leftover(tenant, "connector", name.substr(0, name.rfind('/')));
}

// A grant names a tenant, so it would count for the next one of that name. That is right only if
// the rules still give it, which only a connection can say.
void TenantMessageSearch::note_grant(const cluster::SessionGrant& grant,
                                     const cluster::SessionView& session) {
    if (grant.stored.empty() || grant.stored.is_all()) return;
    constexpr std::size_t kNamesPerEntry = 16;
    page_entries_ += static_cast<uint32_t>(tenants_.all().size() / kNamesPerEntry);
    for (const Tenant& each : tenants_.all()) {
        const mqtt::TenantKey key = mqtt::key_of_tenant(each.record.name);
        if (grant.stored.covers(key) && !(session.connection && grant.allowed.covers(key)))
            note_leftover(&each, "grant", session.client_id, 0);
    }
}

Status TenantMessageSearch::read_delayed(const cluster::ShardRunner& shard) {
    cluster::DelayedKey after{ClusterTime(place_.holder()), cluster::BodyId(place_.number())};
    const auto visit = [&](const cluster::DelayedView& delayed) {
        after = delayed.key;
        if (const Tenant* const tenant = look_at(delayed.message)) {
            v1::TenantHoldings& held = holdings_of(*tenant);
            held.set_delayed(held.delayed() + 1);
            if (question_.remove()) delayed_.keys.push_back(delayed.key);
        }
        return reads_on();
    };
    Status read =
        pass_and_read([&] { after = shard.state().pass_delayed(after, passes_); },
                      [&] { return shard.state().read_delayed(after, shard.time(), visit); });
    place_.set_holder(after.due.value());
    place_.set_number(after.body.value());
    return read;
}

// A will or a QoS 2 message could be retained after the last look at its topic, so a removal waits
// for those. It does not wait for a client outside the tenant to acknowledge something.
Status TenantMessageSearch::read_outbox(const cluster::ShardState& state) {
    std::vector<cluster::BodyId> bodies;
    state.outbox().for_each([&](const cluster::OutboxEntry& each) { bodies.push_back(each.body); });
    bodies = page_of_bodies(std::move(bodies), place_.number());
    std::map<cluster::BodyId, const cluster::OutboxEntry*> for_receivers;
    state.outbox().for_each([&](const cluster::OutboxEntry& each) {
        if ((!each.group.empty() || each.member != cluster::Destination()) &&
            mqtt::tenant_of_share_name(each.group).empty() &&
            std::ranges::binary_search(bodies, each.body))
            for_receivers.emplace(each.body, &each);
    });
    for (auto body = bodies.begin(); body != bodies.end() && has_room(); ++body) {
        place_.set_number(body->value());
        const Tenant* tenant = nullptr;
        Status read = state.read_body(*body, [&](const auto& found) { tenant = look_at(found); });
        if (!read.ok()) return read;
        if (const auto entry = for_receivers.find(*body); entry != for_receivers.end()) {
            note_leftover(tenant, "delivery", entry->second->group);
        } else if (tenant != nullptr) {
            v1::TenantHoldings& held = holdings_of(*tenant);
            held.set_in_transit(held.in_transit() + 1);
        }
    }
    return {};
}

// Place::holder is the last session that is finished.
Status TenantMessageSearch::read_sessions(const cluster::ShardRunner& shard) {
    for (;;) {
        const std::vector<SessionId> page = page_of_sessions(shard, SessionId(place_.holder()));
        if (page.empty()) return {};
        for (const SessionId id : page) {
            const auto found = shard.state().session(id);
            if (!found) {
                place_.set_holder(id.value());
                continue;
            }
            const cluster::SessionView& session = *found;
            // The session that was being read may have ended since.
            if (session.id.value() != place_.reading()) {
                place_.set_reading(session.id.value());
                place_.clear_step();
                place_.clear_number();
            }
            while (!session.of_tenant && place_.step() < std::to_underlying(SessionStep::End)) {
                const auto step = static_cast<SessionStep>(place_.step());
                Status read;
                if (step == SessionStep::Letters) {
                    read = read_letters(shard.state(), session);
                } else if (question_.search()) {
                    read = step == SessionStep::Queue ? read_queue(shard, session)
                                                      : read_beside_queue(shard, session);
                }
                if (!read.ok() || !has_room()) return read;
                place_.set_step(place_.step() + 1);
                place_.clear_number();
            }
            if (question_.grants()) note_grant(shard.state().session_grant(session.id), session);
            place_.set_holder(session.id.value());
            ++page_entries_;
            if (!has_room()) return {};
        }
    }
}

Status TenantMessageSearch::read_letters(const cluster::ShardState& state,
                                         const cluster::SessionView& session) {
    if (session.dead_letters.messages == 0) return {};
    cluster::TakeDeadLetters purge{session.id, cluster::DeadLetterFate::Purge,
                                   session.dead_letters.next};
    const auto visit = [&](const cluster::DeadLetterView& letter) {
        place_.set_number(letter.number);
        if (const Tenant* const tenant = look_at(letter.message)) {
            v1::TenantHoldings& held = holdings_of(*tenant);
            held.set_dead_letters(held.dead_letters() + 1);
            purge.numbers.push_back(letter.number);
        }
        return reads_on();
    };
    Status read = pass_and_read(
        [&] { place_.set_number(state.pass_dead_letters(session.id, place_.number(), passes_)); },
        [&] { return state.read_dead_letters(session.id, place_.number() + 1, visit); });
    // Without numbers the command would take all of them.
    if (question_.remove() && !purge.numbers.empty()) deletions_.emplace_back(std::move(purge));
    return read;
}

Status TenantMessageSearch::read_queue(const cluster::ShardRunner& shard,
                                       const cluster::SessionView& session) {
    if (session.queued == 0) return {};
    const cluster::ShardState& state = shard.state();
    const auto last = [this] { return MessageNumber(place_.number()); };
    const auto visit = [&](const cluster::QueueEntryView& entry) {
        place_.set_number(entry.number.value());
        const Tenant* const tenant = look_at(entry.message);
        if (!entry.expired) note_queued(tenant, session);
        return reads_on();
    };
    return pass_and_read(
        [&] { place_.set_number(state.pass_queue(session.id, last(), passes_).value()); },
        [&] {
            return state.read_queue(session.id, last().next(), UINT32_MAX, UINT64_MAX, shard.time(),
                                    visit);
        });
}

Status TenantMessageSearch::read_beside_queue(const cluster::ShardRunner& shard,
                                              const cluster::SessionView& session) {
    auto [wills, bodies] = shard.state().side_bodies(session.id);
    bodies.insert(bodies.end(), wills.begin(), wills.end());
    bodies = page_of_bodies(std::move(bodies), place_.number());
    for (auto body = bodies.begin(); body != bodies.end() && has_room(); ++body) {
        place_.set_number(body->value());
        const Tenant* tenant = nullptr;
        Status read =
            shard.state().read_body(*body, [&](const auto& found) { tenant = look_at(found); });
        if (!read.ok()) return read;
        if (std::ranges::contains(wills, *body)) {
            note_leftover(tenant, "will", session.client_id);
        } else {
            note_queued(tenant, session);
        }
    }
    // These are in memory and few, so they take no room in the page.
    if (has_room()) {
        shard.kept_qos0().for_each(session.id, [&](std::string_view flat) {
            if (const auto message = mqtt::decode_message(flat))
                note_queued(owner_of_message(tenants_, *message), session);
        });
    }
    return {};
}

Status TenantMessageSearch::read_groups(const cluster::ShardRunner& shard) {
    for (const std::string& group : shard.state().groups()) {
        if (group < place_.group() || !mqtt::tenant_of_share_name(group).empty()) continue;
        const auto queue = shard.state().group_queue(group);
        const bool letters = queue.declared != nullptr && queue.declared->dead_letters;
        if (queue.messages == 0 || !(letters || question_.search())) continue;
        if (group != place_.group()) place_.clear_number();
        place_.set_group(group);
        const auto visit = [&](MessageNumber number, const mqtt::MessageView& message) {
            place_.set_number(number.value());
            const Tenant* const tenant = look_at(message);
            if (tenant == nullptr) return reads_on();
            v1::TenantHoldings& held = holdings_of(*tenant);
            if (letters) {
                held.set_dead_letters(held.dead_letters() + 1);
            } else {
                held.set_group_messages(held.group_messages() + 1);
                note_leftover(tenant, "group", "$share/" + group);
            }
            if (question_.remove())
                deletions_.emplace_back(cluster::DropDenied{groups_.emplace_back(group), number});
            return reads_on();
        };
        const cluster::ShardState& state = shard.state();
        const auto last = [this] { return MessageNumber(place_.number()); };
        Status read = pass_and_read(
            [&] { place_.set_number(state.pass_group(group, last(), passes_).value()); },
            [&] {
                return state.read_group(group, last().next(), UINT32_MAX, shard.time(), visit);
            });
        if (!read.ok() || !has_room()) return read;
    }
    return {};
}

void TenantMessageSearch::read_receipts(const cluster::ShardState& state) {
    const auto& commands = state.device_commands().all();
    for (auto at = commands.upper_bound(cluster::BodyId(place_.number()));
         at != commands.end() && has_room(); ++at) {
        const auto& [body, command] = *at;
        place_.set_number(body.value());
        ++page_entries_;
        const auto receipt = mqtt::decode_message(command.audience.receipt);
        const Tenant* const tenant = receipt ? tenants_.owner_of(receipt->topic) : nullptr;
        const auto target = tenant != nullptr ? state.session(command.session) : std::nullopt;
        if (target && !target->of_tenant) note_leftover(tenant, "receipt", target->client_id);
    }
}

}  // namespace quorate::broker
