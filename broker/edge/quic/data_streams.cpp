#include "broker/edge/quic/data_streams.h"

#include <algorithm>
#include <cstring>

namespace quorate::broker::quic {

using mqtt::FrameScan;

DataStreams::Stream* DataStreams::find(int64_t id) {
    const auto found = streams_.find(id);
    return found != streams_.end() ? &found->second : nullptr;
}

// Input.

void DataStreams::on_data(int64_t id, ByteView bytes, uint32_t packet_max) {
    Stream* const stream = find(id);
    if (stream == nullptr || refused_ || bytes.empty()) return;
    std::vector<std::byte>& partial = stream->partial;
    if (!partial.empty()) {
        partial.insert(partial.end(), bytes.begin(), bytes.end());
        bytes = partial;
    }
    ByteView rest = bytes;
    FrameScan scan = mqtt::scan_frame(rest, packet_max);
    while (scan.state == FrameScan::State::Complete) {
        if (routes_.add(mqtt::frame_of(rest, scan), id)) ++stream->answers_due;
        rest = rest.subspan(scan.total_size);
        scan = mqtt::scan_frame(rest, packet_max);
    }
    // The channel finds the same fault, and ends the connection as it would on the first stream.
    refused_ = scan.state == FrameScan::State::Error;
    if (refused_) rest = {};
    const ByteView done = bytes.first(bytes.size() - rest.size());
    whole_packets_.insert(whole_packets_.end(), done.begin(), done.end());
    if (!done.empty() || partial.empty()) partial = std::vector(rest.begin(), rest.end());
    if (refused_) return;
    if (!done.empty()) credits_.emplace_back(id, done.size() - end_large_packet(id, *stream));
    // ngtcp2 announces credit only in steps of half a window.
    if (scan.total_size > window_ / 4 && stream->large_size == 0) {
        stream->large_size = scan.total_size;
        large_waiting_.push_back(id);
    }
    large_bytes_max_ = 2 * std::size_t{packet_max};
    admit_large_packets();
}

std::size_t DataStreams::end_large_packet(int64_t id, Stream& stream) {
    const std::size_t size = std::exchange(stream.large_size, 0);
    if (std::exchange(stream.has_credit, false)) {
        large_bytes_ -= size;
        return size;
    }
    if (size > 0) std::erase(large_waiting_, id);
    return 0;
}

void DataStreams::admit_large_packets() {
    while (!large_waiting_.empty()) {
        const int64_t id = large_waiting_.front();
        Stream& stream = streams_.at(id);
        if (large_bytes_ > 0 && large_bytes_ + stream.large_size > large_bytes_max_) return;
        large_bytes_ += stream.large_size;
        stream.has_credit = true;
        credits_.emplace_back(id, stream.large_size);
        large_waiting_.erase(large_waiting_.begin());
    }
}

bool DataStreams::on_input_end(int64_t id) {
    Stream* const stream = find(id);
    if (stream == nullptr) return false;
    stream->input_ended = true;
    end_large_packet(id, *stream);
    admit_large_packets();
    list_if_writable(id, *stream);
    return !std::exchange(stream->partial, {}).empty();
}

bool DataStreams::merge_into(std::vector<std::byte>& input, bool consumed_connect) {
    if (whole_packets_.empty()) return false;
    for (;;) {
        const FrameScan scan =
            mqtt::scan_frame(ByteView(input).subspan(boundary_), mqtt::kPacketSizeMax);
        if (scan.state != FrameScan::State::Complete || scan.type == mqtt::PacketType::Disconnect)
            break;
        boundary_ += scan.total_size;
    }
    if (boundary_ == 0 && !consumed_connect) return false;
    if (refused_) input.resize(boundary_);
    input.insert(input.begin() + static_cast<std::ptrdiff_t>(boundary_), whole_packets_.begin(),
                 whole_packets_.end());
    boundary_ += whole_packets_.size();
    whole_packets_ = std::vector<std::byte>();
    return true;
}

void DataStreams::on_consumed(std::size_t bytes) {
    boundary_ -= std::min(boundary_, bytes);
}

void DataStreams::grant(Engine& engine) {
    for (const auto& [id, bytes] : credits_)
        engine.extend_stream_window(id, bytes);
    credits_.clear();
    if (closed_ > 0) engine.allow_streams(std::exchange(closed_, 0));
}

// Output.

bool DataStreams::take_answer(ByteView packet) {
    const std::optional<int64_t> id = routes_.take(packet);
    if (!id) return false;
    // On another stream the client would take it for a fault, so it is dropped with its own.
    Stream* const stream = find(*id);
    if (stream == nullptr || stream->stopped) return true;
    --stream->answers_due;
    std::memcpy(stream->output.prepare(packet.size()), packet.data(), packet.size());
    stream->output.commit(packet.size());
    output_bytes_ += packet.size();
    list_if_writable(*id, *stream);
    return true;
}

void DataStreams::list_if_writable(int64_t id, Stream& stream) {
    if (stream.has_output() && !std::exchange(stream.listed, true)) writable_.push_back(id);
}

Engine::Written DataStreams::write(Engine& engine, PacketBuffer& out, Time now) {
    for (auto at = writable_.begin(); at != writable_.end() && engine.failure() == nullptr;) {
        Stream& stream = streams_.at(*at);
        const Engine::Written written =
            engine.write(out, *at, stream.output, stream.owes_fin(), now);
        stream.fin_sent = stream.fin_sent || written.fin;
        stream.stopped = written.stopped;
        stream.listed = stream.has_output();
        at = stream.listed ? at + 1 : writable_.erase(at);
        if (!written.datagram.empty()) return written;
    }
    return {};
}

void DataStreams::on_acknowledged(int64_t id, std::size_t bytes) {
    Stream* const stream = find(id);
    if (stream == nullptr) return;
    stream->output.acknowledge(bytes);
    output_bytes_ -= bytes;
}

void DataStreams::on_closed(int64_t id) {
    Stream* const stream = find(id);
    if (stream == nullptr) return;
    end_large_packet(id, *stream);
    output_bytes_ -= stream->output.size();
    std::erase(writable_, id);
    streams_.erase(id);
    ++closed_;
}

bool DataStreams::flushed() const {
    return std::ranges::all_of(streams_, [](const auto& each) {
        return each.second.stopped || each.second.output.size() == 0;
    });
}

std::size_t DataStreams::input_bytes() const {
    std::size_t sum = whole_packets_.size();
    for (const auto& [id, stream] : streams_)
        sum += stream.partial.size();
    return sum;
}

std::size_t DataStreams::memory_bytes() const {
    return input_bytes() + output_bytes_ + routes_.memory_bytes();
}

}  // namespace quorate::broker::quic
