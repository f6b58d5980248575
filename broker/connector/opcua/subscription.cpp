#include "broker/connector/opcua/subscription.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/gateway/keys.h"
#include "broker/connector/opcua/values.h"

namespace quorate::broker::connector::opcua {
namespace {

constexpr Milliseconds kKeepAlive{1000};
constexpr Milliseconds kSubscriptionLifetime{30'000};
// A handle is the point plus a multiple of this, also after it has wrapped around.
constexpr uint32_t kHandleStep = 2048;
static_assert(gateway::kPointsMax <= kHandleStep);

// Servers give reads and notifications different causes for the same fault.
bool same_value(const gateway::Sample& a, const gateway::Sample& b) {
    if (!a.value.ok() || !b.value.ok()) return a.value.ok() == b.value.ok();
    return *a.value == *b.value && a.uncertain.empty() == b.uncertain.empty();
}

}  // namespace

Subscription::Subscription(const ServerSettings& settings, Services& services, SampleSink& sink)
    : settings_(settings),
      services_(services),
      sink_(sink),
      items_(settings.points.size()),
      together_max_(services.facts().items_max) {
    for (std::size_t point = 0; point < items_.size(); ++point)
        items_[point].handle = static_cast<uint32_t>(point);
}

Milliseconds Subscription::step(Now now) {
    if (fault_) return kNever;
    if (now.steady >= hear_by_) {
        fault_ = Loss{subscribed_ ? "the subscription has sent no keep-alive in time"
                                  : "cannot subscribe: no answer in time"};
        return kNever;
    }
    if (!subscribed_) {
        if (ticket_ == 0) create_subscription(now.steady);
        return hear_by_;
    }
    if (ticket_ == 0) {
        const bool acknowledges = !std::exchange(acknowledged_, true);
        ticket_ = services_.send(Publish{subscribed_->id, acknowledges ? sequence_ : std::nullopt});
    }
    while (!unwanted_.empty()) {
        const auto from = unwanted_.end() -
                          static_cast<std::ptrdiff_t>(std::min(unwanted_.size(), together_max_));
        services_.send(DeleteItems{subscribed_->id, {from, unwanted_.end()}});
        unwanted_.erase(from, unwanted_.end());
    }
    if (creation_ && now.steady >= creation_->answer_by) fail_creation(now, "no answer in time");
    if (!creation_ && any_wanted_) create_items(now.steady);
    return std::min(hear_by_, creation_ ? creation_->answer_by : kNever);
}

void Subscription::create_subscription(Milliseconds now) {
    const auto count = [this](Milliseconds time) {
        return static_cast<uint32_t>(std::max<int64_t>(time / settings_.every, 1));
    };
    ticket_ = services_.send(
        CreateSubscription{settings_.every, count(kKeepAlive),
                           std::max(count(kSubscriptionLifetime), 3 * count(kKeepAlive))});
    hear_by_ = now + settings_.timeout;
}

void Subscription::create_items(Milliseconds now) {
    CreateItems request{subscribed_->id, {}};
    Creation creation{0, now + settings_.timeout, {}};
    for (std::size_t point = 0; point < items_.size(); ++point) {
        Item& item = items_[point];
        if (item.stage != Stage::Wanted || (item.alone && !request.items.empty())) continue;
        item.stage = Stage::Creating;
        item.handle += kHandleStep;
        item.notified = false;
        const Point& wanted = settings_.points[point];
        request.items.push_back({item.node, item.handle, wanted.sample, wanted.queue});
        creation.handles.push_back(item.handle);
        if (item.alone || request.items.size() >= together_max_) break;
    }
    any_wanted_ = !request.items.empty();
    if (!any_wanted_) return;
    creation.ticket = services_.send(std::move(request));
    creation_ = std::move(creation);
}

void Subscription::on_reply(Now now, Reply& reply) {
    if (creation_ && reply.ticket == creation_->ticket) return on_items(now, reply);
    for (const CreatedItem& late : reply.items) {
        if (!late.status.bad()) unwanted_.push_back(late.id);
    }
    if (reply.ticket != ticket_) return;
    ticket_ = 0;
    if (subscribed_) return on_publish(now, reply);
    if (reply.status.bad()) {
        fault_ = Loss{fmt::format("cannot subscribe: {}; try mode: poll", reply.status.name)};
        return;
    }
    subscribed_ = reply.subscribed;
    hear_by_ = now.steady + subscribed_->keep_alive + settings_.timeout;
}

void Subscription::on_items(Now now, const Reply& reply) {
    if (reply.status.bad()) return fail_creation(now, reply.status.name);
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
            item->alone = false;
            item->differs_since = kNever;
            // The first notification can take a whole publishing interval.
            if (!item->notified) sink_.offer(point, *item->last, false);
        }
    }
}

void Subscription::fail_creation(Now now, const std::string& cause) {
    const std::vector<uint32_t> handles = std::move(creation_->handles);
    creation_.reset();
    const bool too_many = cause == "BadTooManyOperations" && handles.size() > 1;
    if (too_many) together_max_ = handles.size() / 2;
    for (const uint32_t handle : handles) {
        Item* item = item_of(handle);
        if (item == nullptr) continue;
        item->alone = !too_many;
        if (handles.size() == 1) return drop(now, handle % kHandleStep, "cannot monitor: " + cause);
        item->stage = Stage::Wanted;
        any_wanted_ = true;
    }
}

void Subscription::on_publish(Now now, Reply& reply) {
    if (reply.status.name == "BadTimeout") return;  // of the request alone
    if (reply.status.bad()) {
        const bool by_value = reply.undecodable || reply.status.name == "BadResponseTooLarge" ||
                              reply.status.name == "BadEncodingLimitsExceeded";
        fault_ = Loss{"the subscription has failed: " + reply.status.name, by_value};
        return;
    }
    Notification& notification = reply.notification;
    if (notification.ended) {
        fault_ = Loss{"the server has ended the subscription: " + notification.ended->name};
        return;
    }
    if (!in_sequence(notification)) {
        fault_ = Loss{"a notification of the subscription was lost", true};
        return;
    }
    hear_by_ = now.steady + subscribed_->keep_alive + settings_.timeout;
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
        const bool overflow = change.data.status.overflow();
        gateway::Sample sample = sample_of(std::move(change.data), now.wall);
        // Nothing has watched the point between its read and the first sample.
        const bool unwatched = !item->notified && !same_value(*item->last, sample);
        item->notified = true;
        item->differs_since = kNever;
        item->last = std::move(sample);
        sink_.offer(point, *item->last, overflow || unwatched);
    }
}

bool Subscription::in_sequence(const Notification& notification) {
    const uint32_t expected =
        sequence_ ? std::max(*sequence_ + 1, 1U) : notification.sequence;  // 0 is skipped
    if (notification.keep_alive) return static_cast<int32_t>(notification.sequence - expected) <= 0;
    sequence_ = notification.sequence;
    acknowledged_ = false;
    return notification.sequence == expected;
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
    } else {
        item.differs_since = std::min(item.differs_since, now.steady);
        const Milliseconds delay_max = item.sample + subscribed_->keep_alive + settings_.timeout;
        if (now.steady - item.differs_since < delay_max) return;
        drop(now, point, "the server does not report the changes of this point");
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
