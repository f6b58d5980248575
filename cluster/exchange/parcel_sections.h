// The sections of each kind of parcel, in their order, for whoever writes, reads or measures them.
//
// Part of what nodes of different versions say to each other: a new section comes last.
#pragma once

#include "cluster/exchange/traffic.h"

namespace quorate::cluster {

// A section is a batch, whose items lie in one buffer, or a vector of items.
template <typename Batch>
concept Counted = requires(const Batch& batch) { batch.count; };

template <typename Parcel, typename Visit>
void for_each_section(WorkerParcel*, Parcel& parcel, Visit&& visit) {
    visit(parcel.commands);
    visit(parcel.owned);
    visit(parcel.live);
    visit(parcel.group_batch);
    visit(parcel.groups);
    visit(parcel.wants);
    visit(parcel.shared_acks);
    visit(parcel.presence);
    visit(parcel.retained);
    visit(parcel.hand_overs);
    visit(parcel.done);
    visit(parcel.taken.taken);
    visit(parcel.answers);
    visit(parcel.streams);
    visit(parcel.copies);
    visit(parcel.copy_answers);
    visit(parcel.receipts);
    visit(parcel.outbox_queries);
    visit(parcel.transfer_notices);
    visit(parcel.transfer_acks);
    visit(parcel.witness_queries);
    visit(parcel.witnesses);
    visit(parcel.payload_numbers);
    visit(parcel.surveys);
    visit(parcel.history_requests);
    visit(parcel.history_replies);
}
template <typename Parcel, typename Visit>
void for_each_section(LoopParcel*, Parcel& parcel, Visit&& visit) {
    visit(parcel.retained);
    visit(parcel.publishes);
    visit(parcel.deliveries);
    visit(parcel.shared);
    visit(parcel.let_go);
    visit(parcel.taken.taken);
    visit(parcel.answers);
    visit(parcel.stream_answers);
    visit(parcel.backlogs);
    visit(parcel.receipts);
    visit(parcel.outbox_reports);
    visit(parcel.payload_numbers);
    visit(parcel.survey_answers);
}

}  // namespace quorate::cluster
