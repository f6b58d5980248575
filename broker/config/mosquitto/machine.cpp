#include "broker/config/mosquitto/machine.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <system_error>

#include <grp.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/addresses.h"
#include "proto/base/text_file.h"

namespace quorate::broker::mosquitto_conf {
namespace {

constexpr std::size_t kIncludedBytesMax = 1U << 20U;
constexpr std::size_t kDirectoryEntriesMax = 10'000;

Result<Names> directory_entries(const std::string& directory) {
    Names names;
    std::error_code failure;
    for (std::filesystem::directory_iterator at(directory, failure), end; !failure && at != end;
         at.increment(failure)) {
        if (names.size() == kDirectoryEntriesMax) {
            return Error{ErrorCode::Io, "it has more than the limit of 10000 entries"};
        }
        std::error_code ignored;  // a broken link fails when it is read
        if (!at->is_directory(ignored)) names.push_back(at->path().filename());
    }
    if (!failure) return names;
    const bool absent = failure == std::errc::no_such_file_or_directory;
    return Error{absent ? ErrorCode::NotFound : ErrorCode::Io, failure.message()};
}

void add_address(const sockaddr* address, Names& out) {
    const std::string text = address != nullptr ? numeric_host(*address) : "";
    // A listener URL cannot hold the zone of a link-local address.
    if (!text.empty() && text.find('%') == std::string::npos &&
        std::ranges::find(out, text) == out.end())
        out.push_back(text);
}

Result<Names> host_addresses(const std::string& host) {
    const Result<AddressList> found = resolve_host(host, "0");
    if (!found.ok()) return Error{ErrorCode::NotFound, found.error().message};
    Names out;
    for (const addrinfo* each = found->get(); each != nullptr; each = each->ai_next)
        add_address(each->ai_addr, out);
    std::ranges::sort(out);  // a reload must give the same listeners
    return out;
}

Names interface_addresses(const std::string& interface) {
    Names out;
    ifaddrs* found = nullptr;
    if (::getifaddrs(&found) != 0) return out;
    for (const ifaddrs* each = found; each != nullptr; each = each->ifa_next) {
        if (interface == each->ifa_name) add_address(each->ifa_addr, out);
    }
    ::freeifaddrs(found);
    return out;
}

}  // namespace

Names Machine::loopback() const {
    const Names all = addresses_of("lo");
    if (std::ranges::find(all, "::1") == all.end()) return {"127.0.0.1"};
    return {"127.0.0.1", "::1"};
}

Machine this_machine() {
    std::error_code ignored;
    std::array<char, 256> host{};
    ::gethostname(host.data(), host.size() - 1);
    return {[](const std::string& file) { return read_file_bytes(file, kIncludedBytesMax); },
            directory_entries,
            host_addresses,
            interface_addresses,
            std::filesystem::current_path(ignored),
            host.data()};
}

bool belongs_to(const std::string& path, const std::string& user) {
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, 16'384> buffer{};
    ::getpwnam_r(user.c_str(), &entry, buffer.data(), buffer.size(), &found);
    if (found == nullptr) return false;
    std::error_code ignored;
    for (auto at = std::filesystem::absolute(path, ignored); at.has_relative_path();
         at = at.parent_path()) {
        struct stat status {};
        if (::stat(at.c_str(), &status) == 0) return status.st_uid == entry.pw_uid;
    }
    return false;
}

Status switch_user(const std::string& name) {
    if (::geteuid() != 0 || name == "root") return {};
    passwd entry{};
    passwd* found = nullptr;
    std::array<char, 16'384> buffer{};
    ::getpwnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
    if (found == nullptr) return Error{ErrorCode::NotFound, "there is no such user"};
    if (::initgroups(name.c_str(), entry.pw_gid) != 0 || ::setgid(entry.pw_gid) != 0 ||
        ::setuid(entry.pw_uid) != 0) {
        return Error{ErrorCode::Io, std::generic_category().message(errno)};
    }
    return {};
}

}  // namespace quorate::broker::mosquitto_conf
