// Reads pages of retained messages, for loops and into the queues of durable sessions.
//
// Thread: the worker's. Owner: the WorkerMode. Errors: a page with a damaged record is not
// answered, and one whose read has failed is answered as `full`. The loop asks for both again.
// Spec: G4.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "cluster/worker/publish/owner.h"
#include "cluster/worker/runner_table.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

// What the replayer needs from its worker. The defaults are those of a standalone node.
class ReplayHost {
  public:
    virtual ~ReplayHost() = default;
    // Calls RetainedReplayer::scan_retained once the shard's leader may read.
    virtual void read_retained(const RetainedQuery& query) = 0;
    // Returns the fence for a page of that shard. It keeps a deposed owner's page from arriving
    // after what a later owner has sent.
    [[nodiscard]] virtual std::optional<SourceFence> page_fence(ShardId /*shard*/) const {
        return std::nullopt;
    }
    // Both send what has waited behind a page to the shard of the sessions.
    virtual void send_live(ShardId shard, Term owner, const mqtt::MessageView& message) = 0;
    virtual void send_probe(ShardId /*shard*/, uint64_t /*token*/) {}
};

class RetainedReplayer {
  public:
    // A query whose messages travel in the page of another one.
    struct JoinedQuery {
        uint64_t token = 0;
        ShardId shard;
    };
    // A page on its way into the queue of a durable session. QoS 0 for sessions of that shard waits
    // until the page is there: it needs no commit, and would overtake an older value (G4).
    struct ReplayUnderWay {
        struct Live {
            uint64_t token = 0;   // the Owner's token, or 0 if nobody waits
            SharedBytes message;  // empty for a probe; see OwnerHost::probe
            Term owner;           // the owner's term when the message was matched
        };
        PortRef from;
        RetainedCursor at;  // where the page begins
        RetainedPage page;
        ShardId to;
        std::vector<Live> behind;
        std::string filter;
        uint64_t paced_bytes = 0;
        uint64_t batched_bytes = 0;
        bool ahead = false;
        std::vector<JoinedQuery> joined{};
    };

    RetainedReplayer(ReplayHost& host, WorkerServices& services, const RunnerTable& runners,
                     Owner& owner)
        : host_(host), services_(services), runners_(runners), owner_(owner) {}

    void receive(const RetainedQuery& query);
    // The page is read in after_flush(), so it follows the live messages that wrote its values.
    void scan_retained(const RetainedQuery& query) { scans_.push_back({query}); }
    // Reads the pages that are due. Returns true if it may have added to the parcels.
    [[nodiscard]] bool after_flush();
    void on_replayed(uint64_t id, const Answer& answer);
    // Call it if the page's Replay command was withdrawn before it was sent.
    void on_withdrawn(uint64_t id);

    // Returns the newest page under way that has messages for sessions of the shard, or null.
    [[nodiscard]] ReplayUnderWay* replay_to(ShardId shard);
    // Keeps the message until the page is applied, and then answers a token other than 0 by
    // Owner::on_taken. Returns false if the message was dropped because too much waits.
    bool wait_for(ReplayUnderWay& replay, uint64_t token, Term owner,
                  const mqtt::MessageView& message);
    [[nodiscard]] bool holds_qos0() const { return behind_replays_ > 0; }
    [[nodiscard]] uint64_t next_replay() const { return next_replay_; }
    [[nodiscard]] uint64_t oldest_replay() const {
        return replays_.empty() ? next_replay_ : replays_.begin()->first;
    }

  private:
    struct Scan {
        RetainedQuery query;
        std::string topic{};  // if set, the scan waits until this topic's value is distributed
        uint64_t payload = 0;
    };

    // The shards that one replay has read ahead in this turn.
    struct JoinedPage {
        RetainedQuery query;  // the first
        RetainedPage page;
        std::vector<JoinedQuery> others{};
        uint64_t bytes = 0;
    };
    using JoinKey = std::tuple<PortRef, ShardId, SessionId, ReplayId, std::string>;

    void read_page(const RetainedQuery& query);
    void read_ahead(const RetainedQuery& query);
    // Keeps one shard's page until the end of after_flush(). Returns false if it has to go alone.
    [[nodiscard]] bool join(const RetainedQuery& query, RetainedPage& page);
    void replay_joined();
    // Ends the page before a value whose live message has not left. Returns false if that is the
    // page's first value; the query then waits in scans_.
    [[nodiscard]] bool cut_page(const RetainedQuery& query, RetainedPage& page);
    void make_room(RetainedQuery query);
    // Answers with an empty page that continues where the query began.
    void send_back(const RetainedQuery& query, bool full);
    void ask_later(const RetainedQuery& query) { send_back(query, true); }
    void replay(const RetainedQuery& query, RetainedPage&& page, std::vector<ShardId> ahead = {},
                std::vector<JoinedQuery> joined = {});

    ReplayHost& host_;
    WorkerServices& services_;
    const RunnerTable& runners_;
    Owner& owner_;
    uint64_t next_replay_ = 0;
    std::vector<Scan> scans_;                     // bounded by the pages that loops wait for
    std::map<uint64_t, ReplayUnderWay> replays_;  // bounded likewise
    std::vector<JoinedPage> joining_;             // empty outside after_flush()
    std::map<JoinKey, std::size_t> open_pages_;   // each replay's last page in joining_
    uint64_t joining_bytes_ = 0;
    uint64_t behind_replays_ = 0;  // bytes of the messages that wait for pages
    uint64_t paced_bytes_ = 0;     // bytes of the paced pages in replays_
    uint64_t batched_bytes_ = 0;   // bytes of the batched pages in replays_
};

}  // namespace quorate::cluster
