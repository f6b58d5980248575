// Asks the leaders of many shards about their retained topics, with one question to each node.
//
// Thread: one of gRPC's, which waits. Owner: one request. Errors: a shard that does not answer is
// not asked again, and is named by add_missing().
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "broker/admin/admin_target.h"
#include "broker/admin/tree/level.h"
#include "broker/admin/tree/values.h"

namespace quorate::v1 {
class TopicSearchReply;
class TopicSearchRequest;
}  // namespace quorate::v1

namespace quorate::broker {

class TreeQuery {
  public:
    using Take = std::function<void(v1::TopicMessage&)>;

    // Shards without a leader are asked again for `patience`, over all calls together.
    TreeQuery(const AdminTarget& target, std::chrono::milliseconds patience);

    [[nodiscard]] LevelPage level(const std::string& prefix,
                                  const std::optional<std::string>& after, uint32_t limit);
    // Adds one page of matches. `request.after` is a topic, and so is the result: the one to go on
    // after; none: that was all.
    [[nodiscard]] std::optional<std::string> search(const v1::TopicSearchRequest& request,
                                                    v1::TopicSearchReply& reply);
    // Calls `take` for those that are retained. With `payloads`, a Sparkplug payload is whole if
    // it fits into an answer, and any other is a preview.
    void read(std::set<std::string> topics, bool payloads, const Take& take);
    // Puts these births into `births`, from their certificates.
    void load_births(const std::set<std::string>& topics, Births& births);
    void add_missing(MissingParts& out) const;

  private:
    // `make` gives the question for the shards that have not answered yet.
    template <typename Request>
    void ask(std::set<uint32_t> shards, const auto& make, const auto& take);
    [[nodiscard]] std::set<uint32_t> all_shards() const;
    [[nodiscard]] std::map<uint32_t, NodeId> leaders_of(const std::set<uint32_t>& shards) const;
    [[nodiscard]] uint32_t shard_of_name(const std::string& topic) const;

    const AdminTarget& target_;
    const NodeAsker nodes_;
    const std::chrono::steady_clock::time_point deadline_;
    std::map<uint32_t, std::string> missing_;  // why, by shard
};

}  // namespace quorate::broker
