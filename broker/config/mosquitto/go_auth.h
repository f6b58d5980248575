// The plugin mosquitto-go-auth, with its back ends `files` and `http`, as options of `auth`.
//
// Thread: any. Errors: collected in Findings.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/yaml_writer.h"

namespace quorate::broker::mosquitto_conf {

// Whether the value of this `auth_opt_*` or `plugin_opt_*` is used. Others may be secrets.
[[nodiscard]] bool is_go_auth_option(std::string_view directive);

class GoAuth {
  public:
    // `conf` and `findings` outlive it.
    GoAuth(const ConfFile& conf, Findings& findings);
    GoAuth(const GoAuth&) = delete;
    GoAuth& operator=(const GoAuth&) = delete;

    // The line that loads a plugin for these security settings; null: none does.
    [[nodiscard]] static const Setting* plugin_of(const Section& security);
    // mosquitto's own file, or else the plugin's; null: there is none.
    [[nodiscard]] const Setting* password_file(const Section& security) const;
    [[nodiscard]] const Setting* acl_file(const Section& security) const;
    [[nodiscard]] bool has_hook() const { return http_.user || http_.acl || http_.superuser; }
    // Whether a listener needs `auth.hook: false`, which also exempts it from auth.go_auth_files.
    [[nodiscard]] bool excludes(const Section& security) const;
    // Into the section `auth`, after its other keys.
    void write(YamlWriter& out) const;

  private:
    // What a back end is registered for.
    struct Checks {
        bool user = false;
        bool acl = false;
        bool superuser = false;
    };

    // Null: it is not set.
    [[nodiscard]] const Setting* option(std::string_view name) const;
    [[nodiscard]] bool is(std::string_view name, std::string_view value) const;
    void check_plugins();
    void read_back_ends();
    [[nodiscard]] Checks registered(std::string_view back_end) const;
    void check_prefixes(std::size_t back_ends);
    [[nodiscard]] std::vector<const Section*> security_sections() const;
    void check_own_acls();
    void check_own_passwords();
    void write_urls(YamlWriter& out) const;
    void write_times(YamlWriter& out) const;

    const ConfFile& conf_;
    Findings& findings_;
    const Section* plugin_ = nullptr;  // null: the file loads none
    const Setting* passwords_ = nullptr;
    const Setting* acl_ = nullptr;
    Setting empty_acl_{};  // acl_, if no back end can allow a topic
    Checks http_;
    bool checks_acl_ = false;   // on some listener
    bool reads_files_ = false;  // auth.go_auth_files
};

}  // namespace quorate::broker::mosquitto_conf
