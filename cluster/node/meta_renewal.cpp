#include "cluster/node/meta_renewal.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/bootstrap_driver.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kNameWithin{5};
constexpr std::chrono::seconds kAdmissionWithin{2};
constexpr std::chrono::milliseconds kDoubtEvery{500};
// Replacing it changes nothing, and the leader answers with the current ID. A member's word for
// that may be stale, and "replaced already" would then name an ID of an earlier life of this disk.
constexpr uint32_t kNoReplicaNumber = 0;

}  // namespace

void MetaRenewal::step(std::vector<std::string> others, bool caught_up) {
    context_.host.worker_of(kMetaGroup)
        .post_reserved([this, caught_up, others = std::move(others)] { look(others, caught_up); });
}

void MetaRenewal::look(const std::vector<std::string>& others, bool caught_up) {
    const Group* group = context_.host.group(kMetaGroup);
    if (busy_ || others.empty() || group == nullptr || group->health() == GroupHealth::Removed)
        return;
    if (takes_part(group->health())) {
        const auto now = context_.host.worker_of(kMetaGroup).clock().now();
        if (caught_up || now < doubt_at_) return;
        doubt_at_ = now + kDoubtEvery;
    }
    ask_who_takes_part(others[turn_++ % others.size()]);
}

void MetaRenewal::ask_who_takes_part(const std::string& address) {
    const auto answered = [this, address](const Result<std::string>& reply) {
        auto admission = reply.ok() ? decode_admission(*reply) : reply.error();
        context_.host.worker_of(kMetaGroup)
            .post_reserved([this, address, admission = std::move(admission)] {
                busy_ = false;
                if (admission.ok() && admission->code == MetaCode::Applied)
                    follow(*admission, address);
            });
    };
    busy_ = context_.links
                .ask({address, kAdmissionQuestion, kAdmissionWithin},
                     encode(AdmissionRequest{context_.start_token, "", ""}), answered)
                .ok();
}

void MetaRenewal::follow(const Admission& admission, const std::string& address) {
    Group* group = context_.host.group(kMetaGroup);
    if (group == nullptr || group->health() == GroupHealth::Removed) return;
    const ReplicaId current = current_replica(admission);
    if (current > group->self()) group->renounce();
    // Who answered may not have heard of the new ID yet.
    if (takes_part(group->health()) || current < granted_) return;
    // Any other ID may have voted in an earlier life of this disk.
    if (granted_ == ReplicaId() || admission.replica != granted_)
        return replace(replica_id(admission.node, kNoReplicaNumber), address);
    const ReplicaId as = std::exchange(granted_, ReplicaId());
    busy_ = true;
    if (!group->rejoin(as, admission.configuration, [this] { busy_ = false; }).ok()) {
        busy_ = false;
        return;
    }
    log_.warn({"meta_replica_rebuilding",
               "meta replica lost durable Raft state; rebuilding it under a new replica ID"},
              {{"replica", number_of(as)}});
}

void MetaRenewal::replace(ReplicaId lost, const std::string& address) {
    busy_ = true;
    const auto answered = [this, lost, address](const Result<MetaAnswer>& answer) {
        busy_ = false;
        if (!answer.ok()) return;
        if (answer->code == MetaCode::Applied && number_of(lost) == kNoReplicaNumber) {
            const Group* group = context_.host.group(kMetaGroup);
            if (group != nullptr) replace(std::max(answer->replica, group->self()), address);
            return;
        }
        if (answer->code == MetaCode::Applied) {
            granted_ = answer->replica;
            return ask_who_takes_part(address);
        }
        busy_ = true;  // for good
        if (!context_.hopeless) return;
        context_.hopeless(fmt::format(
            "this node cannot rejoin: its replica of the meta group is damaged, and the cluster "
            "refuses to replace it ({}); start with an empty data directory to join as a new node",
            to_string(answer->code)));
    };
    context_.asker.ask(ReplaceReplica{kMetaGroup, lost}, kNameWithin, answered);
}

}  // namespace quorate::cluster
