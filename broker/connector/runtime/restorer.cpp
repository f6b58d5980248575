#include "broker/connector/runtime/restorer.h"

#include <optional>

#include <fmt/format.h>

#include "broker/connector/definition/definition.h"
#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/record.h"
#include "cluster/runtime/cluster.h"

namespace quorate::broker::connector {

std::string Restorer::restore(const std::string& name, const std::string& bytes,
                              uint64_t old_cluster) {
    std::optional<Record> record = decode_record(bytes);
    if (!record || record->state == Record::State::Removing) return bytes;
    const Record before = *record;
    const auto read = read_definitions({before.text, "stored definition"}, all_kinds());
    const Definition* const definition = read.ok() && !read->empty() ? &read->front() : nullptr;
    if (definition != nullptr && definition->is_bridge() && definition->client_id.empty()) {
        const std::string client_id =
            default_client_id(cluster::link_cluster_id(old_cluster), name);
        if (const auto kept = with_client_id(*definition, client_id, all_kinds()); kept.ok())
            record->text = kept->text;
    }
    // A kind that this build lacks has a remote system, which another node may reach.
    const bool local = definition != nullptr && (definition->is_rule() || definition->is_history());
    if (!resume_ && !local) record->state = Record::State::Paused;
    if (record->state == Record::State::Paused && !record->withdrawn) paused_.push_back(name);
    if (*record != before) ++record->revision;
    return encode_record(*record);
}

std::string Restorer::advice() const {
    if (paused_.empty()) return {};
    std::string text =
        "These connectors are paused, and go on queueing. When this node runs and the old cluster "
        "has stopped, resume those that should run:\n";
    for (const std::string& name : paused_)
        text += fmt::format("    quoratectl connector resume {}\n", name);
    return text;
}

}  // namespace quorate::broker::connector
