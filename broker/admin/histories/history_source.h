// One history for one call of the service Histories: its name, positions and pages in the terms of
// the API.
//
// Thread: the call's, which waits for the history's leader. Errors: gRPC's; see histories.proto.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "broker/admin/admin_target.h"
#include "broker/history/history_position.h"
#include "cluster/history/history_query.h"

namespace quorate::v1 {
class HistoryRange;
}

namespace quorate::broker {

class HistorySource {
  public:
    explicit HistorySource(const AdminTarget& target) : target_(target) {}

    // Before any other method.
    [[nodiscard]] grpc::Status open(const std::string& name);
    [[nodiscard]] grpc::Status select(const v1::HistoryRange& range, cluster::HistoryQuery& query);
    [[nodiscard]] grpc::Status read(const cluster::HistoryQuery& query, cluster::HistoryPage& page);
    [[nodiscard]] std::string position(SessionId session, uint64_t number) const;
    [[nodiscard]] const std::string& client_id() const { return client_id_; }
    [[nodiscard]] ShardId shard() const { return shard_; }

  private:
    // Also sets the query's session.
    [[nodiscard]] grpc::Status locate(const std::string& text, cluster::HistoryQuery& query,
                                      uint64_t& number);
    [[nodiscard]] grpc::Status foreign_position() const;

    const AdminTarget& target_;
    std::string name_;
    std::string client_id_;
    std::string cluster_;
    ShardId shard_;
    std::vector<HistoryPosition> unchecked_;  // the first page tells their timelines
    Timelines timelines_;                     // of the last page
};

}  // namespace quorate::broker
