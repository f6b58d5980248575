#include "broker/edge/mqttsn/notes.h"

#include "broker/frontend/gateway_transport.h"
#include "proto/base/bytes.h"

namespace quorate::broker::mqttsn {
namespace {

constexpr uint8_t kNotesVersion = 1;

}  // namespace

std::string encode_notes(const Notes& notes) {
    std::string bytes;
    RecordWriter out(bytes);
    out.u8(kNotesVersion);
    for (const Unanswered& each : notes.unanswered) {
        const bool present = each != Unanswered{};
        out.u8(present ? 1 : 0);
        if (!present) continue;
        out.u32(each.subject);
        for (const uint16_t number : {each.ignored, each.proved, each.visits, each.given_up})
            out.u16(number);
    }
    for (const uint16_t id : notes.known_topics) {
        if (bytes.size() + sizeof(id) > GatewayTransport::kNotesBytesMax) break;
        out.u16(id);
    }
    return bytes;
}

std::optional<Notes> decode_notes(std::string_view bytes) {
    RecordReader in(bytes);
    if (bytes.size() > GatewayTransport::kNotesBytesMax || in.u8() != kNotesVersion)
        return std::nullopt;
    Notes notes;
    for (Unanswered& each : notes.unanswered) {
        if (in.u8() != 0) each = {in.u32(), in.u16(), in.u16(), in.u16(), in.u16()};
    }
    while (!in.failed() && !in.rest().empty())
        notes.known_topics.push_back(in.u16());
    if (in.failed()) return std::nullopt;
    return notes;
}

}  // namespace quorate::broker::mqttsn
