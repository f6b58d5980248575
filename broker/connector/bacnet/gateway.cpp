#include "broker/connector/bacnet/gateway.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace quorate::broker::connector::bacnet {
namespace {

// Of the check of a device's instance.
constexpr Milliseconds kCheckAgeAtClaim{1000};
constexpr Milliseconds kCheckAgeAtWrite{3000};
constexpr Milliseconds kDoubtPeriod{1000};

}  // namespace

Gateway::Gateway(const gateway::BrokerParts& parts, const Site& site, Link& link, uint64_t seed)
    : site_(site),
      reporter_(parts.reporter),
      attachment_(parts, site.table, *this),
      client_(site, link),
      poller_(site, client_, *this, Backoff(parts.settings.retry, seed)),
      first_fence_(attachment_.fence().request()),
      last_reads_(site.points.size()),
      causes_(site.devices.size()) {}

void Gateway::on_event(Now now, SessionEvent event) {
    attachment_.on_event(now, std::move(event));
}

void Gateway::on_datagram(Now now, const Datagram& datagram) {
    if (const auto completion = client_.on_datagram(now.steady, datagram))
        on_completion(now, *completion);
}

Milliseconds Gateway::step(Now now) {
    now_ = now.steady;
    if (!attachment_.fence().passed(first_fence_)) return attachment_.tick(now);
    for (const Completion& completion : client_.expire(now_))
        on_completion(now, completion);
    gateway::Writer& writer = attachment_.writer();
    while (const auto write = writer.release(now))
        start_write(*write);
    while (writer.claim(now, true)) {
    }
    doubt_old_samples();
    const Milliseconds poll_at = poller_.poll(now_, demand());
    const Milliseconds next = std::min({poll_at, doubt_at_, client_.expires_at()});
    return std::min(attachment_.tick(now), next - now_);
}

std::set<std::size_t> Gateway::held_networks() const {
    std::set<std::size_t> out;
    for (std::size_t device = 0; device < site_.devices.size(); ++device) {
        if (attachment_.writer().reserved(device) && !writes_.contains(device))
            out.insert(client_.network_of(device));
    }
    return out;
}

Poller::Demand Gateway::demand() const {
    const gateway::Writer& writer = attachment_.writer();
    Poller::Demand out;
    for (const std::size_t device : writer.devices()) {
        if (answers(device) && !poller_.reader(device).checked(now_, kCheckAgeAtClaim))
            out.checks.insert(device);
    }
    const bool has_room = attachment_.has_room();
    const std::set<std::size_t> held = held_networks();
    for (std::size_t device = 0; device < site_.devices.size(); ++device) {
        if (held.contains(client_.network_of(device)) ||
            (!has_room && !out.checks.contains(device)))
            out.spared.insert(device);
    }
    return out;
}

Status Gateway::check(std::size_t point, const PointValue& value) const {
    const Point& target = site_.points[point];
    const Encoded encoded = encode_value(target.reference, *target.write, value);
    return encoded.ok() ? Status() : encoded.error();
}

bool Gateway::answers(std::size_t device) const {
    return poller_.reader(device).answers();
}

bool Gateway::down(std::size_t device) const {
    return poller_.reader(device).down();
}

bool Gateway::ready(std::size_t point) const {
    const std::size_t device = site_.table.points[point].device;
    return now_ >= client_.turn_at(device) &&
           poller_.reader(device).checked(now_, kCheckAgeAtClaim) &&
           !held_networks().contains(client_.network_of(device));
}

std::string Gateway::name_of(std::size_t device) const {
    return "device " + site_.devices[device].name;
}

void Gateway::start_write(const gateway::Writer::Write& write) {
    const Point& point = site_.points[write.point];
    const std::size_t device = site_.table.points[write.point].device;
    const Encoded encoded = encode_value(point.reference, *point.write, write.value);
    Call call{{Service::WriteProperty, {point.reference}, *encoded, point.write->priority}};
    call.send_by = write.start_by;
    if (!poller_.reader(device).checked(now_, kCheckAgeAtWrite) ||
        !client_.start(now_, device, std::move(call)))
        return attachment_.writer().on_unsent(write.serial);
    const Result<PointValue> sent = decode_value(point.reference, encoded);
    writes_[device] = {write.serial, write.point, sent.ok() ? *sent : write.value};
}

void Gateway::on_completion(Now now, const Completion& completion) {
    using gateway::Outcome;
    const Reply& reply = completion.reply;
    DeviceReader& reader = poller_.reader(completion.device);
    const auto open = writes_.extract(completion.device);
    if (!open) return reader.on_reply(now, reply);
    const OpenWrite& write = open.mapped();
    reader.on_write_ended(now.steady, write.point, reply);
    gateway::Writer& writer = attachment_.writer();
    if (reply.ok()) return writer.on_written(now, write.serial, write.value);
    if (reply.kind == Reply::Kind::Unsent) return writer.on_unsent(write.serial);
    writer.on_not_written(now, write.serial,
                          reply.left_unchanged() ? Outcome::Failed : Outcome::Unknown, reply.cause);
}

void Gateway::on_sample(Now now, std::size_t point, Sample sample) {
    const gateway::PointInfo& info = site_.table.points[point];
    std::optional<LastRead>& last = last_reads_[point];
    // A value from ReadProperty has waited for its flags.
    const Milliseconds at = now.steady - std::max(now.wall - sample.time, Milliseconds(0));
    const Milliseconds late = site_.every + std::max(site_.every, Milliseconds(1000));
    if (last && (last->doubted || at - last->at > late)) attachment_.readings().restart(point);
    if (sample.value.ok()) {
        last = LastRead{std::move(sample), at};
        attachment_.readings().on_polled(at, point);
        doubt_if_old(now.steady, *last);
        attachment_.readings().offer(point, last->sample);
        return;
    }
    last.reset();
    if (attachment_.readings().offer(point, sample) && !down(info.device)) {
        reporter_.warn(
            fmt::format("cannot read the point {}: {}", info.path, sample.value.error().message));
    }
}

// A point can wait long for its turn: on a crowded network, or while the broker is slow.
void Gateway::doubt_if_old(Milliseconds now, LastRead& last) const {
    const Milliseconds limit = 2 * site_.every + (site_.retries + 2) * site_.timeout + kDoubtPeriod;
    last.doubted = now - last.at > limit;
    if (last.doubted) last.sample.uncertain = "the next read is overdue";
}

void Gateway::doubt_old_samples() {
    if (now_ < doubt_at_) return;
    doubt_at_ = now_ + kDoubtPeriod;
    for (std::size_t point = 0; point < last_reads_.size(); ++point) {
        std::optional<LastRead>& last = last_reads_[point];
        if (!last || last->doubted) continue;
        doubt_if_old(now_, *last);
        if (last->doubted) attachment_.readings().offer(point, last->sample);
    }
}

void Gateway::on_device(Now now, std::size_t device, const std::string& cause) {
    const gateway::PointTable& table = site_.table;
    const bool changed = std::exchange(causes_[device], cause) != cause;
    attachment_.set_status(now, fmt::format("{}/{}/status", table.to, site_.devices[device].name),
                           cause);
    if (cause.empty()) {
        attachment_.set_status(now, table.status_topic(), {});
        if (!std::exchange(running_, true)) reporter_.connected();
        return;
    }
    const std::string named = fmt::format("{} at {}", name_of(device), cause);
    if (std::ranges::none_of(causes_, [](const std::string& each) { return each.empty(); })) {
        running_ = false;
        attachment_.set_status(now, table.status_topic(), named);
        reporter_.failed(named);
    } else if (changed) {
        reporter_.warn(named);
    }
}

}  // namespace quorate::broker::connector::bacnet
