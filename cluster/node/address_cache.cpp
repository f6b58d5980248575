#include "cluster/node/address_cache.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include "proto/base/number.h"

namespace quorate::cluster {
namespace {

constexpr std::size_t kAddressCacheBytesMax = std::size_t{128} << 10U;

}  // namespace

CachedAddresses parse_address_cache(std::string_view text) {
    CachedAddresses out;
    // A last line without a newline may be truncated, so it is ignored.
    for (std::size_t end = text.find('\n'); end != std::string_view::npos; end = text.find('\n')) {
        const std::string_view line = text.substr(0, end);
        text.remove_prefix(end + 1);
        const std::size_t blank = line.find(' ');
        if (blank == std::string_view::npos || blank + 1 == line.size()) continue;
        uint32_t node = 0;
        if (!read_number(line.substr(0, blank), node) || node == 0) continue;
        out[NodeId(node)] = line.substr(blank + 1);
    }
    return out;
}

std::string format_address_cache(const CachedAddresses& addresses) {
    std::string text;
    for (const auto& [node, address] : addresses)
        text.append(std::to_string(node.value())).append(" ").append(address).append("\n");
    return text;
}

AddressCache::AddressCache(const std::string& data_dir) : path_(data_dir + "/peers") {
    std::ifstream file(path_, std::ios::binary);
    std::string text(kAddressCacheBytesMax, '\0');
    file.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(file.gcount()));
    addresses_ = parse_address_cache(text);
}

void AddressCache::fill_in(std::vector<link::Member>& members) const {
    for (link::Member& member : members) {
        const auto found = addresses_.find(member.node);
        if (found != addresses_.end()) member.last_address = found->second;
    }
}

Status AddressCache::update(const std::vector<link::LinkState>& links) {
    const auto changed = [this](const link::LinkState& each) {
        const auto found = addresses_.find(each.node);
        return each.traffic == TrafficClass::Consensus && !each.address.empty() &&
               (found == addresses_.end() || found->second != each.address);
    };
    if (std::ranges::none_of(links, changed)) return {};
    CachedAddresses fresh;
    for (const link::LinkState& each : links) {
        if (each.traffic != TrafficClass::Consensus) continue;
        const auto before = addresses_.find(each.node);
        if (!each.address.empty()) {
            fresh[each.node] = each.address;
        } else if (before != addresses_.end()) {
            fresh.insert(*before);
        }
    }
    const std::string temporary = path_ + ".new";
    std::ofstream file(temporary, std::ios::binary | std::ios::trunc);
    file << format_address_cache(fresh);
    file.close();
    std::error_code failure;
    if (file) std::filesystem::rename(temporary, path_, failure);
    if (!file || failure) return Error{ErrorCode::Io, "cannot write " + path_};
    addresses_ = std::move(fresh);
    return {};
}

}  // namespace quorate::cluster
