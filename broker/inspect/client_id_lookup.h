// Asks the leader of a client ID's shard whose session it is, for the publish API. Each node has at
// most one question under way, and the IDs that arrive meanwhile share its next one. So a node that
// hangs delays only the IDs of its own shards.
//
// Thread: any; nothing waits. Owner: the broker, which stops it before the loops, and the questions
// under way. Errors: ClientIdUse::Unknown. Bounded: kWaitingMax IDs wait for each node.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "broker/admin_types/owner_state.h"
#include "cluster/runtime/cluster.h"

namespace quorate::v1 {
class ClientPage;
}

namespace quorate::broker {

class ClientIdLookup : public std::enable_shared_from_this<ClientIdLookup> {
  public:
    static constexpr std::size_t kWaitingMax = 8192;
    static constexpr std::size_t kIdsPerQuestion = 256;
    static constexpr std::size_t kBytesPerQuestion = 64U << 10U;

    explicit ClientIdLookup(cluster::Cluster& cluster) : cluster_(cluster) {}

    // An AskAboutClientId. `answer` must not call this class.
    void ask(std::string client_id, std::string user, std::function<void(ClientIdUse)> answer);
    // No answer comes after this.
    void stop();

  private:
    struct Question {
        std::string client_id;
        std::string user;
        std::function<void(ClientIdUse)> answer;
    };
    struct Line {
        std::deque<Question> waiting;
        std::vector<Question> asked;
    };

    void send_next(NodeId node);
    void on_reply(NodeId node, const Result<v1::ClientPage>& reply);

    cluster::Cluster& cluster_;
    std::mutex mutex_;
    std::map<NodeId, Line> lines_;  // guarded by mutex_
    bool stopped_ = false;          // guarded by mutex_
};

}  // namespace quorate::broker
