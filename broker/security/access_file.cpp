#include "broker/security/access_file.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "broker/access/rule_warnings.h"
#include "broker/access/rules_go_auth.h"
#include "broker/access/rules_text.h"
#include "broker/auth/password_file.h"
#include "broker/config/mosquitto/dynamic_security.h"
#include "broker/security/rule_findings.h"
#include "proto/base/text_file.h"
#include "proto/base/warnings.h"

namespace quorate::broker {
namespace {

using SharedRules = std::shared_ptr<const AccessRules>;

// go-auth knows the users of its ACL file from its password file, if it has one.
Result<AccessRules> parse_as_go_auth(const Config& config, const AccessText& from) {
    std::string passwords = config.auth.password_file;
    for (const ListenerConfig& listener : config.listeners) {
        if (acl_file_of(config, listener) == from.file && !listener.auth.password_file.empty())
            passwords = listener.auth.password_file;
    }
    if (passwords.empty()) return parse_go_auth_rules(from, [](std::string_view) { return true; });
    Result<PasswordFile> users = PasswordFile::load(passwords, 0);
    if (users && !config.auth.password_dir.empty())
        users = PasswordFile::load_directory(config.auth.password_dir, &*users, 0);
    if (!users) return users.error();
    return parse_go_auth_rules(
        from, [&users](std::string_view name) { return users->find(name) != nullptr; });
}

Result<SharedRules> load_dynamic_security(std::string_view bytes, const std::string& file) {
    auto read = mosquitto_conf::read_dynamic_security(bytes, file, mosquitto_conf::RulesBy::User);
    if (!read) return read.error();
    Result<AccessRules> rules =
        parse_yaml_rules({read->lists.front(), file + " (converted)", {}, true});
    if (!rules) return rules.error();
    rules->set_warnings(std::move(read->warnings));
    return std::make_shared<const AccessRules>(std::move(rules).value());
}

Result<SharedRules> load_acl_file(const Config& config, const std::string& file) {
    if (file.empty()) return SharedRules();
    const Result<std::string> bytes = read_file_bytes(file, kAccessTextBytesMax);
    if (!bytes) return bytes.error();
    if (mosquitto_conf::is_dynamic_security(*bytes)) return load_dynamic_security(*bytes, file);
    const std::vector<std::string> listeners = listener_urls(config);
    std::vector<std::string> used_by;
    bool with_hook = false;
    for (const ListenerConfig& listener : config.listeners) {
        if (acl_file_of(config, listener) != file) continue;
        used_by.push_back(listener.url.text());
        with_hook = with_hook || listener.auth.hook;
    }
    const bool as_go_auth = config.auth.go_auth_files && (with_hook || used_by.empty());
    const AccessText text{*bytes, file, listeners, false, used_by};
    Result<AccessRules> rules =
        as_go_auth ? parse_as_go_auth(config, text) : parse_access_rules(text);
    if (!rules) return rules.error();
    std::vector<std::string> unsettled = unsettled_listeners(config);
    std::erase_if(unsettled, [&](const auto& url) { return !std::ranges::contains(used_by, url); });
    if (const AccessRule* const rule = rule_trusting_client_id(*rules, unsettled))
        return client_id_error(*rule);
    return std::make_shared<const AccessRules>(std::move(rules).value());
}

std::vector<std::string> warnings_of(const Config& config, const std::string& file,
                                     const AccessRules& rules) {
    std::vector<std::string> warnings = rules.warnings();
    const auto uses = [&](const ListenerConfig& each) { return acl_file_of(config, each) == file; };
    if (!config.listeners.empty() && std::ranges::none_of(config.listeners, uses)) {
        warnings.push_back(file +
                           ": no listener uses this file, since each has an auth.acl of its "
                           "own, which replaces it; copy its rules there");
    }
    return warnings;
}

bool awaits_closed_rights(const Config& config) {
    const uint32_t level = config.cluster.feature_level;
    return level != 0 && !cluster::allows(level, cluster::Feature::ClosedRights);
}

// A mark holds on all listeners, while below level 18 a tenant is free on each one whose rules do
// not select it. `files` has the rules of each ACL file.
void warn_of_closed_listeners(const Config& config, const std::map<std::string, SharedRules>& files,
                              std::vector<ConfigProblem>& problems) {
    std::map<std::string_view, std::string_view> selecting;  // a file for each tenant
    for (const ListenerConfig& listener : config.listeners) {
        const auto file = files.find(acl_file_of(config, listener));
        if (file == files.end()) continue;
        for (const std::string& tenant : file->second->selected())
            selecting.emplace(tenant, file->first);
    }
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        const ListenerConfig& listener = config.listeners[i];
        const auto own = files.find(acl_file_of(config, listener));
        Warnings warnings;
        for (const auto& [tenant, file] : selecting) {
            const bool every = tenant == kEveryTenant;
            const std::string_view name =
                every && !listener.tenant.empty() ? std::string_view(listener.tenant) : tenant;
            if ((!listener.tenant.empty() && listener.tenant != name) ||
                (own != files.end() && own->second->selects(name)))
                continue;
            warnings.add(fmt::format(
                "{} selects {}, which feature level 18 therefore marks closed on all listeners. "
                "{} clients will lose their rights on {}, unless a stored list selects it; "
                "if they connect there, give it rules in an ACL file of that listener first",
                file, name == kEveryTenant ? "each tenant" : fmt::format("the tenant {}", name),
                own == files.end() ? "If the cluster has an ACL list, its" : "Its",
                listener.url.text()));
        }
        for (const std::string& warning : warnings.list())
            problems.push_back({fmt::format("listeners[{}].auth.acl", i), warning, "", true});
    }
}

// What the configuration shows of the tenants that these rules close or bind.
void warn_of_tenants(const Config& config, const std::string& file, const AccessRules& rules,
                     std::vector<std::string>& warnings) {
    for (const ListenerConfig& listener : config.listeners) {
        if (listener.tenant.empty() || acl_file_of(config, listener) != file ||
            rules.selects(listener.tenant))
            continue;
        warnings.push_back(fmt::format(
            "{}: no rule selects the tenant {} of {}, so its clients need a rule in a stored list, "
            "or an open tenant; feature level 18 marks it open if it has existed without rules",
            file, listener.tenant, listener.url.text()));
    }
    // Once the level has risen, this is how such a rule is meant to work.
    if (!awaits_closed_rights(config)) return;
    const auto binding = std::ranges::find_if(rules.in_order(), &AccessRule::binds_in_every_tenant);
    if (binding == rules.in_order().end()) return;
    warnings.push_back(fmt::format(
        "{}:{}: from feature level 18, a deny that names a user or group also binds it inside "
        "tenants; check that this and later ones name none of their clients by mistake",
        file, binding->line));
}

SharedRules followed_by(const SharedRules& of_file, const ParsedLists& lists) {
    std::vector<const AccessRules*> all;
    if (of_file != nullptr) all.push_back(of_file.get());
    for (const auto& [name, list] : lists)
        all.push_back(&list->rules);
    return std::make_shared<const AccessRules>(AccessRules::joined(all));
}

// Those for a listener that has no file of its own.
std::span<const AccessRule> common_rules(const AccessRules* rules) {
    if (rules != nullptr && !rules->listeners().empty()) rules = rules->common().get();
    return rules != nullptr ? rules->in_order() : std::span<const AccessRule>();
}

// The lists in force are not parsed again, since that takes far longer than the search.
std::vector<const AccessRule*> rules_of_lists(std::span<const AccessRule> in_force,
                                              const ChangedLists& changed) {
    std::vector<const AccessRule*> rules;
    for (const AccessRule& rule : in_force) {
        if (!changed.contains(rule.file)) rules.push_back(&rule);
    }
    for (const auto& [name, list] : changed) {
        for (const AccessRule& rule : common_rules(list))
            rules.push_back(&rule);
    }
    if (!changed.empty()) std::ranges::stable_sort(rules, {}, &AccessRule::file);
    return rules;
}

}  // namespace

std::vector<std::string> dead_rule_warnings(const AccessRules* of_file, const AccessRules* joined,
                                            const ChangedLists* changed) {
    const auto lists = rules_of_lists(common_rules(joined).subspan(common_rules(of_file).size()),
                                      changed != nullptr ? *changed : ChangedLists());
    std::vector<const AccessRules*> files;
    for (std::size_t i = 0; of_file != nullptr && i < of_file->listeners().size(); ++i) {
        if (std::ranges::count(files, of_file->of_listener(i)) == 0)
            files.push_back(of_file->of_listener(i));
    }
    if (files.empty()) files.push_back(of_file);
    Warnings warnings;
    std::set<const AccessRule*> told;
    for (const AccessRules* file : files) {
        std::vector<const AccessRule*> rules;
        for (const AccessRule& rule : common_rules(file)) {
            rules.push_back(&rule);
            told.insert(&rule);  // when the file was read
        }
        rules.insert(rules.end(), lists.begin(), lists.end());
        for (const DeadRule& dead : find_dead_rules(rules)) {
            const bool concerns =
                changed == nullptr || dead.cause == nullptr ||
                (dead.rule->file != dead.cause->file &&
                 (changed->contains(dead.rule->file) || changed->contains(dead.cause->file)));
            if (concerns && told.insert(dead.rule).second) warnings.add(dead.warning());
        }
    }
    return warnings.list();
}

const std::string& acl_file_of(const Config& config, const ListenerConfig& listener) {
    return listener.auth.acl.empty() ? config.auth.acl : listener.auth.acl;
}

Result<std::shared_ptr<const AccessRules>> load_access_rules(const Config& config) {
    Result<SharedRules> common = load_acl_file(config, config.auth.acl);
    const auto uses_common = [&](const ListenerConfig& listener) {
        return acl_file_of(config, listener) == config.auth.acl;
    };
    if (!common || std::ranges::all_of(config.listeners, uses_common)) return common;
    std::vector<std::string> warnings;
    if (*common != nullptr) warnings = warnings_of(config, config.auth.acl, **common);
    std::map<std::string, SharedRules> files{{config.auth.acl, *common}};
    std::vector<AccessRules::Listener> listeners;
    for (const ListenerConfig& listener : config.listeners) {
        const auto [file, fresh] = files.try_emplace(acl_file_of(config, listener));
        if (fresh) {
            Result<SharedRules> own = load_acl_file(config, file->first);
            if (!own) return own;
            file->second = std::move(own).value();
            const std::vector<std::string>& more = file->second->warnings();
            warnings.insert(warnings.end(), more.begin(), more.end());
        }
        listeners.push_back({listener.url.text(), file->second});
    }
    return std::make_shared<const AccessRules>(std::move(listeners), *common, std::move(warnings));
}

void check_acl_files(const Config& config, std::vector<ConfigProblem>& problems) {
    std::set<std::string> seen;
    std::map<std::string, SharedRules> files;
    const auto check = [&](const std::string& file, const std::string& option) {
        if (file.empty() || !seen.insert(file).second) return;
        const Result<SharedRules> rules = load_acl_file(config, file);
        if (!rules) {
            problems.push_back({option, "invalid ACL file: " + rules.error().message});
            return;
        }
        files.emplace(file, *rules);
        std::vector<std::string> warnings = warnings_of(config, file, **rules);
        warn_of_tenants(config, file, **rules, warnings);
        for (const std::string& warning : warnings)
            problems.push_back({option, warning, "", true});
    };
    check(config.auth.acl, "auth.acl");
    for (std::size_t i = 0; i < config.listeners.size(); ++i)
        check(config.listeners[i].auth.acl, "listeners[" + std::to_string(i) + "].auth.acl");
    if (awaits_closed_rights(config) && files.size() == seen.size())
        warn_of_closed_listeners(config, files, problems);
}

Result<std::shared_ptr<const AccessRules>> join_access_rules(
    std::shared_ptr<const AccessRules> of_file, const cluster::MetaRules& of_cluster,
    std::span<const std::string> listeners, bool closed, ParsedLists* parsed) {
    ParsedLists known = parsed != nullptr ? *parsed : ParsedLists();
    ParsedLists lists;
    for (const auto& [name, text] : of_cluster) {
        std::shared_ptr<const ParsedList>& list = lists[name] = known[name];
        if (list != nullptr && list->text == text) continue;
        Result<AccessRules> rules = parse_yaml_rules({text, name, listeners, true});
        if (!rules) return rules.error();
        list = std::make_shared<const ParsedList>(text, std::move(rules).value());
    }
    if (parsed != nullptr) *parsed = lists;
    if (lists.empty() && (!closed || !leaves_open(of_file.get()))) return of_file;
    if (of_file == nullptr || of_file->listeners().empty()) return followed_by(of_file, lists);
    const SharedRules common = followed_by(of_file->common(), lists);
    std::map<SharedRules, SharedRules> joined{{of_file->common(), common}};
    std::vector<AccessRules::Listener> each = of_file->listeners();
    for (AccessRules::Listener& listener : each) {
        SharedRules& all = joined[listener.rules];
        if (all == nullptr) all = followed_by(listener.rules, lists);
        listener.rules = all;
    }
    return std::make_shared<const AccessRules>(std::move(each), common);
}

std::vector<std::string> unsettled_listeners(const Config& config) {
    std::vector<std::string> urls;
    for (const ListenerConfig& listener : config.listeners) {
        if (!settles_client_ids(config, listener)) urls.push_back(listener.url.text());
    }
    return urls;
}

std::vector<std::string> listener_urls(const Config& config) {
    std::vector<std::string> urls;
    urls.reserve(config.listeners.size());
    for (const ListenerConfig& listener : config.listeners)
        urls.push_back(listener.url.text());
    return urls;
}

bool leaves_open(const AccessRules* rules) {
    return rules == nullptr || std::ranges::any_of(rules->listeners(), [](const auto& each) {
               return each.rules == nullptr;
           });
}

}  // namespace quorate::broker
