// The listener's side of the outbox: drops hand-overs it has taken before.
//
// A driver sends number n with H and the numbers up to H that are unfinished. A listener has taken
// n before when n is done (n <= H and not listed) or in its seen set, which it prunes by (H, list),
// so that the set stays within the driver's window. The highest (H, list) heard is kept: a late
// repeat with an older H cannot bring back a number that was pruned, and one that is still
// unfinished is not taken for done. A shard keeps its filters in replicated state; a node keeps
// them in memory. A loop's publishes are filtered in the same way, with nothing unfinished up to H:
// every number up to it is settled. Their publisher still waits, so a refusal is remembered too.
//
// One hand-over may have several places in one shard: its sessions, its retained messages, and each
// of its shared groups.
// Each place takes it once, by a name of its own; the number is done when all of them have.
//
// Thread: its owner's. Owner: ShardState, or the node's delivery.
// Errors: Refused when a stream claims more open numbers than any driver may have, or at a cap.
// Bounded: streams by the layout (pairs of shards; shards times live loops), each by its window.
// Spec: rules R-5.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/sessions/outbox_source.h"
#include "proto/base/result.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

enum class RepeatVerdict : uint8_t { First, Repeat, Refused };

// Turns a loop's publish into a *check*: sessions never get it, and unless they have had it, it is
// refused. It lists its own number as unfinished, which a loop does for no other reason.
inline void make_check(OutboxSource& source) {
    source.unfinished = {source.number};
}
[[nodiscard]] inline bool is_check(const OutboxSource& source) {
    return source.stream.target.kind == OutboxTargetKind::Publisher &&
           source.unfinished.size() == 1 && source.unfinished.front() == source.number &&
           source.number > source.high;
}

class RepeatFilters {
  public:
    // The caps of a shard below ShardRules::LayoutBounds. Part of the stored format.
    static constexpr std::size_t kSeenMax = 65'536;  // per stream
    static constexpr std::size_t kStreamsMax = 65'536;

    // Whom a hand-over is for: the sessions that match, the retained messages, or a shared group.
    using Place = uint64_t;
    static constexpr Place kSessions = 0;
    static constexpr Place kRetained = 1;
    [[nodiscard]] static Place place_of(std::string_view group);

    void set_capped(bool capped) { capped_ = capped; }

    // Marks the number as taken when it is the first time at that place.
    [[nodiscard]] RepeatVerdict take(const OutboxSource& source, Place place = kSessions);
    // Whether take() would answer Repeat.
    [[nodiscard]] bool taken(const OutboxSource& source, Place place = kSessions) const;
    // Notes that a session has refused a loop's publish which was taken here.
    void refuse(const OutboxSource& source);
    // Whether the sessions' answer to a repeat is a refusal: as the first time, or as a check.
    [[nodiscard]] bool refuses(const OutboxSource& source) const;

    // The next three take the source as it travels, and are about the shard's retained messages.
    // An audience is kept until its number is settled. Only owners read it, see resend_order.h.
    // Requires: the write was taken in this entry.
    void keep_audience(const OutboxSource& source, uint64_t topic, std::string_view audience);
    // Null unless this write was made with one.
    [[nodiscard]] const std::string* audience_of(const OutboxSource& source) const;
    // That of the stream's next write to the topic with this hash64, or null.
    [[nodiscard]] const std::string* audience_after(const OutboxSource& source,
                                                    uint64_t topic) const;

    // Whether its sender waits for it no more, whoever has taken it.
    [[nodiscard]] bool settled(const OutboxSource& source) const;
    // Forgets the publishes of an incarnation that is down, and of earlier ones of its node. No
    // other stream here names an incarnation: those of kind Node end at a loop's SharedFilter.
    // `batch` is null for filters in memory. From then on none of these publishes may be taken, or
    // one that comes twice would be taken twice.
    void forget_publishers(Incarnation node, storage::StateBatch* batch);
    // Incarnations whose loops' publishes are remembered, ascending.
    [[nodiscard]] std::vector<Incarnation> publishers() const;

    // Each stream with the highest number that is known of it.
    template <typename Visit>
    void for_each_highest(Visit&& visit) const {
        for (const auto& [name, stream] : streams_) {
            const auto& seen = stream.seen;
            visit(name, std::max(stream.high, seen.empty() ? stream.high : seen.rbegin()->first));
        }
    }

    // Writes what changed since the last call. Only shards need it.
    void end_entry(storage::StateBatch& batch);
    [[nodiscard]] Status load(const storage::StateStore& store);
    [[nodiscard]] Status load_record(std::string_view key, std::string_view value);

    [[nodiscard]] std::size_t size() const { return streams_.size(); }
    [[nodiscard]] std::size_t seen(const OutboxStream& stream) const;
    [[nodiscard]] uint64_t digest() const;

  private:
    static constexpr Place kRefused = UINT64_MAX;

    struct Write {
        uint64_t topic = 0;  // hash64
        std::string audience;
    };
    struct Stream {
        OutboxNumber high;                              // the highest H heard
        std::set<OutboxNumber> open;                    // unfinished up to `high`
        std::set<std::pair<OutboxNumber, Place>> seen;  // taken, and not known to be done
        std::map<OutboxNumber, Write> writes;           // of those, the retained ones
        bool dirty = false;

        void write_audiences(RecordWriter& out) const;
        void learn(const OutboxSource& source);
        [[nodiscard]] bool settled(OutboxNumber n) const { return n <= high && !open.contains(n); }
        [[nodiscard]] bool taken(OutboxNumber n, Place place) const {
            return settled(n) || seen.contains({n, place});
        }
    };
    Stream& add(const OutboxStream& name);
    void mark(const OutboxStream& name, Stream& stream);
    static std::string key_of(const OutboxStream& stream);

    std::map<OutboxStream, Stream> streams_;
    std::vector<OutboxStream> dirty_;
    std::map<Incarnation, std::vector<OutboxStream>> by_publisher_;
    bool capped_ = false;
};

}  // namespace quorate::cluster
