// This node's part of Messages.TopicSearch: the first matches in the shards that it leads.
//
// Thread: the inspector's; shards are read on their workers, a slice at a time.
// Errors: InvalidArgument for the search text; the answer lists the shards that could be read.
// Bounded: as TopicSearchPage; after half a second of scanning, the page ends early.
#include <chrono>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "broker/admin/tree/search.h"
#include "broker/inspect/inspected.h"
#include "broker/inspect/message_fields.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {
namespace {

class TopicSearcher {
  public:
    TopicSearcher(TopicSearchPattern pattern, uint32_t limit)
        : pattern_(std::move(pattern)), page_(limit) {}

    // Keeps the shards whose leadership a quorum confirms in time; the others are asked again.
    void open(const cluster::Cluster& cluster, const std::set<uint32_t>& shards) {
        for (const uint32_t shard : shards) {
            if (shard >= cluster.layout().shards) break;
            looks_.emplace(shard, cluster.look().shard(ShardId(shard))).first->second.ask_ahead();
        }
        const auto until = std::chrono::steady_clock::now() + kConfirmWithin;
        std::erase_if(looks_,
                      [until](const auto& each) { return !each.second.confirmed_by(until); });
    }

    // The shard that is furthest behind goes next, so that all are about equally far when the time
    // is up. Each gets at least one slice, so that the page always ends behind `after`.
    void scan(const std::string& after) {
        std::set<std::pair<std::string, uint32_t>> positions;
        for (const auto& [shard, look] : looks_)
            positions.emplace(after, shard);
        const auto until = std::chrono::steady_clock::now() + kScanWithin;
        while (!positions.empty()) {
            const auto [position, shard] = std::move(positions.extract(positions.begin()).value());
            if (position != after && std::chrono::steady_clock::now() >= until)
                return page_.end_at(position);
            if (auto reached = scan_shard(shard, position))
                positions.emplace(std::move(*reached), shard);
        }
    }

    [[nodiscard]] v1::TopicSearchPart describe() {
        std::map<uint32_t, Matches> by_shard;
        for (const auto& match : page_.entries())
            by_shard[match.second.shard].push_back(&match);
        v1::TopicSearchPart out;
        for (const auto& [shard, look] : looks_) {
            v1::TopicSearchPart part;
            if (!describe_shard(look, by_shard[shard], part).ok()) continue;
            out.MergeFrom(part);
            out.add_shards(shard);
        }
        out.set_more(page_.end().has_value());
        out.set_next(page_.end().value_or(""));
        return out;
    }

  private:
    using Matches = std::vector<const TopicSearchPage::Entries::value_type*>;

    static constexpr std::chrono::milliseconds kConfirmWithin{500};
    static constexpr std::chrono::milliseconds kScanWithin{500};
    static constexpr std::size_t kReadsPerSlice = 64;
    static constexpr std::size_t kReadBytesPerSlice = 1U << 20U;

    std::optional<std::string> scan_shard(uint32_t shard, const std::string& after) {
        std::optional<std::string> reached;
        const Status status = looks_.at(shard).read([&](const cluster::ShardRunner& runner) {
            const LevelWalk::Seek seek = [&runner, now = runner.time()](std::string_view from) {
                return runner.state().retained_from(from, now);
            };
            reached = scan_slice(seek, shard, after, pattern_, page_);
            return Status();
        });
        if (!status.ok()) looks_.erase(shard);
        return reached;
    }

    // A message that has expired or was deleted since the scan is left out.
    static Status describe_shard(const cluster::ShardLook& look, const Matches& matches,
                                 v1::TopicSearchPart& out) {
        const auto add = [&out](const cluster::RetainedView& retained) {
            describe_message(retained.message, *out.add_retained());
        };
        auto next = matches.begin();
        const auto read_slice = [&](const cluster::ShardRunner& runner) -> Status {
            for (std::size_t reads = 0, bytes = 0;
                 next != matches.end() && reads < kReadsPerSlice && bytes < kReadBytesPerSlice;
                 ++next, ++reads) {
                const auto found = runner.state().retained_get((*next)->first, runner.time(), add);
                if (!found.ok()) return found.error();
                bytes += (*next)->second.stored_bytes;
            }
            return {};
        };
        while (next != matches.end()) {
            if (Status status = look.read(read_slice); !status.ok()) return status;
        }
        return {};
    }

    TopicSearchPattern pattern_;
    TopicSearchPage page_;
    std::map<uint32_t, cluster::ShardLook> looks_;  // of the shards that have not failed
};

}  // namespace

// `after` and `next` are topics here, not cursors.
Result<v1::TopicSearchPart> requests::SearchTopics::answer(InspectedNode& node,
                                                           const Question& question) {
    Result<TopicSearchPattern> pattern = TopicSearchPattern::parse(question.request().text());
    if (!pattern.ok()) return pattern.error();
    TopicSearcher searcher(std::move(*pattern), question.request().limit());
    searcher.open(node.cluster, {question.shards().begin(), question.shards().end()});
    searcher.scan(question.request().after());
    return searcher.describe();
}

}  // namespace quorate::broker
