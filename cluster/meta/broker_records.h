// Holds the records that the brokers keep in `meta`, all as of one moment, and gathers the changes
// that a caller makes to what it has read there.
//
// Pure. Thread: any; the records are immutable. Errors: for operators.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/meta/meta_command.h"
#include "cluster/meta/meta_records.h"

namespace quorate::cluster {

class Revisions;
class Staging;

// Returns a default object if there is no `value`. style-exempt(shared_ptr): see BrokerRecords.
template <typename T>
// style-exempt(shared_ptr): the same.
[[nodiscard]] std::shared_ptr<const T> published(T value = {}) {
    return std::make_shared<const T>(std::move(value));  // style-exempt(shared_ptr): the same
}

// A change replaces the parts that it touches, and copies share the others.
struct BrokerRecords {
    // style-exempt(shared_ptr): readers on many threads.
    std::shared_ptr<const MetaUsers> users;
    // May be null; see Cluster::rules(). style-exempt(shared_ptr): as for `users`.
    std::shared_ptr<const MetaRules> rules;
    std::shared_ptr<const MetaTexts> connectors;   // style-exempt(shared_ptr): as for `users`
    std::shared_ptr<const Staging> staging;        // style-exempt(shared_ptr): as for `users`
    std::shared_ptr<const Revisions> revisions{};  // style-exempt(shared_ptr): as for `users`
    uint32_t level = kFeatureLevel;                // of the cluster

    // Those of a new cluster.
    [[nodiscard]] static BrokerRecords none();
    // Returns an empty view if there is no such record.
    [[nodiscard]] std::string_view text_of(RecordKind table, std::string_view key) const;
    // See Revisions::of().
    [[nodiscard]] uint64_t revision_of(RecordKind table, std::string_view key) const;
    // See MetaState::rehearse().
    [[nodiscard]] MetaAnswer rehearse(std::span<const RecordChange> changes) const;
};

// By key, after a change; in a dry run, as they are.
using NewRevisions = std::map<std::string, uint64_t, std::less<>>;

// Owns the texts of its changes.
class ChangeList {
  public:
    explicit ChangeList(BrokerRecords read) : read_(std::move(read)) {}
    ChangeList(const ChangeList&) = delete;
    ChangeList& operator=(const ChangeList&) = delete;

    [[nodiscard]] const BrokerRecords& read() const { return read_; }
    [[nodiscard]] const std::vector<RecordChange>& changes() const { return changes_; }

    // Replaces the record that was read, and no later one. An empty text removes it.
    void put(RecordKind table, std::string_view key, std::string_view text,
             std::string_view tenants = {});
    // Adds only a condition, if there is one.
    void require(RecordKind table, std::string_view key, IfRevision if_revision);
    void add(RecordChange change);
    // Drops all but what require() has added.
    void keep_conditions();

    // Returns what a release without Feature::Revisions understands of these changes. Requires:
    // they are of one table, and at most one is of a connector.
    [[nodiscard]] MetaCommandBody older_command() const;
    [[nodiscard]] NewRevisions revisions_after(const MetaAnswer& answer) const;

  private:
    BrokerRecords read_;
    std::vector<RecordChange> changes_;
    std::deque<std::string> texts_;
};

// Makes its changes of what the list has read. It is called again after a concurrent change. It
// adds its conditions first, so that a conflict is reported even if the plan then fails.
using ChangePlan = std::function<Status(ChangeList&)>;
enum class ChangeMode : uint8_t {
    Wait,
    Brief,   // it waits for two seconds, for a caller that can try another time
    DryRun,  // see MetaState::rehearse()
};

// Puts a refusal of a change into words. Stale: a revision is not the expected one.
// InvalidArgument: a reference is wrong. LimitExceeded: the state of the cluster does not allow it.
// Unavailable: a record has changed since it was read, so the caller may read and try again.
[[nodiscard]] Status refusal_in(const MetaAnswer& answer);

}  // namespace quorate::cluster
