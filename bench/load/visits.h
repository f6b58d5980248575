// The modes `visits` and `offline`: devices connect with a new durable session, subscribe and
// leave, --window of them at a time. In `visits` each first acknowledges a retained message. The
// sessions stay in the broker.
//
// Thread: that of the caller. Errors: a device that cannot connect or subscribe fails the run; one
// that gets no message ends it with a finding.
#pragma once

#include "bench/load/measure/process_probe.h"
#include "bench/load/report.h"

namespace quorate::bench {

[[nodiscard]] Result run_visits(const Options& options, const ProcessProbe& probe);

}  // namespace quorate::bench
