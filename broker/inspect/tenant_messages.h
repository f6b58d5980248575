// `TenantMessageSearch`: finds the messages of some tenants' topics that a shard keeps outside the
// tenants' own sessions and groups. It passes over the sessions that keep none, and over the
// messages whose PrefixHash rules them out, and reads the rest.
//
// Delayed messages, dead letters and the outbox are always read, because a removal deletes them or
// waits for them. The queues, wills and receipts of others are read if the question says `search`.
// Histories are not read here: see broker/admin/tenants/tenant_leftovers.h.
//
// Thread: read_page() on the shard's worker, and the rest on the inspector's. Owner: one step of a
// sweep. Errors: those of the store, and of ShardLook. Bounded: a page reads 1,024 entries or
// 4 MiB, and passes over 32,768.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/tenants/tenant_table.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {

class TenantMessageSearch {
  public:
    // It adds to `part`, and moves `place` on. All four outlive it.
    TenantMessageSearch(const TenantTable& tenants, const v1::TenantSweepQuestion& question,
                        v1::TenantSweepQuestion::Place& place, v1::TenantSweepPart& part);

    [[nodiscard]] Status read_page(const cluster::ShardRunner& shard);
    [[nodiscard]] bool done() const;
    // Whether it has as much to delete as one step should.
    [[nodiscard]] bool has_batch() const;
    // Deletes what it has found, if the question says `remove`.
    [[nodiscard]] Status remove(const cluster::ShardLook& look);

  private:
    // Each of these reads from `place_` on. It has finished if the page has room afterwards.
    [[nodiscard]] Status read_delayed(const cluster::ShardRunner& shard);
    [[nodiscard]] Status read_outbox(const cluster::ShardState& state);
    [[nodiscard]] Status read_sessions(const cluster::ShardRunner& shard);
    [[nodiscard]] Status read_letters(const cluster::ShardState& state,
                                      const cluster::SessionView& session);
    [[nodiscard]] Status read_queue(const cluster::ShardRunner& shard,
                                    const cluster::SessionView& session);
    [[nodiscard]] Status read_beside_queue(const cluster::ShardRunner& shard,
                                           const cluster::SessionView& session);
    [[nodiscard]] Status read_groups(const cluster::ShardRunner& shard);
    void read_receipts(const cluster::ShardState& state);

    // Calls `pass` and `read` in turn, until the holder or the page has ended. `pass` moves
    // `place_` on while `passes_` allows it, and `read` while reads_on().
    [[nodiscard]] Status pass_and_read(const std::function<void()>& pass,
                                       const std::function<Status()>& read);
    [[nodiscard]] bool reads_on() const { return has_room() && !ruled_out_; }
    [[nodiscard]] bool has_room() const;
    // Counts the message against the page, and returns its tenant or null.
    [[nodiscard]] const Tenant* look_at(const mqtt::MessageView& message);
    [[nodiscard]] v1::TenantHoldings& holdings_of(const Tenant& tenant);
    // `tenant` may be null.
    void note_leftover(const Tenant* tenant, std::string_view kind, std::string_view name,
                       uint64_t messages = 1);
    void note_grant(const cluster::SessionGrant& grant, const cluster::SessionView& session);
    void note_queued(const Tenant* tenant, const cluster::SessionView& session);

    const TenantTable& tenants_;
    const v1::TenantSweepQuestion& question_;
    v1::TenantSweepQuestion::Place& place_;
    v1::TenantSweepPart& part_;
    cluster::PrefixFilter prefixes_;
    const cluster::ShardState::Passes passes_;
    bool ruled_out_ = false;  // The last message that was read could have been passed over.
    uint32_t page_passed_ = 0;
    uint32_t page_entries_ = 0;
    uint64_t page_bytes_ = 0;
    std::set<std::tuple<const Tenant*, std::string_view, std::string>> places_;
    cluster::CancelDelayed delayed_;
    std::vector<cluster::CommandBody> deletions_;
    std::deque<std::string> groups_;  // that deletions_ point to
};

}  // namespace quorate::broker
