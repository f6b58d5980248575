#include "broker/server/start_checks.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <iterator>
#include <memory>
#include <set>
#include <string>

#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <fmt/format.h>

#include "broker/audit/audit_files.h"
#include "broker/config/address.h"
#include "broker/security/settings_auth.h"
#include "broker/server/settings.h"
#include "cluster/link/system/tls_files.h"
#include "cluster/runtime/start_check.h"
#include "proto/base/addresses.h"

namespace quorate::broker {
namespace {

namespace fs = std::filesystem;

// Absolute and without links, as far as it exists.
fs::path real_path(const fs::path& path) {
    std::error_code failure;
    const fs::path absolute = fs::absolute(path, failure);
    const fs::path real = fs::weakly_canonical(absolute, failure);
    const fs::path out = failure ? absolute.lexically_normal() : real;
    return out.has_filename() ? out : out.parent_path();
}

// The errno of making a file in `folder`; 0 if that would work.
int write_error(const fs::path& folder) {
    return ::access((folder / "").c_str(), W_OK | X_OK) == 0 ? 0 : errno;
}

struct ListenPort {
    std::string option;
    HostPort at;
    bool udp = false;
};

std::vector<ListenPort> ports_of(const Config& config) {
    std::vector<ListenPort> ports;
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerUrl& url = config.listeners[i].url;
        ports.push_back({fmt::format("listeners[{}]", i), {url.host, url.port}, url.udp()});
    }
    if (config.cluster.clustered())
        ports.push_back({"cluster.listen", config.cluster.listens_at()});
    ports.push_back({"metrics.listen", config.metrics.listen});
    ports.push_back({"metrics.grpc_health", config.metrics.grpc_health});
    ports.push_back({"console.listen", config.console.listen});
    // A node runs without the admin API if its default address is in use.
    if (config.admin.listen != AdminConfig().listen)
        ports.push_back({"admin.listen", config.admin.listen});
    std::erase_if(ports, [](const ListenPort& each) { return each.at.empty(); });
    for (ListenPort& each : ports) {
        if (each.at.host == "localhost") each.at.host = "127.0.0.1";
    }
    return ports;
}

bool covers_host(const std::string& wide, const std::string& host) {
    const bool ipv6 = host.find(':') != std::string::npos;
    return wide == host || wide == kDualStackHost || wide == (ipv6 ? "::" : "0.0.0.0");
}

// The errno of binding to the address. The socket never listens, so it keeps nobody from a TCP
// port.
int try_bind(const std::string& host, uint16_t port, bool udp) {
    const Result<AddressList> found = resolve_host(host, std::to_string(port), Hosts::Numeric);
    if (!found.ok()) return EADDRNOTAVAIL;
    const AddressList& address = *found;
    const UniqueFd probe(
        ::socket(address->ai_family, (udp ? SOCK_DGRAM : SOCK_STREAM) | SOCK_CLOEXEC, 0));
    if (!probe) return errno;
    const int on = 1;
    if (!udp) ::setsockopt(probe.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    if (address->ai_family == AF_INET6)
        ::setsockopt(probe.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
    return ::bind(probe.get(), address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
}

// The same, where a running node may hold the port.
int bind_error(const HostPort& at) {
    constexpr uint16_t kFirstUnprivilegedPort = 1024;
    const int error = try_bind(at.host == kDualStackHost ? "0.0.0.0" : at.host,
                               at.port < kFirstUnprivilegedPort ? at.port : uint16_t{0}, false);
    return error == EADDRINUSE ? 0 : error;
}

bool in_use(const ListenPort& port) {
    const auto taken = [&port](const std::string& host) {
        return try_bind(host, port.at.port, port.udp) == EADDRINUSE;
    };
    return port.at.host == kDualStackHost ? taken("0.0.0.0") || taken("::") : taken(port.at.host);
}

// A socket that nobody answers at is a leftover, which a start replaces.
bool in_use(const std::string& socket_path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    socket_path.copy(address.sun_path, sizeof(address.sun_path) - 1);
    const UniqueFd probe(::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    return ::connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) ==
           0;
}

// Collects the problems of one configuration.
class StartCheck {
  public:
    explicit StartCheck(const Config& config) : config_(config) {}

    [[nodiscard]] std::vector<ConfigProblem> run() && {
        problems_ = check_surroundings(config_);
        const NodeId node = data_directory();
        link_certificate(node);
        local_administrators();
        note_password_logins(config_, problems_);
        audit_log();
        log_file();
        return std::move(*this).addresses();
    }

    [[nodiscard]] std::vector<ConfigProblem> addresses() && {
        ports();
        for (std::size_t i = 0; i < config_.listeners.size(); ++i) {
            const ListenerUrl& url = config_.listeners[i].url;
            if (url.transport == Transport::Unix)
                unix_socket(fmt::format("listeners[{}]", i), url.path);
        }
        admin();
        return std::move(problems_);
    }

  private:
    void refuse(const std::string& option, std::string text) {
        problems_.push_back({option, std::move(text)});
    }
    void warn(const std::string& option, std::string text) {
        problems_.push_back({option, std::move(text), "", true});
    }
    [[nodiscard]] bool refused(std::string_view section) const {
        return std::ranges::any_of(problems_, [section](const ConfigProblem& each) {
            return !each.warning && each.option.starts_with(section);
        });
    }

    // Returns the node that it belongs to, or 0.
    NodeId data_directory() {
        const std::string& directory = config_.node.data_dir;
        if (const Status writable = check_writable(directory); !writable.ok()) {
            refuse("node.data_dir", writable.error().message);
            return {};
        }
        std::error_code failure;
        if (fs::exists(fs::path(directory) / "RESTORING", failure)) {
            warn("node.data_dir",
                 "a restore is running or was interrupted; a start refuses the "
                 "directory until quorate --restore has completed");
            return {};
        }
        const Result<NodeId> node = cluster::check_data_directory(cluster_options(config_));
        if (!node.ok()) refuse("node.data_dir", cluster::refusal_text(node.error()));
        return node.ok() ? *node : NodeId();
    }

    void link_certificate(NodeId node) {
        const ClusterConfig& cluster = config_.cluster;
        if (!cluster.clustered() || cluster.tls.cert.empty() || refused("cluster.tls")) return;
        const link::LinkTlsFiles files{cluster.tls.cert, cluster.tls.key, cluster.tls.ca};
        if (const Status usable = link::check_tls_files(files, {}); !usable.ok()) {
            constexpr std::string_view kOption = "cluster.tls: ";
            std::string text = usable.error().message;
            if (text.starts_with(kOption)) text.erase(0, kOption.size());
            problems_.push_back({"cluster.tls", std::move(text), "cluster.tls.cert"});
            return;
        }
        const std::string name = node_name(config_);
        if (link::certificate_names(files, "", node, name)) return;
        // Founders get the first numbers.
        for (uint32_t number = 1; node == NodeId() && number <= cluster.bootstrap_expect;
             ++number) {
            if (link::certificate_names(files, "", NodeId(number), name)) return;
        }
        // A member that was renamed still runs under the name in its certificate.
        const bool needs_peers = !cluster.seeds.empty() || cluster.bootstrap_expect > 1;
        problems_.push_back({"cluster.tls.cert",
                             fmt::format("{} is issued for another node; expected the URI "
                                         "quorate:///name/{}, or node.name as in the certificate",
                                         files.cert, name),
                             "", node != NodeId() || !needs_peers || refused("node.data_dir")});
    }

    void audit_log() {
        if (!config_.audit.enabled || refused("audit.file") || refused("node.data_dir")) return;
        const AuditOptions options = audit_options(config_);
        for (const std::string& file : {options.files.file, options.client_files.file}) {
            const Status usable = AuditFiles::check(file);
            if (!usable.ok()) return refuse("audit.file", usable.error().message);
            std::error_code failure;
            if (fs::exists(file, failure)) continue;
            if (const int error = creation_error(file); error != 0) {
                return refuse("audit.file",
                              fmt::format("cannot create \"{}\": {}", file, std::strerror(error)));
            }
        }
    }

    // Only a node that has run can have callers who rely on the open port of earlier releases.
    void local_administrators() {
        const AdminConfig& options = config_.admin;
        std::error_code failure;
        if (options.listen.empty() || !options.tokens_file.empty() || !options.jwt.keys.empty() ||
            options.tls.verify_client == VerifyClient::Require || !config_.has_logins() ||
            !fs::exists(fs::path(config_.node.data_dir) / "FORMAT", failure))
            return;
        warn("admin.listen",
             "a login method is set, so only root and the broker's own account can use this port "
             "without a token; give other accounts one from `quoratectl token issue`. If a proxy "
             "or tunnel of those two accounts leads to the port, set admin.tokens_file");
    }

    void log_file() {
        const std::string file = log_options(config_.log).file;
        if (file.empty()) return;
        std::error_code failure;
        if (fs::is_socket(file, failure))
            refuse("log.file", fmt::format("cannot append to \"{}\": it is a socket", file));
        if (config_.audit.enabled &&
            real_path(file) == real_path(audit_options(config_).files.file))
            refuse("log.file", "expected another file than the audit log");
    }

    void ports() {
        const std::vector<ListenPort> all = ports_of(config_);
        for (auto each = all.begin(); each != all.end(); ++each) {
            const HostPort& at = each->at;
            const auto other = std::find_if(all.begin(), each, [&](const ListenPort& earlier) {
                return at.port != 0 && at.port == earlier.at.port && each->udp == earlier.udp &&
                       (covers_host(at.host, earlier.at.host) ||
                        covers_host(earlier.at.host, at.host));
            });
            if (other != each) {
                problems_.push_back({each->option,
                                     fmt::format("{} overlaps with {} of {}", at.text(),
                                                 other->at.text(), other->option),
                                     other->option});
            } else if (const int error = bind_error(at); error != 0) {
                refuse(each->option,
                       fmt::format("cannot listen on {}: {}", at.text(),
                                   error == EADDRNOTAVAIL ? "it is not an address of this machine"
                                                          : std::strerror(error)));
            }
        }
    }

    // The data directory and those above it exist by the time that the file is made.
    [[nodiscard]] int creation_error(const std::string& file) const {
        const fs::path folder = real_path(file).parent_path();
        const fs::path data = real_path(config_.node.data_dir);
        const int error = write_error(folder);
        const bool made = std::ranges::mismatch(folder, data).in1 == folder.end();
        return error == ENOENT && made ? 0 : error;
    }

    void unix_socket(const std::string& option, const std::string& path) {
        const auto cannot = [&path](std::string_view why) {
            return fmt::format("cannot listen on \"{}\": {}", path, why);
        };
        if (path.size() > kUnixPathBytesMax)
            return refuse(option, cannot("the path is longer than the limit of 107 bytes"));
        if (!sockets_.insert(real_path(path)).second)
            return refuse(option, cannot("a listener has the same path"));
        std::error_code failure;
        const fs::file_status status = fs::symlink_status(path, failure);
        if (fs::exists(status) && !fs::is_socket(status))
            return refuse(option, cannot("it exists and is not a socket"));
        const int error = creation_error(path);
        if (error == ENOENT && real_path(path).string().starts_with("/run/")) {
            // systemd makes a RuntimeDirectory only while the service runs.
            warn(option, cannot("its directory is missing; a start fails unless the service "
                                "manager creates it"));
        } else if (error != 0) {
            refuse(option, cannot(std::strerror(error)));
        }
    }

    void admin() {
        const AdminConfig& options = config_.admin;
        if (options.socket.empty()) return;
        if (!options.auto_socket()) unix_socket("admin.socket", options.socket);
        if (!options.tls.cert.empty() && options.tls.key.empty() && !refused("admin.tls"))
            refuse("admin.tls.cert", "expected both cert and key, or neither");
    }

    const Config& config_;
    std::vector<ConfigProblem> problems_;
    std::set<fs::path> sockets_;
};

}  // namespace

std::vector<ConfigProblem> check_start(const Config& config) {
    return StartCheck(config).run();
}

Status check_writable(const std::string& directory) {
    fs::path nearest = real_path(directory);
    std::error_code failure;
    while (nearest.has_relative_path() && !fs::exists(fs::symlink_status(nearest, failure)))
        nearest = nearest.parent_path();
    int error = directory.empty() ? ENOENT : write_error(nearest);
    for (const char* name : {"LOCK", "DURABLE", "log", "state"}) {
        const fs::path inside = fs::path(directory) / name;
        if (error != 0 || ::access(inside.c_str(), R_OK | W_OK) == 0 || errno == ENOENT) continue;
        error = errno;
        nearest = inside;
    }
    if (error == 0) return {};
    std::string text = fmt::format(R"(cannot use "{}": cannot write to "{}": {})", directory,
                                   nearest.string(), std::strerror(error));
    if (error == EACCES || error == EROFS)
        text += fmt::format("; the data directory must be on a volume that user {} can write to",
                            ::geteuid());
    return Error{ErrorCode::Io, std::move(text)};
}

Status check_addresses(const Config& config, bool metrics_open) {
    const auto refusal = [](const std::string& option, const std::string& text) {
        return Error{ErrorCode::Unavailable, option + ": " + text};
    };
    for (const ConfigProblem& each : StartCheck(config).addresses()) {
        if (!each.warning) return refusal(each.option, each.expected);
    }
    for (const ListenPort& each : ports_of(config)) {
        if ((metrics_open && each.option.starts_with("metrics.")) || !in_use(each)) continue;
        return refusal(each.option, each.at.text() + ": address in use");
    }
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerUrl& url = config.listeners[i].url;
        if (url.transport == Transport::Unix && in_use(url.path))
            return refusal(fmt::format("listeners[{}]", i), url.text() + ": address in use");
    }
    return {};
}

}  // namespace quorate::broker
