#include "broker/connector/opcua/server_settings.h"

#include <set>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/gateway/keys.h"

namespace quorate::broker::connector::opcua {
namespace {

SecuritySettings read_security(Section& server) {
    SecuritySettings out;
    if (server.shape("security") != Section::Shape::Map) {
        if (server.shape("security") == Section::Shape::List ||
            server.text("security", "") != "none")
            server.fail("security", "security must be none, or have cert, key and trust");
        return out;
    }
    Section security = server.section("security");
    out.policy = static_cast<Policy>(security.choice(
        "policy", {"Basic256Sha256", "Aes128_Sha256_RsaOaep", "Aes256_Sha256_RsaPss"}, 0));
    out.mode = security.choice("mode", {"sign_and_encrypt", "sign"}, 0) == 0
                   ? SecurityMode::SignAndEncrypt
                   : SecurityMode::Sign;
    out.cert = security.text("cert");
    out.key = security.text("key");
    out.trust = security.text("trust");
    out.crl = security.text("crl", "");
    return out;
}

void read_login(Section& server, ServerSettings& out) {
    server.refuse_secret("password", "password_file");
    out.user = server.text("user", "");
    out.password_file = server.text("password_file", "");
    out.plain_password = server.flag("plain_password", false);
    if (out.user.empty() != out.password_file.empty())
        server.fail(out.user.empty() ? "password_file" : "user",
                    "user and password_file need each other");
    if (!out.user.empty() && out.security.policy == Policy::None && !out.plain_password) {
        server.fail("user",
                    "with security: none, others on the network can get the password; set up "
                    "security, or set plain_password: true");
    }
}

Point read_point(Section& section, const ServerSettings& server) {
    using namespace std::chrono_literals;
    Point point;
    point.name = gateway::read_level_name(section, "point");
    if (std::optional<NodeAddress> node = parse_node(section.text("node"))) {
        point.node = std::move(*node);
    } else {
        section.fail("node", fmt::format("node must be {}", kNodeForms));
    }
    point.deadband = gateway::read_deadband(section);
    if (server.polls) {
        section.refuse("sample", "sample is for mode: subscribe");
        section.refuse("queue", "queue is for mode: subscribe");
    } else {
        point.sample = section.duration("sample", {0ms, 24h}, server.every);
        point.queue = static_cast<uint32_t>(section.number("queue", {1, 1000}, point.queue));
    }
    if (!section.has("write")) return point;
    Section write = section.section("write");
    point.write = gateway::read_write_limits(write, true);
    if (point.node.id.index > 0) {
        section.warn("node", fmt::format("{} could be written to another node when the server "
                                         "renumbers its namespaces; use nsu=, as browse prints it",
                                         point.name));
    }
    return point;
}

}  // namespace

gateway::PointTable ServerSettings::table() const {
    gateway::PointTable out{.to = to, .retain = retain, .every = every, .repeat = repeat};
    for (const Point& point : points) {
        out.points.push_back({point.name, point.deadband});
        if (point.write) out.points.back().max_age = point.write->max_age;
    }
    return out;
}

ServerSettings read_server_settings(Section& connector, const Settings& settings) {
    using namespace std::chrono_literals;
    if (settings.partitions != 1)
        connector.fail("partitions", "an OPC UA connector has one session and no partitions");
    ServerSettings out;
    out.to = gateway::read_topic_prefix(connector);
    Section server = connector.section("opcua");
    if (std::optional<Url> url = parse_url(server.text("url"))) {
        out.url = std::move(*url);
    } else {
        server.fail("url", "url must be opc.tcp://HOST, with an optional :PORT and /PATH");
    }
    out.security = read_security(server);
    read_login(server, out);
    out.polls = server.choice("mode", {"subscribe", "poll"}, 0) == 1;
    out.retain = server.flag("retain", false);
    out.repeat = gateway::read_repeat(server);
    out.every = server.duration("every", {10ms, 24h}, out.every);
    out.timeout = server.duration("timeout", {100ms, 30s}, out.timeout);
    out.verify_every = server.duration("verify_every", {100ms, 1h}, out.verify_every);
    std::set<std::string> names;
    for (Section& each : server.sections("points")) {
        const Point& point = out.points.emplace_back(read_point(each, out));
        if (!names.insert(point.name).second) each.fail("name", "two points have this name");
    }
    if ((out.points.empty() && settings.needs_points) || out.points.size() > gateway::kPointsMax)
        server.fail("points", "points must list from 1 to 5000 points");
    return out;
}

}  // namespace quorate::broker::connector::opcua
