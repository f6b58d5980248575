// A worker's part in its node's answer to a survey of retained messages; see retained_survey.h.
//
// The request begins at the worker of shard 0 and visits each worker once. The last one adds the
// terms of the node's followers and answers, so a node sends one answer and keeps no state.
//
// Thread: the worker's. Owner: WorkerNodes. Errors: none; the loop reads any shard that the answer
// leaves out. Bounded: a request gets a limited number of steps in the indexes. Spec.
#pragma once

#include "cluster/exchange/exchange.h"
#include "cluster/worker/runner_table.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

class SurveyResponder {
  public:
    SurveyResponder(WorkerServices& services, const RunnerTable& runners, const OtherNodes& others)
        : services_(services), runners_(runners), others_(others) {}

    void receive(const WorkerParcel& parcel);

  private:
    void pass(SurveyVisit visit);
    void add_findings(SurveyVisit& visit) const;
    void answer(SurveyVisit&& visit);

    WorkerServices& services_;
    const RunnerTable& runners_;
    const OtherNodes& others_;
};

}  // namespace quorate::cluster
