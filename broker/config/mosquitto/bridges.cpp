#include "broker/config/mosquitto/bridges.h"

#include <algorithm>
#include <charconv>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/mosquitto/bridge_topic.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

Names blank_separated(std::string_view text) {
    Names words;
    while (!text.empty()) {
        words.emplace_back(text.substr(0, text.find(' ')));
        text = trim_blanks(text.substr(words.back().size()));
    }
    return words;
}

std::string connector_name(std::string_view connection) {
    std::string name(connection.substr(0, 48));
    for (char& c : name) {
        const bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        if (!letter && (c < '0' || c > '9') && c != '-' && c != '.') c = '_';
    }
    return name;
}

// Owner: write_bridges().
class BridgeWriter {
  public:
    BridgeWriter(const Section& bridge, const Machine& machine, YamlWriter& out, Findings& findings)
        : bridge_(bridge),
          connection_(bridge.settings.front()),
          machine_(machine),
          out_(out),
          findings_(findings) {}

    void write(const std::string& name, const Section& global) {
        read_topics();
        if (const char* cause = obstacle()) {
            return findings_.warn(connection_, fmt::format("this bridge is left out: {}", cause));
        }
        out_.nested(1, yaml_string(name) + ":", &connection_);
        out_.nested(2, "mqtt:", nullptr);
        write_urls();
        write_identity();
        write_session();
        write_tls();
        write_limits();
        write_rules("out", leaving_);
        write_rules("in", entering_);
        write_queue(global);
        write_retry();
    }

  private:
    using Rules = std::vector<std::pair<std::string, const Setting*>>;

    [[nodiscard]] const Setting* either(std::string_view name, std::string_view other) const {
        const Setting* const found = bridge_.find(name);
        return found != nullptr ? found : bridge_.find(other);
    }
    [[nodiscard]] bool disabled(std::string_view flag) const {
        return bridge_.find(flag) != nullptr && !bridge_.enabled(flag);
    }
    [[nodiscard]] bool uses_tls() const {
        return either("bridge_cafile", "bridge_capath") != nullptr ||
               bridge_.find("bridge_psk") != nullptr || bridge_.enabled("bridge_tls_use_os_certs");
    }
    [[nodiscard]] std::string absolute(const std::string& path) const {
        return path.starts_with('/') ? path : machine_.working_directory + "/" + path;
    }
    void put(std::string_view key, std::string_view value, const Setting* from,
             unsigned depth = 3) {
        out_.nested(depth, fmt::format("{}: {}", key, value), from);
    }
    void put_text(std::string_view key, const Setting* from, unsigned depth = 3) {
        if (from != nullptr) put(key, yaml_string(from->text), from, depth);
    }

    [[nodiscard]] const char* obstacle() const {
        if (either("address", "addresses") == nullptr) return "it has no address";
        if (leaving_.empty() && entering_.empty()) return "it has no topic";
        if (bridge_.enabled("bridge_require_ocsp")) return "bridge_require_ocsp is not supported";
        const auto differ = [&](std::string_view one, std::string_view other) {
            return (bridge_.find(one) == nullptr) != (bridge_.find(other) == nullptr);
        };
        if (differ("bridge_psk", "bridge_identity"))
            return "bridge_psk and bridge_identity need each other";
        if (differ("bridge_certfile", "bridge_keyfile"))
            return "bridge_certfile and bridge_keyfile need each other";
        return nullptr;
    }

    void read_topics() {
        for (const Setting* each : bridge_.all("topic")) {
            const Result<TopicRules> rules = topic_rules(each->text);
            if (!rules) findings_.warn(*each, "ignored: " + rules.error().message);
            if (rules && !rules->out.empty()) leaving_.emplace_back(rules->out, each);
            if (rules && !rules->in.empty()) entering_.emplace_back(rules->in, each);
        }
    }

    void write_rules(std::string_view direction, const Rules& rules) {
        if (!rules.empty()) out_.nested(2, fmt::format("{}:", direction), nullptr);
        for (const auto& [text, from] : rules)
            out_.nested(3, "- " + text, from);
    }

    // The last colon begins the port, also after an IPv6 address.
    void write_urls() {
        const Setting* const from = either("address", "addresses");
        Names urls;
        for (const std::string& address : blank_separated(from->text)) {
            const std::size_t colon =
                address.ends_with(']') ? std::string::npos : address.rfind(':');
            const std::string host = address.substr(0, colon);
            const bool bare = host.find(':') != std::string::npos && !host.starts_with('[');
            urls.push_back(yaml_string(fmt::format(
                "{}://{}{}{}:{}", uses_tls() ? "tls" : "tcp", bare ? "[" : "", host,
                bare ? "]" : "", colon == std::string::npos ? "1883" : address.substr(colon + 1))));
        }
        put("url", fmt::format("[{}]", fmt::join(urls, ", ")), from);
        if (urls.size() > 1 && !bridge_.enabled("round_robin")) {
            findings_.warn(*from,
                           "the bridge stays with an address until that fails, as with "
                           "round_robin true");
        }
        put_text("bind", bridge_.find("bridge_bind_address"));
    }

    void write_identity() {
        const Setting* const given = either("remote_clientid", "clientid");
        const std::string id = given ? given->text : machine_.host_name + "." + connection_.text;
        put("client_id", yaml_string(id), given);
        if (given == nullptr) {
            findings_.warn(connection_, fmt::format("the client ID is {}; in a cluster, set "
                                                    "remote_clientid so that all nodes agree",
                                                    displayed(id)));
        }
        put_text("user", either("remote_username", "username"));
        const Setting* secret = either("remote_password", "password");
        if (secret == nullptr) secret = bridge_.find("bridge_psk");
        if (secret != nullptr) {
            const std::string file = absolute(secret->place.substr(0, secret->place.rfind(':')));
            put("mosquitto_conf",
                fmt::format("{{file: {}, connection: {}}}", yaml_string(displayed(file)),
                            yaml_string(connection_.text)),
                secret);
        }
        if (disabled("notifications")) return;
        const Setting* const own = bridge_.find("notification_topic");
        const std::string topic = own ? own->text : "$SYS/broker/connection/" + id + "/state";
        if (topic.find_first_of("+#") != std::string::npos)
            return findings_.warn(connection_, "no notifications: their topic has a wildcard");
        const bool reserved =
            topic.starts_with("$SYS/") &&
            !(topic.starts_with("$SYS/broker/connection/") && topic.ends_with("/state"));
        if (reserved) findings_.warn(*own, "not published here: the topic is below $SYS/");
        const bool remote = !bridge_.enabled("notifications_local_only");
        put("state",
            fmt::format("{{local: {}, remote: {}}}", yaml_string(displayed(reserved ? "" : topic)),
                        yaml_string(displayed(remote ? topic : ""))),
            own);
    }

    void write_session() {
        const Setting* const version = bridge_.find("bridge_protocol_version");
        const std::string name = version != nullptr ? version->text : "mqttv311";
        if (name == "mqttv31") {
            findings_.warn(*version, "the bridge uses MQTT 3.1.1 instead");
        } else if (name != "mqttv311" && name != "mqttv50") {
            findings_.error(*version, "expected mqttv31, mqttv311 or mqttv50");
        }
        put("version", name == "mqttv50" ? "5" : "3.1.1", version);
        if (name != "mqttv50") put("allow_echo", "true", nullptr);
        if (disabled("try_private")) put("bridge_flag", "false", bridge_.find("try_private"));
        if (bridge_.enabled("cleansession"))
            put("clean_start", "true", bridge_.find("cleansession"));
        const auto clamped = [&](std::string_view key, std::string_view directive, int64_t least,
                                 int64_t most, std::string_view unit) {
            if (const Setting* const from = bridge_.find(directive))
                put(key, fmt::format("{}{}", std::clamp(from->number, least, most), unit), from);
        };
        clamped("keep_alive", "keepalive_interval", 5, UINT16_MAX, "s");
        clamped("session_expiry", "bridge_session_expiry_interval", 0, UINT32_MAX, "s");
        clamped("receive_maximum", "bridge_receive_maximum", 1, UINT16_MAX, "");
    }

    // A relative path that is not in the working directory is looked for beside the configuration.
    void put_path(std::string_view key, std::string_view directive) {
        const Setting* const from = bridge_.find(directive);
        if (from == nullptr) return;
        const std::string path = absolute(from->text);
        const bool there =
            path == from->text ||
            (key == "ca_dir" ? machine_.list_directory(path).ok() : machine_.read_file(path).ok());
        put(key, yaml_string(there ? displayed(path) : from->text), from, 4);
    }

    void write_tls() {
        if (!uses_tls()) return;
        out_.nested(3, "tls:", nullptr);
        put_path("ca", "bridge_cafile");
        put_path("ca_dir", "bridge_capath");
        put_path("cert", "bridge_certfile");
        put_path("key", "bridge_keyfile");
        if (bridge_.enabled("bridge_tls_use_os_certs"))
            put("system_cas", "true", bridge_.find("bridge_tls_use_os_certs"), 4);
        if (bridge_.enabled("bridge_insecure"))
            put("verify_name", "false", bridge_.find("bridge_insecure"), 4);
        put_text("alpn", bridge_.find("bridge_alpn"), 4);
        put_text("ciphers", bridge_.find("bridge_ciphers"), 4);
        put_text("ciphersuites", bridge_.find("bridge_ciphers_tls1.3"), 4);
        put_text("psk_identity", bridge_.find("bridge_identity"), 4);
        const Setting* const version = bridge_.find("bridge_tls_version");
        if (version == nullptr || version->text == "tlsv1.2") return;
        if (version->text == "tlsv1.3") return put("min_version", "\"1.3\"", version, 4);
        findings_.warn(*version, "the bridge uses TLS 1.2 or later instead");
    }

    void write_limits() {
        constexpr int64_t kPacketMax = 268'435'455;
        const Setting* const size = bridge_.find("bridge_max_packet_size");
        const bool sized = size != nullptr && size->number > 0;
        const bool unretained = disabled("bridge_outgoing_retain");
        if (sized || unretained) out_.nested(3, "limits:", nullptr);
        if (sized) put("packet_size", std::to_string(std::min(size->number, kPacketMax)), size, 4);
        if (unretained) put("retain", "false", bridge_.find("bridge_outgoing_retain"), 4);
    }

    void write_queue(const Section& global) {
        if (leaving_.empty()) return;
        const auto limit = [&](std::string_view directive, int64_t fallback) {
            const Setting* const from = global.find(directive);
            return from != nullptr && from->number > 0 ? from->number : fallback;
        };
        constexpr int64_t kMessages = 1'000'000;
        constexpr int64_t kBytes = int64_t{256} << 20U;
        put("queue",
            fmt::format(
                "{{messages: {}, bytes: {}, full: drop_newest}}",
                std::min(limit("max_queued_messages", kMessages), kMessages),
                std::clamp<int64_t>(limit("max_queued_bytes", kBytes), 1024, kBytes << 12U)),
            nullptr, 2);
        if (global.enabled("queue_qos0_messages"))
            put("qos0", "persist", global.find("queue_qos0_messages"), 2);
    }

    void write_retry() {
        const Setting* const from = bridge_.find("restart_timeout");
        if (from == nullptr) return;
        std::vector<int> seconds;
        for (const std::string& word : blank_separated(from->text)) {
            int value = 0;
            const char* const end = word.data() + word.size();
            if (std::from_chars(word.data(), end, value).ptr != end)
                return findings_.warn(*from, "ignored: expected seconds");
            seconds.push_back(std::clamp(value, 1, 3600));
        }
        if (seconds.empty()) return;
        const int most = std::max(seconds[0], seconds[seconds.size() > 1 ? 1 : 0]);
        put("retry", fmt::format("{{min: {}s, max: {}s}}", seconds[0], most), from, 2);
    }

    const Section& bridge_;
    const Setting& connection_;
    const Machine& machine_;
    YamlWriter& out_;
    Findings& findings_;
    Rules leaving_;
    Rules entering_;
};

}  // namespace

void write_bridges(const ConfFile& conf, const Machine& machine, YamlWriter& out,
                   Findings& findings) {
    out.section("connectors");
    std::set<std::string> names;
    for (const Section& bridge : conf.bridges) {
        const std::string stem = connector_name(bridge.settings.front().text);
        std::string name = stem;
        for (int n = 2; !names.insert(name).second; ++n)
            name = fmt::format("{}-{}", stem, n);
        BridgeWriter(bridge, machine, out, findings).write(name, conf.global);
    }
}

}  // namespace quorate::broker::mosquitto_conf
