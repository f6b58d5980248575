// Waiting for a cluster: until an order is carried out, or until it is as somebody wants it.
//
// Asks again and again; that a node does not answer meanwhile is part of what is waited for.
//
// Thread: main, which it blocks. Owner: a command. Errors: Unavailable when the time is over, with
// what is still missing.
#pragma once

#include <algorithm>
#include <chrono>

#include "broker/ctl/admin_client.h"
#include "broker/ctl/progress.h"

namespace quorate::ctl {

// What `cluster wait` waits for.
struct Goal {
    enum class Kind : uint8_t { Healthy, Settled, Nodes, Leader, Members, Version };

    Kind kind = Kind::Healthy;
    uint32_t nodes = 0;
    std::string version{};
};

class Waiting {
  public:
    // For `request.timeout` from now on.
    Waiting(AdminClient& client, const Request& request);

    // For the next question.
    [[nodiscard]] std::chrono::milliseconds left() const;
    // Updates `node` until the order is carried out; 0 as id: it is not listed any more.
    [[nodiscard]] std::optional<Refusal> until_done(v1::Node& node, bool drain);
    [[nodiscard]] std::optional<Refusal> until_reached(const Goal& goal,
                                                       v1::ClusterStatusReply& cluster);
    // Shows `status` as progress and sleeps a little; false: there is no time left.
    [[nodiscard]] bool again(std::string status);
    // Takes a look again and again until the time is over; an outage is told once.
    [[nodiscard]] Answer<ExitCode> follow(const std::function<std::optional<Refusal>()>& look);
    // Of one look. The last one is not cut short, or it would seem that nobody answers.
    [[nodiscard]] std::chrono::milliseconds look_limit() const {
        return std::max<std::chrono::milliseconds>(left(), std::chrono::seconds(1));
    }

  private:
    // What a drained node still does for clients; empty: nothing.
    [[nodiscard]] std::string still_serving(const v1::Node& node);
    // Who does not run the one that is waited for; empty: nobody.
    [[nodiscard]] std::string other_version(const Goal& goal);

    AdminClient& client_;
    Progress progress_;
    const std::chrono::steady_clock::time_point deadline_;
};

// Pure. Empty is `healthy`.
[[nodiscard]] std::optional<Goal> goal_of(const std::string& text);
// Pure. Of a version: the cluster is healthy.
[[nodiscard]] bool reached(const Goal& goal, const v1::ClusterStatusReply& cluster);

}  // namespace quorate::ctl
