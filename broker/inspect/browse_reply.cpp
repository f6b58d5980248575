#include "broker/inspect/browse_reply.h"

#include <optional>
#include <string>

#include <quorate/v1/connectors.pb.h>

#include <yaml-cpp/yaml.h>

#include "broker/admin/readable.h"

namespace quorate::broker {
namespace {

// None: a definition cannot hold the text. `${` needs no escape, as no key of a point is a
// template.
std::optional<std::string> exact_yaml_scalar(const std::string& text) {
    if (!mqtt::valid_utf8(text)) return std::nullopt;
    YAML::Emitter out;
    out << YAML::DoubleQuoted << text;
    std::string quoted = out.c_str();
    if (mqtt::traits_of(text).ascii) return quoted;
    // The emitter replaces Unicode's non-characters.
    try {
        if (YAML::Load(quoted).Scalar() == text) return quoted;
    } catch (const YAML::Exception&) {
        return std::nullopt;
    }
    return std::nullopt;
}

std::optional<std::string> point_keys_yaml(const connector::BrowseEntry& entry) {
    std::string out;
    for (const auto& [key, value] : entry.point_keys) {
        const std::optional<std::string> scalar = exact_yaml_scalar(value);
        if (!scalar) return std::nullopt;
        out.append(out.empty() ? "" : ", ").append(key).append(": ").append(*scalar);
    }
    return out;
}

v1::ConnectorBrowseReply::Entry browsed_entry(const connector::BrowseEntry& entry) {
    v1::ConnectorBrowseReply::Entry out;
    out.set_address(readable(entry.address));
    out.set_depth(entry.depth);
    out.set_name(readable(entry.name));
    out.set_type(readable(entry.type));
    out.set_unit(readable(entry.unit));
    out.set_value(readable(entry.value));
    out.set_error(readable(entry.error));
    out.set_writable(entry.writable);
    const std::optional<std::string> keys = point_keys_yaml(entry);
    // A repaired address may be that of something else.
    if (!keys || out.address() != entry.address) {
        out.set_error("its address is not valid text, so it cannot be used");
        return out;
    }
    out.set_expandable(entry.expandable);
    if (keys->empty()) return out;
    out.set_point_name(entry.point_name);
    out.set_point_keys(*keys);
    out.set_device(readable(entry.device));
    return out;
}

}  // namespace

void fill_browse_reply(const connector::Listing& listing, v1::ConnectorBrowseReply& reply) {
    constexpr std::size_t kIncompleteBytesMax = 1024;
    reply.set_incomplete(readable(listing.incomplete().substr(0, kIncompleteBytesMax)));
    std::size_t bytes = 0;
    for (const connector::BrowseEntry& each : listing.entries()) {
        v1::ConnectorBrowseReply::Entry entry = browsed_entry(each);
        bytes += entry.ByteSizeLong();
        if (bytes > kBrowseReplyBytesMax)
            return reply.set_incomplete("it has reached the size limit of a reply");
        reply.add_entries()->Swap(&entry);
    }
}

}  // namespace quorate::broker
