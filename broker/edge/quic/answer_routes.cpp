#include "broker/edge/quic/answer_routes.h"

namespace quorate::broker::quic {
namespace {

using mqtt::PacketType;

// 0 beyond the end, which only a PINGRESP or a packet that the channel refuses has.
uint32_t two_bytes_at(ByteView body, std::size_t at) {
    if (body.size() < at + 2) return 0;
    return std::to_integer<uint32_t>(body[at]) << 8U | std::to_integer<uint32_t>(body[at + 1]);
}

uint32_t route_key(PacketType answer, uint32_t packet_id) {
    return static_cast<uint32_t>(answer) << 16U | packet_id;
}

std::optional<uint32_t> key_of_answer_to(const mqtt::Frame& request) {
    const uint32_t first = two_bytes_at(request.body, 0);
    if (request.type == PacketType::Publish) {
        const unsigned qos = (request.flags >> 1U) & 3U;
        if (qos == 0) return std::nullopt;
        return route_key(qos == 1 ? PacketType::Puback : PacketType::Pubrec,
                         two_bytes_at(request.body, 2 + first));  // behind the topic
    }
    if (request.type == PacketType::Pubrel) return route_key(PacketType::Pubcomp, first);
    if (request.type == PacketType::Subscribe) return route_key(PacketType::Suback, first);
    if (request.type == PacketType::Unsubscribe) return route_key(PacketType::Unsuback, first);
    if (request.type == PacketType::Pingreq) return route_key(PacketType::Pingresp, 0);
    return std::nullopt;
}

}  // namespace

bool AnswerRoutes::add(const mqtt::Frame& request, int64_t stream) {
    const std::optional<uint32_t> key = key_of_answer_to(request);
    if (!key || waiting_.size() >= kRoutesMax) return false;
    ++waiting_[{*key, stream}];
    return true;
}

std::optional<int64_t> AnswerRoutes::take(ByteView packet) {
    if (waiting_.empty()) return std::nullopt;
    const mqtt::FrameScan scan = mqtt::scan_frame(packet, mqtt::kPacketSizeMax);
    if (scan.state != mqtt::FrameScan::State::Complete) return std::nullopt;
    const uint32_t key = route_key(scan.type, two_bytes_at(packet, scan.header_size));
    const auto found = waiting_.lower_bound({key, 0});
    if (found == waiting_.end() || found->first.first != key) return std::nullopt;
    const int64_t stream = found->first.second;
    if (--found->second == 0) waiting_.erase(found);
    return stream;
}

}  // namespace quorate::broker::quic
