#include "cluster/exchange/parcel_codec.h"

#include <utility>
#include <vector>

#include "cluster/exchange/parcel_sections.h"
#include "cluster/exchange/traffic_fields.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

template <Counted Batch>
bool empty(const Batch& batch) {
    return batch.count == 0;
}
template <typename Item>
bool empty(const std::vector<Item>& items) {
    return items.empty();
}

template <typename Parcel>
void encode(std::string& bytes, const Parcel& parcel) {
    constexpr Parcel* kKind = nullptr;
    uint32_t mask = 0;
    uint32_t bit = 1;
    for_each_section(kKind, parcel, [&](const auto& section) {
        if (!empty(section)) mask |= bit;
        bit <<= 1U;
    });
    RecordWriter out(bytes);
    out.u8(kVersion);
    out.u32(mask);
    for_each_section(kKind, parcel, [&](const auto& section) {
        if (!empty(section)) FieldWriter{out}(section);
    });
}

// Both leave an empty place for each shared payload. False: not each has its number.
bool place_payloads(const LoopParcel& parcel) {
    return parcel.deliveries.payloads.size() == parcel.payload_numbers.size();
}
bool place_payloads(WorkerParcel& parcel) {
    parcel.live.for_each([&parcel](Ticket, uint8_t flags, const mqtt::MessageView&) {
        if ((flags & WorkerParcel::kSharedPayload) != 0) parcel.live_payloads.emplace_back();
    });
    return parcel.live_payloads.size() == parcel.payload_numbers.size();
}

template <typename Parcel>
Result<std::unique_ptr<Parcel>> decode(std::string_view bytes) {
    constexpr Parcel* kKind = nullptr;
    RecordReader in(bytes);
    const uint8_t version = in.u8();
    uint32_t mask = in.u32();
    auto parcel = std::make_unique<Parcel>();
    for_each_section(kKind, *parcel, [&](auto& section) {
        if ((mask & 1U) != 0 && !in.failed()) {
            FieldReader{in}(section);
            if (empty(section)) in.fail();
        }
        mask >>= 1U;
    });
    if (!in.finished() || version != kVersion || mask != 0 || !place_payloads(*parcel)) {
        return Error{ErrorCode::Corrupt, "the batch is malformed or has an unsupported version"};
    }
    return parcel;
}

}  // namespace

void encode_parcel(std::string& out, const WorkerParcel& parcel) {
    encode(out, parcel);
}

void encode_parcel(std::string& out, const LoopParcel& parcel) {
    encode(out, parcel);
}

Result<std::unique_ptr<WorkerParcel>> decode_worker_parcel(std::string_view bytes) {
    return decode<WorkerParcel>(bytes);
}

Result<std::unique_ptr<LoopParcel>> decode_loop_parcel(std::string_view bytes) {
    return decode<LoopParcel>(bytes);
}

}  // namespace quorate::cluster
