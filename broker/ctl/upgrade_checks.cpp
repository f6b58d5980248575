#include "broker/ctl/upgrade_checks.h"

#include <algorithm>
#include <array>
#include <ranges>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <yaml-cpp/yaml.h>

#include "broker/config/units.h"
#include "broker/config/yaml_document.h"
#include "broker/ctl/definitions/queues.h"
#include "broker/ctl/text.h"
#include "cluster/meta/features.h"
#include "proto/base/ascii.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/tenant_reach.h"
#include "proto/mqtt/tenant_record.h"

namespace quorate::ctl {
namespace {

using Severity = UpgradeFinding::Severity;

// Collects the findings of one check.
struct UpgradeReport {
    const char* code;
    Severity severity;
    std::vector<UpgradeFinding>& findings;

    void add(std::string subject, std::string text, std::string advice) const {
        findings.push_back(
            {severity, code, std::move(subject), std::move(text), std::move(advice)});
    }
};

// Returns a null node if `map` is no map or lacks the key.
YAML::Node yaml_child(const YAML::Node& map, const std::string& key) {
    return map.IsMap() && map[key] ? map[key] : YAML::Node();
}

YAML::Node yaml_root(const std::string& text) {
    const Result<YAML::Node> root = broker::read_yaml({text, ""});
    return root ? *root : YAML::Node();
}

YAML::Node definition_of(const v1::ConnectorShowReply& shown) {
    return yaml_child(yaml_child(yaml_root(shown.definition()), "connectors"),
                      shown.connector().name());
}

uint64_t percent_of(uint64_t used, uint64_t limit) {
    return limit == 0 ? 0 : 100 * used / limit;
}

// How much of two limits a backlog uses.
struct BacklogUse {
    uint64_t messages = 0;
    uint64_t messages_max = 0;
    uint64_t bytes = 0;
    uint64_t bytes_max = 0;

    [[nodiscard]] bool over_half() const {
        return messages > messages_max / 2 || bytes > bytes_max / 2;
    }
    [[nodiscard]] uint64_t percent() const {
        return std::max(percent_of(messages, messages_max), percent_of(bytes, bytes_max));
    }
};

BacklogUse use_of(const v1::DeclaredQueue& queue) {
    return {queue.queued() + queue.retrying(), queue.settings().max_messages(),
            queue.queued_bytes(), queue.settings().max_bytes()};
}

// Returns that of the fullest partition.
BacklogUse use_of(const v1::ConnectorShowReply& shown) {
    BacklogUse most;
    for (const v1::ConnectorPartition& each : shown.partitions()) {
        const BacklogUse use{each.lag(), each.queue_messages_max(), each.lag_bytes(),
                             each.queue_bytes_max()};
        if (use.over_half() > most.over_half() || use.percent() > most.percent()) most = use;
    }
    return most;
}

std::string queue_arguments(const v1::DeclaredQueue& queue) {
    return queue.tenant().empty() ? queue.name() : queue.name() + " --tenant " + queue.tenant();
}

// It is empty if the definition names none.
std::string named_policy(const v1::ConnectorShowReply& shown) {
    return yaml_child(yaml_child(definition_of(shown), "queue"), "full").Scalar();
}

// A history has no queue, and a connector that only receives has nothing in its queue.
bool has_default_policy(const v1::ConnectorShowReply& shown) {
    const YAML::Node definition = definition_of(shown);
    const auto has = [&definition](const char* key) {
        return !yaml_child(definition, key).IsNull();
    };
    return !has("history") && (has("from") || has("out") || shown.connector().gateway()) &&
           named_policy(shown).empty();
}

std::string how_to_set_full(const std::string& name, const char* policies) {
    return fmt::format(
        "add {} below `queue` in `quoratectl connector show {} --definition`, and put it again.",
        policies, name);
}

void find_refusing(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const v1::DeclaredQueue& queue : facts.queues.queues()) {
        if (queue.settings().full() != "pace" || use_of(queue).over_half()) continue;
        out.add("queue " + queue_title(queue),
                "When it is full and has no worker, it will refuse publishers instead of dropping "
                "its oldest messages.",
                fmt::format("If a loss is better than a refusal, run `quoratectl queue set {} "
                            "--full drop_oldest`.",
                            queue_arguments(queue)));
    }
    for (const v1::ConnectorShowReply& shown : facts.connectors) {
        if (!has_default_policy(shown) || use_of(shown).over_half()) continue;
        const std::string& name = shown.connector().name();
        out.add(
            "connector " + name,
            "When its queue is full, it will refuse publishers instead of dropping messages.",
            "If a loss is better than a refusal, " + how_to_set_full(name, "`full: drop_oldest`"));
    }
}

void find_old_policies(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto text = [](const BacklogUse& use) {
        return fmt::format(
            "It is {}% full. A queue that is over half full at the upgrade goes on dropping at its "
            "limit, and is critical in the overview until you choose a policy.",
            use.percent());
    };
    for (const v1::DeclaredQueue& queue : facts.queues.queues()) {
        if (queue.settings().full() != "pace" || !use_of(queue).over_half()) continue;
        out.add("queue " + queue_title(queue), text(use_of(queue)),
                fmt::format("Let it drain, raise its limit, or choose now with `quoratectl queue "
                            "set {} --full reject` or --full drop_oldest.",
                            queue_arguments(queue)));
    }
    for (const v1::ConnectorShowReply& shown : facts.connectors) {
        if (!has_default_policy(shown) || !use_of(shown).over_half()) continue;
        const std::string& name = shown.connector().name();
        out.add("connector " + name, text(use_of(shown)),
                "Let it drain, raise its limit, or choose now: " +
                    how_to_set_full(name, "`full: reject` or `full: drop_oldest`"));
    }
}

void find_default_counts(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const v1::DeclaredQueue& queue : facts.queues.queues()) {
        const v1::QueueSettings& set = queue.settings();
        if (set.max_messages() != kQueueMessagesDefault || set.max_bytes() <= kQueueBytesDefault)
            continue;
        out.add("queue " + queue_title(queue),
                fmt::format("It keeps the default limit of 1,000,000 messages, which small "
                            "messages reach long before its {}.",
                            human_bytes(set.max_bytes())),
                fmt::format("To let the size decide, run `quoratectl queue set {} --max-messages "
                            "{}`.",
                            queue_arguments(queue), kQueueMessagesMax));
    }
}

// Returns the use of the limits that the dead letters will have.
BacklogUse letter_use_of(const v1::ConnectorShowReply& shown) {
    constexpr uint64_t kLetterBytesMin = uint64_t{64} << 20U;
    BacklogUse use{shown.connector().dead_letters_kept(), 0,
                   shown.connector().dead_letters_kept_bytes(), 0};
    for (const v1::ConnectorPartition& each : shown.partitions()) {
        use.messages_max += kQueueMessagesMax;
        use.bytes_max += each.queue_bytes_max();
    }
    use.bytes_max = std::max(use.bytes_max, kLetterBytesMin);
    const YAML::Node own = yaml_child(definition_of(shown), "dead_letter_queue");
    if (const auto count = broker::parse_integer(yaml_child(own, "messages").Scalar()))
        use.messages_max = *count;
    if (const auto size = broker::parse_size(yaml_child(own, "bytes").Scalar()))
        use.bytes_max = size->value;
    return use;
}

// Under a policy that drops messages, the dead letters go on dropping too.
void find_dead_letters(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const v1::DeclaredQueue& queue : facts.queues.queues()) {
        BacklogUse use = use_of(queue);
        const auto group = facts.groups.find(queue.dead_letter_group());
        use.messages = queue.dead_letters();
        use.bytes = group != facts.groups.end() ? group->second.queued_bytes() : 0;
        if (!use.over_half() || queue.settings().full().starts_with("drop")) continue;
        out.add("queue " + queue_title(queue),
                fmt::format("Its dead letters use {}% of their limit. If they are over half full "
                            "at the upgrade, they go on dropping their oldest, and are critical in "
                            "the overview until you choose a policy.",
                            use.percent()),
                fmt::format("Run `quoratectl queue redrive {0}` or `quoratectl queue purge-dead "
                            "{0}`, or raise the queue's limit.",
                            queue_arguments(queue)));
    }
    for (const v1::ConnectorShowReply& shown : facts.connectors) {
        const BacklogUse use = letter_use_of(shown);
        if (!use.over_half() || named_policy(shown).starts_with("drop")) continue;
        out.add("connector " + shown.connector().name(),
                fmt::format("Its dead letters use {}% of their limit. At that limit it will refuse "
                            "publishers or stop delivering, instead of dropping the oldest dead "
                            "letters.",
                            use.percent()),
                fmt::format("Run `quoratectl connector dead-letters redrive {0}` or `quoratectl "
                            "connector dead-letters purge {0}`, or raise `dead_letter_queue` in "
                            "its definition.",
                            shown.connector().name()));
    }
}

bool has_option(const UpgradeFacts& facts, std::string_view option, const auto& fits) {
    return std::ranges::any_of(facts.options.options(), [&](const v1::Option& each) {
        return each.option() == option && fits(each.value());
    });
}

// A release that defaults to `ignore` does not tell whether its configuration names that value.
bool may_begin_to_disconnect(const UpgradeFacts& facts) {
    return facts.options.options().empty() ||
           has_option(facts, "auth.deny_action",
                      [](const std::string& value) { return !value.contains("disconnect"); });
}

constexpr const char* kKeepAcknowledging =
    "or set auth.deny_action: ignore in the configuration to go on acknowledging and dropping such "
    "messages. A mosquitto.conf does that by itself.";

void find_denied_publishers(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (!may_begin_to_disconnect(facts)) return;
    for (const v1::DeniedClient& client : facts.overview.denied_clients()) {
        const auto protocol = facts.protocols.find(client.client_id());
        const bool known = protocol != facts.protocols.end();
        if (client.refusals().publishes() == 0 || (known && !protocol->second.starts_with('3')))
            continue;
        out.add("client " + client.client_id(),
                fmt::format("The ACL has denied it {}; the last denied topic is {}. {}, it will be "
                            "disconnected for each one at QoS 1 or 2, and may reconnect in a loop.",
                            counted(client.refusals().publishes(), "message"),
                            client.refusals().last_topic(),
                            known ? "Since it uses MQTT 3" : "If it uses MQTT 3"),
                fmt::format("Correct the rules or the client, {}", kKeepAcknowledging));
    }
}

uint64_t sum_of_samples(const v1::MetricListReply& reply, std::string_view labels) {
    double sum = 0;
    for (const v1::Sample& each : reply.samples())
        sum += each.metric().contains(labels) && each.value() > 0 ? each.value() : 0;
    return static_cast<uint64_t>(sum);
}

// The overview names only ten clients of the last five minutes, and none for content rules.
void find_refused_publishes(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto add = [&out](const char* subject, uint64_t count, const char* event) {
        if (count == 0) return;
        out.add(subject,
                fmt::format("They have refused {} since the nodes started. An MQTT 3 client will "
                            "be disconnected for such a message at QoS 1 or 2.",
                            counted(count, "message")),
                fmt::format("The log names the clients (event={}). Correct the rules or the "
                            "clients, {}",
                            event, kKeepAcknowledging));
    };
    if (may_begin_to_disconnect(facts))
        add("access rules", sum_of_samples(facts.denials, R"(action="publish",result="denied")"),
            "client_access_denied");
    add("content rules", sum_of_samples(facts.content_refusals, ""), "content_rule_violated");
}

void find_cross_tenant_flags(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const auto& [name, text] : facts.acl_lists) {
        const YAML::Node rules = yaml_child(yaml_root(text), "rules");
        if (!rules.IsSequence()) continue;
        for (const YAML::Node& rule : rules) {
            if (lower_case(yaml_child(rule, "cross_tenant").Scalar()) != "true") continue;
            out.add("acl " + name,
                    fmt::format("The rule on line {} has cross_tenant: true. That grants nothing "
                                "now, and will grant the topics of every tenant.",
                                rule.Mark().line + 1),
                    fmt::format("In `quoratectl acl get {}`, write \"*\" if that is meant, [true] "
                                "for a tenant of that name, or remove the key. Then put the list "
                                "again. Check the files of auth.acl too, which this command cannot "
                                "read.",
                                name));
        }
    }
}

void find_lone_node(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto expects_peers = [](const std::string& value) {
        return broker::parse_integer(value).value_or(1) > 1;
    };
    const auto names_others = [&facts](const std::string& value) {
        const YAML::Node seeds = yaml_root(value);
        return seeds.IsSequence() && std::any_of(seeds.begin(), seeds.end(), [&](const auto& seed) {
                   return seed.Scalar() != facts.nodes.nodes(0).address();
               });
    };
    if (facts.nodes.nodes_size() != 1 ||
        !(has_option(facts, "cluster.bootstrap_expect", expects_peers) ||
          has_option(facts, "cluster.seeds", names_others)))
        return;
    out.add("node " + facts.nodes.nodes(0).name(),
            "It has never had a peer, and its cluster.bootstrap_expect is above 1 or its "
            "cluster.seeds names another node, so it will serve no client.",
            "If it is meant to be alone, set the first option to 1 and empty the second. Otherwise "
            "let it reach its peers first.");
}

void find_password_users(const UpgradeFacts& facts, const UpgradeReport& out) {
    constexpr std::size_t kNamedMax = 20;
    for (const auto& [method, users] : facts.password_users_by_login) {
        std::string names;
        for (const std::string& user : users | std::views::take(kNamedMax))
            names += (names.empty() ? "" : ", ") + user;
        out.add(
            "login " + method,
            fmt::format("It will refuse {} whose clients use it now, because of a stored "
                        "password: {}{}.",
                        counted(users.size(), "user"), names,
                        users.size() > kNamedMax ? " and more" : ""),
            fmt::format("Add the group $login:{0} with `quoratectl user set-groups`, which also "
                        "lets the user's groups count for allow rules, or set "
                        "auth.password_users_may_use: [{0}] with the new program.",
                        method));
    }
}

void find_groups_without_value(const UpgradeFacts& facts, const UpgradeReport& out) {
    const std::vector<std::string>& users = facts.users_lacking_value;
    if (users.empty()) return;
    std::string names;
    for (const std::string& user : users | std::views::take(20))
        names += (names.empty() ? "" : ", ") + user;
    out.add("cluster users",
            fmt::format("It will refuse {} with a group $tenant, $login or $client= that has no "
                        "value, such as {}.",
                        counted(users.size(), "user"), names),
            "Complete or remove that group with `quoratectl user set-groups`.");
}

bool has_text_option(const UpgradeFacts& facts, std::string_view option) {
    return has_option(facts, option, [](const std::string& value) {
        const std::string text = yaml_root(value).Scalar();
        return !text.empty() && text != "none" && text != "false";
    });
}

// The previous release shows neither a listener's own methods nor how an offline user logs in.
void find_cluster_passwords(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (facts.password_user.empty()) return;
    out.add(
        "cluster users",
        fmt::format("A cluster user with a password, such as {}, will be refused if it logs in "
                    "by a certificate, key, token, auth hook or a line of a password file. This "
                    "command cannot see offline users, or a listener's own methods.",
                    facts.password_user),
        "On each node, the new `quorate --check-config` names the methods that this concerns. "
        "Give their users the group $login:METHOD, or set auth.password_users_may_use.");
}

void find_shadowed_lines(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (!has_text_option(facts, "auth.cluster_users") ||
        !has_text_option(facts, "auth.password_file"))
        return;
    out.add("auth.password_file",
            "If a cluster user also has a line in this file, the line's groups will count for deny "
            "rules unless it logs in with the cluster's password. So will the line's tenant and "
            "client IDs, if the user has none.",
            "Delete the lines that cluster users have replaced.");
}

void find_shared_names(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto any = [&facts](std::initializer_list<std::string_view> options) {
        return std::ranges::any_of(options,
                                   [&](auto each) { return has_text_option(facts, each); });
    };
    // The options do not show a listener's own methods, but its clients do.
    const std::size_t by_file = facts.logins.count("password_file");
    const bool passwords =
        by_file > 0 || any({"auth.cluster_users", "auth.password_file", "auth.password_dir"});
    const auto may_use_certificates = [](const std::string& listeners) {
        constexpr std::array kSchemes{"tls://",     "wss://",   "quic://",
                                      "mqttsns://", "https://", "grpcs://"};
        return std::ranges::any_of(kSchemes, [&](auto each) { return listeners.contains(each); });
    };
    const bool others =
        facts.logins.size() > by_file || has_option(facts, "listeners", may_use_certificates) ||
        any({"auth.certificate_name", "auth.jwt.keys", "auth.hook.url", "auth.hook.target"});
    if (!passwords || !others) return;
    out.add(
        "users",
        "A certificate, key, token or auth hook will not log in a name that has a password, nor "
        "one whose user or line you remove from then on.",
        "Give such users the group $login:METHOD; `quorate --check-config` names those of "
        "password files. A script that removes a user to drop its groups should put it "
        "without groups.");
}

void find_ignored_limits(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto is = [&facts](std::string_view option, std::string_view text) {
        return has_option(facts, option, [text](const std::string& value) {
            return yaml_root(value).Scalar() == text;
        });
    };
    if (has_text_option(facts, "auth.jwt.keys") && !is("auth.jwt.access_claim", "acl")) {
        out.add("auth.jwt", "A token with an acl claim that is not read will be refused.",
                "If a log has event=jwt_acl_claim_unused, set auth.jwt.access_claim: acl, or "
                "auth.jwt.ignore_acl_claim: true with the new program.");
    }
    if (has_text_option(facts, "auth.hook.target") ||
        (has_text_option(facts, "auth.hook.url") && is("auth.hook.format", "quorate"))) {
        out.add("auth.hook",
                "An answer with an unknown member, a null access or empty rules will refuse the "
                "login.",
                "If a log has event=auth_hook_member_unused, correct the service, or list those "
                "members in auth.hook.ignored_members with the new program.");
    }
}

// Whether the issuer is limited depends on the ACL file, which only the node can read.
void find_public_issuers(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto is_public = [](const std::string& value) {
        constexpr auto kHosts = std::to_array<std::string_view>(
            {"accounts.google.com", "www.googleapis.com", "token.actions.githubusercontent.com",
             "//gitlab.com", "login.microsoftonline.com", "login.windows.net"});
        return std::ranges::any_of(kHosts, [&value](auto host) { return value.contains(host); });
    };
    for (const std::string section : {"auth.jwt", "admin.jwt"}) {
        if (!has_option(facts, section + ".issuer", is_public) &&
            !has_option(facts, section + ".keys", is_public))
            continue;
        out.add(section,
                "Anybody can get a token from its issuer. A node will not start if nothing limits "
                "what such a token may do.",
                "Run `quorate --check-config` with the new program, which says what to set.");
    }
}

void find_publish_api(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto serves_it = [](const std::string& value) {
        return value.contains("\"http") || value.contains("\"grpc");
    };
    if (!has_option(facts, "listeners", serves_it)) return;
    out.add("publish API",
            "A request whose Quorate-Client-Id names the session of another user will get 403.",
            "Let such a caller send its own ID or none, and allow its topics by its user name.");
}

void find_open_admin_port(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto is = [&facts](const char* option, std::string_view wanted) {
        return has_option(facts, option, [wanted](const auto& value) { return value == wanted; });
    };
    const auto is_set = [&facts](const char* option) { return has_text_option(facts, option); };
    constexpr std::array kLogins{"auth.password_file", "auth.password_dir", "auth.certificate_name",
                                 "auth.jwt.keys",      "auth.hook.url",     "auth.hook.target"};
    const bool logins = is("auth.cluster_users", "true") || std::ranges::any_of(kLogins, is_set) ||
                        is("admin.tls.verify_client", "optional");
    if (!logins || !is_set("admin.listen") || is_set("admin.tokens_file") ||
        is_set("admin.jwt.keys") || is("admin.tls.verify_client", "require"))
        return;
    out.add("admin.listen",
            "Every account of the machine can use the admin port now. Since a login method is set, "
            "only root and the broker's own account will, unless they show a token.",
            "Give the scripts of other accounts a token from `quoratectl token issue`.");
}

void find_plaintext_chart(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto has = [&facts](const char* option, std::string_view part) {
        return has_option(facts, option, [part](const auto& text) { return text.contains(part); });
    };
    if (!has("cluster.allow_plaintext", "true") || !has("cluster.advertise", ".svc:7400")) return;
    out.add("Helm release",
            "Its links are unauthenticated. The new chart authenticates links by default, and "
            "refuses an upgrade that does not say which is meant.",
            "Upgrade with cluster.linkSecurity=plaintext, then turn TLS on as "
            "docs/kubernetes-operations.md describes.");
}

void find_issued_tokens(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (facts.tokens.tokens().empty()) return;
    out.add(
        "admin tokens",
        fmt::format("A restore of a backup will revoke the issued tokens; the cluster has {}.",
                    facts.tokens.tokens_size()),
        "Add --keep-tokens to restore scripts that rely on them, or issue new ones afterwards.");
}

// The value of a rule's key, which is one name or a list.
std::vector<std::string> names_under(const YAML::Node& rule, const char* key) {
    const YAML::Node value = yaml_child(rule, key);
    std::vector<std::string> names;
    if (value.IsScalar()) names.push_back(value.Scalar());
    for (std::size_t at = 0; value.IsSequence() && at < value.size(); ++at)
        names.push_back(value[at].Scalar());
    return names;
}

// Calls visit(subject, rule, line) for each rule of each stored list.
void visit_stored_rules(const UpgradeFacts& facts, const auto& visit) {
    for (const auto& [name, text] : facts.acl_lists) {
        const YAML::Node rules = yaml_child(yaml_root(text), "rules");
        for (std::size_t at = 0; rules.IsSequence() && at < rules.size(); ++at)
            visit("acl " + name, rules[at], rules[at].Mark().line + 1);
    }
}

bool has_acl_file(const UpgradeFacts& facts) {
    const auto is_set = [](const std::string& value) { return !yaml_root(value).Scalar().empty(); };
    return std::ranges::any_of(facts.options.options(), [&](const v1::Option& each) {
        return each.option().ends_with("auth.acl") && is_set(each.value());
    });
}

void find_binding_denies(const UpgradeFacts& facts, const UpgradeReport& out) {
    // A user of a tenant by its name, and one of each group.
    std::map<std::string_view, std::string_view> of_group;
    for (const auto& [user, groups] : facts.tenant_users) {
        for (const std::string_view group : split_fields(groups, ','))
            of_group.emplace(group, user);
    }
    visit_stored_rules(facts, [&](const std::string& list, const YAML::Node& rule, int line) {
        if (names_under(rule, "deny").empty() || !names_under(rule, "tenant").empty()) return;
        const std::vector<std::string> users = names_under(rule, "user");
        std::string bound;
        for (const std::string& user : users)
            bound = facts.tenant_users.contains(user) ? user : bound;
        for (const std::string& group : names_under(rule, "group")) {
            if (users.empty() && of_group.contains(group)) bound = of_group.at(group);
        }
        if (bound.empty()) return;
        out.add(
            list,
            fmt::format("The deny on line {} will also bind users inside their tenants, such as "
                        "{}.",
                        line, bound),
            "If that is not meant, take those users out of the rule or its group.");
    });
}

void find_unruled_tenants(const UpgradeFacts& facts, const UpgradeReport& out) {
    std::set<std::string> unruled = facts.tenants;
    visit_stored_rules(facts, [&](const std::string&, const YAML::Node& rule, int) {
        for (const std::string& name : names_under(rule, "tenant")) {
            if (name == "*") unruled.clear();
            unruled.erase(name);
        }
    });
    if (unruled.empty()) return;
    constexpr std::size_t kTenantsNamedMax = 10;
    out.add(
        counted(unruled.size(), "tenant"),
        fmt::format("No stored rule selects {}{}. This command cannot read ACL files: if one of "
                    "any node selects such a tenant, it will be marked closed on all listeners. "
                    "Otherwise it will be marked open: its clients keep all that no rule denies, "
                    "also when it gets rules later. A deny that names their user or group will "
                    "bind them, whatever their login.",
                    fmt::join(unruled | std::views::take(kTenantsNamedMax), ", "),
                    unruled.size() > kTenantsNamedMax ? " and others" : ""),
        "Where an ACL applies, give each tenant that you create after the upgrade a rule or "
        "--open. To limit an existing one, close it with `quoratectl tenant set NAME --closed`.");
}

void find_unknown_tenants(const UpgradeFacts& facts, const UpgradeReport& out) {
    visit_stored_rules(facts, [&](const std::string& list, const YAML::Node& rule, int line) {
        const std::string flag = lower_case(yaml_child(rule, "cross_tenant").Scalar());
        if (flag == "true" || flag == "false") return;
        for (const char* key : {"tenant", "cross_tenant"}) {
            for (const std::string& name : names_under(rule, key)) {
                if (name == "*" || facts.tenants.contains(name)) continue;
                out.add(
                    list,
                    fmt::format("Line {} names the tenant {}, which does not exist. The list will "
                                "load, but cannot be written like this. If the name is misspelt, "
                                "the tenant that is meant may be marked open.",
                                line, name),
                    "Correct the name, remove the rule, or create the tenant.");
            }
        }
    });
}

void find_trusted_client_ids(const UpgradeFacts& facts, const UpgradeReport& out) {
    const auto is_set = [](const std::string& value) { return !yaml_root(value).Scalar().empty(); };
    if (has_option(facts, "auth.client_ids", is_set)) return;
    const auto trusts = [](const std::string& topic) {
        return topic.contains("${clientid}") && !topic.contains("${username}") &&
               !topic.contains("${cn}");
    };
    visit_stored_rules(facts, [&](const std::string& list, const YAML::Node& rule, int line) {
        if (names_under(rule, "allow").empty() ||
            (std::ranges::none_of(names_under(rule, "topic"), trusts) &&
             std::ranges::none_of(names_under(rule, "share_name"), trusts)))
            return;
        out.add(
            list,
            fmt::format("Line {} allows topics by ${{clientid}}, and auth.client_ids does not "
                        "bind the IDs. Unless only tokens with auth.jwt.client_id_claim log in, "
                        "the list will be critical in the overview, and cannot be changed like "
                        "this.",
                        line),
            "Use ${username} in the rule, or set auth.client_ids: \"${username}[:*]\". If clients "
            "may act for one another, give upgraded nodes auth.client_ids: any.");
    });
}

void find_acl_files(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (!has_acl_file(facts)) return;
    out.add(
        "auth.acl",
        "This command cannot read ACL files. A YAML file that allows topics by ${clientid} will "
        "end the start unless auth.client_ids is set, and a deny that names a user or group "
        "will bind it inside tenants. A tenant that one file selects will be closed on every "
        "listener of every node, and lose its rights on those whose ACL does not select it.",
        "On each node, run the new `quorate --config FILE --set cluster.feature_level=17 "
        "--check-config`, and compare which tenants the files of different nodes select.");
}

void find_removed_acl(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (!std::ranges::contains(facts.overview.problems(), "acl_removed", &v1::Problem::code))
        return;
    out.add(
        "access rules",
        "The last ACL list was removed, and every topic stays open through the upgrade. A later "
        "removal of the last list will leave the cluster closed.",
        "Put a list. Scripts that remove the last one to open the topics will need `quoratectl "
        "acl remove NAME --open`.");
}

void find_tenant_removals(const UpgradeFacts& facts, const UpgradeReport& out) {
    if (facts.tenant_prefixes.empty()) return;
    out.add("tenants",
            "The name and the prefix of a tenant that you remove will stay reserved, and "
            "--delete-data will also take its messages from dead letters, delayed messages and "
            "back ends that have not read them.",
            "Add --reuse to a script or an apply that creates a removed tenant again.");
}

void find_literal_prefixes(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const auto& [name, prefix] : facts.tenant_prefixes) {
        if (!mqtt::has_placeholder(prefix)) continue;
        out.add("tenant " + name,
                fmt::format("Its prefix {} has a placeholder that is not replaced. It will go on "
                            "working, but the overview will report it, and a new one is refused.",
                            prefix),
                "Move its clients to a tenant with a fixed prefix, and separate them with ACL "
                "rules.");
    }
}

void find_crossing_queues(const UpgradeFacts& facts, const UpgradeReport& out) {
    for (const v1::DeclaredQueue& queue : facts.queues.queues()) {
        const auto reached = [&queue](const auto& tenant) {
            return mqtt::reaches_tenant(queue.filter(), tenant.first, tenant.second);
        };
        if (!queue.tenant().empty() || std::ranges::none_of(facts.tenant_prefixes, reached))
            continue;
        out.add("queue " + queue.name(),
                "Its filter matches topics of tenants. It will go on storing their messages, but a "
                "queue that is created after the upgrade does so only with --cross-tenant.",
                fmt::format("After the upgrade, run `quoratectl queue set {} --cross-tenant` or "
                            "--no-cross-tenant, and say the same where a script or a file creates "
                            "it.",
                            queue.name()));
    }
}

struct UpgradeCheck {
    const char* code;
    Severity severity;
    cluster::Feature release;  // A cluster that has this feature runs the release of the change.
    void (*find)(const UpgradeFacts&, const UpgradeReport&);
};

// docs/quoratectl.md lists the codes.
constexpr auto kUpgradeChecks = std::to_array<UpgradeCheck>({
    {"lone_node", Severity::Action, cluster::Feature::KeptMessages, find_lone_node},
    {"cross_tenant_true", Severity::Action, cluster::Feature::CrossTenantTrue,
     find_cross_tenant_flags},
    {"publisher_denied", Severity::Action, cluster::Feature::KeptMessages, find_denied_publishers},
    {"keeps_old_policy", Severity::Action, cluster::Feature::KeptMessages, find_old_policies},
    {"dead_letters_filling", Severity::Action, cluster::Feature::KeptMessages, find_dead_letters},
    {"will_refuse", Severity::Notice, cluster::Feature::KeptMessages, find_refusing},
    {"default_count", Severity::Notice, cluster::Feature::KeptMessages, find_default_counts},
    {"publishes_refused", Severity::Notice, cluster::Feature::KeptMessages, find_refused_publishes},
    {"deny_binds_tenant", Severity::Action, cluster::Feature::ClosedRights, find_binding_denies},
    {"rule_tenant_unknown", Severity::Action, cluster::Feature::ClosedRights, find_unknown_tenants},
    {"acl_trusts_client_ids", Severity::Action, cluster::Feature::ClosedRights,
     find_trusted_client_ids},
    {"tenant_marked_open", Severity::Notice, cluster::Feature::ClosedRights, find_unruled_tenants},
    {"queue_crosses_tenants", Severity::Notice, cluster::Feature::ClosedRights,
     find_crossing_queues},
    {"tenant_tombstones", Severity::Notice, cluster::Feature::ClosedRights, find_tenant_removals},
    {"tenant_prefix_literal", Severity::Notice, cluster::Feature::ClosedRights,
     find_literal_prefixes},
    {"acl_file", Severity::Notice, cluster::Feature::ClosedRights, find_acl_files},
    {"acl_removed", Severity::Notice, cluster::Feature::ClosedRights, find_removed_acl},
    {"plaintext_links", Severity::Action, cluster::Feature::ClosedRights, find_plaintext_chart},
    {"admin_port_open", Severity::Notice, cluster::Feature::ClosedRights, find_open_admin_port},
    {"issued_tokens", Severity::Notice, cluster::Feature::ClosedRights, find_issued_tokens},
    {"password_user_login", Severity::Action, cluster::Feature::ClosedRights, find_password_users},
    {"group_without_value", Severity::Action, cluster::Feature::ClosedRights,
     find_groups_without_value},
    {"cluster_passwords", Severity::Notice, cluster::Feature::ClosedRights, find_cluster_passwords},
    {"shadowed_lines", Severity::Notice, cluster::Feature::ClosedRights, find_shadowed_lines},
    {"shared_names", Severity::Notice, cluster::Feature::ClosedRights, find_shared_names},
    {"ignored_limit", Severity::Notice, cluster::Feature::ClosedRights, find_ignored_limits},
    {"public_issuer", Severity::Notice, cluster::Feature::ClosedRights, find_public_issuers},
    {"foreign_client_id", Severity::Notice, cluster::Feature::ClosedRights, find_publish_api},
});

}  // namespace

std::vector<UpgradeFinding> upgrade_findings(const UpgradeFacts& facts) {
    std::vector<UpgradeFinding> findings;
    for (const UpgradeCheck& check : kUpgradeChecks) {
        if (!cluster::allows(facts.status.feature_level(), check.release))
            check.find(facts, {check.code, check.severity, findings});
    }
    std::ranges::stable_sort(findings, {}, &UpgradeFinding::severity);
    return findings;
}

}  // namespace quorate::ctl
