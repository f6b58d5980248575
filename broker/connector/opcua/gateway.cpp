#include "broker/connector/opcua/gateway.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace quorate::broker::connector::opcua {
namespace {

// One notification can hold the full queues of all points.
constexpr std::size_t kUnansweredReadingsMax = 32'768;
// A session that lasts so long resets the back-off.
constexpr Milliseconds kStableSession{10'000};
constexpr Milliseconds kUsefulChannel{1000};
// Enough to find a point whose value ends the session.
constexpr uint32_t kQuickReconnectsMax = 8;
constexpr uint32_t kFailedChannelsMax = 2;

ReadPlan::Timing timing_of(const ServerSettings& settings) {
    const Milliseconds pause = 3 * settings.verify_every;
    if (settings.polls) return {settings.every, settings.timeout, pause};
    Milliseconds period = settings.verify_every;
    // A read confirms each repeat, so the period divides that interval.
    if (settings.repeat > Milliseconds(0))
        period = settings.repeat / ((settings.repeat - Milliseconds(1)) / period + 1);
    return {period, settings.timeout, pause, period / 2};
}

}  // namespace

Gateway::Gateway(const ServerSettings& settings, const gateway::BrokerParts& parts, uint64_t seed)
    : settings_(settings),
      reporter_(parts.reporter),
      point_writer_(settings),
      attachment_(parts, settings.table(), point_writer_, kUnansweredReadingsMax),
      plan_(settings.points, timing_of(settings)),
      backoff_(parts.settings.retry, seed),
      confirm_by_(settings.points.size(), kNever),
      bad_(settings.points.size()) {}

Gateway::Step Gateway::step(Now now) {
    if (const std::optional<Loss> loss = fault()) {
        on_lost(now, *loss);
        return {Step::Kind::Disconnect};
    }
    // Before other requests, while `now` is fresh for the age of a command.
    Milliseconds next = point_writer_.step(now, attachment_.writer());
    Step::Kind kind = Step::Kind::Wait;
    if (phase_ == Phase::Open) {
        next = std::min(next, step_session(now));
        if (fault()) next = now.steady;
    } else if (phase_ == Phase::Waiting && now.steady >= connect_at_) {
        // A superseded holder must not take one of the server's few sessions.
        fence_ = attachment_.fence().request();
        phase_ = Phase::Fencing;
    } else if (phase_ == Phase::Fencing && attachment_.fence().passed(fence_)) {
        phase_ = Phase::Connecting;
        kind = Step::Kind::Connect;
    }
    if (phase_ == Phase::Waiting) next = std::min(next, connect_at_);
    expire_doubts(now);
    report_bad_points();
    next = std::min({next, first_confirm_by_, now.steady + attachment_.tick(now)});
    return {kind, std::max(next - now.steady, Milliseconds(0))};
}

Milliseconds Gateway::step_session(Now now) {
    if (!attachment_.fence().passed(fence_)) return kNever;
    Milliseconds next = heartbeat_->step(now.steady);
    if (!heartbeat_->passed()) return next;
    next = std::min(next, plan_.step(now.steady));
    take_findings(now);
    if (subscription_) subscription_->step(now);
    if (!online_ && (!subscription_ || subscription_->created())) {
        online_ = true;
        point_writer_.on_opened(*services_);
        reporter_.connected();
        attachment_.set_status(now, attachment_.table().status_topic(), {});
        next = now.steady;
    }
    return next;
}

std::optional<Loss> Gateway::fault() const {
    if (heartbeat_ && heartbeat_->fault())
        return Loss{*heartbeat_->fault(), false, heartbeat_->silent(), heartbeat_->silent()};
    // The outcome of a write is worth its time-out.
    if (!subscription_ || point_writer_.writing()) return std::nullopt;
    return subscription_->fault();
}

void Gateway::on_opened(Now now, Services& services, bool resumed) {
    if (const std::string cause = std::exchange(quiet_loss_, {}); !cause.empty()) {
        reporter_.warn(resumed ? "the channel has broken; the session goes on with a new one"
                               : "opening a new session: " + cause);
        for (std::size_t point = 0; !resumed && point < bad_.size(); ++point)
            attachment_.readings().restart(point);
    }
    for (std::size_t point = 0; resumed && subscription_ && point < bad_.size(); ++point) {
        if (subscription_->monitors(point)) confirm_by_[point] = kNever;
    }
    phase_ = Phase::Open;
    services_ = &services;
    opened_at_ = now.steady;
    fence_ = attachment_.fence().request();
    heartbeat_.emplace(settings_, services);
    if (!settings_.polls && !resumed)
        subscription_.emplace(settings_, services, static_cast<SampleSink&>(*this));
    plan_.on_opened(now.steady, services);
}

void Gateway::on_reply(Now now, Reply& reply) {
    point_writer_.on_reply(now, reply, attachment_.writer());
    heartbeat_->on_reply(reply);
    if (heartbeat_->fault()) return;  // later values may be stale, or those of other nodes
    plan_.on_reply(now.steady, reply);
    take_findings(now);
    if (subscription_) subscription_->on_reply(now, reply);
}

void Gateway::leave(Now now, const Loss& loss) {
    if (now.steady - opened_at_ >= kStableSession) {
        backoff_.reset();
        quick_reconnects_ = 0;
    }
    // Some servers close the connection at a request that is too large.
    const bool oversized = loss.of_channel && !loss.silent && !loss.garbled && subscription_ &&
                           subscription_->creating() > RequestLimit::kFewItems;
    if (oversized) services_->limit().lower(subscription_->creating() / 2);
    // A server may take a session up again and again, and answer none of its requests.
    failed_channels_ = heartbeat_->passed() ? 0 : failed_channels_ + 1;
    keeps_session_ = loss.of_channel && failed_channels_ < kFailedChannelsMax &&
                     (!subscription_ || subscription_->suspend(loss));
    if (!keeps_session_) {
        subscription_.reset();
        failed_channels_ = 0;
    }
    point_writer_.on_lost(now, loss.cause, attachment_.writer());
    plan_.on_lost(now.steady, loss, oversized);
    heartbeat_.reset();
    services_ = nullptr;
    online_ = false;
    take_findings(now);
}

void Gateway::on_lost(Now now, const Loss& loss) {
    // The renewal of a token can end every channel.
    const bool served = online_ && now.steady - opened_at_ >= kUsefulChannel;
    if (phase_ == Phase::Open) leave(now, loss);
    phase_ = Phase::Waiting;
    quiet_loss_.clear();
    const bool may_work = loss.garbled || (loss.of_channel && !loss.silent);
    if (may_work && ((served && keeps_session_) || quick_reconnects_++ < kQuickReconnectsMax)) {
        quiet_loss_ = loss.cause;
        connect_at_ = now.steady;
        for (std::size_t point = 0; point < settings_.points.size(); ++point)
            await_value(now.steady, point);
        return;
    }
    connect_at_ = now.steady + backoff_.next();
    if (subscription_) subscription_->on_outage();
    reporter_.failed(loss.cause);
    attachment_.set_status(now, attachment_.table().status_topic(), loss.cause);
    for (std::size_t point = 0; point < settings_.points.size(); ++point) {
        if (plan_.is_set_aside(point)) continue;
        confirm_by_[point] = kNever;
        bad_[point] = false;
        attachment_.readings().offer(point, bad_sample(loss.cause, now.wall));
    }
}

void Gateway::take_findings(Now now) {
    for (auto& [point, data] : plan_.take()) {
        if (!data) {
            if (!subscription_ || !subscription_->monitors(point)) doubt(now.steady, point);
        } else if (!subscription_) {
            if (settings_.polls && data->ok() && !(*data)->status.bad() && (*data)->value.ok())
                attachment_.readings().on_polled(now.steady, point);
            offer(point,
                  data->ok() ? sample_of(std::move(*data).value(), now.wall)
                             : bad_sample(data->error().message, now.wall),
                  false);
        } else if (data->ok()) {
            subscription_->on_read(now, point, plan_.node_of(point), std::move(*data).value());
        } else {
            subscription_->drop(now, point, data->error().message);
        }
    }
}

void Gateway::offer(std::size_t point, gateway::Sample sample, bool gap) {
    confirm_by_[point] = kNever;
    if (!sample.value.ok() && !bad_[point]) {
        bad_points_.push_back(
            fmt::format("{} ({})", settings_.points[point].name, sample.value.error().message));
    }
    bad_[point] = !sample.value.ok();
    if (gap) attachment_.readings().restart(point);
    attachment_.readings().offer(point, std::move(sample));
}

void Gateway::doubt(Milliseconds now, std::size_t point) {
    attachment_.readings().mark_gap(point);
    await_value(now, point);
}

void Gateway::await_value(Milliseconds now, std::size_t point) {
    if (bad_[point]) return;
    confirm_by_[point] = std::min(confirm_by_[point], now + 2 * settings_.timeout);
    first_confirm_by_ = std::min(first_confirm_by_, confirm_by_[point]);
}

void Gateway::expire_doubts(Now now) {
    if (now.steady < first_confirm_by_) return;
    for (std::size_t point = 0; point < confirm_by_.size(); ++point) {
        if (now.steady >= confirm_by_[point])
            offer(point, bad_sample("the value could not be read in time", now.wall), false);
    }
    first_confirm_by_ = *std::ranges::min_element(confirm_by_);
}

void Gateway::report_bad_points() {
    constexpr std::size_t kNamedMax = 5;
    if (bad_points_.empty()) return;
    if (const std::size_t count = bad_points_.size(); count > kNamedMax) {
        bad_points_.resize(kNamedMax);
        bad_points_.push_back(fmt::format("and {} more", count - kNamedMax));
    }
    reporter_.warn(fmt::format("cannot read {}", fmt::join(bad_points_, ", ")));
    bad_points_.clear();
}

}  // namespace quorate::broker::connector::opcua
