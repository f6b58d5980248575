#include "broker/config/paths.h"

#include <algorithm>
#include <filesystem>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "proto/base/result.h"
#include "proto/base/url_text.h"

namespace quorate::broker {
namespace {

bool path_exists(const std::filesystem::path& path) {
    std::error_code ignored;
    return std::filesystem::exists(path, ignored);
}

bool holds_data(const std::string& directory) {
    return path_exists(directory + "/FORMAT") || path_exists(directory + "/log/CURRENT");
}

bool starts_at_home(std::string_view path) {
    return path == "~" || path.starts_with("~/");
}

bool needs_expansion(std::string_view path) {
    return starts_at_home(path) || path.find("${") != std::string_view::npos;
}

bool is_variable_character(char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

// $NAME or ~user, which a shell would expand.
bool has_shell_form(std::string_view path) {
    if (path.starts_with('~') && !starts_at_home(path)) return true;
    for (std::size_t i = 0; i + 1 < path.size(); ++i) {
        const bool first = i == 0 || path[i - 1] == '/';
        if (first && path[i] == '$' && is_variable_character(path[i + 1])) return true;
    }
    return false;
}

std::string quoted_path(std::string path) {
    std::ranges::replace_if(
        path, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }, '?');
    return fmt::format("\"{}\"", path);
}

std::string value_after(std::string_view prefix, const std::vector<std::string>& environment) {
    for (const std::string& each : environment) {
        if (each.starts_with(prefix)) return each.substr(prefix.size());
    }
    return {};
}

// Empty if there is no other place to look than the working directory, as for a pipe.
std::filesystem::path second_directory(const std::string& config_file) {
    const std::filesystem::path folder = std::filesystem::path(config_file).parent_path();
    if (folder.empty() || folder == "/dev" || folder.filename() == "fd") return {};
    std::error_code ignored;
    return std::filesystem::equivalent(folder, ".", ignored) ? std::filesystem::path() : folder;
}

// Releases before expansion took every path literally, so what exists under that name stays in use.
class PathResolver {
  public:
    PathResolver(const std::vector<std::string>& environment, const std::string& config_file)
        : environment_(environment), beside_(second_directory(config_file)) {}

    void input(const std::string& option, std::string& path) {
        if (path.empty() || !expand(option, path, path_exists(path))) return;
        const bool url = path.find("://") != std::string::npos;
        if (url || path.starts_with('/') || beside_.empty() || path_exists(path)) return;
        if (path_exists(beside_ / path)) {
            path = (beside_ / path).string();
            return;
        }
        // Whoever reads it refuses it, and a reload then keeps only that file as it was.
        std::error_code ignored;
        warn(option,
             fmt::format("{} is neither in the working directory {} nor beside the "
                         "configuration file in {}",
                         quoted_path(option.ends_with("jwt.keys") ? shown_file_or_url(path) : path),
                         quoted_path(std::filesystem::current_path(ignored).string()),
                         quoted_path(beside_.string())));
    }

    // `in_use`: the literal path holds data.
    void output(const std::string& option, std::string& path, bool in_use = false) {
        if (needs_expansion(path) && !expanded(path).ok()) {
            const std::string folder = std::filesystem::path(path).parent_path().string();
            in_use = in_use || (needs_expansion(folder) && path_exists(folder));
        }
        expand(option, path, in_use);
    }

    void data_directory(std::string& path) {
        expand("node.data_dir", path, path_exists(path + "/FORMAT") || path_exists(path + "/log"));
    }

    // host:port or unix:PATH.
    void target(const std::string& option, std::string& address) {
        constexpr std::string_view kUnix = "unix:";
        if (!address.starts_with(kUnix)) return;
        std::string path = address.substr(kUnix.size());
        if (path.starts_with("//~") || path.starts_with("//$")) path.erase(0, 2);
        if (!needs_expansion(path)) return;
        output(option, path);
        address = std::string(kUnix) + path;
    }

    [[nodiscard]] std::vector<ConfigProblem> take_problems() { return std::move(problems_); }

  private:
    void warn(const std::string& option, std::string text) {
        problems_.push_back({option, std::move(text), "", true});
    }

    // False if the path is refused.
    bool expand(const std::string& option, std::string& path, bool in_use) {
        if (!in_use && has_shell_form(path)) {
            warn(option,
                 "$NAME and ~user are not expanded; write ${NAME} or ~/ in " + quoted_path(path));
        }
        if (!needs_expansion(path)) return true;
        if (in_use) {
            warn(option, quoted_path(path) +
                             " exists under this literal name and is used without "
                             "expansion; move it to use the expanded path");
            return true;
        }
        Result<std::string> result = expanded(path);
        if (!result) {
            problems_.push_back({option, result.error().message});
            return false;
        }
        path = std::move(*result);
        return true;
    }

    // NAME or NAME:-default. An empty value is refused, since it would make ${NAME}/data into
    // /data.
    [[nodiscard]] Result<std::string> variable(std::string_view reference) const {
        const std::size_t mark = reference.find(":-");
        const std::string name(reference.substr(0, mark));
        const bool nested = reference.find("${") != std::string_view::npos;
        if (name.empty() || nested || !std::ranges::all_of(name, is_variable_character)) {
            return Error{ErrorCode::InvalidArgument,
                         "expected ${NAME} or ${NAME:-default}; write $${ for a literal ${"};
        }
        const std::string prefix = name + "=";
        const auto found = std::ranges::find_if(
            environment_, [&](const std::string& each) { return each.starts_with(prefix); });
        if (found != environment_.end() && *found != prefix) return found->substr(prefix.size());
        if (mark != std::string_view::npos) return std::string(reference.substr(mark + 2));
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("the environment variable {} is {}", name,
                                 found == environment_.end() ? "not set" : "empty")};
    }

    [[nodiscard]] Result<std::string> expanded(std::string_view path) const {
        std::string out;
        if (starts_at_home(path)) {
            Result<std::string> home = variable("HOME");
            if (!home) return home;
            out = std::move(*home);
            path.remove_prefix(1);
        }
        while (!path.empty()) {
            if (path.starts_with("$${")) {
                out += "${";
                path.remove_prefix(3);
            } else if (path.starts_with("${")) {
                const std::size_t end = path.find('}');
                Result<std::string> value =
                    variable(end == std::string_view::npos ? "" : path.substr(2, end - 2));
                if (!value) return value;
                out += *value;
                path.remove_prefix(end + 1);
            } else {
                out += path.front();
                path.remove_prefix(1);
            }
        }
        return out;
    }

    const std::vector<std::string>& environment_;
    std::filesystem::path beside_;
    std::vector<ConfigProblem> problems_;
};

enum class PathKind : uint8_t { DataDirectory, Input, Output, AuditLog, Target };

struct PathOption {
    std::string option;
    std::string* path;
    PathKind kind = PathKind::Input;
};

// `files`: TlsFiles or TlsCertificate.
template <typename Files>
void add_certificate_paths(const std::string& section, Files& files, std::vector<PathOption>& out) {
    out.push_back({section + ".cert", &files.cert});
    out.push_back({section + ".key", &files.key});
    out.push_back({section + ".key_password_file", &files.key_password_file});
    out.push_back({section + ".ocsp", &files.ocsp});
}

void add_tls_paths(const std::string& section, TlsFiles& files, std::vector<PathOption>& out) {
    add_certificate_paths(section, files, out);
    out.push_back({section + ".ca", &files.ca});
    out.push_back({section + ".ca_dir", &files.ca_dir});
    out.push_back({section + ".crl", &files.crl});
    out.push_back({section + ".psk_file", &files.psk_file});
    for (std::size_t i = 0; i < files.sni.size(); ++i)
        add_certificate_paths(fmt::format("{}.sni[{}]", section, i), files.sni[i], out);
}

// `options`: HookConfig or TracingConfig.
template <typename Service>
void add_service_paths(const std::string& section, Service& options, std::vector<PathOption>& out) {
    out.push_back({section + ".target", &options.target, PathKind::Target});
    out.push_back({section + ".ca", &options.ca});
    out.push_back({section + ".cert", &options.cert});
    out.push_back({section + ".key", &options.key});
}

std::vector<PathOption> path_options(Config& config) {
    std::vector<PathOption> out;
    out.push_back({"node.data_dir", &config.node.data_dir, PathKind::DataDirectory});
    for (std::size_t i = 0; i < config.listeners.size(); ++i) {
        ListenerConfig& listener = config.listeners[i];
        const std::string option = fmt::format("listeners[{}]", i);
        if (listener.url.transport == Transport::Unix)
            out.push_back({option + ".url", &listener.url.path, PathKind::Output});
        add_tls_paths(option + ".tls", listener.tls, out);
        out.push_back({option + ".auth.password_file", &listener.auth.password_file});
        out.push_back({option + ".auth.acl", &listener.auth.acl});
    }
    add_tls_paths("cluster.tls", config.cluster.tls, out);
    add_tls_paths("admin.tls", config.admin.tls, out);
    add_tls_paths("console.tls", config.console.tls, out);
    out.push_back({"admin.socket", &config.admin.socket, PathKind::Output});
    out.push_back({"admin.tokens_file", &config.admin.tokens_file});
    out.push_back({"admin.jwt.keys", &config.admin.jwt.keys});
    out.push_back({"admin.jwt.ca", &config.admin.jwt.ca});
    out.push_back({"mqtt.queue_rules", &config.mqtt.queue_rules});
    out.push_back({"mqtt.content_rules", &config.mqtt.content_rules});
    out.push_back({"auth.acl", &config.auth.acl});
    out.push_back({"auth.password_file", &config.auth.password_file});
    out.push_back({"auth.password_dir", &config.auth.password_dir});
    out.push_back({"auth.ban_file", &config.auth.ban_file});
    out.push_back({"auth.jwt.keys", &config.auth.jwt.keys});
    out.push_back({"auth.jwt.ca", &config.auth.jwt.ca});
    out.push_back({"auth.jwt.bearer_file", &config.auth.jwt.bearer_file});
    add_service_paths("auth.hook", config.auth.hook, out);
    out.push_back({"auth.hook.headers_file", &config.auth.hook.headers_file});
    add_service_paths("tracing", config.tracing, out);
    out.push_back({"log.file", &config.log.file, PathKind::Output});
    if (config.audit.enabled) out.push_back({"audit.file", &config.audit.file, PathKind::AuditLog});
    return out;
}

}  // namespace

std::vector<ConfigProblem> resolve_paths(Config& config,
                                         const std::vector<std::string>& environment,
                                         const std::string& config_file) {
    PathResolver paths(environment, config_file);
    for (const PathOption& each : path_options(config)) {
        std::string& path = *each.path;
        const std::string written = path;
        switch (each.kind) {
            case PathKind::DataDirectory:
                paths.data_directory(path);
                break;
            case PathKind::Input:
                paths.input(each.option, path);
                break;
            case PathKind::Output:
                paths.output(each.option, path);
                break;
            case PathKind::AuditLog:
                paths.output(each.option, path, path_exists(path));
                break;
            case PathKind::Target:
                paths.target(each.option, path);
                break;
        }
        if (path != written) config.resolved_paths.push_back({each.option, written, path});
    }
    return paths.take_problems();
}

std::vector<std::string> reloaded_files(Config config) {
    std::vector<std::string> files;
    for (const PathOption& each : path_options(config)) {
        if (each.option == "auth.jwt.bearer_file") continue;  // each fetch reads it
        if (each.kind == PathKind::Input && !each.path->empty() &&
            each.option.find(".tls.") == std::string::npos)
            files.push_back(*each.path);
    }
    return files;
}

std::string image_data_dir(const std::vector<std::string>& environment) {
    return value_after("QUORATE_IMAGE_DATA_DIR=", environment);
}

std::string unit_admin_socket(const std::vector<std::string>& environment) {
    std::string path = value_after("QUORATE_UNIT_ADMIN_SOCKET=", environment);
    return path.empty() ? AdminConfig().socket : path;
}

std::vector<ConfigProblem> keep_image_data(std::string& data_dir, const std::string& image_dir) {
    std::error_code ignored;
    if (!holds_data(image_dir) || std::filesystem::equivalent(data_dir, image_dir, ignored))
        return {};
    const std::string configured = quoted_path(data_dir);
    if (holds_data(data_dir)) {
        return {
            {"node.data_dir",
             fmt::format("both {} and {}, which images up to 0.4.0 used in its place, hold data; "
                         "set QUORATE_NODE__DATA_DIR to the one to use, or empty the other",
                         configured, quoted_path(image_dir))}};
    }
    data_dir = image_dir;
    return {
        {"node.data_dir",
         fmt::format(
             "using the data in {1}, where images up to 0.4.0 kept it, because {0} has none; "
             "unless {1} is a volume that you keep, stop the container and move the data to {0}",
             configured, quoted_path(image_dir)),
         "", true}};
}

void reuse_paths(Config& config, const std::vector<ResolvedPath>& known) {
    for (const PathOption& each : path_options(config)) {
        const auto found = std::ranges::find(known, each.option, &ResolvedPath::option);
        if (found != known.end() && found->written == *each.path) *each.path = found->used;
    }
}

}  // namespace quorate::broker
