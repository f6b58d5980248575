// What the handlers of requests.h work with.
//
// Thread: the inspector's, several at a time. Owner: the inspector.
#pragma once

#include "broker/inspect/client_finder.h"
#include "broker/inspect/client_mover.h"
#include "broker/inspect/connector_browser.h"
#include "broker/inspect/connector_tester.h"
#include "broker/inspect/inspector.h"
#include "broker/inspect/loop_visit.h"
#include "broker/inspect/requests.h"
#include "broker/inspect/top_reader.h"
#include "cluster/runtime/node_look.h"

namespace quorate::broker {

struct InspectedNode : Inspector::Parts {
    explicit InspectedNode(Inspector::Parts parts);

    const NodeId id = node_of(cluster.incarnation());
    const LoopVisit visit{loops, Inspector::kWithin};
    ClientFinder finder{cluster, loops, listeners};
    TopReader top{loops};
    ClientMover mover{loops, status, Inspector::kWithin};
    ConnectorTester tester;
    ConnectorBrowser browser;
};

struct InspectedShard {
    const cluster::Cluster& cluster;
    ShardId id;
    const cluster::ShardLook& look;

    // The reply that fill(runner, reply) makes on the worker, as in ShardLook::read().
    template <typename Reply>
    [[nodiscard]] Result<Reply> read(const auto& fill) const {
        Reply reply;
        const Status status =
            look.read([&](const cluster::ShardRunner& runner) { return fill(runner, reply); });
        if (!status.ok()) return status.error();
        return reply;
    }
};

}  // namespace quorate::broker
