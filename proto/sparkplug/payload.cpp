#include "proto/sparkplug/payload.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include <google/protobuf/io/coded_stream.h>
#include <sparkplug_b.pb.h>

#include <fmt/format.h>

#include "proto/sparkplug/decoding.h"

namespace quorate::sparkplug {
namespace {

constexpr char kMemberSeparator = '\xFF';  // not in any UTF-8
constexpr std::size_t kMapNodeBytes = 80;

// Calls `visit` for the members of a template and of those within it, until it returns false.
template <typename Visit>
bool visit_members(const Metric& metric, const ResolvedMetric& resolved, const BirthMetrics* birth,
                   const Visit& visit) {
    for (const Metric& member : metric.template_value().metrics()) {
        const ResolvedMetric inner = resolve(member, &resolved, birth);
        if (inner.key.empty()) continue;
        if (!visit(member, inner) || !visit_members(member, inner, birth, visit)) return false;
    }
    return true;
}

bool lacks_name_or_type(const Metric& metric) {
    return metric.name().empty() || metric.datatype() == 0 ||
           std::ranges::any_of(metric.template_value().metrics(), lacks_name_or_type);
}

}  // namespace

Status parse_payload(std::string_view bytes, Payload& out) {
    if (bytes.size() > kPayloadBytesMax) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("the Sparkplug payload is larger than the limit of {} MiB",
                                 kPayloadBytesMax >> 20U)};
    }
    if (bytes.empty()) return {};
    google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                              static_cast<int>(bytes.size()));
    in.SetRecursionLimit(kMessageDepthMax);
    if (out.ParseFromCodedStream(&in) && in.ConsumedEntireMessage()) return {};
    return Error{
        ErrorCode::InvalidArgument,
        fmt::format("not a Sparkplug B payload: malformed, or nested deeper than {} levels",
                    kMessageDepthMax)};
}

ResolvedMetric resolve(const Metric& metric, const ResolvedMetric* parent,
                       const BirthMetrics* birth) {
    ResolvedMetric out{{}, metric.name(), metric.datatype(), false};
    if (parent != nullptr && parent->key.empty()) return out;
    const std::string prefix = parent != nullptr ? parent->key + kMemberSeparator : std::string();
    if (out.name.empty() && metric.has_alias() && birth != nullptr) {
        const std::string_view key = birth->by_alias(metric.alias()).name;
        out.by_alias = key.size() > prefix.size() && key.starts_with(prefix);
        if (out.by_alias) out.name = key.substr(prefix.size());
    }
    if (out.name.empty() || prefix.size() + out.name.size() > kMetricKeyBytesMax) return out;
    out.key.append(prefix).append(out.name);
    if (out.datatype == 0 && birth != nullptr) out.datatype = birth->by_name(out.key).datatype;
    return out;
}

Result<BirthMetrics> BirthMetrics::parse(std::string_view birth) {
    Payload payload;
    if (Status parsed = parse_payload(birth, payload); !parsed.ok()) return parsed.error();
    BirthMetrics out;
    std::size_t held = 0;
    const auto add = [&](const sparkplug::Metric& metric, const ResolvedMetric& resolved) {
        out.datatypes_[resolved.key] = resolved.datatype;
        if (metric.has_alias()) out.names_.try_emplace(metric.alias(), resolved.key);
        held += 2 * resolved.key.size();
        return held <= kDecodedBytesMax;
    };
    for (const sparkplug::Metric& metric : payload.metrics()) {
        const ResolvedMetric resolved = resolve(metric, nullptr, nullptr);
        if (resolved.key.empty()) continue;
        add(metric, resolved);
        // An alias of two metrics names neither: a wrong name is worse than none.
        if (metric.has_alias() && out.names_[metric.alias()] != resolved.key)
            out.names_[metric.alias()].clear();
    }
    // Members come second, so that they take no alias from a top-level metric.
    for (const sparkplug::Metric& metric : payload.metrics()) {
        if (!visit_members(metric, resolve(metric, nullptr, nullptr), nullptr, add)) {
            return Error{ErrorCode::InvalidArgument,
                         fmt::format("the names in the Sparkplug birth exceed the limit of {} MiB",
                                     kDecodedBytesMax >> 20U)};
        }
    }
    return out;
}

Result<std::string> BirthMetrics::excerpt(std::string_view payload) const {
    Payload message;
    if (Status parsed = parse_payload(payload, message); !parsed.ok()) return parsed.error();
    Payload out;
    std::set<std::pair<const char*, std::optional<uint64_t>>> added;
    std::size_t size = 0;
    const auto add = [&](const sparkplug::Metric& metric, const ResolvedMetric& resolved) {
        const Metric known = by_name(resolved.key);
        std::optional<uint64_t> alias;
        if (resolved.by_alias) alias = metric.alias();
        if (known.name.empty() || !added.emplace(known.name.data(), alias).second) return true;
        sparkplug::Metric& entry = *out.add_metrics();
        entry.set_name(resolved.key);
        entry.set_datatype(known.datatype);
        if (alias) entry.set_alias(*alias);
        size += entry.ByteSizeLong() + 3;  // with its tag and length
        return size <= kPayloadBytesMax;
    };
    for (const sparkplug::Metric& metric : message.metrics()) {
        const ResolvedMetric resolved = resolve(metric, nullptr, this);
        if (!add(metric, resolved) || !visit_members(metric, resolved, this, add)) {
            return Error{
                ErrorCode::InvalidArgument,
                fmt::format("the names of the Sparkplug metrics exceed the limit of {} MiB",
                            kPayloadBytesMax >> 20U)};
        }
    }
    return out.SerializeAsString();
}

std::size_t BirthMetrics::bytes() const {
    std::size_t out = sizeof(*this);
    for (const auto& [name, datatype] : datatypes_)
        out += kMapNodeBytes + name.size();
    for (const auto& [alias, name] : names_)
        out += kMapNodeBytes + name.size();
    return out;
}

BirthMetrics::Metric BirthMetrics::by_alias(uint64_t alias) const {
    const auto found = names_.find(alias);
    return found == names_.end() ? Metric() : by_name(found->second);
}

BirthMetrics::Metric BirthMetrics::by_name(std::string_view name) const {
    const auto found = datatypes_.find(name);
    return found == datatypes_.end() ? Metric() : Metric{found->first, found->second};
}

bool needs_birth(std::string_view payload) {
    Payload message;
    return parse_payload(payload, message).ok() &&
           std::ranges::any_of(message.metrics(), lacks_name_or_type);
}

Result<std::string> with_timestamp(std::string_view payload, uint64_t timestamp) {
    Payload message;
    if (Status parsed = parse_payload(payload, message); !parsed.ok()) return parsed.error();
    message.set_timestamp(timestamp);
    return message.SerializeAsString();
}

}  // namespace quorate::sparkplug
