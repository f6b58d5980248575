#include "broker/connector/postgres/dsn.h"

#include <algorithm>
#include <memory>

#include <libpq-fe.h>
#include <sys/stat.h>

#include "proto/base/number.h"
#include "proto/base/text_file.h"

namespace quorate::broker::connector::postgres {
namespace {

Error bad_dsn(std::string cause) {
    return {ErrorCode::InvalidArgument, std::move(cause)};
}

// In a URI whose password is not escaped, parts of it become the host, the port or the database.
// After a key without a value, the next pair becomes that value.
bool is_garbled(std::string_view text, const Dsn& dsn) {
    const std::size_t scheme = text.find("://");
    const std::size_t at = text.rfind('@');
    if (scheme != text.npos && at != text.npos && text.find_first_of("@/?", scheme + 3) != at)
        return true;
    const auto holds_pair = [](const std::string& value) {
        return value.find("password") != value.npos || value.find("://") != value.npos;
    };
    const auto odd_server = [&](const Dsn::Server& each) {
        return holds_pair(each.host) || holds_pair(each.address) ||
               (!each.port.empty() && !parse_number<uint16_t>(each.port));
    };
    return std::ranges::any_of(dsn.servers, odd_server) ||
           std::ranges::any_of(dsn.options, [&](const auto& each) {
               return !each.first.ends_with("password") && holds_pair(each.second);
           });
}

}  // namespace

Result<Dsn> Dsn::parse(const std::string& text) {
    constexpr std::size_t kServersMax = 16;
    // libpq's own message would quote the string.
    const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> parsed(
        PQconninfoParse(text.c_str(), nullptr), PQconninfoFree);
    if (parsed == nullptr)
        return bad_dsn("expected a postgresql:// URI or libpq's keyword=value pairs");
    Dsn dsn;
    std::vector<std::string> hosts;
    std::vector<std::string> addresses;
    std::vector<std::string> ports;
    for (const PQconninfoOption* option = parsed.get(); option->keyword != nullptr; ++option) {
        if (option->val == nullptr) continue;
        const std::string_view key = option->keyword;
        if (key == "service") return bad_dsn("service files are not supported");
        auto* list = key == "host"       ? &hosts
                     : key == "hostaddr" ? &addresses
                     : key == "port"     ? &ports
                                         : nullptr;
        if (list != nullptr) {
            const auto items = split_fields(option->val, ',');
            if (*option->val != '\0') list->assign(items.begin(), items.end());
        } else {
            dsn.options.emplace_back(key, option->val);
        }
    }
    const std::size_t count = std::max(hosts.size(), addresses.size());
    if (count == 0) return bad_dsn("the connection string names no host");
    if (count > kServersMax) return bad_dsn("the connection string names more than 16 hosts");
    if (hosts.empty()) hosts.resize(count);
    if (addresses.empty()) addresses.resize(count);
    if (ports.size() <= 1) ports.assign(count, ports.empty() ? std::string() : ports[0]);
    if (hosts.size() != count || addresses.size() != count || ports.size() != count)
        return bad_dsn("the lists host, hostaddr and port differ in length");
    for (std::size_t i = 0; i < count; ++i) {
        if (hosts[i].empty() && addresses[i].empty()) return bad_dsn("a host is empty");
        dsn.servers.push_back({hosts[i], addresses[i], ports[i]});
    }
    dsn.garbled = is_garbled(text, dsn);
    return dsn;
}

void Dsn::decode_files(pem::Mirror& mirror) {
    for (auto& [key, value] : options) {
        if (key != "sslrootcert" && key != "sslcert" && key != "sslkey" && key != "sslcrl")
            continue;
        struct stat file {};
        if (::stat(value.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) continue;
        // libpq refuses a key that others can read, which a copy must not hide.
        const bool exposed =
            key == "sslkey" && (file.st_mode & (file.st_uid == 0 ? 037U : 077U)) != 0;
        const std::string name = value;
        const Status added = exposed ? Status() : mirror.add(value);
        files.emplace_back('"' + value + '"', added ? name : added.error().message);
    }
}

std::string Dsn::redact(std::string_view message) const {
    constexpr std::string_view kFailed = " failed: ";
    constexpr std::size_t kBytesMax = 1000;
    message = message.substr(0, message.find('\n'));
    const std::size_t failed = message.find(kFailed);
    if (message.starts_with("connection to server") && failed != std::string_view::npos)
        message.remove_prefix(failed + kFailed.size());
    std::string out(message);
    for (const auto& [key, value] : options) {
        if (!key.ends_with("password") || value.empty()) continue;
        for (std::size_t at = out.find(value); at != std::string::npos;
             at = out.find(value, at + 3))
            out.replace(at, value.size(), "***");
    }
    if (const std::size_t first = out.find('"'); garbled && first != std::string::npos) {
        const std::size_t last = out.rfind('"');
        out.replace(first, last == first ? std::string::npos : last - first + 1, "\"...\"");
    }
    const auto file = std::ranges::find_if(files, [&](const auto& each) {
        return message.find(each.first) != std::string_view::npos;
    });
    const bool named = file == files.end() || out.find(file->second) != std::string::npos;
    return out.substr(0, kBytesMax) + (named ? "" : " (" + file->second + ")");
}

}  // namespace quorate::broker::connector::postgres
