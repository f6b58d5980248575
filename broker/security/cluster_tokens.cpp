#include "broker/security/cluster_tokens.h"

#include <sstream>

namespace quorate::broker {
namespace {

constexpr std::string_view kPrefix = "#token ";  // part of the stored format: "ROLE HASH UNTIL"

}  // namespace

std::vector<IssuedToken> tokens_among(const cluster::MetaUsers& users) {
    std::vector<IssuedToken> out;
    users.scan(kPrefix, [&out](const cluster::UserTable::Entry& entry) {
        if (!entry.first.starts_with(kPrefix)) return false;
        IssuedToken& token = out.emplace_back();
        token.name = entry.first.substr(kPrefix.size());
        int64_t until_ms = 0;
        std::istringstream(entry.second) >> token.role >> token.hash >> until_ms;
        token.until = std::chrono::milliseconds(until_ms);
        return true;
    });
    return out;
}

UserOrder token_order(const IssuedToken& token) {
    UserOrder order{std::string(kPrefix) + token.name, std::nullopt};
    if (!token.hash.empty())
        order.text = token.role + " " + token.hash + " " + std::to_string(token.until.count());
    return order;
}

}  // namespace quorate::broker
