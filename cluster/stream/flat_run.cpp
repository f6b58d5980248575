#include "cluster/stream/flat_run.h"

#include <cstdint>

namespace quorate::cluster {
namespace {

constexpr uint32_t kPayloadsFollow = uint32_t{1} << 31U;
constexpr std::size_t kLengthBytes = sizeof(uint32_t);
// Of topic and properties. Queues count the bytes of runs: this bounds what those stand for.
constexpr std::size_t kSharedBytesMax = 256;
// An owner adds a whole series to a run that is nearly full.
constexpr std::size_t kPayloadsMax = 2 * kRunBytes / kLengthBytes;

bool may_share(const mqtt::MessageView& message) {
    return message.topic.size() + message.forward.size() + message.author.size() +
               message.origin.size() <=
           kSharedBytesMax;
}

void set_length(char* at, std::size_t length) {
    for (std::size_t i = 0; i < kLengthBytes; ++i)
        at[i] = static_cast<char>(length >> (8 * i));
}

}  // namespace

std::optional<Series> read_series(RecordReader& in) {
    const std::string_view rest = in.rest();
    const uint32_t length = in.u32();
    const auto first = mqtt::decode_message(in.raw(length & ~kPayloadsFollow));
    const std::string_view payloads = (length & kPayloadsFollow) != 0 ? in.text() : "";
    if (!first || in.failed()) return std::nullopt;
    return Series{*first, payloads, rest.substr(0, rest.size() - in.rest().size())};
}

bool is_run(std::string_view bytes, bool retained) {
    std::size_t count = 0;
    for (RecordReader in(bytes); !in.rest().empty();) {
        const auto series = read_series(in);
        if (!series || series->first.qos != mqtt::QoS::AtMostOnce) return false;
        if (series->first.retain && !retained) return false;
        if (!series->payloads.empty() && !may_share(series->first)) return false;
        for (RecordReader payloads(series->payloads); !payloads.rest().empty();) {
            (void)payloads.text();
            if (payloads.failed() || ++count > kPayloadsMax) return false;
        }
    }
    return true;
}

std::size_t messages_in(std::string_view run) {
    std::size_t count = 0;
    for_each_series(run, [&](const Series& series) { series.for_each([&](auto&) { ++count; }); });
    return count;
}

bool RunWriter::joins(const mqtt::MessageView& message) const {
    if (run_.empty() || !may_share(message)) return false;
    auto first = mqtt::decode_message(bytes().substr(first_at_, first_bytes_));
    mqtt::MessageView next = message;
    first->payload = next.payload = {};
    return *first == next;
}

void RunWriter::add(const mqtt::MessageView& message) {
    RecordWriter out(run_);
    if (!joins(message)) {
        first_bytes_ = mqtt::encoded_message_size(message);
        out.u32(static_cast<uint32_t>(first_bytes_));
        first_at_ = run_.size();
        return mqtt::encode_message(run_, message);
    }
    const std::size_t first_end = first_at_ + first_bytes_;
    if (run_.size() == first_end) {
        set_length(&run_[first_at_ - kLengthBytes], first_bytes_ | kPayloadsFollow);
        out.u32(0);
    }
    out.text(message.payload);
    set_length(&run_[first_end], run_.size() - first_end - kLengthBytes);
}

}  // namespace quorate::cluster
