// Checks that a shard's state agrees with itself: every counter with what it counts, every index
// with its records, and every reference with what it names. It is a friend of the parts, so that
// the rules stand in one place and no part needs readers that only it would use.
//
// Pure. Thread: the shard's worker. Errors: Corrupt, with the first rule that is broken.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/shard/shard_impl.h"

namespace quorate::cluster {

class ShardInvariants {
  public:
    explicit ShardInvariants(const ShardState& state) : state_(state), shard_(*state.impl_) {}

    Status check() {
        references_.reserve(shard_.queued_messages_ + shard_.bodies_.size());
        shard_.sessions_.for_each([this](const Session& each) { check_session(each); });
        check_totals();
        check_filters();
        check_shared_routes();
        check_groups();
        check_outbox();
        check_holds();
        check_suspended();
        check_grants();
        check_dead_letters();
        check_histories();
        check_delayed();
        check_device_commands();
        check_retained();
        check_routes();
        check_lists();
        check_usage();
        // These two need what all the others have gathered.
        check_bodies();
        check_timers();
        if (status_.ok()) check_accounts();
        return status_;
    }

  private:
    // The sums over all sessions.
    struct Totals {
        uint64_t durable = 0;
        uint64_t attached = 0;
        uint64_t wills_pending = 0;
        uint64_t subscriptions = 0;
        uint64_t indexed = 0;  // the subscriptions that are not shared
        uint64_t slots = 0;
        uint64_t messages = 0;
        uint64_t bytes = 0;
        uint64_t inline_bytes = 0;
        uint64_t connected_messages = 0;
        uint64_t connected_bytes = 0;
        QueueAges ages;
        QueueAges offline_ages;
        ClientEvents events;
    };

    // Names what the following rules are about.
    void about(std::string_view kind, std::string_view name = {}) {
        kind_ = kind;
        name_ = name;
    }

    void require(bool holds, const char* otherwise) {
        if (!holds) [[unlikely]]
            fail(otherwise);
    }

    void fail(const char* rule) {
        if (!status_.ok()) return;
        std::string text(kind_);
        if (!name_.empty()) text.append(" ").append(name_);
        status_ = Error{ErrorCode::Corrupt, text.append(": ").append(rule)};
    }

    void expect_timer(ClusterTime at, TimerKind kind, uint64_t id) {
        if (at != ClusterTime()) timers_.push_back({at, kind, id});
    }

    [[nodiscard]] const DurableState* durable_of(SessionId id) const {
        const Session* session = shard_.sessions_.find(id);
        return session != nullptr ? session->durable.get() : nullptr;
    }

    [[nodiscard]] static bool same(const QueueAges& one, const QueueAges& other) {
        const auto by_second = [](const QueueAges& ages) {
            auto all = ages.earlier_;
            if (ages.in_newest_ != 0) all.emplace(ages.newest_, ages.in_newest_);
            return all;
        };
        return by_second(one) == by_second(other);
    }

    void check_session(const Session& session) {
        const SessionTable& table = shard_.sessions_;
        about("session", session.client_id.view());
        require(session.id < table.next_id() && table.find(session.id) == &session &&
                    table.find(session.client_id.view()) == &session,
                "the index does not find it");
        require(session.dirty == 0, "a change is not written");
        require((session.waiting != nullptr) == (session.takeover_at != ClusterTime()),
                "a takeover and its deadline do not go together");
        require(session.will || session.will_due_at == ClusterTime(), "no will is due");
        require(!session.will_held || session.will_due_at != ClusterTime(),
                "its will is held for ever");
        if (session.attached()) {
            require(table.held_.contains({session.attachment->connection.incarnation, session.id}),
                    "it is not listed under its connection's node");
            require(session.expires_at == ClusterTime() && session.will_due_at == ClusterTime(),
                    "it is connected, but expires or has a will that is due");
            ++totals_.attached;
            totals_.events.attached(session);
        } else {
            require(!session.waiting && !session.end_on_detach,
                    "it waits for the end of a connection that it does not have");
            require(session.durable || session.will_held, "it has outlived its connection");
            require(!session.durable || session.sleeping() || session.expiry_s == kNeverExpires ||
                        session.expires_at != ClusterTime(),
                    "it is away and does not expire");
        }
        if (session.will) references_.push_back(session.will->body);
        if (session.waiting && session.waiting->will)
            references_.push_back(session.waiting->will->body);
        if (session.will_due_at != ClusterTime()) ++totals_.wills_pending;
        expect_timer(session.expires_at, TimerKind::Expiry, session.id.value());
        expect_timer(session.will_due_at, TimerKind::Will, session.id.value());
        expect_timer(session.takeover_at, TimerKind::Takeover, session.id.value());
        expect_timer(session.purge_at, TimerKind::QueuePurge, session.id.value());
        if (session.durable) check_durable(session);
    }

    void check_durable(const Session& session) {
        const DurableState& durable = *session.durable;
        ++totals_.durable;
        if (const auto since = shard_.offline_since(session))
            totals_.offline_ages.add(QueueAges::second_of(*since));
        require(std::ranges::adjacent_find(durable.received, std::greater_equal()) ==
                    durable.received.end(),
                "its received packet IDs do not ascend");
        require(durable.flow.confirmed + durable.flow.reported <= durable.flow.dropped,
                "it has reported more drops than it had");
        require(durable.flow.is_history() == (shard_.histories_.find(session.id) != nullptr),
                "its limits and its log disagree on whether it is a history");
        require(durable.shares.empty() || shard_.sessions_.sharing_.contains(session.id),
                "it is not listed as a member of groups");
        if (const GatewayState* gateway = session.gateway()) {
            if (gateway->will) references_.push_back(gateway->will->body);
            expect_timer(gateway->sleep_until, TimerKind::Sleep, session.id.value());
            uint64_t bytes = 0;
            for (const auto& [id, name] : gateway->topics)
                bytes += name.size() + GatewayState::kTopicOverhead;
            require(bytes == gateway->topic_bytes, "the size of its topic IDs is miscounted");
        }
        check_subscriptions(session);
        check_entries(session);
        check_numbers(session);
        check_window(durable.queue);
    }

    void check_subscriptions(const Session& session) {
        const DurableState& durable = *session.durable;
        totals_.subscriptions += durable.subscriptions.size();
        for (const auto& [filter, subscription] : durable.subscriptions) {
            if (subscription.share == 0) {
                ++totals_.indexed;
                continue;
            }
            const auto share = durable.shares.find(subscription.share);
            require(share != durable.shares.end() && share->second == filter.view(),
                    "the number of a shared subscription names another filter");
            require(shard_.subscriptions_.route({std::string(filter.view()), session.id}).present,
                    "a shared subscription has no route");
        }
        for (const auto& [filter, replay] : durable.replays)
            require(durable.subscriptions.contains(filter.view()), "a replay has no subscription");
    }

    void check_entries(const Session& session) {
        const SessionQueue& queue = session.durable->queue;
        const SessionQueue::Active& kept = queue.active();
        SessionQueue::Active found;
        uint32_t qos0 = 0;
        queue.for_each({}, [&](MessageNumber number, const QueuedMessage& entry) {
            ++found.messages;
            found.bytes += entry.bytes;
            totals_.ages.add(entry.queued_at_s);
            if (entry.qos == mqtt::QoS::AtMostOnce) ++qos0;
            if (entry.expires_at != ClusterTime()) ++found.expiring;
            if (entry.body != BodyId()) {
                found.body_bytes += entry.bytes;
                references_.push_back(entry.body);
            } else if (EntryRecord record; read_entry(entry.record.text(), record)) {
                require(entry.prefix == prefix_hash(record.message),
                        "a search would pass over a message");
            }
            if (entry.share != 0) {
                ++found.shared;
                require(entry.body != BodyId() && session.durable->shares.contains(entry.share),
                        "a message could not return to its group");
            }
            if (entry.state == QueuedState::PubrecKnown) {
                ++found.pubrec_known;
                require(entry.qos == mqtt::QoS::ExactlyOnce && number <= kept.last_pubrec,
                        "a PUBREC would not be stored");
            }
            require(number >= kept.drop_hint || !queue.droppable(number, entry),
                    "a limit would pass over its oldest message");
            return true;
        });
        require(found.messages == kept.messages && found.bytes == kept.bytes &&
                    found.body_bytes == kept.body_bytes && found.shared == kept.shared &&
                    found.expiring == kept.expiring && found.pubrec_known == kept.pubrec_known,
                "its queue is miscounted");
        require(session.gateway() == nullptr || session.gateway()->queued_qos0 == qos0,
                "its messages of QoS 0 are miscounted");
        require(found.expiring == 0 || session.purge_at != ClusterTime(),
                "no timer would purge its expired messages");
        totals_.messages += found.messages;
        totals_.bytes += found.bytes;
        totals_.inline_bytes += found.bytes - found.body_bytes;
        if (!session.attached()) return;
        totals_.connected_messages += found.messages;
        totals_.connected_bytes += found.bytes;
    }

    void check_numbers(const Session& session) {
        const SessionQueue& queue = session.durable->queue;
        const SessionQueue::Active& active = queue.active();
        require(active.receive_maximum ==
                    (session.attached() ? session.attachment->receive_maximum : 0),
                "its queue has another window than its connection");
        require(queue.freed_to_ <= queue.first_ && queue.mark_ < queue.next(),
                "the marks of its queue are out of order");
        require(active.ring.empty() || active.ring[0].state != QueuedState::Settled,
                "its queue begins with a settled entry");
        require(active.holes.empty(), "a settled entry is left in the store");
        require(queue.span() <= SessionQueue::kSpanMax, "its queue spans too many numbers");
        require(queue.span() == session.durable->counted_span, "its queue's span is miscounted");
        totals_.slots += queue.span();
        if (!active.side) return;
        const auto number_of = [](const auto& each) { return each.first; };
        const auto& stragglers = active.side->entries;
        require(std::ranges::equal(stragglers, active.side->ids.pinned(), {}, number_of, number_of),
                "its stragglers are not those whose packet IDs are pinned");
        require(stragglers.empty() || stragglers.rbegin()->first < queue.first_,
                "a straggler is inside the ring");
    }

    void check_window(const SessionQueue& queue) {
        if (!queue.counts_messages()) return;
        const SessionQueue::Active& active = queue.active();
        require(queue.mark_ <= queue.identified_ && queue.identified_ < queue.next(),
                "what was sent and what has packet IDs are out of order");
        uint64_t in_window = 0;
        packet_ids_.clear();
        queue.for_each({}, [&](MessageNumber number, const QueuedMessage&) {
            if (number > queue.identified_) return false;
            packet_ids_.push_back(queue.packet_id(number));
            if (number <= active.window_end) ++in_window;
            return true;
        });
        std::ranges::sort(packet_ids_);
        require(std::ranges::adjacent_find(packet_ids_) == packet_ids_.end(),
                "two open messages have one packet ID");
        if (!queue.attached()) return;
        require(in_window == active.in_window, "its window is miscounted");
        require(in_window == std::min<uint64_t>(queue.messages(), active.receive_maximum),
                "its window does not end at the Receive Maximum");
    }

    void check_totals() {
        const SessionTable& table = shard_.sessions_;
        about("sessions");
        require(totals_.durable == table.durable() && totals_.attached == table.attached() &&
                    totals_.attached == table.held_.size(),
                "they are miscounted");
        for (const SessionId id : table.sharing_)
            require(durable_of(id) != nullptr, "one that has ended is listed as a member");
        require(totals_.wills_pending == shard_.wills_pending_, "their wills are miscounted");
        require(totals_.subscriptions == shard_.subscription_count_,
                "their subscriptions are miscounted");
        require(totals_.messages == shard_.queued_messages_ &&
                    totals_.bytes == shard_.queued_bytes_ &&
                    totals_.inline_bytes == shard_.inline_bytes_ &&
                    totals_.slots == table.queue_slots(),
                "their queues are miscounted");
        require(totals_.connected_messages == shard_.connected_messages_ &&
                    totals_.connected_bytes == shard_.connected_bytes_,
                "the queues of the connected ones are miscounted");
        require(same(totals_.ages, shard_.ages_), "the ages of their messages are miscounted");
        require(same(totals_.offline_ages, shard_.offline_ages_),
                "the times since which they are away are miscounted");
        const ClientEvents& events = shard_.events_;
        require(totals_.events.attached_ == events.attached_ &&
                    totals_.events.announced_ == events.announced_ &&
                    totals_.events.listed_ == events.listed_,
                "the announced connections are miscounted");
    }

    void check_owed(std::string_view filter, SessionId member, const OwedRoute& route) {
        const SubscriptionIndex& index = shard_.subscriptions_;
        require(route.made <= route.wanted && route.wanted <= index.last_serial(),
                "its serials are out of order");
        if (route.made == route.wanted)
            return require(route.present, "it is removed but not forgotten");
        ++owed_;
        const auto found = index.owed_.find(route.wanted);
        require(found != index.owed_.end() && found->second.filter == filter &&
                    found->second.member == member,
                "it is neither made nor owed");
    }

    void check_filters() {
        const SubscriptionIndex& index = shard_.subscriptions_;
        uint64_t indexed = 0;
        index.tree_.for_each([&](std::string_view filter, const auto& entry) {
            about("route", filter);
            std::array<uint32_t, 3> per_qos{};
            for (const Hit& hit : entry.subscribers) {
                ++indexed;
                ++per_qos.at(static_cast<std::size_t>(hit.subscription.route_qos()));
                const auto& own = hit.session->durable->subscriptions;
                const auto found = own.find(filter);
                require(found != own.end() && found->second == hit.subscription,
                        "a subscriber has no such subscription");
            }
            require(per_qos == entry.per_qos, "its subscribers are miscounted");
            require(entry.route.present != entry.subscribers.empty() &&
                        entry.route.best_qos == SubscriptionIndex::best_of(entry) &&
                        entry.route.selector == index.selector_of(entry),
                    "it does not follow its subscribers");
            check_owed(filter, SessionId(), entry.route);
        });
        about("routes");
        require(indexed == totals_.indexed, "a subscription is not in the index");
    }

    void check_shared_routes() {
        for (const auto& [key, route] : shard_.subscriptions_.shared_) {
            about("route", key.filter);
            check_owed(key.filter, key.member, route);
            if (!route.present || key.is_part()) continue;
            if (key.member == SessionId()) {
                const auto name = shared_group_of(key.filter);
                require(name && shard_.groups_.find(*name) != nullptr, "its group has ended");
            } else {
                const DurableState* member = durable_of(key.member);
                require(member != nullptr && member->subscriptions.contains(key.filter),
                        "its member has left");
            }
        }
        about("routes");
        require(owed_ == shard_.subscriptions_.owed_.size(), "one that is made is still owed");
    }

    void check_group(const SharedGroup& group) {
        require(!group.dirty, "a change is not written");
        const bool is_home = !group.is_part();
        require(!is_home || group.declared || !group.members.empty(),
                "it has outlived its members");
        if (is_home && !(group.declared && group.declared->dead_letters)) {
            require(shard_.subscriptions_.route({share_filter_of(group.name), SessionId()}).present,
                    "it has no route");
        }
        for (const GroupMember& member : group.members)
            require(group.find(member.member) == &member, "it has a member twice");
        SharedGroup summed;
        summed.members = group.members;
        summed.sum_up();
        require(summed.settings.user == group.settings.user &&
                    summed.settings.limits == group.settings.limits &&
                    summed.all_have_rules == group.all_have_rules,
                "its settings are not those of its members");
        uint64_t bytes = 0;
        for (const auto& [number, message] : group.messages) {
            bytes += message.bytes;
            references_.push_back(message.body);
            require(number < group.next || number >= kFirstRetry,
                    "a message has a number that will be given again");
            require(message.expires_at == ClusterTime() || group.purge_at != ClusterTime(),
                    "no timer would purge its expired messages");
        }
        require(bytes == group.bytes, "its queue is miscounted");
        const auto retry = group.messages.lower_bound(kFirstRetry);
        require(std::cmp_equal(std::distance(retry, group.messages.end()), group.retrying),
                "its retries are miscounted");
        require(
            group.retrying == 0 || shard_.groups_.first_retries_.contains({retry->first, group.id}),
            "nothing would release its retries");
        expect_timer(group.purge_at, TimerKind::GroupPurge, group.id);
    }

    void check_groups() {
        const SharedGroups& groups = shard_.groups_;
        uint64_t messages = 0;
        uint64_t spread_messages = 0;
        uint64_t spread_bytes = 0;
        for (const auto& [name, group] : groups.all()) {
            about("group", name);
            const auto found = groups.by_id_.find(group.id);
            require(name == group.name && group.id < groups.next_id() &&
                        found != groups.by_id_.end() && found->second == &group,
                    "the index does not find it");
            check_group(group);
            messages += group.messages.size();
            if (!group.is_spread()) continue;
            spread_messages += group.messages.size();
            spread_bytes += group.bytes;
        }
        about("groups");
        require(groups.by_id_.size() == groups.all().size(), "the index has one that has ended");
        require(messages == groups.messages() && spread_messages == groups.spread_messages() &&
                    spread_bytes == groups.spread_bytes(),
                "their queues are miscounted");
    }

    void check_pick(const OutboxTarget& target, const OutboxEntry& entry) {
        if (target.kind == OutboxTargetKind::Session) {
            require(entry.member.kind == DestinationKind::Session &&
                        entry.member.shard == target.shard && !entry.group.empty(),
                    "a pick is not on its way to its member's shard");
        } else if (target.kind == OutboxTargetKind::Node) {
            require(entry.member.kind == DestinationKind::Connection &&
                        entry.member.node == target.node,
                    "a pick is not on its way to its member's node");
        } else if (target.kind == OutboxTargetKind::Group) {
            require(target.shard == shard_of_group(entry.group, shard_.identity_.layout),
                    "a message does not return to its group's home");
        }
    }

    void check_outbox() {
        const Outbox& outbox = shard_.outbox_;
        about("outbox");
        Outbox found(shard_.identity_.shard, {});
        for (const auto& [name, target] : outbox.targets_) {
            require(!target.dirty, "a change is not written");
            require(target.high < target.next, "a number that is done will be given again");
            for (const auto& [number, entry] : target.entries) {
                require(number < target.next, "an entry has a number that will be given again");
                check_pick(name, entry);
                found.account(entry, true);
                references_.push_back(entry.body);
            }
        }
        for (const auto part : {&Outbox::all_, &Outbox::for_connections_, &Outbox::wills_,
                                &Outbox::events_, &Outbox::delayed_}) {
            require((found.*part).entries == (outbox.*part).entries &&
                        (found.*part).bytes == (outbox.*part).bytes,
                    "it is miscounted");
        }
        require(found.by_group_ == outbox.by_group_, "the entries of a group are miscounted");
        require(found.awaited_ == outbox.awaited_, "the awaited entries are not those it lists");
    }

    void check_holds() {
        uint64_t held = 0;
        uint64_t marks = 0;
        about("replay holds");
        for (const auto& [id, hold] : shard_.holds_.holds_) {
            const Session* session = shard_.sessions_.find(id);
            if (session == nullptr || !session->durable || session->durable->replays.empty())
                return fail("one has outlived its replays");
            require(
                hold.held.empty() || (session->attached() && session->purge_at != ClusterTime()),
                "messages are held without a connection or a timer");
            uint64_t bytes = 0;
            for (const auto& [body, message] : hold.held) {
                bytes += message.entry.bytes;
                references_.push_back(message.entry.body);
            }
            require(bytes == hold.bytes, "their bytes are miscounted");
            for (const auto& [topic, mark] : hold.marks) {
                require(mark.held == BodyId() || hold.held.contains(mark.held),
                        "a mark names a message that is not held");
            }
            held += hold.held.size();
            marks += hold.marks.size();
        }
        require(held == shard_.holds_.held() && marks == shard_.holds_.marks(),
                "they are miscounted");
    }

    void check_grants() {
        about("grants");
        for (const auto& [id, grant] : shard_.grants_.all()) {
            require(durable_of(id) != nullptr, "one has outlived its session");
            require(!grant.stored.empty(), "an empty one is kept");
            require(grant.stored.includes(grant.allowed), "an allowed tenant is not stored");
        }
    }

    void check_suspended() {
        about("suspended messages");
        if (const char* miscount = shard_.suspended_.miscount()) fail(miscount);
        for (const auto& [id, backlog] : shard_.suspended_.all()) {
            if (durable_of(id) == nullptr) return fail("they have outlived their session");
            const Session& session = *shard_.sessions_.find(id);
            const SessionQueue& queue = session.durable->queue;
            const bool releasing = backlog.progress.release != SuspendedMessages::Release::None;
            require((!releasing && backlog.expiring == 0) || session.purge_at != ClusterTime(),
                    "no timer would release or expire them");
            for (const auto& [number, message] : backlog.messages) {
                references_.push_back(message.entry.body);
                require(number < queue.next() && queue.find(number) == nullptr,
                        "one is in the queue as well");
            }
        }
    }

    void check_dead_letters() {
        uint64_t letters = 0;
        about("dead letters");
        for (const auto& [id, queue] : shard_.dead_letters_.all()) {
            require(durable_of(id) != nullptr, "they have outlived their session");
            uint64_t bytes = 0;
            uint64_t ordered = 0;
            for (const auto& [number, letter] : queue.letters) {
                bytes += letter.bytes();
                references_.push_back(letter.body);
                require(number < queue.next, "one has a number that will be given again");
                if (letter.kind == DeadLetterKind::Partial) continue;
                ++ordered;
                require(queue.order.contains({letter.place, number}), "one cannot be redriven");
            }
            require(bytes == queue.bytes && ordered == queue.order.size(),
                    "those of a session are miscounted");
            letters += queue.letters.size();
        }
        require(letters == shard_.dead_letters_.size(), "they are miscounted");
    }

    void check_histories() {
        about("histories");
        for (const auto& [id, log] : shard_.histories_.all()) {
            require(durable_of(id) != nullptr, "one has outlived its session");
            uint64_t bytes = 0;
            uint64_t next = log.segments().empty() ? 0 : log.segments().front().first;
            require(next <= log.head().first && log.head().first <= log.next(),
                    "the first visible message is outside the segments");
            for (const HistorySegment& segment : log.segments()) {
                require(std::exchange(next, segment.end()) == segment.first,
                        "there is a gap between two segments");
                bytes += segment.bytes;
            }
            require(bytes == log.bytes(), "one is miscounted");
        }
    }

    void check_delayed() {
        const DelayedMessages& delayed = shard_.delayed_;
        about("delayed messages");
        DelayedMessages::Holders found;
        uint64_t bytes = 0;
        for (const DelayedMessages::Entry& entry : delayed.all()) {
            require(entry.key.body < shard_.bodies_.next() &&
                        shard_.bodies_.references(entry.key.body) == 0,
                    "the body of one is not parked");
            DelayedMessages::Use& use = found[entry.holder->first];
            ++use.messages;
            use.bytes += entry.bytes;
            bytes += entry.bytes;
        }
        const auto alike = [](const auto& one, const auto& other) {
            return one.first == other.first && one.second.messages == other.second.messages &&
                   one.second.bytes == other.second.bytes;
        };
        require(bytes == delayed.bytes() && std::ranges::equal(found, delayed.holders(), alike),
                "they are miscounted");
    }

    void check_device_commands() {
        about("commands to devices");
        std::map<SessionId, uint32_t> by_session;
        for (const auto& [body, command] : shard_.device_commands_.all()) {
            require(shard_.bodies_.references(body) > 0, "one is open though its message is gone");
            ++by_session[command.session];
        }
        require(by_session == shard_.device_commands_.by_session_, "they are miscounted");
    }

    void check_retained() {
        const RetainedTable& table = shard_.retained_;
        about("retained messages");
        uint64_t bytes = 0;
        uint64_t exempt = 0;
        uint64_t exempt_bytes = 0;
        uint64_t expiring = 0;
        for (const auto& [topic, retained] : table.topics_) {
            bytes += retained.bytes;
            if (retained.exempt) ++exempt;
            if (retained.exempt) exempt_bytes += retained.bytes;
            if (retained.expires_at == ClusterTime()) continue;
            ++expiring;
            require(table.expiring_.contains({retained.expires_at, topic}), "one never expires");
        }
        require(bytes == table.bytes_ && exempt == table.exempt_ &&
                    exempt_bytes == table.exempt_bytes_ && expiring == table.expiring_.size(),
                "they are miscounted");
        for (const auto& [topic, writer] : table.writers_)
            require(table.topics_.contains(topic), "a writer has outlived its message");
    }

    void check_lists() {
        const SessionTable& table = shard_.sessions_;
        mqtt::PrefixIndex names;
        std::size_t listed = 0;
        table.for_each([&](const Session& session) {
            about("session", session.client_id.view());
            const bool keeps = SessionTable::keeps_something(session);
            require(session.keeps == table.keeping(session.of_tenant).contains(session.id) &&
                        (session.keeps == keeps || (session.keeps && session.attached())),
                    "a search for messages would be misled about it");
            require(session.backlogged == SessionTable::has_backlog(session) &&
                        session.backlogged == table.backlogged().contains(session.id),
                    "a search for backlogs would be misled about it");
            listed += (session.keeps ? 1U : 0U) + (session.backlogged ? 1U : 0U);
            if (const auto name = mqtt::split_tenant_name(session.client_id.view()))
                names.change(mqtt::tenant_root(name->tenant), session.id.value(), true);
            if (!session.durable || session.of_tenant) return;
            for (const auto& [filter, subscription] : session.durable->subscriptions)
                names.change_filter(filter, session.id.value(), true);
        });
        about("sessions");
        require(listed == table.keeping(false).size() + table.keeping(true).size() +
                              table.backlogged().size(),
                "one that has ended is still listed");
        require(names == table.names(), "the index of their names is not theirs");
    }

    // Counts in full what ShardUsage counts as it changes.
    void check_usage() {
        const ShardUsage& kept = shard_.usage_;
        std::map<std::string_view, StoredUsage> found;
        const auto add_queued = [&found](std::string_view tenant, uint64_t bytes) {
            if (bytes > 0) found[tenant].queued_bytes += static_cast<int64_t>(bytes);
        };
        shard_.sessions_.for_each([&](const Session& session) {
            if (!session.of_tenant) return;
            ++found[session.own_name().tenant].sessions;
            if (session.durable)
                add_queued(session.own_name().tenant, shard_.queue_of(session).bytes);
        });
        for (const auto& [name, group] : shard_.groups_.all())
            add_queued(mqtt::tenant_of_share_name(name), group.bytes);
        shard_.outbox_.for_each([&](const OutboxEntry& entry) {
            add_queued(mqtt::tenant_of_share_name(entry.group), entry.bytes);
        });
        for (const DelayedMessages::Entry& entry : shard_.delayed_.all())
            found[entry.holder->first.tenant].add(
                {.queued_bytes = entry.bytes, .delayed_bytes = entry.bytes});
        for (const auto& [topic, retained] : shard_.retained_.topics_) {
            if (kept.owner_of_ && !retained.exempt)
                found[kept.owner_of_(topic)].add({.retained = 1, .retained_bytes = retained.bytes});
        }
        found.erase("");
        for (const auto& [tenant, counts] : kept.tenants_) {
            if (tenant.empty()) continue;
            about("tenant", tenant);
            const auto counted = found.extract(tenant);
            require(counts.now == (counted ? counted.mapped() : StoredUsage()),
                    "its usage is miscounted");
        }
        about("tenants");
        require(found.empty(), "the usage of one is not counted");
    }

    void check_routes() {
        about("routes of others");
        uint64_t routes = 0;
        decltype(RouteTable::by_node_) by_node;
        shard_.routes_.for_each_filter([&](std::string_view filter, const auto& entries) {
            require(!entries.empty(), "a filter has outlived its routes");
            routes += entries.size();
            for (const RouteEntry& entry : entries) {
                if (entry.destination.kind == DestinationKind::Node)
                    by_node[entry.destination.node].emplace(filter);
            }
        });
        require(routes == shard_.routes_.size(), "they are miscounted");
        require(by_node == shard_.routes_.by_node_, "the index by node disagrees with them");
    }

    void check_bodies() {
        const MessageStore& store = shard_.bodies_;
        about("message bodies");
        std::ranges::sort(references_);
        uint64_t bodies = 0;
        uint64_t bytes = 0;
        for (auto at = references_.begin(); at != references_.end(); ++bodies) {
            const auto found = store.bodies_.find(at->value());
            if (found == store.bodies_.end()) return fail("one that is in use is gone");
            const auto end =
                std::find_if(at, references_.end(), [at](BodyId id) { return id != *at; });
            require(std::cmp_equal(end - at, uint64_t{found->second.references}),
                    "the references to one are miscounted");
            bytes += found->second.bytes;
            at = end;
        }
        require(bodies == store.size(), "nothing refers to one");
        require(bytes == store.bytes(), "their bytes are miscounted");
    }

    // What no account answers for would be taken from those that a budget does know (G17).
    void check_accounts() {
        about("accounts");
        std::vector<Holding> all;
        for (HoldingCursor cursor; !cursor.done;)
            state_.holdings(cursor, SIZE_MAX / 2, all);
        QueueUsage sum;
        // Each holding is rounded, and the open commands are spread evenly.
        QueueUsage slack{.disk = 2 * all.size(),
                         .index = 2 * all.size() + shard_.device_commands_.size()};
        for (const Holding& each : all) {
            sum.disk += each.disk;
            sum.index += each.index;
            if (!each.sampled) continue;
            slack.disk += std::max(each.disk, each.bytes);
            slack.index += each.messages * QueueUsage::kBodyIndexBytes;
        }
        // A group is charged the whole of what its members hold, even of a body that is shared.
        shard_.outbox_.for_each([&](const OutboxEntry& entry) {
            if (entry.group.empty() || shard_.bodies_.references(entry.body) == 1) return;
            slack.disk += shard_.bodies_.bytes(entry.body);
            slack.index += QueueUsage::kBodyIndexBytes;
        });
        const QueueUsage used = state_.usage();
        const auto near = [](uint64_t one, uint64_t other, uint64_t distance) {
            return std::max(one, other) - std::min(one, other) <= distance;
        };
        require(near(sum.disk, used.disk, slack.disk),
                "they do not add up to the disk budget's use");
        require(near(sum.index, used.index, slack.index),
                "they do not add up to the index budget's use");
    }

    void check_timers() {
        about("timers");
        std::ranges::sort(timers_);
        const auto& armed = shard_.timers_.timers_;
        require(std::equal(timers_.begin(), timers_.end(), armed.begin(), armed.end()),
                "they are not those that sessions and groups have set");
    }

    const ShardState& state_;
    const ShardState::Impl& shard_;
    Status status_;
    std::string_view kind_;
    std::string_view name_;
    Totals totals_;
    uint64_t owed_ = 0;
    std::vector<BodyId> references_;  // one for each that was found
    std::vector<Timer> timers_;
    std::vector<PacketId> packet_ids_;  // scratch
};

Status ShardState::check_invariants() const {
    return ShardInvariants(*this).check();
}

}  // namespace quorate::cluster
