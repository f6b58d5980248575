#include "cluster/sessions/outbox_source.h"

namespace quorate::cluster {
namespace {

// The mark is stored in the top byte of the count of unfinished numbers.
constexpr unsigned kMarkShift = 24;

}  // namespace

void OutboxTarget::write(RecordWriter& out) const {
    out.u8(static_cast<uint8_t>(kind));
    out.id(shard);
    out.id(node);
    if (kind == OutboxTargetKind::Publisher) out.id(loop);
}

OutboxTarget OutboxTarget::read(RecordReader& in) {
    OutboxTarget target;
    const uint8_t kind = in.u8();
    const bool known = kind <= static_cast<uint8_t>(OutboxTargetKind::Retained);
    if (!known) in.fail();
    target.kind = known ? static_cast<OutboxTargetKind>(kind) : OutboxTargetKind::Topic;
    target.shard = in.id<ShardId>();
    target.node = in.id<Incarnation>();
    if (target.kind == OutboxTargetKind::Publisher) target.loop = in.id<LoopId>();
    return target;
}

void OutboxSource::write(RecordWriter& out) const {
    out.id(stream.source);
    out.id(stream.generation);
    stream.target.write(out);
    out.id(number);
    out.id(high);
    out.u32(static_cast<uint32_t>(unfinished.size()) | static_cast<uint32_t>(mark) << kMarkShift);
    for (const OutboxNumber open : unfinished)
        out.id(open);
}

OutboxSource OutboxSource::read(RecordReader& in) {
    OutboxSource source;
    source.stream.source = in.id<ShardId>();
    source.stream.generation = in.id<Generation>();
    source.stream.target = OutboxTarget::read(in);
    source.number = in.id<OutboxNumber>();
    source.high = in.id<OutboxNumber>();
    const uint32_t word = in.u32();
    const uint32_t count = word & ((1U << kMarkShift) - 1);
    if (word >> kMarkShift > static_cast<uint32_t>(OutboxMark::Failed)) in.fail();
    if (!in.failed()) source.mark = static_cast<OutboxMark>(word >> kMarkShift);
    if (count > in.rest().size() / sizeof(uint64_t)) in.fail();
    for (uint32_t i = 0; i < count && !in.failed(); ++i) {
        source.unfinished.push_back(in.id<OutboxNumber>());
    }
    return source;
}

}  // namespace quorate::cluster
