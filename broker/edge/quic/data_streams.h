// The streams that a client opens beside its first one.
//
// The channel reads one sequence of bytes, so only whole packets of these streams join that of the
// first, in the order in which they became whole. Their answers go back to their stream. Messages
// to the client never use these streams: ending one loses nothing that the session depends on.
//
// Bounded: a stream holds at most its window of a packet that is not whole. One that needs more
// waits for its turn, and gets credit for all of it; those that have it share twice the packet
// limit. Credit for the connection is the owner's matter.
//
// Thread: one loop. Owner: Connection, from the first such stream on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "broker/edge/quic/answer_routes.h"
#include "broker/edge/quic/ngtcp2_adapter.h"
#include "broker/edge/quic/send_buffer.h"

namespace quorate::broker::quic {

class DataStreams {
  public:
    // `window`: the credit that each stream begins with.
    DataStreams(ChunkPool& pool, std::size_t window) : pool_(pool), window_(window) {}

    // As in Engine::Events.
    void on_opened(int64_t id) { streams_.try_emplace(id, pool_); }
    void on_data(int64_t id, ByteView bytes, uint32_t packet_max);
    // After its FIN or its reset. True: a part of a packet is discarded.
    [[nodiscard]] bool on_input_end(int64_t id);
    void on_acknowledged(int64_t id, std::size_t bytes);
    void on_closed(int64_t id);

    // Puts the packets that have become whole into the unconsumed input, behind its whole packets
    // but before a DISCONNECT, which clients send with priority. They wait while there is no
    // CONNECT, there or `consumed_connect`. False: nothing was added.
    [[nodiscard]] bool merge_into(std::vector<std::byte>& input, bool consumed_connect);
    void on_consumed(std::size_t bytes);
    // The input ends with a fixed header that the channel will refuse. Nothing may follow it.
    [[nodiscard]] bool broken() const { return refused_ && whole_packets_.empty(); }

    // Takes a packet to the client if it answers a request of these streams.
    [[nodiscard]] bool take_answer(ByteView packet);
    // Gives the credit and the room for new streams that have become due.
    void grant(Engine& engine);
    // As Engine::write(), for whichever stream can go on.
    [[nodiscard]] Engine::Written write(Engine& engine, PacketBuffer& out, Time now);

    [[nodiscard]] std::size_t count() const { return streams_.size(); }
    [[nodiscard]] bool has_output() const { return !writable_.empty(); }
    // Unsent and unacknowledged.
    [[nodiscard]] std::size_t output_bytes() const { return output_bytes_; }
    // Every answer that the client still wants is acknowledged.
    [[nodiscard]] bool flushed() const;
    // Received and not merged.
    [[nodiscard]] std::size_t input_bytes() const;
    [[nodiscard]] std::size_t memory_bytes() const;

  private:
    struct Stream {
        explicit Stream(ChunkPool& pool) : output(pool) {}
        [[nodiscard]] bool owes_fin() const { return input_ended && answers_due == 0 && !fin_sent; }
        [[nodiscard]] bool has_output() const {
            return !stopped && (output.unsent() > 0 || owes_fin());
        }

        std::vector<std::byte> partial;
        SendBuffer output;
        std::size_t answers_due = 0;
        uint32_t large_size = 0;  // of the partial packet, if it needs credit of its own
        bool has_credit = false;  // for that
        bool input_ended = false;
        bool fin_sent = false;
        bool stopped = false;  // by STOP_SENDING; ngtcp2 may read `output` until it is closed
        bool listed = false;   // in `writable_`
    };

    [[nodiscard]] Stream* find(int64_t id);
    // Returns the credit that was given in advance.
    std::size_t end_large_packet(int64_t id, Stream& stream);
    void admit_large_packets();
    void list_if_writable(int64_t id, Stream& stream);

    ChunkPool& pool_;
    const std::size_t window_;
    std::map<int64_t, Stream> streams_;
    AnswerRoutes routes_;
    std::vector<std::byte> whole_packets_;  // not yet merged
    std::vector<std::pair<int64_t, std::size_t>> credits_;
    std::vector<int64_t> large_waiting_;  // oldest first
    std::vector<int64_t> writable_;
    std::size_t boundary_ = 0;  // in the unconsumed input; whole packets lie before it
    std::size_t large_bytes_ = 0;
    std::size_t large_bytes_max_ = 0;
    std::size_t output_bytes_ = 0;
    std::size_t closed_ = 0;  // since grant()
    bool refused_ = false;
};

}  // namespace quorate::broker::quic
