#include "broker/config/mosquitto/dynamic_security.h"

#include <algorithm>
#include <map>
#include <set>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/rule_list.h"
#include "proto/base/json_text.h"

namespace quorate::broker::mosquitto_conf {
namespace {

using nlohmann::json;
using Texts = std::vector<std::string>;
using Ranked = std::set<std::pair<double, std::string>>;  // minus the priority, and a name

const json::array_t& list_of(const json& object, const char* key) {
    static const json::array_t kEmpty;
    return object.contains(key) ? object[key].get_ref<const json::array_t&>() : kEmpty;
}

Texts names_in(const Ranked& ranked) {
    Texts names;
    for (const auto& each : ranked)
        names.push_back(each.second);
    return names;
}

Texts roles_of(const json& holder) {
    Ranked roles;
    for (const json& each : list_of(holder, "roles"))
        roles.emplace(-each.value("priority", -1.0), each.at("rolename").get<std::string>());
    return names_in(roles);
}

// The keys of a rule, without whom it concerns. JSON strings are YAML too.
std::string rule_of_acl(const std::string& type, const std::string& topic, bool allow) {
    const bool literal = type == "subscribeLiteral";
    std::vector<std::string_view> levels = split_fields(topic, '/');
    for (std::string_view& level : levels) {
        if (!literal && level == "%c") level = "${clientid}";
        if (!literal && level == "%u") level = "${username}";
    }
    std::string more = literal ? ", applies_to: exact_filter" : ", applies_to: filter";
    if (type.starts_with("publish")) {
        more = type == "publishClientSend" ? "" : ", applies_to: messages";
    } else if (levels.size() > 1 && levels[0] == "$share") {
        const bool any = levels[1] == "+" || levels[1] == "#";
        more += any ? ", shared: true" : ", share_name: " + json(levels[1]).dump();
        levels.erase(levels.begin(), levels.begin() + (levels[1] == "#" ? 1 : 2));
    } else if (allow && (literal || topic != "#")) {
        more += ", shared: false";
    }
    const std::string filter = fmt::format("{}", fmt::join(levels, "/"));
    if (filter.empty() || filter.starts_with("$share/")) return {};  // nothing matches it
    // As a pattern, # also covers the topics that begin with $.
    const bool all = !allow && type == "subscribePattern" && topic == "#";
    return fmt::format("{}: {}{}{}", allow ? "allow" : "deny",
                       type == "publishClientSend" ? "publish" : "subscribe",
                       all ? "" : ", topic: " + json(filter).dump(), more);
}

// The line on which each object in the root's lists begins, by the key of its list. The JSON
// library keeps no positions. Requires: `text` is valid JSON.
std::map<std::string_view, std::vector<uint32_t>> entry_lines(std::string_view text) {
    std::map<std::string_view, std::vector<uint32_t>> lines;
    std::string_view key;
    uint32_t line = 1;
    int depth = 0;
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (c == '\n') ++line;
        if (c == '{' && depth == 2) lines[key].push_back(line);
        if (c == '{' || c == '[') ++depth;
        if (c == '}' || c == ']') --depth;
        if (c != '"') continue;
        const std::size_t start = ++at;
        while (at < text.size() && text[at] != '"')
            at += text[at] == '\\' ? 2U : 1U;
        if (depth == 1) key = text.substr(start, at - start);
    }
    return lines;
}

// Mistakes leave it as exceptions, like those of the JSON library.
class SecurityReader {
  public:
    SecurityReader(RulesBy by, std::string_view text) : by_(by), lines_(entry_lines(text)) {}

    DynamicSecurity read(const json& root) {
        for_each_in(root, "roles", [this](const json& role) { read_role(role); });
        for_each_in(root, "groups", [this](const json& group) {
            const std::string name = enter("group", group.at("groupname"));
            groups_[name] = roles_of(group);
            for (const json& member : list_of(group, "clients"))
                memberships_[member.at("username").get<std::string>()].emplace(
                    -member.value("priority", -1.0), name);
        });
        for_each_in(root, "clients", [this](const json& client) { read_client(client); });
        place = "defaultACLAccess or anonymousGroup";
        write_rules(root);
        std::ranges::sort(out_.users, {}, &UserLine::name);
        if (limits_unsubscribe_)
            out_.warnings.emplace_back("every client may unsubscribe, whatever the file denies");
        return std::move(out_);
    }

    std::string place;  // that is being read
    uint32_t line = 0;  // of that place; 0: not known

  private:
    void for_each_in(const json& root, const char* key, const auto& take) {
        const std::vector<uint32_t>& lines = lines_[key];
        place = key;
        std::size_t at = 0;
        for (const json& each : list_of(root, key)) {
            line = each.is_object() && at < lines.size() ? lines[at] : 0;
            place = fmt::format("entry {} of {}", ++at, key);
            take(each);
        }
        line = 0;
    }

    std::string enter(const char* kind, const json& name) {
        place = fmt::format("{} {}", kind, name.dump());
        if (!seen_.insert(place).second) throw std::invalid_argument("it is listed twice");
        return name.get<std::string>();
    }

    void read_role(const json& role) {
        Texts& rules = roles_[enter("role", role.at("rolename"))];
        if (!role.value("allowwildcardsubs", true))
            throw std::invalid_argument(
                "allowwildcardsubs: false is not supported; use subscribeLiteral");
        // Literal ones first, then by priority, then as they are written.
        std::multimap<std::pair<bool, double>, std::string> ordered;
        for (const json& acl : list_of(role, "acls")) {
            const auto type = acl.at("acltype").get<std::string>();
            const bool allow = acl.value("allow", false);
            if (type == "unsubscribeLiteral" || type == "unsubscribePattern") {
                limits_unsubscribe_ = limits_unsubscribe_ || !allow;
                continue;
            }
            if (type != "publishClientSend" && type != "publishClientReceive" &&
                type != "subscribeLiteral" && type != "subscribePattern")
                throw std::invalid_argument("it has an unknown acltype");
            const auto topic = acl.at("topic").get<std::string>();
            if (topic.find("${") != topic.npos)
                throw std::invalid_argument("a topic with ${ is not supported");
            ordered.emplace(std::pair(type != "subscribeLiteral", -acl.value("priority", 0.0)),
                            rule_of_acl(type, topic, allow));
        }
        for (auto& [rank, rule] : ordered) {
            if (!rule.empty()) rules.push_back(std::move(rule));
        }
    }

    // With a hash that no password has, in place of what an earlier import may have stored.
    void lock_out(const std::string& name) {
        if (by_ == RulesBy::Group)
            out_.users.push_back({name, "$6$disabled$" + std::string(86, 'A') + "=="});
    }

    void read_client(const json& client) {
        const std::string name = enter("client", client.at("username"));
        out_.lines[name] = std::max(line, 1U);
        if (client.value("disabled", false)) return lock_out(name);
        std::string hash = client.value("encoded_password", "");
        if (hash.empty() && client.contains("password")) {
            hash = fmt::format("$7${}${}${}", client.at("iterations").dump(),
                               client.at("salt").get<std::string>(),
                               client["password"].get<std::string>());
        }
        Texts roles = roles_of(client);
        Texts groups = names_in(memberships_[name]);
        // The rules of groups stand in the order of their names, and need a user in the cluster.
        const bool by_name =
            by_ == RulesBy::User || hash.empty() || !std::ranges::is_sorted(groups);
        if (by_name || groups.empty()) named_.push_back(name);
        for (std::string& group : groups) {
            if (by_name) roles.insert(roles.end(), groups_[group].begin(), groups_[group].end());
            group = group_name(group);
        }
        users_by_roles_[roles].push_back(name);
        if (hash.empty()) return lock_out(name);
        if (const std::string id = client.value("clientid", ""); !id.empty())
            groups.push_back(client_id_group(id));
        out_.users.push_back(
            {name, groups.empty() ? hash : fmt::format("{}:{}", hash, fmt::join(groups, ","))});
    }

    void write_rules(const json& root) {
        for (const auto& [roles, users] : users_by_roles_)
            add(rules_of(roles), "user", users);
        Texts groups;
        for (const auto& [name, roles] : groups_) {
            if (by_ == RulesBy::Group)
                add(rules_of(roles), "group", {groups.emplace_back(group_name(name))});
            if (root.value("anonymousGroup", json()) == name)
                add(rules_of(roles), "anonymous: true");
        }
        const json access = root.value("defaultACLAccess", json::object());
        Texts defaults;
        if (access.value("publishClientSend", false)) defaults.emplace_back("allow: publish");
        if (access.value("publishClientReceive", false))
            defaults.emplace_back("allow: subscribe, applies_to: messages");
        if (access.value("subscribe", false))
            defaults.emplace_back("allow: subscribe, applies_to: filter");
        add(defaults, "user", named_);
        add(defaults, "group", groups);
        add(defaults, "anonymous: true");
        if (out_.lists.empty()) add({"deny: all"}, "anonymous: true");
    }

    Texts rules_of(const Texts& roles) {
        Texts rules;
        for (const std::string& role : roles)
            rules.insert(rules.end(), roles_[role].begin(), roles_[role].end());
        return rules;
    }

    void add(const Texts& rules, const char* key, const Texts& names) {
        constexpr std::ptrdiff_t kNamesPerRule = 50;
        for (auto at = names.begin(); at != names.end();) {
            const auto first = std::exchange(at, at + std::min(kNamesPerRule, names.end() - at));
            add(rules, fmt::format("{}: {}", key, json(Texts(first, at)).dump()));
        }
    }

    void add(const Texts& rules, const std::string& whom) {
        constexpr std::size_t kListBytes = 192U << 10U;
        constexpr std::size_t kAllBytesMax = 32U << 20U;
        for (const std::string& rule : rules) {
            if (out_.lists.empty() ||
                (by_ == RulesBy::Group && out_.lists.back().size() > kListBytes))
                out_.lists.emplace_back("rules:\n");
            out_.lists.back() += fmt::format("  - {{{}, {}}}\n", rule, whom);
            if (rule.contains("${clientid}") && !out_.lists.back().starts_with(kConvertedRulesHead))
                out_.lists.back().replace(0, out_.lists.back().find('\n') + 1, kConvertedRulesHead);
            bytes_ += rule.size() + whom.size();
            if (bytes_ > kAllBytesMax)
                throw std::invalid_argument("the rules of all clients exceed the limit of 32 MiB");
        }
    }

    const RulesBy by_;
    std::map<std::string_view, std::vector<uint32_t>> lines_;
    std::set<std::string> seen_;
    std::map<std::string, Texts> roles_;   // their rules
    std::map<std::string, Texts> groups_;  // their roles
    std::map<std::string, Ranked> memberships_;
    std::map<Texts, Texts> users_by_roles_;
    Texts named_;  // users whom the defaults do not reach through a group
    bool limits_unsubscribe_ = false;
    std::size_t bytes_ = 0;
    DynamicSecurity out_;
};

}  // namespace

bool is_dynamic_security(std::string_view bytes) {
    // Without blanks, a byte order mark, and the zeros of UTF-16.
    std::string start(bytes.substr(0, 512));
    std::erase_if(start, [](unsigned char c) { return c <= ' ' || c > '~'; });
    const auto keys = {"clients",          "groups",         "roles",
                       "defaultACLAccess", "anonymousGroup", "changeIndex"};
    return std::ranges::any_of(
        keys, [&](const char* key) { return start.starts_with(fmt::format("{{\"{}\":", key)); });
}

Result<DynamicSecurity> read_dynamic_security(std::string_view bytes, const std::string& file,
                                              RulesBy by) {
    const Result<std::string> text = decode_text(bytes, file);
    if (!text) return text.error();
    if (const Status valid = check_json(*text, file); !valid.ok()) return valid.error();
    SecurityReader reader(by, *text);
    try {
        DynamicSecurity out = reader.read(json::parse(*text));
        for (std::string& warning : out.warnings)
            warning.insert(0, file + ": ");
        return out;
    } catch (const std::exception& failure) {
        std::string_view cause = failure.what();
        if (cause.starts_with('[')) cause.remove_prefix(cause.find(' ') + 1);  // the library's code
        const std::string where = reader.line == 0 ? file : fmt::format("{}:{}", file, reader.line);
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: {}: {}", where, displayed(reader.place), cause)};
    }
}

}  // namespace quorate::broker::mosquitto_conf
