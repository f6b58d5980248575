// Makes a backup of a whole cluster: asks every node that runs, its own included, to hold its
// shards still, to read what it leads and to go on; then writes group after group.
//
// Thread: any but those of the cluster; make() blocks it. Owner: the caller.
// Errors: Unavailable while a group has no leader or a node that runs does not answer, which is
// tried again for kTryFor; AlreadyExists when another backup outlasts StateCuts::kIdleMax; Stale
// when `sink` ended it. Bounded: one part in memory.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/backup/state_cuts.h"
#include "proto/backup/backup_file.h"
#include "proto/base/ids.h"
#include "proto/base/result.h"

namespace quorate::cluster {

class BackupMaker {
  public:
    static constexpr std::chrono::seconds kTryFor{20};

    struct Context {
        // The nodes that run now.
        std::function<std::vector<NodeId>()> nodes;
        // Answered once, on any thread.
        std::function<void(NodeId, const CutRequest&, StateCuts::Reply)> ask;
    };
    explicit BackupMaker(Context context) : context_(std::move(context)) {}

    // `sink` gets it piece by piece; false: no more.
    [[nodiscard]] Status make(const BackupHead& head,
                              const std::function<bool(std::string_view)>& sink);

  private:
    using Answers = std::map<NodeId, std::string>;

    // Of all `nodes`, or what went wrong first.
    [[nodiscard]] Result<Answers> ask_all(const std::vector<NodeId>& nodes,
                                          const CutRequest& request);
    // Where each group was read.
    [[nodiscard]] Result<std::map<GroupId, NodeId>> cut(const std::vector<NodeId>& nodes,
                                                        uint64_t backup, uint32_t groups);
    [[nodiscard]] Status write(const BackupHead& head, const std::map<GroupId, NodeId>& places,
                               const std::vector<NodeId>& nodes, uint64_t backup,
                               const std::function<bool(std::string_view)>& sink);

    const Context context_;
};

}  // namespace quorate::cluster
