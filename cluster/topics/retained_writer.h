// Identifies the connection that wrote a retained message, and decides which of two is older.
//
// Connections of one client ID are ordered by session and epoch. Those of different client IDs
// have no common order in the cluster, so the times of day at which they began decide.
//
// Neither order may block a topic for good. A restored backup can give out a session number again,
// and a clock can be wrong. So a write always succeeds if the clocks say that it is newer by more
// than kClockToleranceUs, or that the stored writer lies that far in the future.
//
// Pure: all replicas must decide alike, so the rule is part of the stored format.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <tuple>

#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"

namespace quorate::cluster {

struct RetainedWriter {
    static constexpr uint64_t kClockToleranceUs = 60'000'000;

    uint64_t client = 0;  // hash64 of the client ID
    mqtt::WriterConnection connection;
    uint64_t written_us = 0;

    // Returns nullopt for a message that names no writer.
    [[nodiscard]] static std::optional<RetainedWriter> of(std::string_view origin_bytes) {
        if (origin_bytes.empty()) return std::nullopt;
        const auto origin = mqtt::decode_origin(origin_bytes);
        if (!origin || !origin->writer) return std::nullopt;
        return RetainedWriter{hash64(origin->client_id), *origin->writer, origin->received_us};
    }

    [[nodiscard]] bool older_than(const RetainedWriter& stored) const {
        const mqtt::WriterConnection& other = stored.connection;
        if (client == stored.client && connection.session != 0 && other.session != 0) {
            return std::tie(connection.session, connection.epoch) <
                       std::tie(other.session, other.epoch) &&
                   connection.connected_us <= other.connected_us + kClockToleranceUs;
        }
        return connection.connected_us < other.connected_us &&
               other.connected_us <= written_us + kClockToleranceUs;
    }
};

}  // namespace quorate::cluster
