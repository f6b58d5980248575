#include "cluster/exchange/link_payloads.h"

#include <utility>

namespace quorate::cluster {

std::vector<PayloadNumber> SentPayloads::name(std::span<const SharedBytes> payloads, Time now,
                                              const std::function<void(std::string&&)>& post) {
    // Payloads are forgotten only between parcels, as the receiver needs all of a parcel's at once.
    while (bytes_ > bytes_max_ && sent_.size() > 1)
        forget_oldest();
    std::vector<PayloadNumber> numbers;
    for (const SharedBytes& payload : payloads) {
        const auto [known, added] = numbers_.emplace(payload.view().data(), oldest_ + sent_.size());
        numbers.emplace_back(known->second);
        if (!added) continue;
        sent_.push_back({payload, now});
        bytes_ += payload.size();
        std::string item;
        RecordWriter out(item);
        out.u8(kPayloadItem);
        out.id(self_);
        out.u64(known->second);
        out.u64(oldest_);
        out.raw(payload.text());
        post(std::move(item));
    }
    return numbers;
}

void SentPayloads::forget_oldest() {
    numbers_.erase(sent_.front().payload.view().data());
    bytes_ -= sent_.front().payload.size();
    sent_.pop_front();
    ++oldest_;
}

void SentPayloads::forget_until(Time time) {
    while (!sent_.empty() && sent_.front().at <= time)
        forget_oldest();
}

bool ReceivedPayloads::add(Incarnation from, std::string_view item) {
    RecordReader in(item);
    const uint8_t kind = in.u8();
    const auto port = in.id<PortId>();
    const uint64_t number = in.u64();
    const uint64_t oldest = in.u64();
    if (kind != kPayloadItem || in.rest().empty() || oldest == 0 || oldest > number) return false;
    const std::lock_guard lock(mutex_);
    Sender& sender = senders_[{from, port}];
    std::map<uint64_t, SharedBytes>& held = sender.payloads;
    while (!held.empty() && (held.begin()->first < oldest || sender.bytes > kBytesMax)) {
        sender.bytes -= held.begin()->second.size();
        held.erase(held.begin());
    }
    if (held.emplace(number, pool_.share(in.rest())).second) sender.bytes += in.rest().size();
    sender.used = true;
    pool_.tidy();
    any_.store(true, std::memory_order_relaxed);
    return true;
}

bool ReceivedPayloads::resolve(const PortRef& from, std::span<const PayloadNumber> numbers,
                               std::span<SharedBytes> payloads) {
    const std::lock_guard lock(mutex_);
    const auto sender = senders_.find(from);
    if (sender == senders_.end()) return false;
    sender->second.used = true;
    for (std::size_t at = 0; at < numbers.size(); ++at) {
        const auto found = sender->second.payloads.find(numbers[at].value());
        if (found == sender->second.payloads.end()) return false;
        payloads[at] = found->second;
    }
    return true;
}

void ReceivedPayloads::expire(Time now) {
    // Every thread calls this after each iteration, and none of them should wait for a link thread.
    const std::unique_lock lock(mutex_, std::try_to_lock);
    if (!lock.owns_lock() || now < next_look_) return;
    next_look_ = now + std::chrono::seconds(1);
    for (auto& [port, sender] : senders_) {
        if (std::exchange(sender.used, false)) sender.used_at = now;
    }
    std::erase_if(senders_, [now](const auto& each) { return now - each.second.used_at > kKeep; });
    pool_.sweep();
    any_.store(pool_.bytes() > 0, std::memory_order_relaxed);
}

}  // namespace quorate::cluster
