#include "broker/connector/runtime/restorer.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/record.h"

namespace quorate::broker::connector {

Restorer::Restorer(bool resume, const DefinitionSource& file, std::string node)
    : resume_(resume), node_(std::move(node)) {
    if (file.bytes.empty()) return;
    // No node starts with a file that cannot be read.
    if (auto read = read_definitions(file, all_kinds()); read.ok())
        of_file_ = std::move(read).value();
}

void Restorer::restore(cluster::MetaTexts& records, uint64_t old_cluster) {
    for (auto& [name, bytes] : records)
        bytes = restored(name, bytes, old_cluster);
    // The start finds these stored already, and leaves their state as it is.
    for (const Definition& each : of_file_) {
        const std::string& name = each.settings.name;
        if (each.is_rule() || each.is_history() || records.contains(name) ||
            records.size() >= kConnectorsMax)
            continue;
        Record record;
        record.source = node_;
        record.partitions = each.settings.partitions;
        record.text = each.text;
        records.emplace(name, restored(name, encode_record(record), old_cluster));
    }
}

std::string Restorer::restored(const std::string& name, const std::string& bytes,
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
    const bool defined = !record->withdrawn || std::ranges::any_of(of_file_, [&](const auto& each) {
        return each.settings.name == name;
    });
    if (record->state == Record::State::Paused && defined) paused_.push_back(name);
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
