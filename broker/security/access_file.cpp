#include "broker/security/access_file.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <vector>

#include <fmt/format.h>

#include "broker/access/rules_text.h"

namespace quorate::broker {

Result<std::shared_ptr<const AccessRules>> load_access_rules(const Config& config) {
    const std::string& file = config.auth.acl;
    if (file.empty()) return std::shared_ptr<const AccessRules>();
    errno = 0;
    std::ifstream stream(file, std::ios::binary);
    // One byte more than is allowed, so that a file without an end is refused and not read.
    std::string text(kAccessTextBytesMax + 1, '\0');
    stream.read(text.data(), static_cast<std::streamsize>(text.size()));
    text.resize(static_cast<std::size_t>(stream.gcount()));
    if (stream.bad() || (text.empty() && errno != 0)) {
        return Error{ErrorCode::Io, fmt::format("{}: {}", file, std::strerror(errno))};
    }
    const std::vector<std::string> listeners = listener_urls(config);
    Result<AccessRules> rules = parse_access_rules({text, file, listeners});
    if (!rules) return rules.error();
    return std::make_shared<const AccessRules>(std::move(rules).value());
}

Result<std::shared_ptr<const AccessRules>> join_access_rules(
    std::shared_ptr<const AccessRules> of_file, const cluster::MetaRules& of_cluster,
    std::span<const std::string> listeners) {
    if (of_cluster.empty()) return of_file;
    std::vector<AccessRules> lists;
    for (const auto& [name, text] : of_cluster) {
        Result<AccessRules> rules = parse_yaml_rules({text, name, listeners, true});
        if (!rules) return rules.error();
        lists.push_back(std::move(rules).value());
    }
    std::vector<const AccessRules*> all;
    if (of_file != nullptr) all.push_back(of_file.get());
    for (const AccessRules& list : lists)
        all.push_back(&list);
    return std::make_shared<const AccessRules>(AccessRules::joined(all));
}

std::vector<std::string> listener_urls(const Config& config) {
    std::vector<std::string> urls;
    urls.reserve(config.listeners.size());
    for (const ListenerConfig& listener : config.listeners)
        urls.push_back(listener.url.text());
    return urls;
}

}  // namespace quorate::broker
