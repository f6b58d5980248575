#include "broker/frontend/replay_batch.h"

#include <algorithm>

namespace quorate::broker {
namespace {

constexpr uint64_t kBatchedPageBytesMax = uint64_t{256} << 10U;

}  // namespace

std::vector<BatchedPage> plan_batch(std::span<ReplaySchedule::Replay* const> replays,
                                    uint32_t pages_max, uint64_t bytes_max) {
    std::vector<BatchedPage> pages;
    if (replays.front()->large) return pages;
    uint64_t bytes = 0;
    const auto add = [&](ReplaySchedule::Replay& replay, std::optional<ShardId> ahead) {
        if (pages.size() == pages_max) return false;
        if (!pages.empty() && bytes + replay.batch_bytes > bytes_max) return false;
        bytes += replay.batch_bytes;
        pages.push_back({&replay, ahead, replay.batch_bytes});
        return true;
    };
    for (ReplaySchedule::Replay* const replay : replays) {
        if (!replay->ahead || replay->ahead->empty()) {
            if (!add(*replay, std::nullopt)) break;
            continue;
        }
        std::vector<ShardId>& shards = *replay->ahead;
        while (!shards.empty() && add(*replay, shards.back()))
            shards.pop_back();
        if (!shards.empty()) break;
    }
    if (pages.size() == 1 && !pages.front().ahead) pages.clear();
    // The whole budget is divided among the pages, in proportion to what each needs at least.
    for (BatchedPage& page : pages) {
        page.bytes = static_cast<uint32_t>(
            std::clamp<uint64_t>(page.bytes * bytes_max / bytes, 1, kBatchedPageBytesMax));
    }
    return pages;
}

bool widen_pages(ReplaySchedule::Replay& replay, uint64_t bytes_max) {
    const uint64_t wider = uint64_t{4} * replay.asked_bytes;
    if (wider > std::min(bytes_max / 2, kBatchedPageBytesMax)) return false;
    replay.batch_bytes = std::max(replay.batch_bytes, static_cast<uint32_t>(wider));
    return true;
}

}  // namespace quorate::broker
