#include "broker/config/mosquitto/go_auth.h"

#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "proto/base/ascii.h"
#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

// "backends" of "auth_opt_backends".
std::string_view plugin_key(std::string_view directive) {
    constexpr std::string_view kMark = "_opt_";
    const std::size_t mark = directive.find(kMark);
    return mark == directive.npos ? std::string_view() : directive.substr(mark + kMark.size());
}

// Other plugins have options of the same names with other meanings.
bool names_go_auth(std::string_view path) {
    std::string name = lower_case(path.substr(path.rfind('/') + 1));
    std::erase_if(name, [](char c) { return c == '-' || c == '_'; });
    return name.find("goauth") != std::string::npos;
}

std::vector<std::string> listed_words(const Setting& list) {
    std::vector<std::string> words;
    for (const std::string_view word : split_fields(list.text, ','))
        words.emplace_back(trim_blanks(word));
    return words;
}

std::map<std::string_view, std::string_view> plugin_values(const Section& plugin) {
    std::map<std::string_view, std::string_view> values;
    for (const Setting& each : plugin.settings) {
        if (is_go_auth_option(each.name)) values[plugin_key(each.name)] = each.text;
    }
    return values;
}

bool is_own_host(std::string_view host) {
    return host == "localhost" || host == "[::1]" ||
           (host.starts_with("127.") && host.find_first_not_of("0123456789.") == host.npos);
}

}  // namespace

bool is_go_auth_option(std::string_view directive) {
    constexpr auto kUsed = std::to_array<std::string_view>({"backends",
                                                            "check_prefix",
                                                            "prefixes",
                                                            "strip_prefix",
                                                            "disable_superuser",
                                                            "cache",
                                                            "cache_type",
                                                            "auth_cache_seconds",
                                                            "acl_cache_seconds",
                                                            "files_register",
                                                            "files_password_path",
                                                            "files_acl_path",
                                                            "password_path",
                                                            "acl_path",
                                                            "http_register",
                                                            "http_host",
                                                            "http_port",
                                                            "http_getuser_uri",
                                                            "http_superuser_uri",
                                                            "http_aclcheck_uri",
                                                            "http_with_tls",
                                                            "http_verify_peer",
                                                            "http_response_mode",
                                                            "http_params_mode",
                                                            "http_method",
                                                            "http_timeout",
                                                            "http_user_agent"});
    return std::ranges::count(kUsed, plugin_key(directive)) > 0;
}

GoAuth::GoAuth(const ConfFile& conf, Findings& findings) : conf_(conf), findings_(findings) {
    const std::size_t errors = findings.errors.size();
    check_plugins();
    if (conf.plugins.empty() || findings.errors.size() > errors) return;
    plugin_ = &conf.plugins.back();
    read_back_ends();
    if (findings.errors.size() > errors) return;
    check_own_acls();
    check_own_passwords();
}

const Setting* GoAuth::plugin_of(const Section& security) {
    const Setting* const plugin = security.find("plugin");
    return plugin != nullptr ? plugin : security.find("auth_plugin");
}

const Setting* GoAuth::password_file(const Section& security) const {
    const Setting* const own = security.find("password_file");
    return own == nullptr && plugin_of(security) != nullptr ? passwords_ : own;
}

const Setting* GoAuth::acl_file(const Section& security) const {
    const Setting* const own = security.find("acl_file");
    return own == nullptr && plugin_of(security) != nullptr ? acl_ : own;
}

bool GoAuth::excludes(const Section& security) const {
    if (!has_hook() && !reads_files_) return false;
    return plugin_of(security) == nullptr || (checks_acl_ && security.find("acl_file") != nullptr);
}

const Setting* GoAuth::option(std::string_view name) const {
    const Setting* last = nullptr;
    for (const Setting& each : plugin_->settings) {
        if (plugin_key(each.name) == name) last = &each;
    }
    return last;
}

bool GoAuth::is(std::string_view name, std::string_view value) const {
    const Setting* const found = option(name);
    return found != nullptr && found->text == value;
}

// The plugin keeps its options in global variables, so each load of one file replaces them for all
// listeners. mosquitto loads in the order of the lines, but the default listener's plugin last.
void GoAuth::check_plugins() {
    for (const Section& plugin : conf_.plugins) {
        const Setting& line = plugin.settings.front();
        const Setting& last = conf_.plugins.back().settings.front();
        if (!names_go_auth(line.text)) {
            findings_.error(
                line,
                "not supported, and it affects access: plugins cannot be loaded, and "
                "only the settings of go-auth.so and dynamic security are converted; use "
                "auth.password_file, auth.acl, auth.jwt or auth.hook");
        } else if (!names_go_auth(last.text) ||
                   plugin_values(plugin) == plugin_values(conf_.plugins.back())) {
            continue;
        } else if (line.text == last.text && plugin_of(conf_.default_listener) == nullptr) {
            findings_.warn(line, fmt::format("its options are replaced by those at {}, as in "
                                             "go-auth, because both load the same file",
                                             last.place));
        } else {
            findings_.error(line, fmt::format("expected the same options as at {}, because a "
                                              "broker has one auth hook",
                                              last.place));
        }
    }
}

GoAuth::Checks GoAuth::registered(std::string_view back_end) const {
    const Setting* const list = option(fmt::format("{}_register", back_end));
    if (list == nullptr) return {true, true, true};
    Checks checks;
    for (const std::string& word : listed_words(*list)) {
        if (word != "user" && word != "acl" && word != "superuser")
            findings_.error(*list, "expected a list of user, acl and superuser");
        checks.user = checks.user || word == "user";
        checks.acl = checks.acl || word == "acl";
        checks.superuser = checks.superuser || word == "superuser";
    }
    return checks;
}

void GoAuth::read_back_ends() {
    const Setting* const list = option("backends");
    if (list == nullptr)
        return findings_.error(plugin_->settings.front(), "expected auth_opt_backends after it");
    const std::vector<std::string> names = listed_words(*list);
    Checks files;
    for (const std::string& name : names) {
        if (name != "files" && name != "http") {
            return findings_.error(
                *list, fmt::format("the back end \"{}\" is not supported, only files and http "
                                   "are; use auth.jwt, or put an HTTP endpoint before the store",
                                   name));
        }
        (name == "files" ? files : http_) = registered(name);
    }
    check_prefixes(names.size());
    const auto path = [this](const std::string& name) {
        const Setting* const current = option("files_" + name);
        return current != nullptr ? current : option(name);
    };
    if (files.user) passwords_ = path("password_path");
    if (files.acl) acl_ = path("acl_path");
    if (acl_ != nullptr && !files.user && path("password_path") != nullptr) {
        findings_.warn(*acl_,
                       "its user lines count also for users who are not in the password file");
    }
    http_.superuser = http_.superuser && option("http_superuser_uri") != nullptr &&
                      !is("disable_superuser", "true");
    // Alone and without an ACL file, the back end files allows everything.
    const bool can_allow =
        acl_ != nullptr || http_.acl || http_.superuser || (files.acl && names.size() == 1);
    if (!can_allow) {
        empty_acl_ = *list;
        empty_acl_.text = "/dev/null";
        acl_ = &empty_acl_;
    }
}

void GoAuth::check_prefixes(std::size_t back_ends) {
    if (!is("check_prefix", "true")) return;
    const Setting* const prefixes = option("prefixes");
    if (prefixes == nullptr || listed_words(*prefixes).size() != back_ends) {
        findings_.warn(*option("check_prefix"),
                       "has no effect, as in go-auth, without one entry in auth_opt_prefixes for "
                       "each back end");
    } else if (is("strip_prefix", "true")) {
        findings_.error(*option("strip_prefix"),
                        "not supported, and it affects access: back ends get the whole user name; "
                        "add the prefixes to the names there, and remove this line");
    } else if (back_ends > 1) {
        findings_.error(*option("check_prefix"),
                        "not supported, and it affects access: every back end is asked about "
                        "every user; remove the line to allow that");
    }
}

std::vector<const Section*> GoAuth::security_sections() const {
    std::vector<const Section*> sections = {&conf_.global, &conf_.default_listener};
    for (const Section& each : conf_.listeners)
        sections.push_back(&each);
    return sections;
}

// mosquitto asks no plugin about a topic if the listener has an acl_file.
void GoAuth::check_own_acls() {
    const std::vector<const Section*> sections = security_sections();
    checks_acl_ = std::ranges::any_of(sections, [](const Section* each) {
        return plugin_of(*each) != nullptr && each->find("acl_file") == nullptr;
    });
    if (!checks_acl_) {
        acl_ = nullptr;
        http_.acl = http_.superuser = false;
    } else if (acl_ == &empty_acl_) {
        findings_.warn(empty_acl_,
                       "no back end checks the ACL, so every topic is denied, as in go-auth; add "
                       "auth_opt_files_acl_path, or register http for acl");
    }
    reads_files_ = checks_acl_ && (passwords_ != nullptr || acl_ != nullptr);
    for (const Section* each : sections) {
        const Setting* const own = each->find("acl_file");
        if (own == nullptr) continue;
        const bool loads = plugin_of(*each) != nullptr;
        if (acl_ != nullptr && acl_->text == own->text) {
            findings_.error(*own, "go-auth gives this file another meaning; name a copy of it");
        } else if (loads && checks_acl_ && http_.user && each->find("password_file") == nullptr) {
            findings_.error(*own,
                            "a listener cannot use the logins of the back end http without the "
                            "ACL that go-auth has on another listener; give every listener that "
                            "loads the plugin an acl_file, or none");
        } else if (loads) {
            findings_.warn(*own, "it alone decides; the ACL checks of go-auth are not made");
        }
    }
}

// mosquitto 2.0 asks no plugin about a login if the listener has a password_file.
void GoAuth::check_own_passwords() {
    const std::vector<const Section*> sections = security_sections();
    const bool checks_logins = std::ranges::any_of(sections, [](const Section* each) {
        return plugin_of(*each) != nullptr && each->find("password_file") == nullptr;
    });
    for (const Section* each : sections) {
        const Setting* const own = each->find("password_file");
        if (own == nullptr || plugin_of(*each) == nullptr) continue;
        const bool has_rules = acl_ != nullptr && acl_ != &empty_acl_ && !excludes(*each);
        if (has_rules && passwords_ != nullptr && passwords_->text != own->text) {
            findings_.error(*own, fmt::format("a listener has one password file, and the ACL file "
                                              "of go-auth needs that of {}; move the users there, "
                                              "and remove this line",
                                              passwords_->place));
        } else if (checks_logins && http_.user && !excludes(*each)) {
            findings_.error(*own,
                            "a listener cannot use the ACL of go-auth without the logins that the "
                            "back end http has on another listener; give every listener that "
                            "loads the plugin a password_file, or none");
        } else if (http_.user || passwords_ != nullptr) {
            findings_.warn(*own, "it alone decides; the login checks of go-auth are not made");
        }
    }
    http_.user = http_.user && checks_logins;
}

void GoAuth::write_urls(YamlWriter& out) const {
    const Setting* const host = option("http_host");
    const Setting* const port = option("http_port");
    if (host == nullptr || port == nullptr) {
        return findings_.error(*option("backends"),
                               "expected auth_opt_http_host and auth_opt_http_port for http");
    }
    const bool tls = is("http_with_tls", "true");
    const auto put = [&](std::string_view key, std::string_view name) {
        const Setting* const path = option(name);
        if (path == nullptr) {
            findings_.error(*option("backends"),
                            fmt::format("expected auth_opt_{} for http", name));
        } else if (!path->text.starts_with('/')) {
            findings_.error(*path, "expected a path that begins with /");
        } else {
            out.put(key,
                    yaml_string(fmt::format("{}://{}:{}{}", tls ? "https" : "http", host->text,
                                            port->text, path->text)),
                    path);
        }
    };
    if (http_.user) put("hook.url", "http_getuser_uri");
    if (http_.superuser) put("hook.superuser_url", "http_superuser_uri");
    if (http_.acl) put("hook.acl_url", "http_aclcheck_uri");
    if (tls && !is("http_verify_peer", "true")) {
        out.put("hook.verify", "false", option("http_with_tls"));
    } else if (!tls && !is_own_host(host->text)) {
        out.put("hook.allow_plain_http", "true", host);
        findings_.warn(*host,
                       "passwords and answers cross the network unencrypted; set "
                       "auth_opt_http_with_tls and auth_opt_http_verify_peer to true");
    }
}

void GoAuth::write_times(YamlWriter& out) const {
    const auto put = [&](std::string_view key, std::string_view name, int64_t usual, int64_t least,
                         int64_t most) {
        const Setting* const from = option(name);
        int64_t seconds = usual;
        if (from != nullptr && !read_number(from->text, seconds))
            return findings_.error(*from, "expected a whole number of seconds");
        // To go-auth, 0 is no limit.
        const int64_t used = seconds == 0 ? most : std::clamp(seconds, least, most);
        if (used != seconds) findings_.warn(*from, fmt::format("{} seconds are used", used));
        out.put(key, fmt::format("{}s", used), from);
    };
    constexpr int64_t kHourSeconds = 3600;
    put("hook.timeout", "http_timeout", 5, 1, 60);
    if (is("cache", "true")) {
        put("hook.remember", "auth_cache_seconds", 30, 0, kHourSeconds);
        put("hook.acl_remember", "acl_cache_seconds", 30, 1, kHourSeconds);
        if (is("cache_type", "redis"))
            findings_.warn(*option("cache_type"), "ignored: each node caches in its own memory");
        return;
    }
    out.put("hook.remember", "0s", option("cache"));
    out.put("hook.acl_remember", "1s", option("cache"));
    if (http_.acl || http_.superuser) {
        findings_.warn(plugin_->settings.front(),
                       "ACL answers are cached for 1 s even without auth_opt_cache");
    }
}

void GoAuth::write(YamlWriter& out) const {
    if (reads_files_) out.put("go_auth_files", "true", option("backends"));
    if (!has_hook()) return;
    out.put("hook.format", "go_auth", option("backends"));
    write_urls(out);
    if (const Setting* const special = conf_.global.find("auth_plugin_deny_special_chars"))
        out.put("hook.deny_special_chars", special->text, special);
    // go-auth takes any other value for the default, and always posts a form.
    if (is("http_params_mode", "form")) {
        out.put("hook.encoding", "form", option("http_params_mode"));
    } else if (is("http_method", "GET") || is("http_method", "PUT")) {
        out.put("hook.method", lower_case(option("http_method")->text), option("http_method"));
    }
    if (const Setting* const mode = option("http_response_mode")) {
        if (mode->text == "json" || mode->text == "text" || mode->text == "status") {
            out.put("hook.response", mode->text, mode);
        } else {
            findings_.warn(*mode, "is not status, json or text, so the status alone decides");
        }
    }
    const Setting* const agent = option("http_user_agent");
    out.put("hook.user_agent", yaml_string(agent != nullptr ? agent->text : "mosquitto"), agent);
    write_times(out);
}

}  // namespace quorate::broker::mosquitto_conf
