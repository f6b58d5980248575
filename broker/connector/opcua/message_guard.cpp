#include "broker/connector/opcua/message_guard.h"

#include <algorithm>
#include <array>

namespace quorate::broker::connector::opcua {
namespace {

constexpr std::size_t kChunkSizeAt = 4;
constexpr std::size_t kChunkHeaderBytes = 8;
constexpr std::size_t kRequestIdAt = 20;
constexpr std::size_t kChunkBodyAt = 24;
// Of a numeric node ID, by its first byte. No response has another kind of type ID.
constexpr std::array<std::size_t, 3> kTypeIdBytes{2, 4, 7};

uint32_t word_at(std::string_view bytes, std::size_t at) {
    uint32_t word = 0;
    for (std::size_t i = sizeof word; i-- > 0;)
        word = word << 8U | static_cast<uint8_t>(bytes[at + i]);
    return word;
}

}  // namespace

std::size_t announced_bytes(std::string_view acknowledge) {
    constexpr std::size_t kChunkOverhead = 128;
    if (acknowledge.size() < kAcknowledgeBytes) return SIZE_MAX;
    const std::size_t chunk =
        std::clamp<std::size_t>(word_at(acknowledge, 12), 8192, 65'536) - kChunkOverhead;
    const std::size_t message = word_at(acknowledge, 20);
    const std::size_t chunks = word_at(acknowledge, 24);
    // Some servers count the overhead of each chunk too.
    return std::min(message == 0 ? SIZE_MAX : message - message / chunk * kChunkOverhead,
                    chunks == 0 ? SIZE_MAX : chunks * chunk);
}

bool MessageGuard::admits_bytes(std::string_view bytes) {
    while (!bytes.empty()) {
        if (skipped_ > 0) {
            const std::size_t count = std::min(skipped_, bytes.size());
            skipped_ -= count;
            bytes.remove_prefix(count);
            continue;
        }
        head_ += bytes.front();
        bytes.remove_prefix(1);
        if (head_.size() < kChunkHeaderBytes) continue;
        const std::size_t size = word_at(head_, kChunkSizeAt);
        if (head_.size() < std::min(size, kChunkBodyAt + kTypeIdBytes.back())) continue;
        if (size < head_.size() || !admits_chunk(head_)) return false;
        skipped_ = size - head_.size();
        head_.clear();
    }
    return true;
}

bool MessageGuard::admits_chunk(std::string_view chunk) {
    if (!chunk.starts_with("MSG") && !chunk.starts_with("CLO")) return true;
    if (chunk.size() < kChunkBodyAt) return false;
    const char kind = chunk[3];
    if (kind == 'A') {
        unfinished_.clear();  // the library discards them all
        return true;
    }
    const uint32_t request = word_at(chunk, kRequestIdAt);
    const bool first =
        kind == 'F' ? unfinished_.erase(request) == 0 : unfinished_.insert(request).second;
    if (!first) return true;
    const std::string_view body = chunk.substr(kChunkBodyAt);
    if (body.empty()) return false;
    const auto form = static_cast<uint8_t>(body.front());
    return form < kTypeIdBytes.size() && body.size() >= kTypeIdBytes[form];
}

}  // namespace quorate::broker::connector::opcua
