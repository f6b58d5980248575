#include "broker/config/mosquitto/convert.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "broker/config/mosquitto/bridges.h"
#include "broker/config/mosquitto/conf_file.h"
#include "broker/config/mosquitto/limit_options.h"
#include "broker/config/mosquitto/listeners.h"
#include "broker/config/mosquitto/yaml_writer.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

constexpr std::size_t kErrorsMax = 20;

// Returns the path of mosquitto's database.
std::string write_data_dir(const Section& global, YamlWriter& out, Findings& findings) {
    const Setting* const location = global.find("persistence_location");
    const Setting* const file = global.find("persistence_file");
    std::string folder = location != nullptr ? location->text : "./";
    if (!folder.ends_with('/')) folder += '/';
    const std::string database = file != nullptr ? file->text : "mosquitto.db";
    if (location == nullptr && database.starts_with('/')) {
        folder = database.substr(0, database.rfind('/') + 1);
    }
    // Instances that share a location differ in the name of their database.
    std::string name = database.substr(database.rfind('/') + 1);
    if (name.ends_with(".db")) name.resize(name.size() - 3);
    const std::string data_dir = folder + "quorate-data" + (name == "mosquitto" ? "" : "-" + name);
    out.section("node");
    out.put("data_dir", yaml_path(data_dir), location != nullptr ? location : file);
    if (const Setting* const kept = global.find("persistence"); kept && kept->number == 0) {
        findings.warn(*kept,
                      "ignored: sessions and retained messages survive a restart; delete "
                      "the data directory to start empty");
    }
    return location == nullptr && database.starts_with('/') ? database : folder + database;
}

// The path of `log_dest file PATH`; empty for other destinations.
std::string_view log_file_of(const Setting& destination) {
    if (!destination.text.starts_with("file ")) return {};
    const std::string_view path = trim_blanks(std::string_view(destination.text).substr(5));
    const bool quoted = path.size() > 2 && path.starts_with('"') && path.ends_with('"');
    return quoted ? path.substr(1, path.size() - 2) : path;
}

void write_log_file(const Section& global, YamlWriter& out, Findings& findings) {
    const std::vector<const Setting*> all = global.all("log_dest");
    const Setting* used = nullptr;
    for (const Setting* each : all) {
        const bool console = each->text == "stdout" || each->text == "stderr";
        if (!log_file_of(*each).empty() || (console && used == nullptr)) used = each;
    }
    const std::string_view file = used != nullptr ? log_file_of(*used) : "";
    const std::string_view target = !file.empty() ? file
                                    : used        ? used->text
                                                  : std::string_view("stdout");
    constexpr auto kOthers = std::to_array<std::string_view>(
        {"stdout", "stderr", "syslog", "topic", "dlt", "android", "none"});
    for (const Setting* each : all) {
        if (each->text == "topic" || (used != nullptr && each->text == used->text)) continue;
        if (log_file_of(*each).empty() && std::ranges::count(kOthers, each->text) == 0) {
            findings.error(*each, "expected stdout, stderr, syslog, topic, dlt, none or file PATH");
        } else {
            findings.warn(*each, fmt::format("ignored: the log goes only to {}", target));
        }
    }
    if (file == "stdout" || file == "stderr") {
        out.put("file", yaml_path(fmt::format("./{}", file)), used);
    } else if (target != "stdout") {
        out.put("file", yaml_path(target), used);
    }
}

void write_log_level(const Section& global, YamlWriter& out, Findings& findings) {
    constexpr auto kLevels = std::to_array<std::string_view>({"error", "warn", "info", "debug"});
    using Type = std::pair<std::string_view, std::size_t>;
    constexpr auto kTypes = std::to_array<Type>({{"none", 0},
                                                 {"error", 0},
                                                 {"warning", 1},
                                                 {"notice", 2},
                                                 {"information", 2},
                                                 {"subscribe", 2},
                                                 {"unsubscribe", 2},
                                                 {"websockets", 2},
                                                 {"internal", 3},
                                                 {"debug", 3},
                                                 {"all", 3}});
    const Setting* from = nullptr;
    std::size_t level = 0;
    for (const Setting* each : global.all("log_type")) {
        const auto* const type = std::ranges::find(kTypes, each->text, &Type::first);
        if (type == kTypes.end()) {
            findings.error(*each,
                           "expected error, warning, notice, information, subscribe, "
                           "unsubscribe, websockets, debug, all or none");
        } else if (from == nullptr || type->second > level || each->text == "none") {
            from = each;
            level = type->second;
        }
    }
    if (from != nullptr) out.put("level", kLevels.at(level), from);
}

// mosquitto logs connections as notices, unless `connection_messages` is false.
void write_log_clients(const Section& global, YamlWriter& out) {
    const Setting* topic = nullptr;
    bool silent = false;
    for (const Setting* each : global.all("log_dest")) {
        silent = each->text == "none";  // which cancels the lines before it
        if (silent || each->text == "topic") topic = silent ? nullptr : each;
    }
    bool notices = global.find("log_type") == nullptr;
    const Setting* filters = nullptr;
    for (const Setting* each : global.all("log_type")) {
        const std::string& type = each->text;
        notices = type == "notice" || type == "all" || (notices && type != "none");
        if (type == "subscribe" || type == "unsubscribe" || type == "all") filters = each;
        if (type == "none") filters = nullptr;
    }
    if (silent) return;
    const Setting* const messages = global.find("connection_messages");
    if (notices && (messages == nullptr || messages->number != 0))
        out.put("connections", "true", messages);
    if (filters != nullptr) out.put("subscriptions", "true", filters);
    if (topic != nullptr) out.put("topics", "true", topic);
}

void write_admin_off(YamlWriter& out) {
    out.section("admin");
    out.comment("Off, because it would let every user of this machine bypass the access rules.");
    out.comment("quoratectl uses the admin socket, which admits root and the broker's account.");
    out.put("listen", "\"\"");
}

// A section that gives several listeners repeats its findings.
void drop_repeats(std::vector<std::string>& lines) {
    std::set<std::string> seen;
    std::erase_if(lines, [&](const std::string& each) { return !seen.insert(each).second; });
}

}  // namespace

Result<Conversion> convert(std::string_view text, const std::string& file,
                           const ConvertOptions& options, const Machine& machine) {
    Findings findings;
    const ConfFile conf = read_conf_file(text, file, machine, findings);
    YamlWriter out(file);
    Conversion result{{}, write_data_dir(conf.global, out, findings)};
    // Lines that could not be read would make those that depend on them look wrong.
    if (findings.errors.empty()) {
        const WrittenListeners listeners =
            write_listeners(conf, options.ports, machine, out, findings);
        write_limits(conf.global, listeners.sections, out, findings);
        if (listeners.restricted) write_admin_off(out);
        result.local_only = listeners.local_only;
    }
    result.per_listener = conf.per_listener();
    out.section("log");
    write_log_level(conf.global, out, findings);
    write_log_file(conf.global, out, findings);
    write_log_clients(conf.global, out);
    out.section("metrics");
    out.comment("Off, so that several instances can share a machine. The usual address is");
    out.comment(MetricsConfig{}.listen.text() + ".");
    out.put("listen", "\"\"");
    write_bridges(conf, machine, out, findings);
    if (const Setting* const user = conf.global.find("user")) {
        result.user = user->text;
        result.user_place = user->place;
        if (options.stands_alone) {
            findings.warn(*user, "has no YAML option; start Quorate as " + user->text);
        }
    }
    if (const Setting* const pid_file = conf.global.find("pid_file")) {
        result.pid_file = pid_file->text;
        if (options.stands_alone) {
            findings.warn(*pid_file,
                          "has no YAML option; let the service manager track the process");
        }
    }
    drop_repeats(findings.errors);
    drop_repeats(findings.warnings);
    if (findings.errors.size() > kErrorsMax) findings.errors.resize(kErrorsMax);
    if (!findings.errors.empty()) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}", fmt::join(findings.errors, "\n"))};
    }
    result.config = out.finish(std::move(findings.warnings));
    result.config.locates_data =
        conf.global.find("persistence_location") != nullptr || result.database.starts_with('/');
    return result;
}

}  // namespace quorate::broker::mosquitto_conf
