#include "broker/connector/opcua/subscription.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/gateway/keys.h"
#include "broker/connector/opcua/values.h"

namespace quorate::broker::connector::opcua {
namespace {

constexpr const char* kNotificationLost = "a notification of the subscription was lost";
constexpr Milliseconds kKeepAlive{1000};
// Of one notification, which has to fit the server's messages.
constexpr std::size_t kChangesMax = 10'000;
constexpr std::size_t kChangeBytes = 64;
constexpr Milliseconds kSubscriptionLifetime{30'000};
// A handle is the point plus a multiple of this, also after it has wrapped around.
constexpr uint32_t kHandleStep = 8192;
static_assert(gateway::kPointsMax <= kHandleStep);

// Servers give reads and notifications different causes for the same fault.
bool same_value(const gateway::Sample& a, const gateway::Sample& b) {
    if (!a.value.ok() || !b.value.ok()) return a.value.ok() == b.value.ok();
    return *a.value == *b.value && a.uncertain.empty() == b.uncertain.empty();
}

}  // namespace

Subscription::Subscription(const ServerSettings& settings, Services& services, SampleSink& sink)
    : settings_(settings), services_(services), sink_(sink), items_(settings.points.size()) {
    for (std::size_t point = 0; point < items_.size(); ++point)
        items_[point].handle = static_cast<uint32_t>(point);
}

void Subscription::step(Now now) {
    if (fault_) return;
    if (!subscribed_) {
        if (ticket_ == 0) create_subscription(now.steady);
        return;
    }
    if (ticket_ == 0) ask_for_changes(now.steady);
    while (!unwanted_.empty()) {
        DeleteItems request{subscribed_->id, {}};
        for (auto room = services_.limit().room(services_.facts().items_max);
             !unwanted_.empty() && room.take({}); unwanted_.pop_back())
            request.ids.push_back(unwanted_.back());
        deleting_[services_.send(request)] = request.ids;
    }
    if (!creation_ && any_wanted_) create_items(now.steady);
}

void Subscription::ask_for_changes(Milliseconds now) {
    // The server may give one more message to the request of a lost channel.
    if (hear_by_ == kNever) hear_by_ = now + 2 * subscribed_->keep_alive + settings_.timeout;
    ticket_ = republishing_ ? services_.send(Republish{subscribed_->id, expected()})
                            : services_.send(Publish{subscribed_->id, unacknowledged_});
}

// Only at a reply to another request: if nothing is answered, the channel is at fault.
void Subscription::expire(Now now) {
    if (now.steady >= hear_by_ && !fault_)
        fault_ = Loss{subscribed_ ? "the subscription has sent no keep-alive in time"
                                  : "cannot subscribe: no answer in time"};
    if (creation_ && now.steady >= creation_->answer_by)
        fail_creation(now, {0, "no answer in time"});
}

bool Subscription::suspend(const Loss& loss) {
    // A notification that cannot be taken ends the channel again when it is republished.
    const bool repeats = republishing_ && ticket_ != 0 && (++suspensions_ > 2 || loss.garbled);
    // The IDs of items that were being created are unknown, so they could not be deleted.
    if (fault_ || !subscribed_ || creation_ || repeats) return false;
    ticket_ = 0;
    hear_by_ = kNever;
    republishing_ = true;
    sequence_ = sequence_.value_or(0);
    catching_up_ = true;
    // The first new notification may be one that the server has made during the break.
    for (Item& item : items_)
        item.gaps_left = item.queues ? 0 : 2;
    for (const auto& [ticket, ids] : std::exchange(deleting_, {}))
        unwanted_.insert(unwanted_.end(), ids.begin(), ids.end());
    return true;
}

void Subscription::on_outage() {
    for (Item& item : items_)
        item.outage = true;
}

void Subscription::create_subscription(Milliseconds now) {
    const auto count = [this](Milliseconds time) {
        return static_cast<uint32_t>(std::max<int64_t>(time / settings_.every, 1));
    };
    ticket_ = services_.send(
        CreateSubscription{settings_.every, count(kKeepAlive),
                           std::max(count(kSubscriptionLifetime), 3 * count(kKeepAlive)),
                           static_cast<uint32_t>(std::clamp<std::size_t>(
                               services_.limit().bytes() / kChangeBytes, 1, kChangesMax))});
    hear_by_ = now + settings_.timeout;
}

void Subscription::create_items(Milliseconds now) {
    CreateItems request{subscribed_->id, {}};
    Creation creation{0, now + settings_.timeout, {}};
    RequestLimit::Room room = services_.limit().room(services_.facts().items_max);
    for (std::size_t point = 0; point < items_.size(); ++point) {
        Item& item = items_[point];
        if (item.stage != Stage::Wanted || (item.alone && !request.items.empty())) continue;
        if (!room.take(item.node)) break;
        item.stage = Stage::Creating;
        item.handle += kHandleStep;
        item.notified = false;
        const Point& wanted = settings_.points[point];
        request.items.push_back({item.node, item.handle, wanted.sample, wanted.queue});
        creation.handles.push_back(item.handle);
        if (item.alone) break;
    }
    any_wanted_ = !request.items.empty();
    if (!any_wanted_) return;
    creation.ticket = services_.send(std::move(request));
    creation_ = std::move(creation);
}

void Subscription::on_reply(Now now, Reply& reply) {
    if (creation_ && reply.ticket == creation_->ticket) return on_items(now, reply);
    deleting_.erase(reply.ticket);
    for (const CreatedItem& late : reply.items) {
        if (!late.status.bad()) unwanted_.push_back(late.id);
    }
    if (reply.ticket != ticket_) return expire(now);
    ticket_ = 0;
    if (republishing_) return on_republish(now, reply);
    if (subscribed_) return on_publish(now, reply);
    if (reply.status.bad()) {
        fault_ = Loss{fmt::format("cannot subscribe: {}; try mode: poll", reply.status.name)};
        return;
    }
    subscribed_ = reply.subscribed;
    hear_by_ = now.steady + subscribed_->keep_alive + settings_.timeout;
}

void Subscription::on_items(Now now, const Reply& reply) {
    if (reply.status.bad()) return fail_creation(now, reply.status);
    const std::vector<uint32_t> handles = std::move(creation_->handles);
    creation_.reset();
    for (std::size_t i = 0; i < handles.size(); ++i) {
        const CreatedItem& created = reply.items[i];
        const std::size_t point = handles[i] % kHandleStep;
        Item* item = item_of(handles[i]);
        if (item == nullptr) {
            if (!created.status.bad()) unwanted_.push_back(created.id);
        } else if (created.status.bad()) {
            const bool full = created.status.name == "BadTooManyMonitoredItems";
            drop(now, point, created.status.name + (full ? "; try mode: poll" : ""));
        } else {
            item->stage = Stage::Monitored;
            item->id = created.id;
            item->sample = std::max(created.sample, settings_.points[point].sample);
            item->queues = created.queue > 1;
            item->alone = false;
            item->outage = false;
            item->differs_since = kNever;
            // The first notification can take a whole publishing interval.
            if (!item->notified) sink_.offer(point, *item->last, false);
        }
    }
}

void Subscription::fail_creation(Now now, const StatusCode& status) {
    const std::vector<uint32_t> handles = std::move(creation_->handles);
    creation_.reset();
    const bool too_large = (status.too_large() || status.answer_too_large()) && handles.size() > 1;
    if (too_large) services_.limit().lower(handles.size() / 2);
    for (const uint32_t handle : handles) {
        Item* item = item_of(handle);
        if (item == nullptr) continue;
        if (status.busy() && !too_large) {
            item->stage = Stage::Absent;  // until its next read
            sink_.offer(handle % kHandleStep, *item->last, true);
            continue;
        }
        item->alone = !too_large;
        if (handles.size() == 1)
            return drop(now, handle % kHandleStep, "cannot monitor: " + status.name);
        item->stage = Stage::Wanted;
        any_wanted_ = true;
    }
}

void Subscription::on_publish(Now now, Reply& reply) {
    if (reply.status.name == "BadTimeout") return;  // of the request alone
    if (reply.status.bad()) {
        const bool by_value = reply.undecodable || reply.status.answer_too_large();
        fault_ = Loss{"the subscription has failed: " + reply.status.name, by_value};
        return;
    }
    unacknowledged_.clear();
    catching_up_ = false;
    hear_by_ = now.steady + subscribed_->keep_alive + settings_.timeout;
    if (!reply.notification.keep_alive && reply.notification.sequence == expected())
        republished_ = 0;
    take(now, std::move(reply.notification));
}

void Subscription::on_republish(Now now, Reply& reply) {
    constexpr std::size_t kRepublishedMax = 1000;
    const bool found = !reply.status.bad() && !reply.notification.keep_alive &&
                       reply.notification.sequence == expected() &&
                       unacknowledged_.size() < kRepublishedMax;
    if (!found && (ahead_ || reply.undecodable || reply.status.name == "BadSubscriptionIdInvalid"))
        fault_ = Loss{kNotificationLost, true};
    hear_by_ = kNever;
    suspensions_ = 0;
    republishing_ = found && !ahead_;
    if (!found) return;
    ++republished_;
    take(now, std::move(reply.notification));
    if (std::optional<Notification> next = std::exchange(ahead_, {})) take(now, std::move(*next));
}

void Subscription::take(Now now, Notification notification) {
    if (notification.ended) {
        fault_ = Loss{"the server has ended the subscription: " + notification.ended->name};
        return;
    }
    const int64_t lead = sequence_ ? static_cast<int32_t>(notification.sequence - expected()) : 0;
    if (lead > 0) {
        ahead_ = std::move(notification);
        republishing_ = true;
        return;
    }
    if (notification.keep_alive) return;
    if (-lead > republished_) fault_ = Loss{kNotificationLost, true};
    unacknowledged_.push_back(notification.sequence);
    if (lead < 0) return;
    sequence_ = notification.sequence;
    for (Change& change : notification.changes) {
        Item* item = item_of(change.handle);
        if (item == nullptr) continue;
        const std::size_t point = change.handle % kHandleStep;
        if (is_gone(change.data.status)) {
            drop(now, point, change.data.status.name);
            continue;
        }
        // Some servers report this until their first sample; the value that was read holds.
        if (!item->notified && change.data.status.name == "BadWaitingForInitialData") continue;
        const bool overflow = change.data.status.overflow() || item->gaps_left > 0;
        if (item->gaps_left > 0 && !catching_up_) --item->gaps_left;
        gateway::Sample sample = sample_of(std::move(change.data), now.wall);
        // Nothing has watched the point between its read and the first sample.
        const bool unwatched = !item->notified && !same_value(*item->last, sample);
        item->notified = true;
        item->outage = false;
        item->differs_since = kNever;
        item->last = std::move(sample);
        sink_.offer(point, *item->last, overflow || unwatched);
    }
}

uint32_t Subscription::expected() const {
    return std::max(sequence_.value_or(0) + 1, 1U);  // 0 is skipped
}

void Subscription::on_read(Now now, std::size_t point, const NodeId& node, DataValue data) {
    if (is_gone(data.status)) return drop(now, point, std::move(data.status.name));
    Item& item = items_[point];
    gateway::Sample sample = sample_of(std::move(data), now.wall);
    if (item.stage == Stage::Absent || item.stage == Stage::Wanted) {
        item.stage = Stage::Wanted;
        item.node = node;
        item.last = std::move(sample);
        any_wanted_ = true;
    } else if (item.stage == Stage::Creating || same_value(*item.last, sample)) {
        item.differs_since = kNever;
        if (item.stage == Stage::Creating) return;
        // It is published if a repeat is due, or if an outage has made the point bad.
        (item.last->received ? *item.last->received : item.last->time) = now.wall;
        item.outage = false;
        sink_.offer(point, *item.last, false);
    } else {
        item.differs_since = std::min(item.differs_since, now.steady);
        // A point must not stay bad until its next sample, which can be hours away.
        const Milliseconds delay_max = (item.outage ? Milliseconds(0) : item.sample) +
                                       subscribed_->keep_alive + settings_.timeout;
        if (catching_up_ || now.steady - item.differs_since < delay_max) return;
        // The point is healthy: its item has died, or always samples it in the same phase.
        unwanted_.push_back(item.id);
        sink_.offer(point, sample, true);
        item.stage = Stage::Wanted;
        item.last = std::move(sample);
        any_wanted_ = true;
    }
}

void Subscription::drop(Now now, std::size_t point, std::string cause) {
    Item& item = items_[point];
    if (item.stage == Stage::Monitored) unwanted_.push_back(item.id);
    item.stage = Stage::Absent;
    sink_.offer(point, bad_sample(std::move(cause), now.wall), false);
}

Subscription::Item* Subscription::item_of(uint32_t handle) {
    const std::size_t point = handle % kHandleStep;
    if (point >= items_.size()) return nullptr;
    Item& item = items_[point];
    const bool exists = item.stage == Stage::Creating || item.stage == Stage::Monitored;
    return exists && item.handle == handle ? &item : nullptr;
}

}  // namespace quorate::broker::connector::opcua
