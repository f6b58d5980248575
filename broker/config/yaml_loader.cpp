// Long, because one reader knows the places of all that it read: single options and listeners.
#include "broker/config/yaml_loader.h"

#include <algorithm>
#include <array>
#include <set>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/address.h"
#include "broker/config/checks.h"
#include "broker/config/option_list.h"
#include "broker/config/paths.h"
#include "broker/config/scalar.h"
#include "broker/config/units.h"
#include "broker/config/yaml_document.h"
#include "broker/net/address_range.h"
#include "proto/base/ascii.h"
#include "proto/base/edit_distance.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker {
namespace {

struct ListSyntax {
    const char* items;
    const char* item;
    bool (*accepts)(const std::string&);
};

bool names_peer(const std::string& text) {
    const Result<HostPort> at = parse_host_port(text);
    return at.ok() && at->host != kDualStackHost;
}

ListSyntax list_syntax(ListOf kind) {
    if (kind == ListOf::TopicFilters) {  // their syntax is MQTT's: see check_surroundings
        return {"topic filters, such as [\"a/#\"]", "a topic filter, in quotes if it begins with #",
                [](const std::string& text) { return !text.empty(); }};
    }
    if (kind == ListOf::Networks) {
        return {"addresses or networks, such as [192.0.2.0/24]",
                "an IP address or a network without host bits", [](const std::string& text) {
                    return text.find('\0') == std::string::npos &&
                           AddressRange::parse(text).has_value();
                }};
    }
    if (kind == ListOf::Claims) {
        return {"claims with a value, such as [hd=example.com]", "claim=value",
                [](const std::string& text) {
                    const std::size_t equals = text.find('=');
                    return equals != std::string::npos && equals > 0 && equals + 1 < text.size();
                }};
    }
    if (kind == ListOf::Roles) {
        return {"roles with a group, such as [admin=platform-team]",
                "role=group, with the role read, inspect, operate or admin",
                [](const std::string& text) {
                    const std::string role = text.substr(0, text.find('='));
                    return role.size() + 1 < text.size() && (role == "read" || role == "inspect" ||
                                                             role == "operate" || role == "admin");
                }};
    }
    if (kind == ListOf::Names) {
        return {"names, such as [request_id]", "a name",
                [](const std::string& text) { return !text.empty() && !text.contains('\0'); }};
    }
    if (kind == ListOf::Logins) {
        return {"login methods, such as [certificate]",
                "certificate, psk, jwt, password_file or hook", [](const std::string& text) {
                    return text == "certificate" || text == "psk" || text == "jwt" ||
                           text == "password_file" || text == "hook";
                }};
    }
    if (kind != ListOf::Hosts)
        return {"host:port addresses, such as [a:7400, b:7400]", "host:port", names_peer};
    return {"hosts, such as [mqtt.example.com]",
            "a host name or IP address without scheme and port", [](const std::string& host) {
                return HostPort{host}.numeric() || names_peer(host + ":1");
            }};
}

constexpr size_t kProblemsMax = 20;
constexpr size_t kShownBytesMax = 64;
constexpr size_t kFileBytesMax = 1U << 20U;
constexpr uint64_t kTopicIdMax = 0xFFFE;  // MQTT-SN reserves 0 and 0xFFFF
constexpr std::string_view kConnectorsKey = "connectors";

// Client-proof for a terminal: short, and without control characters.
std::string shown(std::string_view text) {
    std::string out;
    for (const char c : text.substr(0, kShownBytesMax)) {
        out += static_cast<unsigned char>(c) < 0x20 || c == 0x7F ? '?' : c;
    }
    return text.size() > kShownBytesMax ? out + "..." : out;
}

std::string yaml_value_text(const YAML::Node& node) {
    if (node.IsScalar()) return fmt::format("\"{}\"", shown(node.Scalar()));
    return node.IsMap() ? "a mapping" : node.IsNull() ? "nothing" : "a list";
}

// The items of a list, for which a single `single` may stand. Nothing for other values, for more
// than `max` items, and for text with commas, which is a list without its brackets.
std::optional<std::vector<YAML::Node>> list_items(
    const YAML::Node& node, size_t max, YAML::NodeType::value single = YAML::NodeType::Scalar) {
    std::vector<YAML::Node> items;
    if (node.IsSequence() && node.size() <= max) {
        for (const auto& item : node)
            items.push_back(item);
        return items;
    }
    if (node.Type() != single || node.Scalar().find(',') != std::string::npos) return std::nullopt;
    items.push_back(node);
    return items;
}

// What the sources have made so far.
struct Loading {
    Config config;
    ConfigPlaces places;
    std::vector<std::string> problems;
    std::vector<std::string> warnings{};
    std::vector<std::string> line_places{};  // of a converted file
};

// Puts the values of one document into a Config and collects what is wrong with it.
//
// Thread: its owner's. Owner: load() below, one per source.
class Reader {
  public:
    // `place` says where a node stands: the file with its line, or the name of the setting.
    // `text` is that of the document.
    Reader(Loading& into, std::string_view text, std::string place, bool lines)
        : config_(into.config),
          problems_(into.problems),
          warnings_(into.warnings),
          places_(into.places),
          line_places_(into.line_places),
          text_(text),
          place_(std::move(place)),
          lines_(lines) {}

    // A mapping of sections and options below `prefix`, or the value of the option itself.
    void read(const YAML::Node& node, const std::string& path) {
        if (const OptionRow* row = find_option(path)) {
            if (!node.IsNull()) assign(*row, node);
            return;
        }
        if (path == kConnectorsKey) return assign_connectors(node);
        if (!path.empty() && !is_section(path)) {
            unknown(node, path, nearest_option(path));
            return;
        }
        if (node.IsNull()) return;
        if (!node.IsMap()) {
            wrong(node, path.empty() ? "file" : path, "expected a mapping of options");
            return;
        }
        for (const auto& item : node) {
            const std::string key = item.first.IsScalar() ? item.first.Scalar() : std::string();
            const std::string here = path.empty() ? key : path + "." + key;
            if (key.empty()) {
                wrong(item.first, here, "expected the name of an option");
            } else if (find_option(here) == nullptr && !is_section(here)) {
                unknown(item.first, here, nearest_option(here));
            } else if (has_value(item.first, item.second, here)) {
                read(item.second, here);
            }
        }
    }

  private:
    static bool is_section(const std::string& path) {
        if (path == kConnectorsKey) return true;
        const std::string prefix = path + ".";
        return std::ranges::any_of(
            option_rows(), [&](const OptionRow& row) { return row.path.starts_with(prefix); });
    }

    [[nodiscard]] std::string place_of(const YAML::Node& node) const {
        const bool has_line = lines_ && node.Mark().line >= 0;
        if (has_line && !line_places_.empty()) {
            const auto line = static_cast<size_t>(node.Mark().line);
            return line < line_places_.size() && !line_places_[line].empty() ? line_places_[line]
                                                                             : place_;
        }
        return has_line ? fmt::format("{}:{}", place_, node.Mark().line + 1) : place_;
    }
    void add(const YAML::Node& node, const std::string& text) {
        if (problems_.size() >= kProblemsMax) return;
        problems_.push_back(fmt::format("{}: {}", place_of(node), text));
    }
    void wrong(const YAML::Node& node, std::string_view option, const std::string& expected) {
        add(node, fmt::format("{}: {}", shown(option), expected));
    }
    void wrong_value(const YAML::Node& node, std::string_view option, const std::string& expected) {
        wrong(node, option, fmt::format("expected {}, got {}", expected, yaml_value_text(node)));
    }
    // A key without a value keeps its default. For these keys that would lift a restriction, and a
    // template leaves just that behind when its variable is unset.
    bool has_value(const YAML::Node& key, const YAML::Node& value, std::string_view option) {
        constexpr auto kRestrictions = std::to_array<std::string_view>(
            {".acl", ".password_file", ".tenant", ".mount_point", ".allow_from"});
        if (!value.IsNull()) return true;
        if (std::ranges::any_of(kRestrictions, [&](auto end) { return option.ends_with(end); }))
            wrong(key, option, "the value is missing; give one, or remove the key");
        return false;
    }
    void unknown(const YAML::Node& node, std::string_view option, std::string_view nearest) {
        if (option.substr(0, option.find('.')) == kConnectorsKey) {
            return wrong(node, option,
                         "connectors are set as a whole, in a mapping from names to definitions");
        }
        if (levenshtein_distance(option.substr(0, kShownBytesMax), kConnectorsKey) <= 2)
            nearest = kConnectorsKey;
        wrong(node, option,
              nearest.empty() ? std::string("unknown option")
                              : fmt::format("unknown option; did you mean {}?", nearest));
    }

    void assign(const OptionRow& row, const YAML::Node& node) {
        const OptionRef ref = row.at(config_);
        config_.given.push_back(row.path);
        if (row.path == "mqtt.max_inflight") config_.max_inflight_given = true;
        if (row.path == "storage.disk_high_water") config_.storage.disk_high_water_given = true;
        if (row.path == "storage.disk_stop") config_.storage.disk_stop_given = true;
        std::string& place = places_[std::string(row.path)];
        // Once with dots and once in its section.
        if (!assigned_.insert(row.path).second) {
            warnings_.push_back(fmt::format("{}: {}: set twice; this replaces the value at {}",
                                            place_of(node), row.path, place));
        }
        place = place_of(node);
        if (auto* const* list = std::get_if<std::vector<ListenerConfig>*>(&ref)) {
            assign_listeners(row, node, **list);
        } else if (auto* const* texts = std::get_if<std::vector<std::string>*>(&ref)) {
            assign_list(row, node, **texts);
        } else if (auto* const* methods = std::get_if<std::vector<AuthMethodOption>*>(&ref)) {
            read_methods(node, row.path, **methods);
        } else {
            assign_single(row, ref, node);
        }
    }

    // Their keys are checked by broker/connector: see check_surroundings.
    void assign_connectors(const YAML::Node& node) {
        if (node.IsNull()) return;
        if (!node.IsMap())
            return wrong(node, kConnectorsKey, "expected a mapping from names to definitions");
        places_[std::string(kConnectorsKey)] = place_of(node);
        ConnectorsConfig& out = config_.connectors;
        out = {};
        if (node.size() == 0) return;
        out.file = place_;
        out.value = YAML::Dump(node);
        if (lines_) {
            out.text = text_;
            out.places = line_places_;
            return;
        }
        YAML::Node document;
        document[std::string(kConnectorsKey)] = node;
        out.text = YAML::Dump(document);
        out.places = {place_};
    }

    void assign_single(const OptionRow& row, const OptionRef& ref, const YAML::Node& node) {
        if (!node.IsScalar()) {
            wrong_value(node, row.path, type_text(row, ref));
        } else if (const auto expected = assign_scalar(row, ref, node.Scalar())) {
            wrong_value(node, row.path, *expected);
        }
    }

    void assign_list(const OptionRow& row, const YAML::Node& node,
                     std::vector<std::string>& value) {
        const ListSyntax syntax = list_syntax(row.items);
        const auto items = list_items(node, row.max);
        if (!items) {
            return wrong_value(node, row.path,
                               fmt::format("a list of at most {} {}", row.max, syntax.items));
        }
        value.clear();
        for (const YAML::Node& item : *items) {
            if (item.IsScalar() && syntax.accepts(item.Scalar())) {
                value.push_back(item.Scalar());
            } else {
                wrong_value(item, row.path, syntax.item);
            }
        }
    }

    void read_methods(const YAML::Node& node, std::string_view option,
                      std::vector<AuthMethodOption>& out) {
        const std::string expected = "a list of " + auth_method_names() + ", each at most once";
        const auto items = list_items(node, kProblemsMax);
        if (!items) return wrong_value(node, option, expected);
        out.clear();
        for (const YAML::Node& item : *items) {
            const auto method = auth_method_of(lower_case(item.Scalar()));
            if (!method || std::ranges::count(out, *method) > 0) {
                return wrong_value(item, option, expected);
            }
            out.push_back(*method);
        }
    }

    void assign_listeners(const OptionRow& row, const YAML::Node& node,
                          std::vector<ListenerConfig>& value) {
        const auto items =
            list_items(node, row.max, node.IsMap() ? YAML::NodeType::Map : YAML::NodeType::Scalar);
        if (!items) {
            wrong_value(node, row.path, fmt::format("a list of at most {} listeners", row.max));
            return;
        }
        std::vector<ListenerConfig> out;
        for (const YAML::Node& item : *items) {
            const std::string option = fmt::format("listeners[{}]", out.size());
            places_[option] = place_of(item);
            ListenerConfig listener = read_listener(item, option);
            if (!drop_repeat(listener, out, option)) out.push_back(std::move(listener));
        }
        value = std::move(out);
    }

    // Listeners on port 0 repeat nothing: each gets a port of its own.
    bool drop_repeat(const ListenerConfig& listener, const std::vector<ListenerConfig>& earlier,
                     const std::string& option) {
        if (listener.url.transport != Transport::Unix && listener.url.port == 0) return false;
        if (!problems_.empty() || std::ranges::count(earlier, listener) == 0) return false;
        warnings_.push_back(
            fmt::format("{}: listeners: {} repeats an earlier listener and is ignored",
                        places_[option], shown(listener.url.text())));
        std::erase_if(places_, [&](const auto& place) { return place.first.starts_with(option); });
        return true;
    }

    // Calls `take(key, value, option)` for each key of a mapping that is in `known`.
    template <typename Take>
    void each_key(const YAML::Node& node, const std::string& option,
                  std::initializer_list<std::string_view> known, Take take) {
        if (!node.IsMap()) {
            wrong_value(node, option, "a mapping");
            return;
        }
        for (const auto& item : node) {
            const std::string key = item.first.IsScalar() ? item.first.Scalar() : std::string();
            const std::string here = option + "." + key;
            if (std::ranges::find(known, std::string_view(key)) == known.end()) {
                wrong(item.first, here,
                      fmt::format("unknown key; expected one of {}",
                                  fmt::join(known.begin(), known.end(), ", ")));
            } else if (has_value(item.first, item.second, here)) {
                places_[here] = place_of(item.second);
                take(key, item.second, here);
            }
        }
    }

    // The value of one key, by the rules of an option of that type; a count is from 1 to `max`.
    void set_key(const YAML::Node& node, const std::string& here, const OptionRef& ref,
                 uint64_t max = 0) {
        set_key(node, here, ref, 1, max);
    }
    void set_key(const YAML::Node& node, const std::string& here, const OptionRef& ref,
                 uint64_t min, uint64_t max) {
        assign_single({here, nullptr, min, max, Change::Restart, ""}, ref, node);
    }

    ListenerConfig read_listener(const YAML::Node& node, const std::string& option) {
        ListenerConfig out;
        if (node.IsScalar()) {
            read_url(node, option, out.url);
            return out;
        }
        bool has_url = false;
        each_key(node, option,
                 {"url", "tls", "auth", "proxy_protocol", "max_connections", "origins",
                  "socket_mode", "allow_from", "mqttsn", "quic", "trusted_proxies",
                  "forwarded_header", "coalesce_packets", "tenant", "mount_point"},
                 [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                     if (key == "url") {
                         has_url = true;
                         read_url(value, here, out.url);
                     } else if (key == "tls") {
                         read_tls(value, here, out.tls);
                     } else if (key == "auth") {
                         read_auth(value, here, out.auth);
                     } else if (key == "proxy_protocol") {
                         set_key(value, here, &out.proxy_protocol);
                     } else if (key == "socket_mode") {
                         read_mode(value, here, out.socket_mode);
                     } else if (key == "origins") {
                         read_origins(value, here, out.origins);
                     } else if (key == "allow_from") {
                         read_ranges(value, here, out.allow_from);
                     } else if (key == "trusted_proxies") {
                         assign_list(
                             {here, nullptr, 0, 1024, Change::Restart, "", ListOf::Networks}, value,
                             out.trusted_proxies);
                     } else if (key == "forwarded_header") {
                         set_key(value, here, forwarded_header_ref(out.forwarded_header));
                     } else if (key == "coalesce_packets") {
                         set_key(value, here, &out.coalesce_packets);
                     } else if (key == "tenant") {
                         read_tenant(value, here, out.tenant);
                     } else if (key == "mount_point") {
                         set_key(value, here, &out.mount_point);
                     } else if (key == "mqttsn") {
                         read_mqttsn(value, here, out.mqttsn);
                     } else if (key == "quic") {
                         read_quic(value, here, out.quic);
                     } else {
                         set_key(value, here, &out.max_connections, 10'000'000);
                     }
                 });
        if (!has_url && node.IsMap()) wrong(node, option, "expected the key url");
        return out;
    }

    void read_url(const YAML::Node& node, const std::string& here, ListenerUrl& out) {
        const Result<ListenerUrl> url =
            parse_listener_url(node.IsScalar() ? node.Scalar() : std::string());
        if (url) {
            out = *url;
        } else {
            wrong(node, here,
                  fmt::format("{}, got {}", url.error().message, yaml_value_text(node)));
        }
    }

    void read_mode(const YAML::Node& node, const std::string& here, uint32_t& out) {
        std::string_view digits = node.IsScalar() ? node.Scalar() : std::string_view();
        if (digits.starts_with("0o")) digits.remove_prefix(2);
        if (!read_number(digits, out, 8) || out > 0777) {
            wrong_value(node, here, "octal permissions such as 0660, at most 0777");
        }
    }

    // An unset variable of a template must not put the listener's clients outside all tenants.
    void read_tenant(const YAML::Node& node, const std::string& here, std::string& out) {
        if (node.IsScalar() && node.Scalar().empty()) {
            wrong_value(node, here,
                        "the name of a tenant; omit the key for a listener without one");
        } else {
            set_key(node, here, &out);
        }
    }

    void read_origins(const YAML::Node& node, const std::string& here,
                      std::vector<std::string>& out) {
        constexpr size_t kOriginsMax = 256;
        const auto items = list_items(node, kOriginsMax);
        if (!items) {
            wrong_value(node, here, fmt::format("a list of at most {} origins", kOriginsMax));
            return;
        }
        for (const YAML::Node& item : *items) {
            const std::string origin = item.IsScalar() ? item.Scalar() : std::string();
            if (valid_origin(origin)) {
                out.push_back(origin);
            } else {
                wrong_value(item, here, "an origin such as https://example.org");
            }
        }
    }

    // An empty list is refused, because it could mean everybody or nobody.
    void read_ranges(const YAML::Node& node, const std::string& here,
                     std::vector<std::string>& out) {
        constexpr size_t kRangesMax = 1024;
        const auto items = list_items(node, kRangesMax);
        if (!items || items->empty()) {
            return wrong(node, here,
                         fmt::format("expected a list of 1 to {} addresses or networks, such as "
                                     "[192.0.2.0/24]; leave it out to allow all",
                                     kRangesMax));
        }
        for (const YAML::Node& item : *items) {
            if (item.IsScalar() && item.Scalar().find('\0') == std::string::npos &&
                AddressRange::parse(item.Scalar())) {
                out.push_back(item.Scalar());
            } else {
                wrong_value(item, here,
                            "an IP address or a network without host bits, such as 192.0.2.0/24 "
                            "or \"2001:db8::/32\"");
            }
        }
    }

    void read_mqttsn(const YAML::Node& node, const std::string& option, MqttSnConfig& out) {
        constexpr uint64_t kSecondMs = 1000;
        each_key(node, option,
                 {"predefined", "qos_minus_one", "retry", "retries", "max_sleep", "session_expiry",
                  "max_topics", "max_datagram", "max_ignored"},
                 [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                     if (key == "predefined") {
                         read_predefined(value, here, out.predefined);
                     } else if (key == "qos_minus_one") {
                         read_qos_minus_one(value, here, out.qos_minus_one_user);
                     } else if (key == "retry") {
                         set_key(value, here, &out.retry, 10, 3600 * kSecondMs);
                     } else if (key == "retries") {
                         set_key(value, here, &out.retries, 0, 100);
                     } else if (key == "max_sleep") {
                         set_key(value, here, &out.max_sleep, kSecondMs, UINT16_MAX * kSecondMs);
                     } else if (key == "session_expiry") {
                         set_key(value, here, &out.session_expiry, kSecondMs,
                                 static_cast<uint64_t>(kNever.count()));
                     } else if (key == "max_topics") {
                         set_key(value, here, &out.max_topics, kTopicIdMax);
                     } else if (key == "max_ignored") {
                         set_key(value, here, &out.max_ignored, 0, 1000);
                     } else {
                         set_key(value, here, &out.max_datagram, 64, 65'000);
                     }
                 });
    }

    // The syntax of the names is MQTT's: see check_surroundings.
    void read_predefined(const YAML::Node& node, const std::string& option,
                         std::vector<PredefinedTopic>& out) {
        if (!node.IsMap()) {
            return wrong_value(node, option,
                               "a mapping from topic IDs to names, such as {1: sensors/raw}");
        }
        std::set<uint64_t> ids;
        std::set<std::string> names;
        for (const auto& item : node) {
            const uint64_t id = parse_integer(item.first.Scalar()).value_or(0);
            const std::string here = fmt::format("{}.{}", option, id);
            if (id == 0 || id > kTopicIdMax) {
                wrong_value(item.first, option,
                            fmt::format("a topic ID from 1 to {}", kTopicIdMax));
            } else if (!ids.insert(id).second) {
                wrong(item.first, here, "set twice");
            } else if (!item.second.IsScalar() || item.second.Scalar().empty()) {
                wrong(item.first, here,
                      "expected a topic name, got " + yaml_value_text(item.second));
            } else if (!names.insert(item.second.Scalar()).second) {
                wrong(item.first, here, yaml_value_text(item.second) + " already has another ID");
            } else {
                places_[here] = place_of(item.first);
                out.push_back({static_cast<uint16_t>(id), item.second.Scalar()});
            }
        }
        std::ranges::sort(out, {}, &PredefinedTopic::id);
    }

    void read_qos_minus_one(const YAML::Node& node, const std::string& option, std::string& user) {
        if (node.IsScalar() && !parse_boolean(node.Scalar()).value_or(true)) return;
        if (node.IsMap()) {
            each_key(node, option, {"user"},
                     [&](const std::string&, const YAML::Node& value, const std::string& here) {
                         set_key(value, here, &user);
                     });
        }
        if (!user.empty()) return;
        wrong(node, option,
              "expected false, or the user that publishes these messages, as in {user: sensors}");
    }

    void read_quic(const YAML::Node& node, const std::string& option, QuicConfig& out) {
        each_key(node, option, {"retry", "migration", "max_streams"},
                 [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                     if (key == "retry") {
                         set_key(value, here, quic_retry_ref(out.retry));
                     } else if (key == "migration") {
                         set_key(value, here, &out.migration);
                     } else {
                         set_key(value, here, &out.max_streams, 1, 1'024);
                     }
                 });
    }

    void read_tls(const YAML::Node& node, const std::string& option, TlsFiles& out) {
        each_key(node, option,
                 {"cert", "key", "key_password_file", "ocsp", "ca", "crl", "verify_client",
                  "psk_file", "sni", "ca_dir", "psk_hint", "min_version", "max_version", "ciphers",
                  "ciphersuites", "groups"},
                 [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                     if (key == "ca") {
                         set_key(value, here, &out.ca);
                     } else if (key == "crl") {
                         set_key(value, here, &out.crl);
                     } else if (key == "verify_client") {
                         set_key(value, here, verify_ref(out.verify_client));
                     } else if (key == "psk_file") {
                         set_key(value, here, &out.psk_file);
                     } else if (key == "ca_dir") {
                         set_key(value, here, &out.ca_dir);
                     } else if (key == "psk_hint") {
                         set_key(value, here, &out.psk_hint);
                     } else if (key == "min_version") {
                         set_key(value, here, tls_version_ref(out.min_version));
                     } else if (key == "max_version") {
                         set_key(value, here, tls_version_ref(out.max_version));
                     } else if (key == "ciphers") {
                         set_key(value, here, &out.ciphers);
                     } else if (key == "ciphersuites") {
                         set_key(value, here, &out.ciphersuites);
                     } else if (key == "groups") {
                         set_key(value, here, &out.groups);
                     } else if (key == "sni") {
                         read_certificates(value, here, out.sni);
                     } else {
                         set_certificate_key(key, value, here, out);
                     }
                 });
    }

    // `out`: TlsFiles or TlsCertificate.
    template <typename Files>
    void set_certificate_key(const std::string& key, const YAML::Node& value,
                             const std::string& here, Files& out) {
        if (key == "cert") {
            set_key(value, here, &out.cert);
        } else if (key == "key") {
            set_key(value, here, &out.key);
        } else if (key == "ocsp") {
            set_key(value, here, &out.ocsp);
        } else {
            set_key(value, here, &out.key_password_file);
        }
    }

    void read_certificates(const YAML::Node& node, const std::string& option,
                           std::vector<TlsCertificate>& out) {
        constexpr size_t kCertificatesMax = 64;
        const auto items = list_items(node, kCertificatesMax, YAML::NodeType::Map);
        if (!items) {
            wrong_value(node, option, "a list of at most 64 certificates with their keys");
            return;
        }
        for (const YAML::Node& item : *items) {
            const std::string at = fmt::format("{}[{}]", option, out.size());
            TlsCertificate& made = out.emplace_back();
            each_key(item, at, {"cert", "key", "key_password_file", "ocsp"},
                     [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                         set_certificate_key(key, value, here, made);
                     });
            if (made.cert.empty() || made.key.empty()) wrong(item, at, "expected cert and key");
        }
    }

    void read_auth(const YAML::Node& node, const std::string& option, ListenerAuth& out) {
        each_key(node, option,
                 {"chain", "allow_anonymous", "password_file", "acl", "certificate_name",
                  "allow_empty_client_id", "hook"},
                 [&](const std::string& key, const YAML::Node& value, const std::string& here) {
                     if (key == "chain") {
                         read_methods(value, here, out.chain);
                     } else if (key == "password_file") {
                         set_key(value, here, &out.password_file);
                     } else if (key == "acl") {
                         set_key(value, here, &out.acl);
                     } else if (key == "certificate_name") {
                         set_key(value, here, certificate_name_ref(out.certificate_name));
                     } else if (key == "allow_empty_client_id") {
                         set_key(value, here, &out.allow_empty_client_id);
                     } else if (key == "hook") {
                         set_key(value, here, &out.hook);
                     } else {
                         set_key(value, here, anonymous_ref(out.allow_anonymous));
                     }
                 });
    }

    Config& config_;
    std::vector<std::string>& problems_;
    std::vector<std::string>& warnings_;
    ConfigPlaces& places_;
    const std::vector<std::string>& line_places_;
    std::string_view text_;
    std::string place_;
    bool lines_;
    std::set<std::string_view> assigned_;
};

void read_text(std::string_view yaml, const std::string& path, const std::string& place, bool lines,
               Loading& into) {
    // The filter # is a comment in YAML, and an empty value would keep the default.
    const OptionRow* row = find_option(path);
    const bool filter =
        row != nullptr && row->items == ListOf::TopicFilters && yaml.starts_with('#');
    const Result<YAML::Node> document =
        filter ? YAML::Node(std::string(yaml)) : read_yaml({yaml, place, lines});
    if (document) {
        Reader(into, yaml, place, lines).read(*document, path);
    } else {
        into.problems.push_back(document.error().message);
    }
}

// QUORATE_NODE__DATA_DIR=x. Other names that begin with QUORATE_ are not options: a container
// runtime makes such for a service of that name.
void read_environment(const std::string& variable, Loading& into) {
    constexpr std::string_view kPrefix = "QUORATE_";
    const size_t equals = variable.find('=');
    if (equals == std::string::npos || !variable.starts_with(kPrefix)) return;
    const std::string name = variable.substr(0, equals);
    const std::string_view tail = std::string_view(name).substr(kPrefix.size());
    if (tail.find("__") == std::string_view::npos && tail != "LISTENERS") return;
    std::string path;
    for (size_t i = 0; i < tail.size(); ++i) {
        if (tail.substr(i).starts_with("__")) {
            path += '.';
            ++i;
        } else {
            path += to_lower(tail[i]);
        }
    }
    read_text(variable.substr(equals + 1), path, name, false, into);
}

void read_set(const std::string& setting, Loading& into) {
    const size_t equals = setting.find('=');
    if (equals == std::string::npos || equals == 0) {
        into.problems.push_back(fmt::format("--set {}: expected PATH=VALUE", shown(setting)));
        return;
    }
    const std::string path = setting.substr(0, equals);
    read_text(setting.substr(equals + 1), path, "--set " + shown(path), false, into);
}

// Defaults that depend on another option.
void derive_defaults(Loading& loading) {
    if (loading.places.contains("mqtt.retained_max_bytes")) return;
    loading.config.mqtt.retained_max_bytes = loading.config.mqtt.max_packet_size;
}

void note_problems(const std::vector<ConfigProblem>& found, Loading& into) {
    for (const ConfigProblem& each : found)
        (each.warning ? into.warnings : into.problems).push_back(problem_text(each, into.places));
}

Result<Config> finish(Loading loaded, std::vector<std::string>* warnings = nullptr) {
    std::vector<std::string>& problems = loaded.problems;
    if (problems.empty()) note_problems(check_rules(loaded.config), loaded);
    if (warnings != nullptr) *warnings = std::move(loaded.warnings);
    if (problems.empty()) return std::move(loaded.config);
    if (problems.size() > kProblemsMax) problems.resize(kProblemsMax);
    return Error{ErrorCode::InvalidArgument, fmt::format("{}", fmt::join(problems, "\n"))};
}

Status read_file(const ConfigSources& sources, Loading& into) {
    const Result<std::string> text = read_text_file(sources.file, kFileBytesMax);
    if (!text) return text.error();
    Result<std::optional<ConvertedConfig>> converted = std::optional<ConvertedConfig>();
    if (sources.convert) converted = sources.convert(*text, sources.file);
    if (!converted) return converted.error();
    std::optional<ConvertedConfig>& other = *converted;
    if (other) {
        into.line_places = std::move(other->places);
        into.warnings = std::move(other->warnings);
    }
    read_text(other ? other->yaml : *text, "", sources.file, true, into);
    if (other && !other->locates_data) into.places.erase("node.data_dir");
    return {};
}

}  // namespace

std::string problem_text(const ConfigProblem& problem, const ConfigPlaces& places) {
    if (problem.option.empty()) return problem.expected;
    const std::string text = problem.option + ": " + problem.expected;
    for (std::string option : {problem.option, problem.because}) {
        for (;;) {
            const auto found = places.find(option);
            if (found != places.end()) return found->second + ": " + text;
            const std::size_t end = option.find_last_of(".[");
            if (end == std::string::npos) break;
            option.resize(end);
        }
    }
    return text;
}

Result<Config> parse_config(std::string_view yaml, std::string_view file_name) {
    Loading loading;
    read_text(yaml, "", std::string(file_name), true, loading);
    derive_defaults(loading);
    return finish(std::move(loading));
}

Result<Config> changed_config(Config config, std::string_view yaml,
                              const std::vector<std::string>& sets, ConfigPlaces& places) {
    Loading loading{std::move(config), {}, {}};
    read_text(yaml, "", "document", true, loading);
    for (const std::string& each : sets)
        read_set(each, loading);
    reuse_paths(loading.config, loading.config.resolved_paths);
    places = loading.places;
    return finish(std::move(loading));
}

Result<Config> load_config(const ConfigSources& sources, ConfigPlaces* places,
                           std::vector<std::string>* warnings) {
    Loading loading;
    if (!sources.file.empty()) {
        if (const Status read = read_file(sources, loading); !read) return read.error();
    }
    const std::string image_dir = image_data_dir(sources.environment);
    std::string& data_dir = loading.config.node.data_dir;
    if (!image_dir.empty() && !loading.places.contains("node.data_dir")) data_dir = image_dir;
    if (!loading.places.contains("admin.socket"))
        loading.config.admin.socket = unit_admin_socket(sources.environment);
    const auto times_named = [&] {
        return std::ranges::count(loading.config.given, "node.data_dir");
    };
    const auto named_by_file = times_named();
    for (const std::string& each : sources.environment)
        read_environment(each, loading);
    for (const std::string& each : sources.sets)
        read_set(each, loading);
    if (places != nullptr) *places = loading.places;
    derive_defaults(loading);
    note_problems(resolve_paths(loading.config, sources.environment, sources.file), loading);
    if (!image_dir.empty() && times_named() == named_by_file)
        note_problems(keep_image_data(data_dir, image_dir), loading);
    return finish(std::move(loading), warnings);
}

}  // namespace quorate::broker
