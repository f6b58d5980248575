#include "broker/connector/runtime/store.h"

#include <algorithm>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "broker/config/units.h"
#include "broker/connector/kinds/kinds.h"
#include "proto/base/hash.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kRetiredBytesMax = std::size_t{32} << 10U;
constexpr int kUpdateAttempts = 20;
constexpr std::chrono::milliseconds kUpdatePause{50};

Error invalid(const std::string& name, std::string_view cause) {
    return {ErrorCode::InvalidArgument, fmt::format("connector {}: {}", name, cause)};
}

Error not_found(const std::string& name) {
    return {ErrorCode::NotFound, fmt::format("connector {} does not exist", name)};
}

Result<Definition> definition_of(const Record& record) {
    auto read = read_definitions({record.text, "stored definition"}, all_kinds());
    if (!read.ok()) return read.error();
    if (read->size() != 1) return Error{ErrorCode::Corrupt, "the stored definition is damaged"};
    return std::move(read->front());
}

// The newest first, so that the oldest are forgotten.
std::vector<std::string> retire(std::vector<std::string> before,
                                const std::vector<std::string>& retired,
                                const std::vector<std::string>& kept) {
    before.insert(before.end(), retired.begin(), retired.end());
    std::vector<std::string> out;
    std::size_t bytes = 0;
    for (std::string& filter : before) {
        if (std::ranges::count(kept, filter) + std::ranges::count(out, filter) > 0) continue;
        bytes += filter.size() + sizeof(uint32_t);
        if (bytes > kRetiredBytesMax) break;
        out.push_back(std::move(filter));
    }
    return out;
}

Status redefine(std::optional<Record>& record, const Definition& wanted,
                const std::string& source) {
    const std::string& name = wanted.settings.name;
    if (record && !wanted.names_partitions && record->partitions != wanted.settings.partitions) {
        const Result<Definition> kept = with_partitions(wanted, record->partitions, all_kinds());
        return kept.ok() ? redefine(record, *kept, source) : kept.error();
    }
    if (!record) {
        record.emplace().partitions = wanted.settings.partitions;
    } else if (record->state == Record::State::Removing) {
        return Error{ErrorCode::Unavailable, fmt::format("connector {} is being removed", name)};
    } else if (source.empty() && !record->source.empty() && !record->withdrawn) {
        return invalid(name, fmt::format("the configuration file of node {} defines it; change it "
                                         "there and reload",
                                         record->source));
    } else if (record->text == wanted.text && !record->withdrawn &&
               record->source.empty() == source.empty()) {
        return {};
    } else if (record->partitions != wanted.settings.partitions) {
        return invalid(name,
                       "partitions cannot change, because that would reorder messages; add a "
                       "connector with another name, and remove this one when it is empty");
    } else if (const Result<Definition> before = definition_of(*record); before.ok()) {
        if (before->kind != wanted.kind)
            return invalid(name, fmt::format("it is of kind {}; remove it first", before->kind));
        record->retired_filters = retire(before->driver->remote_filters(), record->retired_filters,
                                         wanted.driver->remote_filters());
    }
    record->text = wanted.text;
    record->source = source;
    record->withdrawn = false;
    return {};
}

struct NeededFeature {
    cluster::Feature feature;
    std::string key;  // that needs it, for a message
};

// None: every node that knows connectors can read the definition.
std::optional<NeededFeature> newest_feature_of(const Definition& definition) {
    using cluster::Feature;
    if (definition.settings.partitions > kPartitionsMaxBelowLevel12) {
        return NeededFeature{Feature::RouteSelectors,
                             fmt::format("partitions above {}", kPartitionsMaxBelowLevel12)};
    }
    if (!definition.level11_key.empty())
        return NeededFeature{Feature::DeadLetters, definition.level11_key};
    if (definition.driver->plan().decodes_sparkplug)
        return NeededFeature{Feature::BirthCertificates, "decode"};
    return std::nullopt;
}

Error refusal(const std::string& name, cluster::MetaCode code) {
    if (code == cluster::MetaCode::TooOld) {
        return {ErrorCode::Unavailable,
                "connectors need feature level 7; upgrade every node of the cluster first"};
    }
    if (code == cluster::MetaCode::LimitExceeded)
        return {ErrorCode::LimitExceeded,
                fmt::format("a cluster has at most {} connectors", kConnectorsMax)};
    return {ErrorCode::Unavailable,
            fmt::format("connector {} was changed at the same time; try again", name)};
}

}  // namespace

StoredConnectors Store::parse(const cluster::MetaTexts& records) {
    StoredConnectors out;
    for (const auto& [name, bytes] : records) {
        StoredConnector& stored = out[name];
        std::optional<Record> record = decode_record(bytes);
        if (!record) {
            stored.error = "its record is of a later version, or damaged";
            continue;
        }
        stored.record = std::move(*record);
        if (Result<Definition> read = definition_of(stored.record); read.ok()) {
            stored.definition = std::move(read).value();
        } else {
            stored.error = read.error().message;
        }
    }
    return out;
}

Result<PutResult::Entry> Store::update(const std::string& name, const Edit& edit, bool dry_run) {
    using Change = PutResult::Change;
    cluster::MetaCode code = cluster::MetaCode::Stale;
    for (int attempt = 0; attempt < kUpdateAttempts && code == cluster::MetaCode::Stale;
         ++attempt) {
        if (attempt > 0) std::this_thread::sleep_for(kUpdatePause);
        const auto records = cluster_.connectors();
        const auto found = records->find(name);
        const bool exists = found != records->end();
        const std::optional<Record> before = exists ? decode_record(found->second) : std::nullopt;
        if (exists && !before) return invalid(name, "its record is of a later version, or damaged");
        std::optional<Record> after = before;
        if (Status edited = edit(after); !edited.ok()) return edited.error();
        if (after == before)
            return PutResult::Entry{name, Change::Unchanged, before ? before->revision : 0};
        if (before && after) ++after->revision;
        const PutResult::Entry entry{name, exists ? Change::Updated : Change::Created,
                                     after ? after->revision : 0};
        if (dry_run) return entry;
        const auto answer = cluster_.change_connector(
            name, after ? std::optional(encode_record(*after)) : std::nullopt,
            exists ? hash64(found->second) : 0);
        if (!answer.ok()) return answer.error();
        code = *answer;
        if (code == cluster::MetaCode::Applied) return entry;
    }
    return refusal(name, code);
}

Result<PutResult> Store::put(const DefinitionSource& source, bool dry_run) {
    const auto definitions = read_definitions(source, all_kinds());
    if (!definitions.ok()) return definitions.error();
    return put_all(*definitions, {}, dry_run);
}

Result<PutResult> Store::put_all(const std::vector<Definition>& definitions,
                                 const std::string& source, bool dry_run) {
    for (const Definition& wanted : definitions) {
        const auto newest = newest_feature_of(wanted);
        if (!newest) continue;
        const auto summary = cluster_.summary();
        if (!summary.ok()) return summary.error();
        if (allows(summary->feature_level, newest->feature)) continue;
        // A command is refused, but the definitions of a file wait for the upgrade.
        return Error{
            source.empty() ? ErrorCode::LimitExceeded : ErrorCode::Unavailable,
            fmt::format("connector {}: {} needs feature level {}; upgrade every node "
                        "of the cluster first",
                        wanted.settings.name, newest->key, static_cast<uint32_t>(newest->feature))};
    }
    PutResult result;
    for (const bool rehearsal : {true, false}) {
        result.entries.clear();
        for (const Definition& wanted : definitions) {
            const Edit edit = [&](auto& record) { return redefine(record, wanted, source); };
            auto entry = update(wanted.settings.name, edit, rehearsal || dry_run);
            if (!entry.ok()) return entry.error();
            result.entries.push_back(std::move(entry).value());
        }
        const auto created = static_cast<std::size_t>(std::ranges::count(
            result.entries, PutResult::Change::Created, &PutResult::Entry::change));
        if (rehearsal && cluster_.connectors()->size() + created > kConnectorsMax)
            return refusal({}, cluster::MetaCode::LimitExceeded);
    }
    result.warnings = warnings_of(definitions);
    return result;
}

std::vector<std::string> Store::warnings_of(const std::vector<Definition>& definitions) const {
    std::vector<std::string> warnings;
    std::map<std::string, uint64_t> queue_bytes;
    for (const auto& [name, stored] : read()) {
        if (stored.definition) queue_bytes[name] = stored.definition->settings.queue.bytes_max;
    }
    const auto summary = cluster_.summary();
    for (const Definition& each : definitions) {
        warnings.insert(warnings.end(), each.warnings.begin(), each.warnings.end());
        queue_bytes[each.settings.name] = each.settings.queue.bytes_max;
        for (const std::string& node : each.settings.nodes) {
            if (!summary.ok() ||
                std::ranges::count(summary->nodes, node, &cluster::NodeSummary::name) > 0)
                continue;
            warnings.push_back(
                fmt::format("connector {}: the cluster has no node {}", each.settings.name, node));
        }
    }
    uint64_t sum = 0;
    for (const auto& [name, bytes] : queue_bytes)
        sum += bytes;
    const uint64_t budget = cluster_.counts().queue_disk_limit;
    if (budget != 0 && sum > budget && !definitions.empty()) {
        warnings.push_back(fmt::format(
            "queue.bytes of all connectors is {}, above this node's disk budget for queues ({} "
            "MiB); queues count as full when that budget is used up",
            size_text(ByteSize{sum}), budget >> 20U));
    }
    return warnings;
}

Result<uint64_t> Store::set_paused(const std::string& name, bool paused) {
    const auto entry = update(name, [&](std::optional<Record>& record) -> Status {
        if (!record || record->state == Record::State::Removing) return not_found(name);
        if (record->withdrawn && !paused)
            return invalid(name,
                           "the configuration file that defined it has dropped it; define "
                           "it again, or remove it");
        record->state = paused ? Record::State::Paused : Record::State::Active;
        return {};
    });
    if (!entry.ok()) return entry.error();
    return entry->revision;
}

Result<uint64_t> Store::begin_removal(const std::string& name) {
    const auto entry = update(name, [&](std::optional<Record>& record) -> Status {
        if (!record) return not_found(name);
        record->state = Record::State::Removing;
        return {};
    });
    if (!entry.ok()) return entry.error();
    return entry->revision;
}

Status Store::finish_removal(const std::string& name, uint64_t revision) {
    const auto entry = update(name, [&](std::optional<Record>& record) {
        if (record && record->state == Record::State::Removing && record->revision == revision)
            record.reset();
        return Status();
    });
    return entry.ok() ? Status() : entry.error();
}

Result<PutResult> Store::put_from_file(const std::vector<Definition>& definitions,
                                       const std::string& node) {
    Result<PutResult> result = put_all(definitions, node, false);
    if (!result.ok()) return result;
    for (const auto& [name, stored] : read()) {
        const bool defined = std::ranges::count(result->entries, name, &PutResult::Entry::name) > 0;
        if (defined || stored.record.source != node) continue;
        const auto entry = update(name, [&](std::optional<Record>& record) {
            if (record && record->source == node) record->withdrawn = true;
            return Status();
        });
        if (!entry.ok()) return entry.error();
        result->warnings.push_back(
            fmt::format("connector {0} is not in the configuration file, so it is paused; its "
                        "queue stays until `quoratectl connector remove {0}`",
                        name));
    }
    return result;
}

}  // namespace quorate::broker::connector
