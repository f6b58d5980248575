#include "cluster/node/meta_renewal.h"

#include <utility>

#include "cluster/group/group_ids.h"
#include "cluster/meta/replica_id.h"
#include "cluster/node/bootstrap_driver.h"

namespace quorate::cluster {
namespace {

constexpr std::chrono::seconds kNameWithin{5};
constexpr std::chrono::seconds kAdmissionWithin{2};

}  // namespace

void MetaRenewal::step(std::vector<std::string> others) {
    host_.worker_of(kMetaGroup).post_reserved([this, others = std::move(others)] { look(others); });
}

void MetaRenewal::look(const std::vector<std::string>& others) {
    const Group* group = host_.group(kMetaGroup);
    if (busy_ || others.empty() || group == nullptr || group->self() == ReplicaId()) return;
    if (group->health() == GroupHealth::Sound || group->health() == GroupHealth::Removed) return;
    busy_ = true;
    const std::string address = others[turn_++ % others.size()];
    asker_.ask(ReplaceReplica{kMetaGroup, group->self()}, kNameWithin,
               [this, address](const Result<MetaAnswer>& answer) {
                   const bool named = answer.ok() && answer->code == MetaCode::Applied &&
                                      answer->replica != ReplicaId();
                   if (named) return ask_who_takes_part(answer->replica, address);
                   busy_ = false;
               });
}

void MetaRenewal::ask_who_takes_part(ReplicaId as, const std::string& address) {
    const Status asked = links_.ask(
        {address, kAdmissionQuestion, kAdmissionWithin},
        encode(AdmissionRequest{start_token_, "", ""}),
        [this, as](const Result<std::string>& reply) {
            auto admission = reply.ok() ? decode_admission(*reply) : reply.error();
            host_.worker_of(kMetaGroup).post_reserved([this, as, admission = std::move(admission)] {
                begin_anew(as, admission);
            });
        });
    if (!asked.ok()) busy_ = false;
}

void MetaRenewal::begin_anew(ReplicaId as, const Result<Admission>& admission) {
    Group* group = host_.group(kMetaGroup);
    // Who answered may not have heard of the new name yet.
    const bool told = admission.ok() && admission->code == MetaCode::Applied &&
                      admission->replica == as && group != nullptr;
    busy_ = told && group->rejoin(as, admission->configuration, [this] { busy_ = false; }).ok();
    if (!busy_) return;
    log_.warn({"meta_replica_rebuilding",
               "meta replica lost durable Raft state; rebuilding it under a new replica ID"},
              {{"replica", number_of(as)}});
}

}  // namespace quorate::cluster
