// The administration service of a cluster, as its client sees it.
//
// Thread: one. Owner: the program. Errors: as an exit code with a text for people; a server that
// cannot be reached is followed by the next one.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "broker/ctl/request.h"

namespace grpc {
class Channel;
class ClientContext;
class Status;
}  // namespace grpc
namespace google::protobuf {
class Message;
}

namespace quorate::ctl {

// What `stale` means in the views below.
inline constexpr const char* kStaleReason =
    "the node that answered has no contact with a leader of meta, so its view may be outdated";

struct ClusterView {
    std::string cluster_id;
    uint32_t answered_by = 0;
    std::string not_ready;
    uint32_t shards = 0;
    uint32_t replication_factor = 0;
    uint32_t meta_leader = 0;
    uint32_t leaderless = 0;
    uint32_t moving = 0;
    uint32_t running = 0;
    uint32_t nodes = 0;
    uint32_t feature_level = 0;
    std::vector<std::string> unreachable{};  // names of the members that are not running
    bool stale = false;                      // the node that answered has no lease of `meta`
    uint32_t without_quorum = 0;
    uint32_t under_replicated = 0;
};

struct NodeView {
    uint32_t id = 0;
    std::string name;
    std::string address;
    std::string state;
    bool running = false;
    uint64_t incarnation = 0;
    uint32_t replicas = 0;
    uint32_t leads = 0;
    std::string note;
    uint32_t replaced_by = 0;
    bool unreachable = false;  // recorded as running, but out of contact
    bool stale = false;
};

struct GroupView {
    uint32_t id = 0;
    std::string name;
    uint32_t leader = 0;             // node; 0: nobody is known to lead it
    std::vector<uint32_t> voters;    // nodes, as the group last reported
    std::vector<uint32_t> learners;  // nodes
    std::vector<uint32_t> wanted;    // nodes that are to vote; the first should lead
    bool moving = false;             // it is not where it is to be
    uint32_t voters_wanted = 0;      // 0: the server does not say
    bool stale = false;
};

struct UserView {
    std::string name;
    std::string groups;  // with commas between
};

struct RuleListView {
    std::string name;
    uint32_t bytes = 0;
};

// What a change of access rules does to connected clients.
struct AclImpact {
    uint64_t subscriptions = 0;  // that end
    uint64_t clients = 0;
    bool counted_all = false;
};

struct AclVerdict {
    bool allowed = false;
    std::string reason;
};

struct Refusal {
    ExitCode code = ExitCode::Failure;
    std::string text;
};

template <typename T>
using Answer = std::variant<T, Refusal>;

class AdminClient {
  public:
    explicit AdminClient(Endpoint endpoint);
    ~AdminClient();
    AdminClient(const AdminClient&) = delete;
    AdminClient& operator=(const AdminClient&) = delete;

    // For answers that are shown as the messages they are. Asks one server after the other until
    // one can be reached. Nothing when it is done.
    using Ask =
        std::function<grpc::Status(const std::shared_ptr<grpc::Channel>&, grpc::ClientContext&)>;
    [[nodiscard]] std::optional<Refusal> ask(std::chrono::milliseconds limit, const Ask& ask);
    // The same for a method by its name, so that who asks needs nothing of gRPC.
    struct Call {
        std::string method;  // "Nodes.NodeShow"
        std::chrono::milliseconds limit;
        std::function<bool()> each{};  // after each reply of a stream; false ends it
    };
    [[nodiscard]] std::optional<Refusal> call(const Call& what,
                                              const google::protobuf::Message& request,
                                              google::protobuf::Message& reply);

    [[nodiscard]] Answer<ClusterView> cluster_status(std::chrono::milliseconds limit);
    [[nodiscard]] Answer<std::vector<NodeView>> nodes(std::chrono::milliseconds limit);
    [[nodiscard]] Answer<std::vector<GroupView>> groups(std::chrono::milliseconds limit);
    // Of the verbs on one node. The node as it is afterwards; id 0: it is forgotten.
    [[nodiscard]] Answer<NodeView> order(const Request& request, std::chrono::milliseconds limit);
    [[nodiscard]] Answer<std::vector<UserView>> users(std::chrono::milliseconds limit);
    // A line of a password file. Nothing when it is done.
    [[nodiscard]] std::optional<Refusal> put_user(const Request& asked, const std::string& line);
    [[nodiscard]] std::optional<Refusal> remove_user(const Request& asked);
    [[nodiscard]] Answer<std::vector<RuleListView>> rule_lists(std::chrono::milliseconds limit);
    [[nodiscard]] Answer<std::string> rules(const std::string& name,
                                            std::chrono::milliseconds limit);
    // No `text`: the list is to go.
    [[nodiscard]] Answer<AclImpact> change_rules(const Request& asked,
                                                 const std::optional<std::string>& text);
    [[nodiscard]] Answer<AclVerdict> test_rules(const std::vector<std::string>& words,
                                                std::chrono::milliseconds limit);
    // `sink` gets a backup piece by piece and ends it with false. Nothing when that was all.
    [[nodiscard]] std::optional<Refusal> backup(const std::function<bool(std::string_view)>& sink,
                                                std::chrono::milliseconds limit);

  private:
    class Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace quorate::ctl
