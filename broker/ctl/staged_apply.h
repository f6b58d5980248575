// Sends what `apply` wants to the cluster, which stages it and switches once.
//
// Thread: main. Errors: a Refusal; `aborted` if the caller is to begin again.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include <quorate/v1/apply.pb.h>

#include "broker/ctl/admin_client.h"
#include "broker/ctl/desired_state.h"

namespace quorate::ctl {

// The names of the records that are to be removed.
struct Removals {
    std::vector<std::string> users;
    std::vector<std::string> lists;
    std::vector<std::string> connectors;
    bool delete_data = false;
    std::vector<std::string> tenants{};
    std::vector<v1::DeclaredQueueRequest> queues{};
    bool reuse = false;  // The tombstones that are in the way of new tenants go too.
};

class StagedApply {
  public:
    StagedApply(AdminClient& client, const Request& request) : client_(client), request_(request) {}

    // Call it before the stored state is read, so that the switch notices any apply since then.
    [[nodiscard]] std::optional<Refusal> begin(const v1::ApplyBeginRequest& options);
    // The refusal that says so, if another apply has switched since begin().
    [[nodiscard]] std::optional<Refusal> overtaken();
    // It sends all records, because the unchanged ones get their owner too. Without `force`, a
    // conflict is no error here, but nothing is switched.
    [[nodiscard]] std::optional<Refusal> carry_out(const DesiredState& wanted,
                                                   const Removals& removals);

    [[nodiscard]] uint32_t conflicts() const { return stage_.conflicts(); }
    // A line for each of the first ones.
    [[nodiscard]] const std::vector<std::string>& conflict_lines() const { return conflict_lines_; }
    // What the change opens by taking a deny away.
    [[nodiscard]] const std::vector<std::string>& opens() const { return opens_; }

  private:
    [[nodiscard]] std::optional<Refusal> stage_queues(const DesiredState& wanted,
                                                      const Removals& removals);
    [[nodiscard]] std::optional<Refusal> stage_tenants(const DesiredState& wanted,
                                                       const Removals& removals);
    [[nodiscard]] std::optional<Refusal> stage_users(const DesiredState& wanted,
                                                     const Removals& removals);
    [[nodiscard]] std::optional<Refusal> stage_lists(const DesiredState& wanted,
                                                     const Removals& removals);
    // Sends `next_` unless it is empty, and clears it.
    [[nodiscard]] std::optional<Refusal> flush();
    [[nodiscard]] std::optional<Refusal> call(const char* method,
                                              const google::protobuf::Message& asked);

    AdminClient& client_;
    const Request& request_;
    v1::Stage stage_;
    v1::ApplyStageRequest next_;
    std::vector<std::string> conflict_lines_;
    std::vector<std::string> opens_;
};

}  // namespace quorate::ctl
