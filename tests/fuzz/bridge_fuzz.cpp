// Any bytes from the remote broker of a bridge, as MQTT or as WebSocket; the first byte chooses.
// Oracle: the bridge writes whole packets, acknowledges each message of its queue at most once, and
// publishes only below the prefix of its rule.
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/bridge/core/protocol.h"
#include "broker/connector/bridge/transport/websocket_client.h"

namespace {

using namespace quorate;
using namespace quorate::broker::connector;
using namespace quorate::broker::connector::bridge;

class InstantSession final : public Session, public Reporter {
  public:
    const SessionInfo& info() const override { return info_; }
    void acknowledge(uint16_t id, Ack kind) override {
        ASSERT(open.contains(id), "a message is acknowledged after its end");
        if (kind == Ack::Received) {
            events.emplace_back(Releasable{id});
        } else {
            open.erase(id);
        }
    }
    void fence(uint64_t token) override { events.emplace_back(Fenced{token}); }
    void publish(Outgoing outgoing) override {
        const mqtt::Message& message = outgoing.message;
        ASSERT(outgoing.dead_letter || message.topic.starts_with("here"), "outside the rule");
        if (message.qos == mqtt::QoS::AtMostOnce) return;
        const bool refused = !outgoing.dead_letter && message.payload.starts_with('!');
        events.emplace_back(Published{
            outgoing.token, refused ? mqtt::ReasonCode::NotAuthorized : mqtt::ReasonCode::Success});
    }
    void release(uint16_t id) override { events.emplace_back(Released{id}); }
    std::size_t publish_backlog() const override { return 0; }
    void count(Counter /*counter*/, uint64_t /*amount*/) override {}
    void connected() override {}
    void failed(std::string_view /*cause*/) override {}
    void warn(std::string_view /*cause*/) override {}

    std::vector<SessionEvent> events;
    std::set<uint16_t> open;

  private:
    SessionInfo info_{"c", "s", 1, 200};
};

void take_output(Protocol& protocol, Time now) {
    for (std::string_view rest = protocol.output(); !rest.empty();) {
        const mqtt::FrameScan scan = mqtt::scan_frame(as_bytes(rest), mqtt::kPacketSizeMax);
        ASSERT(scan.state == mqtt::FrameScan::State::Complete, "the bridge wrote no packet");
        rest.remove_prefix(scan.total_size);
    }
    protocol.on_written(now, protocol.output().size());
}

void fuzz_protocol(unsigned mode, std::string_view bytes) {
    Options options;
    options.version = (mode & 1U) != 0 ? mqtt::ProtocolVersion::V311 : mqtt::ProtocolVersion::V5;
    options.iot_hub = (mode & 2U) != 0;
    options.client_id.push_back('d');
    options.out = {{"#", mqtt::QoS::ExactlyOnce}};
    options.in = {{"#", mqtt::QoS::ExactlyOnce, "", "here/"}};
    InstantSession session;
    for (uint16_t id = 1; id <= 6; ++id) {
        Message message;
        message.number = message.packet_id = id;
        message.content.topic.push_back(id < 4 ? 'a' : 'b');
        message.content.qos = id % 2 == 0 ? mqtt::QoS::ExactlyOnce : mqtt::QoS::AtLeastOnce;
        message.content.retain = id % 3 == 0;
        session.open.insert(id);
        session.events.emplace_back(Delivered{std::move(message)});
    }
    Protocol protocol(options, session, session);
    for (Time now{0}; !bytes.empty(); now += Time(1000)) {
        for (SessionEvent& event : std::exchange(session.events, {}))
            protocol.on_event(now, std::move(event));
        const Protocol::Step::Kind kind = protocol.next(now).kind;
        if (kind == Protocol::Step::Kind::Dial) protocol.on_open(now, {});
        take_output(protocol, now);
        if (kind == Protocol::Step::Kind::Close) protocol.on_closed(now, {});
        if (!protocol.wants_input()) continue;
        const std::string_view piece = bytes.substr(0, 1 + (mode >> 4U) * 4);
        bytes.remove_prefix(piece.size());
        protocol.on_input(now, piece);
    }
}

class ScriptedStream final : public Stream {
  public:
    ScriptedStream(std::string_view bytes, bool upgrades) : bytes_(bytes), upgrades_(upgrades) {}

    Result<bool> handshake() override { return true; }
    Result<std::size_t> read(std::span<char> into) override {
        if (bytes_.empty()) return Error{ErrorCode::Io, "closed"};
        const std::size_t size = bytes_.copy(into.data(), 37);
        bytes_.erase(0, size);
        return size;
    }
    Result<std::size_t> write(std::string_view bytes) override {
        if (std::exchange(upgrades_, false)) {
            const std::string_view key = bytes.substr(bytes.find("Key: ") + 5, 24);
            bytes_.insert(
                0, "HTTP/1.1 101 x\r\nSec-WebSocket-Accept: " + websocket_accept(key) + "\r\n\r\n");
        }
        return bytes.size();
    }
    bool wants_write() const override { return false; }
    bool has_buffered() const override { return false; }
    int fd() const override { return -1; }

  private:
    std::string bytes_;
    bool upgrades_;
};

void fuzz_websocket(bool upgrades, std::string_view bytes) {
    const auto stream = start_websocket(std::make_unique<ScriptedStream>(bytes, upgrades), {});
    Result<bool> open = false;
    while (open && !*open)
        open = stream->handshake();
    ASSERT(open || !upgrades, "a correct upgrade is refused");
    std::vector<char> buffer(Stream::kReadBytes);
    std::size_t total = 0;
    while (open && stream->write({})) {
        const Result<std::size_t> size = stream->read(buffer);
        if (!size) break;
        total += *size;
    }
    ASSERT(total <= bytes.size(), "more payload than input");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    if ((data[0] & 4U) != 0) {
        fuzz_websocket((data[0] & 1U) != 0, bytes);
        parse_endpoint(bytes).ignore_because("only crashes count");
    } else {
        fuzz_protocol(data[0], bytes);
    }
    return 0;
}
