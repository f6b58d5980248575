#include "broker/admin/local_peer.h"

#include <algorithm>
#include <string>

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "cluster/link/system/bounded_port.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"
#include "proto/base/unique_fd.h"

namespace quorate::broker {
namespace {

constexpr std::size_t kProcBytesMax = 64U << 10U;
// What the kernel reports for every account that a user namespace does not map.
constexpr uint32_t kOverflowUid = 65'534;

bool maps_every_account() {
    const auto map = read_file_bytes("/proc/self/uid_map", kProcBytesMax);
    return map.ok() && map->contains(" 4294967295");
}

// Returns the address family, or 0.
uint8_t read_socket_end(std::string_view text, void* address, uint16_t& port) {
    if (!read_number(text.substr(text.rfind(':') + 1), port)) return 0;
    port = htons(port);
    const std::string host = link::BoundedPort::host_of(text);
    if (::inet_pton(AF_INET, host.c_str(), address) == 1) return AF_INET;
    return ::inet_pton(AF_INET6, host.c_str(), address) == 1 ? AF_INET6 : 0;
}

// In how many PID namespaces the process is, from that of /proc down; nothing: /proc does not show
// it.
std::optional<std::ptrdiff_t> pid_depth(const std::string& process) {
    const auto status = read_file_bytes("/proc/" + process + "/status", kProcBytesMax);
    const std::size_t at = status.ok() ? status->find("\nNSpid:") : std::string::npos;
    if (at == std::string::npos) return std::nullopt;
    const std::string_view rest = std::string_view(*status).substr(at + 1);
    return std::ranges::count(rest.substr(0, rest.find('\n')), '\t');
}

}  // namespace

bool is_own_account(uint32_t uid) {
    if (uid == 0) return true;
    return uid == ::geteuid() && (uid != kOverflowUid || maps_every_account());
}

std::optional<uint32_t> tcp_peer_account(std::string_view peer, std::string_view local) {
    struct Question {
        nlmsghdr head;
        inet_diag_req_v2 body;
    } question{};
    question.head.nlmsg_len = sizeof(question);
    question.head.nlmsg_type = SOCK_DIAG_BY_FAMILY;
    question.head.nlmsg_flags = NLM_F_REQUEST;
    inet_diag_sockid& id = question.body.id;
    const uint8_t family = read_socket_end(peer, &id.idiag_src, id.idiag_sport);
    if (family == 0 || family != read_socket_end(local, &id.idiag_dst, id.idiag_dport))
        return std::nullopt;
    std::ranges::fill(id.idiag_cookie, INET_DIAG_NOCOOKIE);
    question.body.sdiag_family = family;
    question.body.sdiag_protocol = IPPROTO_TCP;

    // The kernel has answered by the time that send() returns.
    const UniqueFd kernel(
        ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG));
    if (!kernel || ::send(kernel.get(), &question, sizeof(question), 0) < 0) return std::nullopt;
    struct Reply {
        nlmsghdr head;
        inet_diag_msg body;
    } reply{};
    if (::recv(kernel.get(), &reply, sizeof(reply), 0) != static_cast<ssize_t>(sizeof(reply)) ||
        reply.head.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return std::nullopt;
    // A socket that its process has closed is reported as root's, and without a connection the
    // kernel may answer with a listener.
    if (reply.body.idiag_state != TCP_ESTABLISHED || reply.body.idiag_inode == 0)
        return std::nullopt;
    return reply.body.idiag_uid;
}

bool is_own_unix_peer(int socket) {
    ucred peer{};
    socklen_t size = sizeof(peer);
    if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) return false;
    // A process outside this PID namespace has no number here.
    if (!is_own_account(peer.uid) || peer.pid == 0) return false;
    // This /proc is missing, or numbers the processes differently.
    if (pid_depth("self") != 1) return true;
    if (const auto depth = pid_depth(std::to_string(peer.pid))) return *depth == 1;
    // Either /proc hides the peer, or it has ended and left its socket to another process.
    return !pid_depth("1");
}

}  // namespace quorate::broker
