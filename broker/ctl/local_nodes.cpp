#include "broker/ctl/local_nodes.h"

#include <algorithm>
#include <cstddef>
#include <fstream>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/admin_types/socket_name.h"
#include "broker/ctl/text.h"
#include "proto/base/number.h"
#include "proto/base/unique_fd.h"

namespace quorate::ctl {
namespace {

using broker::AdminSocketName;

constexpr uint16_t kDefaultAdminPort = 7401;
constexpr std::string_view kPackageSocket = "/run/quorate/admin.sock";

struct LocalNode {
    AdminSocketName name;
    uid_t account = 0;
};

// Who listens on the socket. An abstract `path` begins with a null byte.
std::optional<ucred> socket_listener(std::string_view path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    const std::size_t bytes = path.copy(&address.sun_path[0], sizeof(address.sun_path));
    const UniqueFd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    ucred listener{};
    socklen_t size = sizeof(listener);
    if (::connect(probe.get(), static_cast<sockaddr*>(static_cast<void*>(&address)),
                  static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + bytes)) != 0 ||
        ::getsockopt(probe.get(), SOL_SOCKET, SO_PEERCRED, &listener, &size) != 0)
        return std::nullopt;
    return listener;
}

// Only the sockets that are `wanted` are connected to.
std::vector<LocalNode> local_nodes(const std::function<bool(const AdminSocketName&)>& wanted) {
    std::set<std::string> names;  // each connection has a line too
    std::ifstream table("/proc/net/unix");
    for (std::string line; std::getline(table, line);) {
        const std::size_t at = line.find(" @quorate/");
        if (at != std::string::npos) names.insert(line.substr(at + 2));
    }
    std::vector<LocalNode> out;
    for (const std::string& text : names) {
        auto name = AdminSocketName::parse(text);
        if (!name || !wanted(*name)) continue;
        const auto listener = socket_listener('\0' + name->text());
        if (listener && listener->pid == name->pid &&
            (::geteuid() == 0 || listener->uid == ::geteuid()))
            out.push_back({std::move(*name), listener->uid});
    }
    return out;
}

// The accounts that listen on the default port, on any address.
std::set<uid_t> default_port_accounts() {
    constexpr std::string_view kListening = "0A";
    std::set<uid_t> out;
    for (const char* file : {"/proc/net/tcp", "/proc/net/tcp6"}) {
        std::ifstream table(file);
        std::string line;
        std::getline(table, line);
        while (std::getline(table, line)) {
            // They are the number, both addresses, the state, three counters and the account.
            const std::vector<std::string> fields = split(line, ' ');
            if (fields.size() < 8 || fields[3] != kListening) break;  // listeners come first
            const auto account = parse_number<uid_t>(fields[7]);
            if (account && fields[1].ends_with(fmt::format(":{:04X}", kDefaultAdminPort)))
                out.insert(*account);
        }
    }
    return out;
}

std::string local_choices(const std::vector<LocalNode>& nodes) {
    constexpr std::size_t kShownMax = 16;
    std::vector<std::string> out;
    for (const LocalNode& each : nodes) {
        if (out.size() == kShownMax) break;
        out.push_back(fmt::format("--server {}{} (node {}, user {})", kLocalNodePrefix,
                                  each.name.pid, each.name.node, each.account));
    }
    return fmt::format("{}", fmt::join(out, ", "));
}

}  // namespace

Answer<std::string> local_node_target(std::string_view node) {
    const std::vector<LocalNode> found = local_nodes([node](const AdminSocketName& name) {
        return name.node == AdminSocketName::plain(node) || std::to_string(name.pid) == node;
    });
    if (found.size() == 1) return "unix-abstract:" + found.front().name.text();
    if (!found.empty()) {
        return Refusal{ExitCode::Usage,
                       "several nodes have that name; choose one of " + local_choices(found)};
    }
    return Refusal{ExitCode::Unavailable,
                   "no node with that name or process ID runs on this machine with admin.socket: "
                   "auto and admits this account"};
}

std::optional<std::string> default_local_node() {
    // Any account can give a socket such a name, but it cannot have the port as well as the node.
    const std::set<uid_t> accounts = default_port_accounts();
    const auto plausible = [&](uid_t uid) { return accounts.empty() || accounts.contains(uid); };
    const uint16_t port = accounts.empty() ? uint16_t{0} : kDefaultAdminPort;
    std::vector<LocalNode> found =
        local_nodes([port](const AdminSocketName& name) { return name.port == port; });
    std::erase_if(found, [&](const LocalNode& each) { return !plausible(each.account); });
    if (port == 0 || found.empty()) {
        const auto packaged = socket_listener(kPackageSocket);
        if (packaged && plausible(packaged->uid)) return "unix:" + std::string(kPackageSocket);
    }
    if (found.size() != 1) return std::nullopt;
    return std::string(kLocalNodePrefix) + std::to_string(found.front().name.pid);
}

std::string local_nodes_hint() {
    const std::vector<LocalNode> all = local_nodes([](const AdminSocketName&) { return true; });
    return all.empty() ? "" : ". Admin sockets on this machine: " + local_choices(all);
}

}  // namespace quorate::ctl
