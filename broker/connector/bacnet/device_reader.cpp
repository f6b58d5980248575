#include "broker/connector/bacnet/device_reader.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace quorate::broker::connector::bacnet {
namespace {

// A fault that has split batches, or has hidden ReadPropertyMultiple, may have passed by then.
constexpr Milliseconds kRegroupPeriod = std::chrono::minutes(10);
// What every MS/TP segment on the way can carry.
constexpr std::size_t kRoutedApduBytes = 480;
// Of an answer: its header and the device's identifier.
constexpr std::size_t kAnswerStartBytes = 19;

// In an answer, with its flags. That of a string or a list is a guess.
std::size_t answer_bytes(const Reference& reference) {
    const std::optional<DataType> type = type_of(reference);
    if (!type || type == DataType::CharacterString) return 64;
    return type == DataType::Double ? 29 : 25;
}

}  // namespace

DeviceReader::DeviceReader(const Site& site, std::size_t device, Backoff backoff,
                           ReadObserver& observer)
    : site_(site), device_(device), backoff_(backoff), observer_(observer) {}

bool DeviceReader::has_flags(std::size_t point) const {
    return site_.points[point].reference.property == Property::PresentValue;
}

bool DeviceReader::is_ours(const Encoded& identifier) const {
    const std::optional<uint32_t> instance = decode_instance(identifier);
    return instance && (instance == device().instance || device().instance == kAnyInstance);
}

Milliseconds DeviceReader::due_of(const Batch& batch, Milliseconds doubt_at) const {
    return batch.silent ? std::max({batch.due, doubt_at, doubt_at_}) : batch.due;
}

Milliseconds DeviceReader::due(Milliseconds doubt_at) const {
    if (down_) return std::max(retry_at_, doubt_at);
    if (stage_ != Stage::Poll) return Milliseconds(0);
    Milliseconds first = gateway::kNever;
    for (const Batch& batch : batches_)
        first = std::min(first, due_of(batch, doubt_at));
    return first;
}

bool DeviceReader::doubts(Milliseconds now, Milliseconds doubt_at) const {
    return down_ || (answers() && std::ranges::any_of(batches_, [&](const Batch& batch) {
                         return batch.silent && now >= due_of(batch, doubt_at);
                     }));
}

std::vector<std::size_t> DeviceReader::asked_points() const {
    return asked_ == Stage::Poll ? batches_[asked_batch_].points : std::vector<std::size_t>();
}

uint32_t DeviceReader::retries_of(const Batch& batch) const {
    return batch.plain ? site_.retries : std::min(site_.retries, 1U);
}

// ReadProperty does not show who answers, so each round of the points begins with a check. Writes
// shift the times of points, so a point that came due well after the last check begins one too.
bool DeviceReader::needs_check(const Batch& batch) const {
    constexpr Milliseconds kRoundSpread{1000};
    return batch.plain &&
           (plain_reads_ >= device().points.size() || batch.due > last_check_ + kRoundSpread);
}

Call DeviceReader::next(Milliseconds now, Milliseconds doubt_at, bool check) {
    if (stage_ == Stage::Poll && now >= regroup_at_ && !check) stage_ = Stage::Measure;
    asked_ = stage_;
    if (stage_ == Stage::Poll) {
        const auto first = std::ranges::min_element(batches_, {}, [&](const Batch& batch) {
            // A silent one goes first, or other devices would take each of its rare chances.
            return std::tuple(now < due_of(batch, doubt_at), !batch.silent, batch.due);
        });
        asked_batch_ = static_cast<std::size_t>(first - batches_.begin());
        if ((check && (polled_ || now < due_of(*first, doubt_at))) || needs_check(*first))
            asked_ = Stage::Identify;
    }
    const Reference identifier = device().identifier();
    switch (asked_) {
        case Stage::Identify:
            return {{Service::ReadProperty, {identifier}}, true, down_};
        case Stage::Inquire:
            return {{Service::ReadProperty, {{{}, Property::ObjectIdentifier}}}, false, down_};
        case Stage::Measure:
            return {{Service::ReadPropertyMultiple,
                     {identifier, {identifier.object, Property::MaxApduLengthAccepted}}},
                    !up_};
        case Stage::Poll:
            break;
    }
    return call_for(batches_[asked_batch_]);
}

Call DeviceReader::call_for(const Batch& batch) const {
    if (batch.plain) {
        Reference reference = site_.points[batch.points[0]].reference;
        if (batch.partial) reference.property = Property::StatusFlags;
        return {{Service::ReadProperty, {reference}}, false, batch.silent};
    }
    Request request{Service::ReadPropertyMultiple, {device().identifier()}};
    for (const std::size_t point : batch.points) {
        const Reference& reference = site_.points[point].reference;
        request.references.push_back(reference);
        if (has_flags(point))
            request.references.push_back({reference.object, Property::StatusFlags});
    }
    Call call{std::move(request)};
    // A half: the search for a silent object must not hold up the others for a timeout a step.
    call.hasty = batch.misses > retries_of(batch);
    return call;
}

void DeviceReader::on_reply(Now now, const Reply& reply) {
    checked_at_.reset();
    if (asked_ == Stage::Identify) return on_identified(now, reply);
    if (asked_ == Stage::Inquire) {
        const std::optional<uint32_t> other = decode_instance(reply.only_value());
        const uint32_t ours = device().instance;
        return go_down(now, other && other != ours
                                ? fmt::format("the address has device {}, not {}", *other, ours)
                                : fmt::format("the address has no device {}", ours));
    }
    if (!reply.answered()) {
        recovering_ = false;
        stage_ = Stage::Identify;
        misses_ = 1;
    }
    if (asked_ == Stage::Measure) return on_measured(now, reply);
    polled_ = true;
    const bool plain = batches_[asked_batch_].plain;
    if (plain && reply.answered() && reply.kind != Reply::Kind::Malformed)
        return on_plain_read(now, reply);
    if (reply.ok()) return on_batch_read(now, reply);
    on_batch_failed(now, reply);
}

void DeviceReader::on_identified(Now now, const Reply& reply) {
    if (reply.ok() ? !is_ours(reply.values[0]) : reply.lacks_object()) {
        stage_ = Stage::Inquire;
        return;
    }
    if (!reply.ok()) {
        stage_ = Stage::Identify;
        if (down_ || ++misses_ > std::max(site_.retries, 1U))
            go_down(now,
                    reply.answered() ? "cannot check the instance: " + reply.cause : reply.cause);
        return;
    }
    stage_ = measured_ ? Stage::Poll : Stage::Measure;
    on_checked(now);
}

void DeviceReader::on_checked(Now now) {
    checked_at_ = now.steady;
    last_check_ = now.steady;
    misses_ = 0;
    plain_reads_ = 0;
    down_ = false;
    backoff_.reset();
    if (!std::exchange(up_, true)) observer_.on_device(now, device_, {});
}

void DeviceReader::go_down(Now now, const std::string& cause) {
    stage_ = Stage::Identify;
    up_ = false;
    recovering_ = false;
    down_ = true;
    measured_ = false;
    measure_misses_ = 0;
    retry_at_ = now.steady + backoff_.next();
    for (Batch& batch : batches_) {
        batch.due = now.steady;
        batch.partial.reset();
    }
    const std::string named = fmt::format("{}: {}", device().address_text(), cause);
    observer_.on_device(now, device_, named);
    for (const std::size_t point : device().points)
        observer_.on_sample(now, point, {Error{ErrorCode::Unavailable, named}, now.wall});
}

void DeviceReader::on_measured(Now now, const Reply& reply) {
    if ((!reply.answered() || reply.kind == Reply::Kind::Malformed) && ++measure_misses_ < 2)
        return;
    std::size_t bytes = 0;
    if (reply.ok() && is_ours(reply.values[0])) {
        on_checked(now);
        bytes = std::clamp<std::size_t>(
            decode_number(reply.values[1], DataType::Unsigned).value_or(kRoutedApduBytes),
            kApduBytesMin, device().route.network != 0 ? kRoutedApduBytes : kApduBytesMax);
    }
    measured_ = true;
    measure_misses_ = 0;
    // Another device may have answered.
    stage_ = checked_at_ ? Stage::Poll : Stage::Identify;
    // Batches outlast an outage, or an object that hangs the device would never be singled out.
    if (std::exchange(apdu_bytes_, bytes) != bytes || now.steady >= regroup_at_)
        regroup(now.steady);
}

void DeviceReader::regroup(Milliseconds now) {
    regroup_at_ = now + kRegroupPeriod;
    std::erase_if(batches_, [](const Batch& batch) { return !batch.failing; });
    std::vector<std::size_t> apart;
    apart.reserve(batches_.size());
    for (const Batch& batch : batches_)
        apart.push_back(batch.points[0]);
    std::size_t bytes = apdu_bytes_;
    for (const std::size_t point : device().points) {
        if (std::ranges::find(apart, point) != apart.end()) continue;
        const std::size_t more = answer_bytes(site_.points[point].reference);
        if (bytes + more > apdu_bytes_) {
            Batch& batch = batches_.emplace_back(Batch{{}, now, apdu_bytes_ == 0});
            // Nothing shows yet that it can be answered, so its first miss halves it.
            if (!batch.plain) batch.misses = retries_of(batch);
            bytes = kAnswerStartBytes;
        }
        batches_.back().points.push_back(point);
        bytes += more;
    }
}

void DeviceReader::on_batch_read(Now now, const Reply& reply) {
    if (!is_ours(reply.values[0])) {
        stage_ = Stage::Identify;
        return on_batch_failed(now, reply);
    }
    on_checked(now);
    Batch& batch = batches_[asked_batch_];
    std::size_t at = 1;
    for (const std::size_t point : batch.points) {
        Sample sample{decode_value(site_.points[point].reference, reply.values[at++]), now.wall};
        if (has_flags(point)) apply_status_flags(reply.values[at++], sample);
        observer_.on_sample(now, point, std::move(sample));
    }
    finish(now.steady, batch);
}

void DeviceReader::on_plain_read(Now now, const Reply& reply) {
    Batch& batch = batches_[asked_batch_];
    const std::size_t point = batch.points[0];
    const Encoded encoded = reply.only_value();
    if (batch.partial) {
        apply_status_flags(encoded, *batch.partial);
        batch.flagless = !encoded.ok() && encoded.error().code == ErrorCode::NotFound;
    } else {
        batch.partial = Sample{decode_value(site_.points[point].reference, encoded), now.wall};
        batch.failing = !encoded.ok();
        // A write between a value and its flags would discard the value, perhaps every time.
        polled_ = !batch.partial->value.ok() || !has_flags(point) || batch.flagless;
        // Its flags must not wait behind all dead devices of the network.
        if (batch.silent) recovering_ = true;
        if (!polled_) return;
    }
    observer_.on_sample(now, point, std::move(*batch.partial));
    if (std::exchange(batch.silent, false)) recovering_ = true;
    ++plain_reads_;
    finish(now.steady, batch);
}

void DeviceReader::finish(Milliseconds now, Batch& batch) {
    batch.misses = 0;
    batch.partial.reset();
    batch.due = std::max(batch.due + site_.every, now);
}

void DeviceReader::on_batch_failed(Now now, const Reply& reply) {
    Batch& batch = batches_[asked_batch_];
    const bool may_pass = !reply.answered() || reply.kind == Reply::Kind::Malformed;
    batch.due = now.steady;
    batch.partial.reset();
    if (may_pass && !batch.silent && ++batch.misses <= retries_of(batch)) return;
    if (batch.plain) {
        const std::size_t point = batch.points[0];
        const std::string cause =
            fmt::format("{}: {}", object_text(site_.points[point].reference.object), reply.cause);
        observer_.on_sample(now, point, {Error{ErrorCode::Unavailable, cause}, now.wall});
        batch.failing = true;
        batch.silent = !reply.answered();
        if (batch.silent) doubt_at_ = now.steady + 4 * site_.timeout;
        return finish(now.steady, batch);
    }
    if (batch.points.size() == 1) {
        batch.plain = true;
        batch.misses = 0;
        return;
    }
    // The halves keep the misses, so each has one try.
    Batch second = batch;
    const auto half = static_cast<std::ptrdiff_t>(batch.points.size() / 2);
    batch.points.erase(batch.points.begin() + half, batch.points.end());
    second.points.erase(second.points.begin(), second.points.begin() + half);
    batches_.push_back(std::move(second));
}

void DeviceReader::on_write_ended(Milliseconds now, std::size_t point, const Reply& reply) {
    checked_at_.reset();
    polled_ = false;
    if (!reply.answered()) stage_ = Stage::Identify;
    for (Batch& batch : batches_) {
        if (std::ranges::find(batch.points, point) == batch.points.end()) continue;
        batch.due = std::min(batch.due, now);
        batch.partial.reset();
    }
}

}  // namespace quorate::broker::connector::bacnet
