#include "broker/udp/dtls_record.h"

#include <algorithm>
#include <string_view>

namespace quorate::broker {
namespace {

constexpr uint32_t kDtls10 = 0xFEFF;
constexpr uint32_t kDtls12 = 0xFEFD;
constexpr std::size_t kRecordBodyMax = (16U << 10U) + 96;
constexpr std::size_t kHandshakeHeaderBytes = 12;
constexpr uint32_t kClientHelloType = 1;
constexpr uint32_t kHelloVerifyRequestType = 3;

uint32_t read_big_endian(RecordReader& in, std::size_t size) {
    uint32_t value = 0;
    for (const char each : in.raw(size))
        value = value << 8U | static_cast<uint8_t>(each);
    return value;
}

}  // namespace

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
    number(0, 5);  // message sequence and fragment offset
    number(kBodyBytes, 3);
    number(kDtls10, 2);
    number(cookie.size(), 1);
    raw(cookie);
    return out;
}

}  // namespace quorate::broker
