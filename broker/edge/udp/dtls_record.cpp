#include "broker/edge/udp/dtls_record.h"

#include <algorithm>
#include <string_view>

namespace quorate::broker {
namespace {

constexpr uint32_t kDtls10 = 0xFEFF;
constexpr uint32_t kDtls12 = 0xFEFD;
constexpr std::size_t kRecordBodyMax = (16U << 10U) + 96;
constexpr std::size_t kHandshakeHeaderBytes = 12;
constexpr std::size_t kSequenceAt = 5;
constexpr std::size_t kSequenceBytes = 6;
constexpr uint32_t kClientHelloType = 1;
constexpr uint32_t kHelloVerifyRequestType = 3;

uint32_t read_big_endian(RecordReader& in, std::size_t size) {
    uint32_t value = 0;
    for (const char each : in.raw(size))
        value = value << 8U | static_cast<uint8_t>(each);
    return value;
}

std::string to_big_endian(uint64_t value, std::size_t size) {
    std::string out;
    while (size-- > 0)
        out += static_cast<char>(value >> (8 * size));
    return out;
}

std::string plain_record(DtlsRecord::Type type, uint64_t sequence, const std::string& body) {
    return static_cast<char>(type) + to_big_endian(kDtls12, 2) + to_big_endian(0, 2) +
           to_big_endian(sequence, kSequenceBytes) + to_big_endian(body.size(), 2) + body;
}

}  // namespace

uint64_t DtlsRecord::sequence() const {
    RecordReader in(as_text(bytes.subspan(kSequenceAt, kSequenceBytes)));
    const uint64_t high = read_big_endian(in, 2);
    return high << 32U | read_big_endian(in, 4);
}

std::optional<DtlsRecord> DtlsRecord::parse(ByteView datagram) {
    RecordReader in(as_text(datagram));
    const auto kind = static_cast<Type>(in.u8());
    const uint32_t version = read_big_endian(in, 2);
    const uint32_t epoch = read_big_endian(in, 2);
    in.raw(6);  // sequence number
    const std::size_t size = in.raw(read_big_endian(in, 2)).size();
    if (in.failed() || kind < Type::ChangeCipherSpec || kind > Type::ApplicationData ||
        (version != kDtls10 && version != kDtls12) || epoch > 1 || size == 0 ||
        size > kRecordBodyMax) {
        return std::nullopt;
    }
    if (kind == (epoch == 0 ? Type::ApplicationData : Type::ChangeCipherSpec)) return std::nullopt;
    return DtlsRecord{kind, epoch == 1, datagram.first(kHeaderBytes + size)};
}

std::optional<DtlsClientHello> DtlsClientHello::parse(const DtlsRecord& record) {
    if (record.type != DtlsRecord::Type::Handshake || record.encrypted) return std::nullopt;
    RecordReader in(as_text(record.body()));
    DtlsClientHello hello;
    const uint32_t type = in.u8();
    const uint32_t message_size = read_big_endian(in, 3);
    hello.message_sequence = static_cast<uint16_t>(read_big_endian(in, 2));
    const uint32_t offset = read_big_endian(in, 3);
    const uint32_t fragment_size = read_big_endian(in, 3);
    if (type != kClientHelloType || offset != 0 || fragment_size > message_size ||
        fragment_size != in.rest().size()) {
        return std::nullopt;
    }
    in.raw(2);  // version
    std::ranges::copy(as_bytes(in.raw(hello.random.size())), hello.random.begin());
    in.raw(in.u8());  // session ID
    hello.cookie = as_bytes(in.raw(in.u8()));
    if (in.failed()) return std::nullopt;
    return hello;
}

DtlsHelloVerifyRequest make_hello_verify_request(const DtlsRecord& hello,
                                                 const DtlsCookie& cookie) {
    constexpr std::size_t kBodyBytes = 3 + std::tuple_size_v<DtlsCookie>;
    static_assert(DtlsRecord::kHeaderBytes + kHandshakeHeaderBytes + kBodyBytes ==
                  std::tuple_size_v<DtlsHelloVerifyRequest>);
    DtlsHelloVerifyRequest out{};
    std::size_t at = 0;
    const auto number = [&](std::size_t value, std::size_t size) {
        while (size-- > 0)
            out[at++] = static_cast<std::byte>(value >> (8 * size));
    };
    const auto raw = [&](ByteView bytes) {
        for (const std::byte each : bytes)
            out[at++] = each;
    };
    number(static_cast<std::size_t>(DtlsRecord::Type::Handshake), 1);
    number(kDtls10, 2);              // whichever version follows
    raw(hello.bytes.subspan(3, 8));  // the epoch and sequence number of the ClientHello
    number(kHandshakeHeaderBytes + kBodyBytes, 2);
    number(kHelloVerifyRequestType, 1);
    number(kBodyBytes, 3);
    raw(hello.body().subspan(4, 2));  // its message sequence
    number(0, 3);                     // fragment offset
    number(kBodyBytes, 3);
    number(kDtls10, 2);
    number(cookie.size(), 1);
    raw(cookie);
    return out;
}

std::string make_bare_client_hello(uint16_t sequence) {
    using namespace std::string_view_literals;
    std::string body = to_big_endian(kDtls12, 2) + std::string(sizeof(DtlsRandom), '\0');
    body += "\0\0\0\2\xC0\xA8\1\0"sv;  // no session ID, no cookie, one suite, no compression
    const std::string size = to_big_endian(body.size(), 3);
    return plain_record(DtlsRecord::Type::Handshake, sequence,
                        to_big_endian(kClientHelloType, 1) + size + to_big_endian(sequence, 2) +
                            to_big_endian(0, 3) + size + body);
}

std::string make_handshake_failure_alert() {
    constexpr uint64_t kAboveAll = uint64_t{1} << 32U;
    return plain_record(DtlsRecord::Type::Alert, kAboveAll, "\x02\x28");
}

std::string renumber_plain_records(ByteView datagram, uint64_t offset) {
    std::string out(as_text(datagram));
    std::size_t at = 0;
    while (const auto record = DtlsRecord::parse(datagram.subspan(at))) {
        if (!record->encrypted) {
            out.replace(at + kSequenceAt, kSequenceBytes,
                        to_big_endian(record->sequence() + offset, kSequenceBytes));
        }
        at += record->bytes.size();
    }
    return out;
}

}  // namespace quorate::broker
