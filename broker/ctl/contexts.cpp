#include "broker/ctl/contexts.h"

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "broker/ctl/files.h"
#include "proto/base/json_text.h"
#include "proto/base/text_file.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kContextsBytesMax = 1U << 20U;

Error cannot(const std::string& path, const std::string& why) {
    return {ErrorCode::InvalidArgument, path + ": " + why};
}

std::string environment(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
}

// Throws what nlohmann-json throws; read_contexts() catches it.
Endpoint endpoint_of(const Json& from) {
    Endpoint out;
    from.at("servers").get_to(out.servers);
    from.at("tls_cert").get_to(out.tls_cert);
    from.at("tls_key").get_to(out.tls_key);
    from.at("tls_ca").get_to(out.tls_ca);
    from.at("server_name").get_to(out.server_name);
    out.token_file = from.value("token_file", "");
    return out;
}

}  // namespace

Json json_of(const Endpoint& from) {
    return {{"servers", from.servers},         {"tls_cert", from.tls_cert},
            {"tls_key", from.tls_key},         {"tls_ca", from.tls_ca},
            {"server_name", from.server_name}, {"token_file", from.token_file}};
}

std::string contexts_path() {
    if (std::string named = environment("QUORATECTL_CONFIG"); !named.empty()) return named;
    if (const std::string xdg = environment("XDG_CONFIG_HOME"); !xdg.empty())
        return xdg + "/quorate/contexts.json";
    const std::string home = environment("HOME");
    return home.empty() ? "" : home + "/.config/quorate/contexts.json";
}

Result<Contexts> read_contexts(const std::string& path) {
    if (path.empty()) return Contexts();
    if (::access(path.c_str(), F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR))
        return Contexts();
    const Result<std::string> text = read_text_file(path, kContextsBytesMax);
    if (!text) return Error{ErrorCode::InvalidArgument, text.error().message};
    if (const Status valid = check_json(*text, path); !valid) {
        return Error{ErrorCode::InvalidArgument,
                     valid.error().message + "; invalid contexts file; repair or delete it"};
    }
    Contexts out;
    try {
        const Json json = Json::parse(*text);
        json.at("current").get_to(out.current);
        for (const auto& [name, endpoint] : json.at("contexts").items())
            out.by_name.emplace(name, endpoint_of(endpoint));
    } catch (const Json::exception& failure) {
        return cannot(path,
                      std::string("invalid contexts file; repair or delete it: ") + failure.what());
    }
    return out;
}

Status write_contexts(const std::string& path, const Contexts& contexts) {
    if (path.empty())
        return cannot("QUORATECTL_CONFIG", "set this variable to a file, because HOME is not set");
    Json all = Json::object();
    for (const auto& [name, endpoint] : contexts.by_name)
        all[name] = json_of(endpoint);
    const Json json{{"current", contexts.current}, {"contexts", std::move(all)}};

    std::error_code ignored;  // what is missing is told by open()
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
    const std::string temporary = path + ".new";
    ::unlink(temporary.c_str());
    const int file = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0) return cannot(temporary, std::strerror(errno));
    const bool written =
        write_all(file, json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n") &&
        ::fsync(file) == 0;
    const int failure = errno;
    ::close(file);
    if (!written) return cannot(temporary, std::strerror(failure));
    if (std::rename(temporary.c_str(), path.c_str()) != 0)
        return cannot(path, std::strerror(errno));
    return {};
}

}  // namespace quorate::ctl
