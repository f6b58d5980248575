#include "cluster/topics/replay.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kVersion = 1;

}  // namespace

bool PendingReplay::came_ahead(ShardId of) const {
    const std::size_t at = of.value() / 8;
    return at < ahead.size() && (static_cast<uint8_t>(ahead[at]) & 1U << of.value() % 8) != 0;
}

void PendingReplay::note_ahead(ShardId of) {
    const std::size_t at = of.value() / 8;
    if (ahead.size() <= at) ahead.resize(at + 1);
    ahead[at] = static_cast<char>(static_cast<uint8_t>(ahead[at]) | 1U << of.value() % 8);
}

void write_replay(RecordWriter& out, const PendingReplay& replay) {
    out.u8(kVersion);
    out.id(replay.id.epoch);
    out.id(replay.id.number);
    out.id(replay.shard);
    out.text(replay.after);
    if (!replay.ahead.empty()) out.text(replay.ahead);
}

std::optional<PendingReplay> read_replay(std::string_view value) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    PendingReplay replay;
    replay.id.epoch = in.id<Epoch>();
    replay.id.number = in.id<CommandNumber>();
    replay.shard = in.id<ShardId>();
    replay.after = in.text();
    if (!in.rest().empty()) {
        replay.ahead = in.text();
        if (replay.ahead.empty()) return {};
    }
    if (!in.finished() || version != kVersion || replay.id == ReplayId()) return {};
    return replay;
}

}  // namespace quorate::cluster
