// The retained messages of one shard's topics: an index in memory, the messages in the store.
//
// A message whose time has passed is hidden by reads and removed by `purge`, so that all replicas
// remove it at the same command. Time is cluster time. The limits neither count nor refuse a
// message that is exempt.
//
// Thread: the shard's worker. Owner: ShardState.
// Errors: put answers false at a limit; reads answer Corrupt with the key.
// Spec: MQTT 5 §3.3.1.3 (RETAIN), §3.3.2.3.3 (Message Expiry Interval); rules G4.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/topics/retained_writer.h"
#include "cluster/topics/shard_usage.h"
#include "cluster/topics/user_counts.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"
#include "proto/mqtt/message.h"

namespace quorate::storage {
class StateBatch;
class StateStore;
}  // namespace quorate::storage

namespace quorate::cluster {

class RetainedTable {
  public:
    struct Limits {
        uint64_t topics_max = 1'000'000;
        uint64_t bytes_max = 1ULL << 30U;
    };
    using Visit = std::function<bool(const mqtt::MessageView&)>;

    // Either may be null: nobody asks.
    explicit RetainedTable(const Limits& limits, UserCounts* users = nullptr,
                           ShardUsage* usage = nullptr)
        : limits_(limits), users_(users), usage_(usage) {}
    void set_topics_max(uint64_t topics) { limits_.topics_max = topics; }
    void set_bytes_max(uint64_t bytes) { limits_.bytes_max = bytes; }
    ~RetainedTable();
    RetainedTable(const RetainedTable&) = delete;
    RetainedTable& operator=(const RetainedTable&) = delete;

    // Whether put() would take the message, which counts as so many bytes.
    [[nodiscard]] bool has_room(const mqtt::MessageView& view, std::size_t bytes) const;
    // Whether the message names its writer, and the stored one names a newer one.
    [[nodiscard]] bool superseded(const mqtt::MessageView& view) const;
    [[nodiscard]] bool holds_exempt(std::string_view topic) const;
    // Stores or replaces; `message` decodes to `view`, whose payload is not empty. False: at a
    // limit, nothing changed (a replacement that does not grow beyond it is allowed).
    bool put(ClusterTime now, std::string_view message, const mqtt::MessageView& view,
             storage::StateBatch& batch);
    void remove(std::string_view topic, storage::StateBatch& batch);
    void remove_exempt(storage::StateBatch& batch);
    // Removes up to `max` expired messages; answers how many.
    uint32_t purge(ClusterTime now, uint32_t max, storage::StateBatch& batch);
    [[nodiscard]] std::optional<ClusterTime> next_expiry() const;

    // The view's expiry is what remains at `now`, its retain flag is set. False: none.
    Result<bool> get(std::string_view topic, ClusterTime now, const storage::StateStore& store,
                     const Visit& visit) const;
    // See ShardState::retained_scan.
    Result<std::optional<std::string>> scan(std::string_view filter, std::string_view cursor,
                                            uint32_t steps, ClusterTime now,
                                            const storage::StateStore& store,
                                            const Visit& visit) const;
    // Whether a look at `steps` topics of the index proves that the matches after `cursor` have at
    // most so many bytes. Expired messages count until they are purged.
    [[nodiscard]] bool at_most(std::string_view filter, std::string_view cursor, uint64_t bytes,
                               uint32_t steps) const;
    // See ShardState::retained_from.
    [[nodiscard]] std::pair<std::string_view, uint32_t> first_from(std::string_view from,
                                                                   ClusterTime now) const;
    // Visits `max` topics of the range, with the expired ones. Returns the topic
    // to go on from, which is empty behind the last.
    using Walk = std::function<void(std::string_view topic, uint32_t bytes, bool exempt)>;
    [[nodiscard]] std::string walk(const TopicRange& range, uint32_t max, const Walk& visit) const;

    [[nodiscard]] uint64_t size() const { return topics_.size(); }
    [[nodiscard]] uint64_t bytes() const { return bytes_; }
    // How many of size() are exempt.
    [[nodiscard]] uint64_t exempt() const { return exempt_; }
    [[nodiscard]] uint64_t digest() const;

    [[nodiscard]] Status load(const storage::StateStore& store);
    [[nodiscard]] Status load_record(std::string_view key, std::string_view value);

  private:
    friend class ShardInvariants;
    struct Retained {
        ClusterTime expires_at;  // 0: never
        uint32_t bytes = 0;
        uint32_t user : 24 = 0;  // mqtt::publishing_user
        bool exempt : 1 = false;
    };
    using Topics = std::map<std::string, Retained, std::less<>>;

    [[nodiscard]] Topics::const_iterator first(std::string_view prefix,
                                               std::string_view cursor) const;
    // The next topic that may match, after one that does not.
    [[nodiscard]] Topics::const_iterator skip(Topics::const_iterator at,
                                              std::string_view filter) const;
    void add(const mqtt::MessageView& view, ClusterTime expires_at, uint32_t bytes);
    void forget(Topics::iterator at);
    void count(const Retained& retained, int difference);
    Result<bool> read(Topics::const_iterator at, ClusterTime now, const storage::StateStore& store,
                      const Visit& visit) const;

    Limits limits_;
    UserCounts* users_;
    ShardUsage* usage_;
    Topics topics_;  // in order, for scans
    std::set<std::pair<ClusterTime, std::string>> expiring_;
    std::map<std::string, RetainedWriter, std::less<>> writers_;  // of the messages that name one
    uint64_t bytes_ = 0;
    uint64_t exempt_ = 0;
    uint64_t exempt_bytes_ = 0;
};

}  // namespace quorate::cluster
