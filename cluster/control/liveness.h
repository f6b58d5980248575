// Who is alive: what the leader of `meta` does about silent nodes, and what each node may say of
// itself.
//
//   leader: its links are gone, or it is silent for a whole lease ─► IncarnationDown
//           answers but lags ─► suspended: it hands its leaders over itself (fitness.h)
//   node:   Fenced > Minority > Suspended > Serving         the worst that holds
//
// Silent is who neither asks for leases nor is heard by the links: the one stands still behind the
// node's workers, the other does not. A process that has ended closes its links at once, so that
// nobody has to wait for a lease; what it may still do under one is fenced.
//
// What only this leader misses may be a fault of the way between the two. The other voters are
// witnesses, by their fitness: who is fit hears every node, and is handed `meta` in time. Where all
// are unfit they miss it too, and it is ended when its lease has run out by its own count, without
// the margin for drift: publishes for its memory sessions wait for that. Nothing is *made* any
// sooner by it.
//
// A node whose disk stalls goes on asking for leases, and is at most suspended. One whose worker
// stands still does not answer, though its links do: it can neither let go of a session nor take a
// copy, so it is ended, after as long as a loop may stand still.
//
// How it is driven: `incarnations_down` by the runner of `meta` while it leads, once a tick, with
// TableGranter::report(); what it answers is proposed, again until it is applied. NodeView by each
// node: `contact` whenever its replica of `meta` hears its leader, or leads and has passed a round
// of check-quorum; `lease` with what its TableHolder says.
//
// Pure; time is an argument. Thread: one at a time. Errors: none. Spec: R-10 (suspended, down),
// G10, reliability 3.6 (readiness).
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "cluster/control/fitness.h"
#include "cluster/lease/lease.h"
#include "cluster/lease/table_granter.h"
#include "cluster/meta/meta_state.h"
#include "proto/base/ids.h"

namespace quorate::cluster {

// What this leader knows of the start of a node that runs, besides its requests.
struct NodeContact {
    bool heard = false;               // by the links, ever
    bool connected = false;           // a stream of it is up
    bool closed = false;              // none is, and it closed the last one itself
    std::chrono::nanoseconds ago{0};  // since the links heard it last
    // Since this leader has seen that start. What the reports say may be older.
    std::chrono::nanoseconds known_for = std::chrono::hours(1);
    // The best of the other voters of `meta` that this leader hears; Unfit when there is none.
    Fitness witness = Fitness::Doubtful;
};

struct LivenessTimes {
    std::chrono::nanoseconds gone = std::chrono::milliseconds(1500);  // closed, not opened again
    std::chrono::nanoseconds missed = LeaseTimes().held();            // by the witnesses too
    std::chrono::nanoseconds silent = LeaseTimes().owed();
    std::chrono::nanoseconds stuck =
        std::chrono::seconds(10);  // its links live, its workers do not
};

// Only what `meta` still takes for running, and nothing that has started since the report.
using ContactOf = std::function<NodeContact(NodeId, Incarnation)>;
[[nodiscard]] std::vector<IncarnationDown> incarnations_down(
    const MetaState& meta, std::span<const TableGranter::Report> reports,
    const ContactOf& contact_of = [](NodeId, Incarnation) { return NodeContact(); },
    const LivenessTimes& times = {});

enum class NodeStanding : uint8_t {
    Serving,
    Suspended,  // without a valid lease of both tables: leads nothing, its clients stay
    Minority,   // it hears no leader of `meta`: it refuses honestly
    Fenced,     // its incarnation is down: it rejoins under a new one
};

// What the TableHolder of `meta` or of `wildcards` says, at the moment of the question.
struct TableView {
    bool valid = false;
    bool suspended = false;
    bool fenced = false;
};

class NodeView {
  public:
    using Time = std::chrono::nanoseconds;

    // Minority after `silence_max` without contact: two election timeouts.
    explicit NodeView(Time silence_max) : silence_max_(silence_max) {}

    void contact(Time now) { last_contact_ = now; }
    [[nodiscard]] NodeStanding at(Time now, const TableView& meta,
                                  const TableView& wildcards) const;

  private:
    Time silence_max_;
    std::optional<Time> last_contact_;
};

}  // namespace quorate::cluster
