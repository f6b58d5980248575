#include "cluster/worker/leader/outbox_watch.h"

#include <utility>

#include "cluster/shard/shard_state.h"
#include "cluster/worker/services/worker_services.h"

namespace quorate::cluster {

void OutboxWatch::query(const OutboxQuery& asked, const ShardState& state) {
    OutboxReport report{asked.connection, asked.wills};
    report.done = !state.outbox_holds(asked.publisher, asked.wills);
    if (!report.done) {
        watchers_[await_key(asked.publisher, asked.wills)] = asked;
        if (asked.wills) report.topics = state.unfinished_will_topics(asked.publisher);
    }
    send(std::move(report));
}

void OutboxWatch::outbox_moved(const ShardState& state) {
    std::erase_if(watchers_, [&](const auto& entry) {
        const OutboxQuery& asked = entry.second;
        if (state.outbox_holds(asked.publisher, asked.wills)) return false;
        send({asked.connection, asked.wills, true});
        return true;
    });
}

void OutboxWatch::send(OutboxReport report) {
    const ConnectionRef connection = report.connection;
    if (!services_.mode().reachable(connection.incarnation)) return;
    services_.outbound().at(connection).outbox_reports.push_back(std::move(report));
}

}  // namespace quorate::cluster
