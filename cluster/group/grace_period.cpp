#include "cluster/group/grace_period.h"

#include <algorithm>

#include "cluster/link/link.h"
#include "proto/base/bytes.h"

namespace quorate::cluster {

bool GracePeriod::extend(Time now, std::size_t bytes) {
    constexpr std::chrono::seconds kBase{1};
    constexpr std::size_t kBytesPerMillisecond = std::size_t{32} << 10U;
    constexpr std::chrono::milliseconds kStep{100};
    if (bytes < kBytesMin) return false;
    const std::size_t counted = std::min(bytes, link::kLargeItemBytesMax);
    const Time wanted = now + kBase + std::chrono::milliseconds(counted / kBytesPerMillisecond);
    Time known = until();
    while (wanted >= known + kStep) {
        if (until_.compare_exchange_weak(known, wanted, std::memory_order_relaxed)) return true;
    }
    return false;
}

std::string GracePeriod::encode_notice(std::size_t bytes) {
    std::string item;
    RecordWriter out(item);
    out.u8(kNotice);
    out.u32(static_cast<uint32_t>(std::min(bytes, link::kLargeItemBytesMax)));
    return item;
}

std::optional<std::size_t> GracePeriod::decode_notice(std::string_view item) {
    RecordReader in(item);
    const uint8_t kind = in.u8();
    const uint32_t bytes = in.u32();
    if (kind != kNotice || !in.finished() || bytes > link::kLargeItemBytesMax) return std::nullopt;
    return bytes;
}

}  // namespace quorate::cluster
