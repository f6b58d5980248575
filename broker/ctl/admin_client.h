// The administration service of a cluster, as its client sees it.
//
// Thread: one. Owner: the program. Errors: as an exit code with a text for people; a server that
// cannot be reached is followed by the next one, and the default address by the admin socket.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "broker/ctl/request.h"
#include "proto/pem/tls_probe.h"

namespace grpc {
class Channel;
class ChannelCredentials;
}  // namespace grpc
namespace google::protobuf {
class Message;
template <typename Element>
class RepeatedPtrField;
}  // namespace google::protobuf
namespace quorate::v1 {
class ClusterStatusReply;
class Group;
class Node;
}  // namespace quorate::v1

namespace quorate::ctl {

// What `stale` means in a reply.
inline constexpr const char* kStaleReason =
    "the node that answered cannot reach the leader of the meta group, so its view may be outdated";

using NodeList = google::protobuf::RepeatedPtrField<v1::Node>;
using GroupList = google::protobuf::RepeatedPtrField<v1::Group>;

// Replaces the text of a gRPC transport error in `text` by its cause in plain words.
[[nodiscard]] std::string plain_reason(const std::string& text);

class Progress;

class AdminClient {
  public:
    AdminClient(Endpoint endpoint, std::chrono::milliseconds timeout);

    // A method by its name, so that who asks needs nothing of gRPC.
    struct Call {
        std::string method;                 // "Nodes.NodeShow"
        std::chrono::milliseconds limit{};  // 0: the timeout of the command
        std::function<bool()> each{};       // after each reply of a stream; false ends it
        // Whether the next server should continue a stream that broke after a reply.
        std::function<bool()> resume{};
        Progress* progress = nullptr;  // kept up to date while the call waits
        bool once = false;             // only to the server that answered last, never to the next
    };
    // Asks one server after the other until one can be reached. Nothing when it is done.
    [[nodiscard]] std::optional<Refusal> call(const Call& what,
                                              const google::protobuf::Message& request,
                                              google::protobuf::Message& reply);
    // With a request that has no fields set.
    [[nodiscard]] std::optional<Refusal> call(const Call& what, google::protobuf::Message& reply);
    // Has the next call begin with the next server, as after a time-out.
    void skip_server() { at_ = (at_ + 1) % endpoint_.servers.size(); }
    // Cached. The ID itself if the cluster does not know the node or does not answer.
    [[nodiscard]] std::string node_name(uint32_t id);
    // A certificate that has kept a call from a server, because it is outside its validity period.
    struct InvalidCertificate {
        std::string text;
        pem::Period period;
    };
    [[nodiscard]] const std::optional<InvalidCertificate>& invalid_certificate() const {
        return invalid_certificate_;
    }

  private:
    [[nodiscard]] std::optional<Refusal> call_servers(const Call& what,
                                                      const google::protobuf::Message& request,
                                                      google::protobuf::Message& reply);
    // `reason`, with the certificate that is its cause if there is one.
    [[nodiscard]] std::string with_tls_cause(const std::string& server, const std::string& reason);
    // Once, because the files may be pipes.
    [[nodiscard]] std::optional<Refusal> read_credentials();
    // Makes `channel_` lead there. Fails only for a node of this machine that is not found.
    [[nodiscard]] std::optional<Refusal> connect(const std::string& server);

    Endpoint endpoint_;
    const std::chrono::milliseconds timeout_;
    std::string token_;
    pem::TlsProbe tls_;  // the texts of the files
    std::optional<InvalidCertificate> invalid_certificate_;
    // style-exempt(shared_ptr): what gRPC hands out.
    std::shared_ptr<grpc::ChannelCredentials> credentials_;
    std::shared_ptr<grpc::Channel> channel_;
    std::string connected_;
    std::size_t at_ = 0;
    bool admitted_ = false;  // a server has taken a call, or may have
    std::map<uint32_t, std::string> node_names_;
};

}  // namespace quorate::ctl
