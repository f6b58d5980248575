#include "tests/sim/whole/clients/endpoint.h"

#include <utility>

#include <fmt/format.h>

#include "proto/mqtt/encoder.h"

namespace quorate::sim::whole {

std::string describe(const EndpointOptions& options) {
    return fmt::format("{} ({}, MQTT {}, window {})", options.id,
                       options.durable ? "durable" : "clean", options.v5 ? 5 : 3, options.window);
}

Endpoint::Endpoint(Stage& stage, Lines& lines, EndpointOptions options)
    : stage_(stage), lines_(lines), options_(std::move(options)), node_(options_.node) {
    limits_.sender = mqtt::Sender::Server;
}

Endpoint::~Endpoint() {
    *alive_ = false;
    if (line_ != 0) lines_.close(line_);
}

void Endpoint::connect() {
    constexpr uint32_t kSessionExpiry_s = 100'000;
    wanted_ = true;
    if (line_ != 0) return;
    input_.clear();
    node_ = stage_.present_from(node_);
    line_ = lines_.open(*this, node_);
    std::string properties;
    mqtt::PropertyWriter writer(properties);
    writer.two_byte(mqtt::PropertyId::ReceiveMaximum, options_.window);
    if (options_.durable)
        writer.four_byte(mqtt::PropertyId::SessionExpiryInterval, kSessionExpiry_s);
    if (options_.packet_max != 0)
        writer.four_byte(mqtt::PropertyId::MaximumPacketSize, options_.packet_max);
    mqtt::Connect packet;
    packet.version = version();
    packet.clean_start = !options_.durable;
    packet.client_id = options_.id;
    if (options_.v5) packet.properties = mqtt::PropertyView(properties);
    (void)mqtt::append_connect(output_, packet);
    flush();
}

void Endpoint::disconnect(bool orderly) {
    note(orderly ? "disconnects" : "closes its socket");
    wanted_ = false;
    if (connected_ && orderly) (void)mqtt::append_disconnect(output_, version(), {});
    flush();
    if (line_ != 0) lines_.close(std::exchange(line_, 0));
    if (std::exchange(connected_, false)) on_disconnected(false);
}

void Endpoint::flush() {
    if (!output_.empty()) lines_.send(line_, std::exchange(output_, {}));
}

void Endpoint::send_ack(mqtt::PacketType type, PacketId id) {
    mqtt::Ack ack;
    ack.type = type;
    ack.packet_id = id;
    (void)mqtt::append_ack(output_, version(), ack);
}

void Endpoint::after(Micros delay, Work work) {
    stage_.after(delay, [this, alive = alive_, held = std::move(work)] {
        if (!*alive) return;
        held();
        flush();
    });
}

void Endpoint::note(std::string_view what) const {
    if (stage_.tracing()) stage_.note(fmt::format("{} {}", options_.id, what));
}

void Endpoint::protocol_error(std::string_view what) const {
    stage_.violate(fmt::format("MQTT: {} gets {}", describe(options_), what));
}

void Endpoint::on_lost(uint64_t line, bool orderly) {
    if (line != line_) return;
    line_ = 0;
    if (std::exchange(connected_, false)) {
        note("has lost its connection");
        on_disconnected(orderly);
    }
    node_ = (node_ + 1) % stage_.plan.nodes;
    after(kTick_us, [this] {
        if (wanted_) connect();
    });
}

void Endpoint::on_bytes(uint64_t line, std::string_view bytes) {
    if (line != line_) return;
    input_ += bytes;
    std::size_t at = 0;
    while (at < input_.size() && line == line_) {
        const ByteView rest = as_bytes(std::string_view(input_).substr(at));
        const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
        if (scan.state != mqtt::FrameScan::State::Complete) break;
        const mqtt::Frame frame = mqtt::frame_of(rest, scan);
        if (frame.type == mqtt::PacketType::Connack) {
            on_connack(frame);
        } else if (frame.type != mqtt::PacketType::Disconnect) {
            on_packet(frame);
        }
        at += scan.total_size;
    }
    input_.erase(0, at);
    flush();
}

void Endpoint::on_connack(const mqtt::Frame& frame) {
    mqtt::Connack packet;
    if (!mqtt::decode_connack(version(), frame, limits_, packet).ok())
        return protocol_error("a malformed CONNACK");
    if (mqtt::is_failure(packet.reason)) return;  // the server ends the connection
    if (options_.durable && connections_ > 0 && !packet.session_present)
        stage_.violate(fmt::format("M1: the session of {} is lost", options_.id));
    connected_ = true;
    ++connections_;
    if (stage_.tracing())
        stage_.note(fmt::format("{} is connected to node {}", describe(options_), node_ + 1));
    on_connected();
}

}  // namespace quorate::sim::whole
