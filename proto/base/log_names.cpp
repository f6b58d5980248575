#include "proto/base/log_names.h"

namespace quorate {

std::string shard_display_name(ShardId shard) {
    return "shard-" + std::to_string(shard.value());
}

void LogNames::set_node(NodeId node, std::string_view name) {
    const std::lock_guard lock(mutex_);
    nodes_[node] = name;
}

void LogNames::set_group_namer(GroupNamer namer) {
    const std::lock_guard lock(mutex_);
    group_namer_ = namer;
}

std::string LogNames::name_of(const LogField& field) const {
    if (field.kind() != LogField::Kind::Unsigned || field.unsigned_number() > UINT32_MAX) return {};
    const auto number = static_cast<uint32_t>(field.unsigned_number());
    const std::string_view key = field.key();
    if (key == "shard") return shard_display_name(ShardId(number));
    if (key != "group" && key != "node" && !key.ends_with("_node")) return {};
    const std::lock_guard lock(mutex_);
    if (key == "group") return group_namer_ != nullptr ? group_namer_(GroupId(number)) : "";
    const auto found = nodes_.find(NodeId(number));
    return found != nodes_.end() ? found->second : "";
}

}  // namespace quorate
