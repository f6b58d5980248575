// Gives a copy of `meta` that takes no part any more another beginning.
//
//   ─ AdmissionRequest, by this start's token ─► any member ─► its current ID in the cluster
//   ─ ReplaceReplica of that ID ─► leader of `meta` ─► a new ID
//   ─ AdmissionRequest again ─► who takes part ─► rejoin
//
// Of all other groups `meta` tells the CopyKeeper which copies have to begin anew; of this one the
// node would hear nothing. The ID on the disk may be any earlier one, and the copy may look sound,
// as when the data directory was put back to the same old state twice.
//
// Thread: step: any but the worker of `meta`; the rest is on that worker. Owner: NodeControl; host
// and links are stopped before it is destroyed. Errors: tried again with the next step, but for a
// refusal by the leader, which goes to `hopeless`. Bounded: one attempt at a time. Spec: R-8.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cluster/group/group_host.h"
#include "cluster/link/link.h"
#include "cluster/node/admission.h"
#include "cluster/node/meta_asker.h"
#include "proto/base/ids.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::cluster {

class MetaRenewal {
  public:
    struct Context {
        GroupHost& host;
        MetaAsker& asker;
        link::LinkHost& links;
        uint64_t start_token = 0;  // of the StartNode that was applied for this process
        // The cluster will never give this copy a new ID. Called once; may be null.
        std::function<void(const std::string& why)> hopeless;
    };
    MetaRenewal(Context context, const Log& log) : context_(std::move(context)), log_(log) {}

    // `others`: addresses of other nodes. `caught_up`: the copy has applied this start.
    void step(std::vector<std::string> others, bool caught_up);

  private:
    void look(const std::vector<std::string>& others, bool caught_up);
    void ask_who_takes_part(const std::string& address);
    void follow(const Admission& admission, const std::string& address);
    void replace(ReplicaId lost, const std::string& address);

    Context context_;
    const Log log_;
    bool busy_ = false;
    std::size_t turn_ = 0;
    ReplicaId granted_;                    // by the leader, and not used yet
    std::chrono::nanoseconds doubt_at_{};  // not before: whether a sound copy's ID is current
};

}  // namespace quorate::cluster
