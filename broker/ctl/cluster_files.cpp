#include "broker/ctl/cluster_files.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include <arpa/inet.h>
#include <fcntl.h>
#include <sys/stat.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/certificates.h"
#include "proto/base/ascii.h"
#include "proto/base/unique_fd.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kPlannedNodesMax = 64;  // as cluster.seeds

constexpr const char* kNodeConfiguration =
    R"(# Written by `quoratectl cluster init`. The files that it names are beside this one.
node:
  name: "{name}"
  data_dir: {data_dir}

listeners:
  - url: "tls://{listen}:8883"
    tls: {{cert: node.crt, key: node.key}}

# Manage them with `quoratectl user` and `quoratectl acl`.
auth:
  cluster_users: true

# With tokens_file set, every administrator needs a certificate or a token, also on loopback.
admin:
  listen: "{listen}:7401"
  tls: {{cert: node.crt, key: node.key, ca: admins-ca.crt, verify_client: optional}}
  tokens_file: admin.tokens

# This port has neither TLS nor authentication.
metrics:
  listen: "{metrics}:9641"

cluster:
  listen: "{listen}:7400"
  advertise: "{host}:7400"
  seeds: {seeds}
  bootstrap_expect: {count}
  tls: {{cert: node.crt, key: node.key, ca: nodes-ca.crt}}
)";

std::string bracketed(const std::string& host) {
    return host.find(':') == host.npos ? host : "[" + host + "]";
}

std::vector<std::string> planned_addresses(const ClusterPlan& plan, int port) {
    std::vector<std::string> out;
    out.reserve(plan.nodes.size());
    for (const PlannedNode& node : plan.nodes)
        out.push_back(fmt::format("{}:{}", bracketed(node.host), port));
    return out;
}

// Beyond loopback a node binds all addresses: behind NAT, the one that others dial is not its own.
PlannedNode plan_node(const std::string& word) {
    const std::size_t equals = word.find('=');
    const bool named = equals != word.npos;
    PlannedNode node{word.substr(0, equals), named ? word.substr(equals + 1) : word, "0.0.0.0"};
    if (equals_without_case(node.host, "localhost")) node.host = "127.0.0.1";
    in6_addr address{};
    if (::inet_pton(AF_INET6, node.host.c_str(), &address) == 1) {
        std::array<char, INET6_ADDRSTRLEN> canonical{};
        node.host = ::inet_ntop(AF_INET6, &address, canonical.data(), canonical.size());
        node.listen = "::";
        node.loopback = node.host == "::1";
        if (!named) std::ranges::replace(node.name, ':', '_');
    } else if (::inet_pton(AF_INET, node.host.c_str(), &address) == 1) {
        node.loopback = node.host.starts_with("127.");
    }
    if (node.loopback) node.listen = node.host;
    return node;
}

std::string node_configuration(const ClusterPlan& plan, const PlannedNode& node) {
    std::filesystem::path data = plan.data_dir;
    if (data.empty()) {
        data = node.loopback ? plan.directory / node.name / "data" : "/var/lib/quorate";
    } else if (node.loopback) {
        data /= node.name;
    }
    const auto as_yaml = [](const nlohmann::ordered_json& value) {
        return value.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
    };
    return fmt::format(fmt::runtime(kNodeConfiguration), fmt::arg("name", node.name),
                       fmt::arg("data_dir", as_yaml(data.string())),
                       fmt::arg("listen", bracketed(node.listen)),
                       fmt::arg("metrics", node.loopback ? bracketed(node.listen) : "127.0.0.1"),
                       fmt::arg("host", bracketed(node.host)),
                       fmt::arg("seeds", as_yaml(planned_addresses(plan, 7400))),
                       fmt::arg("count", plan.nodes.size()));
}

Error creation_error(const std::string& path, int number) {
    return {ErrorCode::Io, fmt::format("cannot create {}: {}", path, std::strerror(number))};
}

Status write_private_file(const std::string& path, std::string_view text) {
    const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (file && write_all(file.get(), text) && ::fsync(file.get()) == 0) return {};
    return creation_error(path, errno);
}

Status write_node_files(const ClusterPlan& plan, const PlannedNode& node) {
    namespace fs = std::filesystem;
    const fs::path ca = plan.directory / "ca";
    // First, because it refuses a name that is not safe in a path.
    const Result<CertificateFiles> made = create_certificate(
        {CertificateKind::Node, node.name, {node.host}, ca / "nodes", plan.validity});
    if (!made) return made.error();
    const fs::path home = plan.directory / node.name;
    if (::mkdir(home.c_str(), 0700) != 0) return creation_error(home, errno);
    std::error_code error;
    fs::rename(made->certificate, home / "node.crt", error);
    if (!error) fs::rename(made->key, home / "node.key", error);
    if (!error) fs::copy_file(ca / "nodes/ca.crt", home / "nodes-ca.crt", error);
    if (!error) fs::copy_file(ca / "admins/ca.crt", home / "admins-ca.crt", error);
    if (error) return creation_error(home, error.value());
    if (Status written = write_private_file(home / "admin.tokens", ""); !written) return written;
    return write_private_file(home / "quorate.yaml", node_configuration(plan, node));
}

Status fill_cluster_directory(const ClusterPlan& plan) {
    const std::filesystem::path ca = plan.directory / "ca";
    for (const CertificateRequest& request :
         {CertificateRequest{CertificateKind::Ca, "", {}, ca / "nodes"},
          CertificateRequest{CertificateKind::Ca, "", {}, ca / "admins"},
          CertificateRequest{CertificateKind::Admin, "root", {}, ca / "admins", plan.validity}}) {
        if (const auto made = create_certificate(request); !made) return made.error();
    }
    for (const PlannedNode& node : plan.nodes) {
        if (Status written = write_node_files(plan, node); !written) return written;
    }
    return {};
}

}  // namespace

Result<std::vector<PlannedNode>> plan_nodes(const std::vector<std::string>& words) {
    if (words.empty() || words.size() > kPlannedNodesMax) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("expected 1 to {} hosts", kPlannedNodesMax)};
    }
    std::vector<PlannedNode> nodes;
    for (const std::string& word : words) {
        const auto invalid = [&](const char* why) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("invalid host \"{}\": {}", word, why)};
        };
        PlannedNode node = plan_node(word);
        if (node.host.starts_with('*') || node.host == "0.0.0.0" || node.host == "::")
            return invalid("expected the name or address of one machine");
        for (const PlannedNode& other : nodes) {
            if (equals_without_case(other.name, node.name) ||
                equals_without_case(other.host, node.host))
                return invalid("each node needs a name and a host of its own");
            if (other.loopback != node.loopback)
                return invalid("either all hosts are loopback addresses, or none is");
        }
        nodes.push_back(std::move(node));
    }
    return nodes;
}

Endpoint admin_endpoint(const ClusterPlan& plan) {
    Endpoint out;
    out.servers = planned_addresses(plan, 7401);
    out.tls_ca = plan.directory / "ca/nodes/ca.crt";
    out.tls_cert = plan.directory / "ca/admins/root.crt";
    out.tls_key = plan.directory / "ca/admins/root.key";
    return out;
}

Status write_cluster_files(const ClusterPlan& plan) {
    if (::mkdir(plan.directory.c_str(), 0700) != 0) {
        if (errno != EEXIST) return creation_error(plan.directory, errno);
        return Error{ErrorCode::AlreadyExists,
                     plan.directory.string() + " already exists; name a new directory with --dir"};
    }
    Status filled = fill_cluster_directory(plan);
    std::error_code ignored;
    if (!filled) std::filesystem::remove_all(plan.directory, ignored);
    return filled;
}

}  // namespace quorate::ctl
