#include "cluster/worker/leader/let_go_driver.h"

namespace quorate::cluster {

void LetGoDriver::ask(const LetGo& request) {
    // Connections of incarnations that ended are ended by NodeDown.
    if (!services_.mode().reachable(request.connection.incarnation)) return;
    if (!request.association) asked_[request.session] = request;
    send(request);
}

void LetGoDriver::repeat(const ShardState& state) {
    for (auto at = asked_.begin(); at != asked_.end();) {
        const auto session = state.session(at->first);
        if (!session || !session->connection || session->epoch != at->second.epoch ||
            !(session->must_let_go || session->evicted)) {
            at = asked_.erase(at);
            continue;
        }
        send(at->second);
        ++at;
    }
}

void LetGoDriver::send(const LetGo& request) {
    services_.outbound().at(request.connection).let_go.push_back({shard_, request});
}

}  // namespace quorate::cluster
