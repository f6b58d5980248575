#include "cluster/exchange/parcel_meter.h"

#include <optional>
#include <type_traits>
#include <variant>

#include "cluster/exchange/parcel_sections.h"

namespace quorate::cluster {
namespace {

// In memory no item is smaller than encoded, but for what it points to.
template <typename Item>
std::size_t bytes_of(const Item& /*item*/) {
    return sizeof(Item);
}

std::size_t listed(const std::optional<OutboxSource>& source) {
    return source ? source->unfinished.size() * sizeof(OutboxNumber) : 0;
}

std::size_t bytes_of(const OwedReplay& replay) {
    return sizeof(replay) + replay.filter.size() + replay.from.after.size();
}

std::size_t bytes_of(const AttachResult& result) {
    std::size_t sum = sizeof(result);
    for (const HeldSubscription& held : result.subscriptions)
        sum += sizeof(held) + held.filter.size();
    for (const OwedReplay& replay : result.replays)
        sum += bytes_of(replay);
    return sum;
}

std::size_t bytes_of(const SubscribeResult& result) {
    return sizeof(result) + result.filters.size() * sizeof(RequestedSubscription);
}

std::size_t bytes_of(const UnsubscribeResult& result) {
    return sizeof(result) + result.codes.size();
}

std::size_t bytes_of(const ReplayResult& result) {
    std::size_t sum = sizeof(result);
    if (result.left) sum += result.left->after.size();
    if (result.then) sum += bytes_of(*result.then);
    return sum;
}

std::size_t bytes_of(const GroupAnswer& answer) {
    constexpr std::size_t kHead = 48;
    return kHead +
           std::visit([](const auto& result) { return bytes_of(result); }, answer.answer.result);
}

std::size_t bytes_of(const GroupPublish& publish) {
    return sizeof(publish) + publish.group.group.size() + publish.message.size() +
           listed(publish.source);
}

std::size_t bytes_of(const SharedPresence& presence) {
    return sizeof(presence) + presence.group.size() + presence.member.group.size();
}

std::size_t bytes_of(const RetainedQuery& query) {
    std::size_t sum = sizeof(query) + query.filter.size() + query.at.after.size();
    if (query.durable) sum += query.durable->filter.size() + query.durable->from.after.size();
    return sum;
}

std::size_t bytes_of(const RetainedPage& page) {
    std::size_t sum = sizeof(page);
    if (page.next) sum += page.next->after.size();
    if (page.then) sum += bytes_of(*page.then);
    for (const SharedBytes& flat : page.messages)
        sum += sizeof(flat) + flat.size();
    return sum;
}

std::size_t bytes_of(const SurveyQuestion& question) {
    return sizeof(question) + question.filters.size();
}

std::size_t bytes_of(const SurveyAnswer& answer) {
    std::size_t sum = sizeof(answer) + answer.followed.size() * sizeof(ShardTerm);
    for (const ShardFinding& found : answer.led)
        sum += sizeof(found) + (found.voters.size() + found.outgoing.size()) * sizeof(ReplicaId);
    return sum;
}

std::size_t bytes_of(const HandOver& entry) {
    return sizeof(entry) + entry.group.size() + entry.message.size() +
           entry.source.unfinished.size() * sizeof(OutboxNumber);
}

std::size_t bytes_of(const SharedDelivery& delivery) {
    return sizeof(delivery) + delivery.message.size() + listed(delivery.source);
}

std::size_t bytes_of(const StreamParcel& stream) {
    std::size_t sum = sizeof(stream);
    for (const StreamItem& item : stream.items)
        sum += sizeof(item) + item.message.size();
    return sum;
}

std::size_t bytes_of(const NodeCopy& each) {
    return sizeof(each) + each.copy.message.size() + listed(each.copy.source);
}

std::size_t bytes_of(const Receipt& receipt) {
    return sizeof(receipt) + receipt.topic.size();
}

std::size_t bytes_of(const OutboxReport& report) {
    return sizeof(report) + report.topics.size() * sizeof(uint64_t);
}

std::size_t bytes_of(const HistoryRequest& request) {
    return sizeof(request) + request.query.client_id.size() + request.query.filter.size();
}

std::size_t bytes_of(const HistoryReply& reply) {
    return sizeof(reply) + reply.page.messages.size() * sizeof(HistoryMessage) +
           reply.message_bytes();
}

}  // namespace

template <typename Parcel>
std::size_t ParcelMeter::add(const Parcel& parcel) {
    constexpr Parcel* kKind = nullptr;
    std::size_t batches = 0;
    std::size_t at = 0;
    for_each_section(kKind, parcel, [&](const auto& section) {
        std::size_t& seen = seen_[at++];
        if constexpr (Counted<std::remove_cvref_t<decltype(section)>>) {
            batches += section.bytes.size();
        } else {
            for (; seen < section.size(); ++seen)
                items_ += bytes_of(section[seen]);
        }
    });
    return batches + items_;
}

std::size_t ParcelMeter::measure(const WorkerParcel& parcel) {
    return add(parcel);
}

std::size_t ParcelMeter::measure(const LoopParcel& parcel) {
    return add(parcel);
}

}  // namespace quorate::cluster
