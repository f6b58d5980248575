// Holds the declared queues as of one state of `meta`. `meta` stores each queue in its UserTable,
// under the name `#queue NAME`, as the text
//
//   VERSION MESSAGES BYTES POLICY AGE DELIVERIES EMQX FILTER
//   3 MESSAGES BYTES POLICY AGE DELIVERIES EMQX CHOSEN CROSS_TENANT FILTER
//   4 ... CHOSEN CROSS_TENANT RETRY_DELAY RETRY_DELAY_MAX ACK_TIMEOUT PREFETCH QOS0 FILTER
//
// All but FILTER are decimal numbers. NAME and FILTER are in their stored form, so those of a
// tenant's queue have its prefixes (mqtt::Mount). These records need Feature::WaitingMessages.
// VERSION is 2 if the policy is QueueSettings::chosen, which needs Feature::KeptMessages;
// otherwise 1. The second form is for a CrossTenant other than Unmarked, and needs
// Feature::ClosedRights. The third is for JobSettings other than the defaults, and needs
// Feature::KeptMessages.
//
// Pure. Thread: any; immutable once shared. Errors: a malformed text yields no record. Spec: G18,
//
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/meta/shared_set.h"
#include "cluster/sessions/queue_settings.h"

namespace quorate::cluster {

inline constexpr std::string_view kQueueKeyPrefix = "#queue ";

struct QueueRecord {
    std::string name;
    std::string filter;
    QueueSettings settings{{1'000'000, uint64_t{1} << 30U}};
    bool emqx = false;  // Clients may also subscribe as `$queue/NAME` or `$queue/NAME/FILTER`.

    bool operator==(const QueueRecord&) const = default;

    [[nodiscard]] std::string group() const { return name + "/" + filter; }
    [[nodiscard]] std::string key() const { return std::string(kQueueKeyPrefix) + name; }
    [[nodiscard]] std::string text() const;
    [[nodiscard]] static std::optional<QueueRecord> parse(std::string_view key,
                                                          std::string_view text);
};

class QueueTable {
  public:
    // style-exempt(shared_ptr): loops and workers read it for as long as each needs it
    using Shared = std::shared_ptr<const QueueTable>;

    using Queues = SharedSet<QueueRecord, &QueueRecord::name>;

    // These two require that the table is not shared yet.
    void put(QueueRecord record) { records_.put(std::move(record)); }
    void erase(std::string_view name) { records_.erase(name); }

    [[nodiscard]] const Queues& all() const { return records_; }
    // Those of one tenant, from the stored name `start` on.
    [[nodiscard]] std::ranges::subrange<Queues::Iterator> of_tenant(
        std::string_view tenant, std::string_view start = {}) const;
    // These return null if there is no such queue. of_group() also accepts its dead-letter group.
    [[nodiscard]] const QueueRecord* find(std::string_view name) const {
        return records_.find(name);
    }
    [[nodiscard]] const QueueRecord* of_group(std::string_view share_name,
                                              std::string_view filter) const;

  private:
    Queues records_;
};

}  // namespace quorate::cluster
