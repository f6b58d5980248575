// The position of a list or a sweep that goes through shards or nodes, a page at a time. The caller
// reads the page at the position, usually with Leaders::page(), and reports it to advance().
//
// Pure. Owner: one admin call.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/admin/node_asker.h"

namespace quorate::broker {

inline constexpr const char* kNoConfirmedLeader =
    "the shard has no confirmed leader; it may have lost its quorum (see "
    "docs/disaster-recovery.md)";

// Where entries of a list live.
struct ListPart {
    ShardId shard{};
    NodeId node{};  // 0: in the shard

    [[nodiscard]] std::string name() const;
    // Unless `out` names it already.
    void name_missing(const std::string& why, MissingParts& out) const;
    bool operator==(const ListPart&) const = default;
};

class ShardWalk {
  public:
    // Through the shards and then the nodes, until it has `limit` entries; 0 is no limit.
    explicit ShardWalk(uint32_t shards, uint32_t limit = 0, const std::vector<NodeId>& nodes = {});

    // False: the walk has no such part, or `cursor` is none of cursor(). An empty one is the start.
    [[nodiscard]] bool resume(const ListPart& part, std::string after);
    [[nodiscard]] bool resume(std::string_view cursor);

    [[nodiscard]] bool ended() const { return at_ == parts_.size(); }
    [[nodiscard]] bool goes_on() const { return !ended() && (limit_ == 0 || entries_ < limit_); }
    // Requires: !ended().
    [[nodiscard]] const ListPart& part() const { return parts_[at_]; }
    // The place within the part; empty: its start.
    [[nodiscard]] const std::string& after() const { return after_; }
    // The limit for the next page; 0: none.
    [[nodiscard]] uint32_t room() const { return limit_ == 0 ? 0 : limit_ - entries_; }
    // "PART:" and the place in hexadecimal, since places hold topics and filters, which clients
    // choose, and are pasted into shells. Empty once the walk has ended.
    [[nodiscard]] std::string cursor() const;
    // Whether the walk is likely to use about all that the remaining shards hold, to judge by
    // those that it has passed. Only then is it cheaper to read them all at once.
    [[nodiscard]] bool needs_all_shards() const;

    // `next` is the page's; an empty one ends the part.
    void advance(std::string next, int entries = 0);

  private:
    std::vector<ListPart> parts_;
    const uint32_t shards_;
    const uint32_t limit_;
    std::size_t at_ = 0;
    std::string after_;
    uint32_t entries_ = 0;
    uint32_t passed_ = 0;  // parts
};

}  // namespace quorate::broker
