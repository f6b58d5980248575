#include "broker/connector/runtime/store.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "broker/config/units.h"
#include "broker/connector/definition/redaction.h"
#include "broker/connector/kinds/kinds.h"
#include "cluster/meta/revisions.h"
#include "proto/base/environment.h"

namespace quorate::broker::connector {
namespace {

constexpr std::size_t kRetiredBytesMax = std::size_t{32} << 10U;
constexpr auto kConnectors = cluster::RecordKind::Connector;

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

// `before` is what the record defines.
Status check_kind(const Result<Definition>& before, const Definition& wanted) {
    const std::string& name = wanted.settings.name;
    if (before.ok() && before->kind != wanted.kind)
        return invalid(name, fmt::format("it is of kind {}; remove it first", before->kind));
    // Every build reads histories, and a queue cannot become a log.
    if (!before.ok() && wanted.is_history())
        return invalid(name, "this node cannot read its definition; remove it first");
    return {};
}

Status redefine(std::optional<Record>& record, const Definition& wanted,
                const std::string& source) {
    const std::string& name = wanted.settings.name;
    if (record) {
        record->pruned_at_ms = 0;
        record->discards = record->sealed = false;
    }
    if (record && !wanted.names_partitions && !wanted.is_history() &&
        record->partitions != wanted.settings.partitions) {
        const Result<Definition> kept = with_partitions(wanted, record->partitions, all_kinds());
        return kept.ok() ? redefine(record, *kept, source) : kept.error();
    }
    // A restore has written the ID into the definition, and the user's file does not know of that.
    if (record && wanted.is_bridge() && wanted.client_id.empty() && record->text != wanted.text) {
        const Result<Definition> before = definition_of(*record);
        if (before.ok() && names_default_client_id(*before)) {
            const Result<Definition> kept = with_client_id(wanted, before->client_id, all_kinds());
            return kept.ok() ? redefine(record, *kept, source) : kept.error();
        }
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
    } else {
        const Result<Definition> before = definition_of(*record);
        if (Status same = check_kind(before, wanted); !same.ok()) return same;
        if (record->partitions != wanted.settings.partitions) {
            return invalid(name,
                           "partitions cannot change, because that would reorder messages; add a "
                           "connector with another name, and remove this one when it is empty");
        }
        if (before.ok()) {
            record->retired_filters =
                retire(before->driver->remote_filters(), record->retired_filters,
                       wanted.driver->remote_filters());
        }
    }
    record->text = wanted.text;
    record->source = source;
    record->withdrawn = false;
    return {};
}

bool has_rule(const StoredConnectors& all) {
    return std::ranges::any_of(all, [](const auto& each) {
        return each.second.definition && each.second.definition->is_rule();
    });
}

// A paused connector counts, since `resume` checks nothing. A withdrawn one runs again only after
// a `put`. `source` is a node whose file is about to replace or withdraw all that it has defined.
LoopGraph graph_of(const StoredConnectors& all, const std::vector<Definition>& changed,
                   const std::string& source) {
    const bool has_rules = has_rule(all) || std::ranges::any_of(changed, &Definition::is_rule);
    std::vector<Flow> before;
    for (const auto& [name, stored] : all) {
        const Record& record = stored.record;
        if (!has_rules || !stored.definition || record.withdrawn ||
            record.state == Record::State::Removing)
            continue;
        const auto replaces = [&stored = stored](const Definition& each) {
            return each.settings.name == stored.definition->settings.name;
        };
        if (source.empty() || record.source != source || std::ranges::any_of(changed, replaces))
            before.push_back(stored.definition->flow());
    }
    std::vector<Flow> after;
    after.reserve(changed.size());
    for (const Definition& each : changed)
        after.push_back(has_rules ? each.flow() : Flow{each.settings.name});
    return {std::move(before), std::move(after)};
}

Status check_total_size(const StoredConnectors& stored, const std::vector<Definition>& changed) {
    std::size_t bytes = 0;
    for (const auto& [name, each] : stored)
        bytes += each.record.text.size();
    for (const Definition& each : changed) {
        bytes += each.text.size();
        if (const auto old = stored.find(each.settings.name); old != stored.end())
            bytes -= old->second.record.text.size();
    }
    if (bytes <= kAllDefinitionsBytesMax) return {};
    return Error{ErrorCode::LimitExceeded,
                 fmt::format("the definitions of all connectors would exceed the limit of {} MiB",
                             kAllDefinitionsBytesMax >> 20U)};
}

Status refuse_loops(const LoopGraph& graph, const std::vector<Definition>& changed) {
    const std::optional<LoopGraph::Fault> fault = graph.fault();
    if (!fault) return {};
    return invalid(changed[fault->changed].settings.name, fault->cause);
}

// `limits` are those of all connectors.
void warn_of_budget(const std::map<std::string, cluster::QueueLimits>& limits, uint64_t budget,
                    std::vector<std::string>& warnings) {
    uint64_t queues = 0;
    uint64_t histories = 0;
    for (const auto& [name, each] : limits)
        (each.history_age_s > 0 ? histories : queues) += each.bytes_max;
    if (queues > budget) {
        warnings.push_back(fmt::format(
            "queue.bytes of all connectors is {}, above this node's disk budget for queues ({} "
            "MiB); queues count as full when that budget is used up",
            size_text(ByteSize{queues}), budget >> 20U));
    }
    if (histories > 0 && histories + queues > budget) {
        warnings.push_back(fmt::format(
            "history.bytes and queue.bytes of all connectors are {}, above this node's disk budget "
            "for queues ({} MiB); histories lose their oldest messages when that budget is used up",
            size_text(ByteSize{histories + queues}), budget >> 20U));
    }
}

uint64_t wall_ms() {
    return static_cast<uint64_t>(SystemClock().wall().count());
}

bool may_publish(const Definition& definition) {
    const Driver& driver = *definition.driver;
    return !definition.is_history() &&
           (!definition.flow().outputs.empty() || !driver.output_filters().empty() ||
            !driver.remote_filters().empty());
}

cluster::ChangeMode mode_of(bool dry_run) {
    return dry_run ? cluster::ChangeMode::DryRun : cluster::ChangeMode::Wait;
}

Result<std::optional<Record>> stored_record(const cluster::BrokerRecords& records,
                                            const std::string& name) {
    const std::string_view bytes = records.text_of(kConnectors, name);
    std::optional<Record> record = decode_record(bytes);
    if (!record && !bytes.empty())
        return invalid(name, "its record is of a later version, or damaged");
    return record;
}

uint64_t revision_after(const cluster::BrokerRecords& records,
                        const std::optional<Record>& before) {
    return records.revisions->next(cluster::DefinitionId::Connector, before ? before->revision : 0);
}

// Adds what `edit` makes of the record to the list, and describes that in `entry`.
Status plan_edit(cluster::ChangeList& list, const std::string& name,
                 const std::function<Status(std::optional<Record>&)>& edit,
                 PutResult::Entry& entry) {
    using enum PutResult::Change;
    const auto read = stored_record(list.read(), name);
    if (!read.ok()) return read.error();
    const std::optional<Record>& before = *read;
    std::optional<Record> after = before;
    if (Status edited = edit(after); !edited.ok()) return edited;
    entry = {name, Unchanged, before ? before->revision : 0};
    if (after == before) return {};
    const bool releases =
        before && after && before->held_until_ms != 0 && after->held_until_ms == 0;
    if (after && !releases) after->revision = revision_after(list.read(), before);
    entry = {name, before ? Updated : Created, after ? after->revision : 0};
    list.put(kConnectors, name, after ? encode_record(*after) : "");
    return {};
}

}  // namespace

std::map<std::string, std::string> looping_rules(const StoredConnectors& all) {
    return graph_of(all, {}, {}).looping_rules();
}

StoredConnector Store::parse(std::string_view name, const std::string& bytes) const {
    StoredConnector stored;
    std::optional<Record> record = decode_record(bytes);
    if (!record) {
        stored.error = "its record is of a later version, or damaged";
        return stored;
    }
    stored.record = std::move(*record);
    stored.record.held_until_ms = 0;
    const auto same = last_read_.find(name);
    if (same != last_read_.end() && same->second.definition &&
        same->second.record.text == stored.record.text) {
        stored.definition = same->second.definition;
    } else if (Result<Definition> read = definition_of(stored.record); read.ok()) {
        stored.definition = std::make_shared<const Definition>(std::move(read).value());
    } else {
        stored.error = read.error().message;
    }
    return stored;
}

StoredConnectors Store::read(const cluster::MetaTexts& records) const {
    const std::lock_guard lock(mutex_);
    StoredConnectors out;
    for (const auto& [name, bytes] : records)
        out[name] = parse(name, bytes);
    return last_read_ = std::move(out);
}

std::optional<StoredConnector> Store::find(const std::string& name) const {
    const auto records = cluster_.connectors();
    const auto found = records->find(name);
    if (found == records->end()) return std::nullopt;
    const std::lock_guard lock(mutex_);
    return last_read_[name] = parse(name, found->second);
}

Result<PutResult::Entry> Store::update(const std::string& name, const Edit& edit, bool dry_run,
                                       const Conditions& conditions) {
    PutResult::Entry entry;
    const auto plan = [&](cluster::ChangeList& list) {
        if (conditions.contains(name)) list.require(kConnectors, name, conditions.at(name));
        return plan_edit(list, name, edit, entry);
    };
    const auto made = cluster_.change(plan, mode_of(dry_run));
    if (!made.ok()) return made.error();
    return entry;
}

Result<std::vector<Definition>> read_storable(const DefinitionSource& source) {
    if (source.bytes.find(kRedacted) != std::string_view::npos)
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("{}: it has {} in place of a key; export it with the role admin",
                                 source.file, kRedacted)};
    return read_definitions(source, all_kinds());
}

Result<PutResult> Store::put(const DefinitionSource& source, bool dry_run,
                             const Conditions& conditions) {
    const auto definitions = read_storable(source);
    if (!definitions.ok()) return definitions.error();
    // The connectors are stored one by one, so a conflict must show before the first is.
    const auto require = [&conditions](cluster::ChangeList& list) {
        for (const auto& [name, revision] : conditions)
            list.require(kConnectors, name, revision);
        return Status();
    };
    if (const auto held = cluster_.change(require, mode_of(dry_run)); !held.ok())
        return held.error();
    return put_all(*definitions, {}, dry_run, conditions);
}

Status Store::check_loops(const std::vector<Definition>& definitions) const {
    return refuse_loops(graph_of(read(), definitions, {}), definitions);
}

Status Store::check_levels(const std::vector<Definition>& definitions, bool waits) const {
    for (const Definition& wanted : definitions) {
        const NewerKey& newest = wanted.newest_key;
        if (newest.level == 0) continue;
        const auto summary = cluster_.summary();
        if (!summary.ok()) return summary.error();
        if (summary->feature_level >= newest.level) continue;
        return Error{waits ? ErrorCode::Unavailable : ErrorCode::LimitExceeded,
                     fmt::format("connector {}: {} needs feature level {}; upgrade every node "
                                 "of the cluster first",
                                 wanted.settings.name, newest.text, newest.level)};
    }
    return {};
}

Result<PutResult> Store::put_all(const std::vector<Definition>& definitions,
                                 const std::string& source, bool dry_run,
                                 const Conditions& conditions) {
    // A command is refused, but the definitions of a file wait for the upgrade.
    if (const Status known = check_levels(definitions, !source.empty()); !known.ok())
        return known.error();
    const StoredConnectors stored = read();
    if (const Status fits = check_total_size(stored, definitions); !fits.ok()) return fits.error();
    const LoopGraph graph = graph_of(stored, definitions, source);
    if (const Status free = refuse_loops(graph, definitions); !free.ok()) return free.error();
    const std::vector<std::size_t> order = graph.safe_order();
    const std::vector<bool> producers = StartBarrier::producers(definitions);
    PutResult result;
    result.entries.resize(definitions.size());
    const auto edit_of = [&](std::size_t index) -> Edit {
        return [&, index](std::optional<Record>& record) {
            const std::optional<Record> before = record;
            Status status = redefine(record, definitions[index], source);
            if (producers[index] && record && record != before)
                record->held_until_ms = wall_ms() + Record::kHoldMaxMs;
            return status;
        };
    };
    const auto all = [&](cluster::ChangeList& list) {
        for (const std::size_t index : order) {
            Status fits = plan_edit(list, definitions[index].settings.name, edit_of(index),
                                    result.entries[index]);
            if (!fits.ok()) return fits;
        }
        return Status();
    };
    if (const auto tried = cluster_.change(all, mode_of(true)); !tried.ok()) return tried.error();
    for (const std::size_t index : dry_run ? std::vector<std::size_t>() : order) {
        auto entry = update(definitions[index].settings.name, edit_of(index), false, conditions);
        if (!entry.ok()) return entry.error();
        result.entries[index] = std::move(entry).value();
    }
    result.warnings = warnings_of(definitions, stored);
    if (const Status released = dry_run ? Status() : release(result); !released.ok())
        return released.error();
    return result;
}

Result<std::vector<PlannedConnector>> Store::plan(const SwitchOrder& order) const {
    const std::vector<Definition>& definitions = order.definitions;
    const cluster::BrokerRecords records = cluster_.records();
    const StoredConnectors stored = read(*records.connectors);
    Status valid = check_levels(definitions, false);
    if (valid.ok()) valid = check_total_size(stored, definitions);
    if (valid.ok()) valid = refuse_loops(graph_of(stored, definitions, {}), definitions);
    if (!valid.ok()) return valid.error();
    const std::vector<bool> producers = StartBarrier::producers(definitions);
    std::vector<PlannedConnector> out;
    for (std::size_t at = 0; at < definitions.size() + order.pruned.size(); ++at) {
        const Definition* const wanted = at < definitions.size() ? &definitions[at] : nullptr;
        const std::string& name =
            wanted != nullptr ? wanted->settings.name : order.pruned[at - definitions.size()];
        const auto found = stored_record(records, name);
        if (!found.ok()) return found.error();
        const std::optional<Record>& before = *found;
        if (std::ranges::count(out, name, &PlannedConnector::name) > 0)
            return invalid(name, "the request names it twice");
        const bool outlives_rights =
            order.changes_rights && before &&
            (!stored.at(name).definition || may_publish(*stored.at(name).definition));
        std::optional<Record> after = before;
        if (wanted != nullptr) {
            if (Status fits = redefine(after, *wanted, {}); !fits.ok()) return fits.error();
            if (after != before &&
                (producers[at] || (order.changes_rights && may_publish(*wanted))))
                after->held_until_ms = wall_ms() + Record::kHoldMaxMs;
        } else if (!before || before->state == Record::State::Removing) {
            continue;
        } else if (!before->source.empty()) {
            return invalid(name,
                           "the configuration file of node " + before->source + " defines it");
        } else {
            after->pruned_at_ms = wall_ms();
            after->discards = order.discards;
            after->sealed = false;
            after->withdrawn = before->withdrawn || outlives_rights;
        }
        const bool outdated = before && after != before;
        if (after != before) after->revision = revision_after(records, before);
        const bool runs = before && before->state == Record::State::Active && !before->withdrawn;
        out.push_back({name, before, *after, outdated && runs && outlives_rights});
    }
    return out;
}

Status Store::hold(const std::vector<std::string>& names, PutResult& held) {
    std::vector<StartBarrier::Consumer> running;
    for (const std::string& name : names) {
        uint32_t partitions = 0;
        const auto entry = update(name, [&](std::optional<Record>& record) -> Status {
            if (!record) return not_found(name);
            record->held_until_ms = wall_ms() + Record::kHoldMaxMs;
            partitions = record->partitions;
            return {};
        });
        if (!entry.ok()) return entry.error();
        held.entries.push_back(*entry);
        running.push_back({name, entry->revision, partitions, StartBarrier::Awaits::Halt});
    }
    const std::vector<StartBarrier::Consumer> late = barrier_.await(std::move(running));
    if (late.empty()) return {};
    return Error{ErrorCode::Unavailable, fmt::format("connector {} has not stopped within {} s",
                                                     late[0].name, StartBarrier::kWaitMax.count())};
}

// A queue that is empty at one moment says nothing of the next. So the look that counts comes when
// the shards match no message for the connector any more, and no driver can add a dead letter.
Result<bool> Store::empties_for_good(const std::string& name, const StoredConnector& pruned) {
    const uint32_t partitions = pruned.record.partitions;
    const auto is_empty = [&] {
        return barrier_.await({{name, 0, partitions, StartBarrier::Awaits::EmptyQueues}}).empty();
    };
    // One that is stuck keeps its subscriptions.
    if (!is_empty()) return false;
    if (!cluster_.has(cluster::Feature::KeptMessages)) return true;
    bool still_pruned = false;
    const auto sealed = update(name, [&](std::optional<Record>& record) {
        still_pruned = record && record->pruned_at_ms == pruned.record.pruned_at_ms;
        if (still_pruned) record->sealed = true;
        return Status();
    });
    if (!sealed.ok()) return sealed.error();
    if (!still_pruned) return false;
    const std::vector<StartBarrier::Consumer> late =
        barrier_.await({{name, sealed->revision, partitions}});
    if (!late.empty() || !is_empty()) return false;
    if (pruned.definition && pruned.definition->driver->remote_filters().empty() &&
        pruned.definition->driver->output_filters().empty())
        return true;
    PutResult held;
    return hold({name}, held).ok() && is_empty();
}

Status Store::finish_prune(const std::string& name) {
    const StoredConnector stored = find(name).value_or(StoredConnector());
    const Record& pruned = stored.record;
    if (pruned.pruned_at_ms == 0 || pruned.state == Record::State::Removing) return {};
    const Result<bool> may_go = pruned.discards ? true : empties_for_good(name, stored);
    if (!may_go.ok()) return may_go.error();
    const bool goes = *may_go;
    if (barrier_.stopped()) return Error{ErrorCode::Unavailable, "the node is shutting down"};
    const auto entry = update(name, [&](std::optional<Record>& record) {
        if (!record || record->pruned_at_ms != pruned.pruned_at_ms) return Status();
        record->pruned_at_ms = 0;
        record->discards = record->sealed = false;
        if (goes) {
            record->state = Record::State::Removing;
        } else {
            record->held_until_ms = 0;
        }
        return Status();
    });
    if (!entry.ok()) return entry.error();
    if (goes || entry->change == PutResult::Change::Unchanged) return {};
    return Error{ErrorCode::LimitExceeded,
                 fmt::format("connector {0} holds messages, so it is not removed; `quoratectl "
                             "connector remove {0}` discards them",
                             name)};
}

Status Store::release(PutResult& result, bool awaits) {
    std::vector<StartBarrier::Consumer> consumers;
    std::vector<PutResult::Entry> held;  // also by an earlier `put` that was interrupted
    const auto records = cluster_.connectors();
    for (const PutResult::Entry& entry : result.entries) {
        const auto found = records->find(entry.name);
        const auto record = found != records->end() ? decode_record(found->second) : std::nullopt;
        if (!record) continue;
        consumers.push_back({entry.name, entry.revision, record->partitions});
        if (record->held_until_ms != 0) held.push_back(entry);
    }
    if (held.empty() && !awaits) return {};
    for (const StartBarrier::Consumer& late : barrier_.await(std::move(consumers))) {
        result.warnings.push_back(
            fmt::format("connector {} has not subscribed within {} s, so it may miss the first "
                        "messages of the others in its file",
                        late.name, StartBarrier::kWaitMax.count()));
    }
    if (barrier_.stopped()) return Error{ErrorCode::Unavailable, "the node is shutting down"};
    for (const PutResult::Entry& entry : held) {
        const auto released = update(entry.name, [&entry](std::optional<Record>& record) {
            if (record && record->revision == entry.revision) record->held_until_ms = 0;
            return Status();
        });
        if (!released.ok()) return released.error();
    }
    return {};
}

std::vector<std::string> Store::warnings_of(const std::vector<Definition>& definitions,
                                            const StoredConnectors& stored) const {
    std::vector<std::string> warnings;
    std::map<std::string, cluster::QueueLimits> limits;
    for (const auto& [name, each] : stored) {
        if (each.definition) limits[name] = each.definition->settings.queue;
    }
    const auto summary = cluster_.summary();
    for (const Definition& each : definitions) {
        warnings.insert(warnings.end(), each.warnings.begin(), each.warnings.end());
        limits[each.settings.name] = each.settings.queue;
        for (const std::string& node : each.settings.nodes) {
            if (!summary.ok() ||
                std::ranges::count(summary->nodes, node, &cluster::NodeSummary::name) > 0)
                continue;
            warnings.push_back(
                fmt::format("connector {}: the cluster has no node {}", each.settings.name, node));
        }
    }
    const uint64_t budget = cluster_.counts().queue_disk_limit;
    if (budget != 0 && !definitions.empty()) warn_of_budget(limits, budget, warnings);
    return warnings;
}

Status Store::note_crash(const std::string& name, const std::string& node, uint64_t at_ms,
                         bool quarantine) {
    const auto entry = update(name, [&](std::optional<Record>& record) -> Status {
        if (!record || record->state != Record::State::Active || record->crashed_at_ms == at_ms)
            return {};
        if (!quarantine && record->pinned(at_ms)) return {};  // another partition's node was first
        if (quarantine) record->state = Record::State::Paused;
        record->crashed_at_ms = at_ms;
        record->crashed_node = node;
        record->quarantined = quarantine;
        return {};
    });
    return entry.ok() ? Status() : entry.error();
}

Result<uint64_t> Store::set_paused(const std::string& name, bool paused, bool dry_run,
                                   const Conditions& conditions) {
    const Edit edit = [&](std::optional<Record>& record) -> Status {
        if (!record || record->state == Record::State::Removing) return not_found(name);
        if (record->withdrawn && !paused)
            return invalid(name,
                           "the configuration file that defined it has dropped it; define "
                           "it again, or remove it");
        if (const std::optional<StoredConnector> stored = find(name);
            paused && stored && stored->definition && stored->definition->is_history())
            return invalid(name, "a history cannot be paused; change its `from`, or remove it");
        record->state = paused ? Record::State::Paused : Record::State::Active;
        if (!paused) {
            record->crashed_node.clear();
            record->quarantined = false;
        }
        return {};
    };
    const auto entry = update(name, edit, dry_run, conditions);
    if (!entry.ok()) return entry.error();
    return entry->revision;
}

Result<uint64_t> Store::begin_removal(const std::string& name, bool dry_run,
                                      const Conditions& conditions) {
    const Edit edit = [&](std::optional<Record>& record) -> Status {
        if (!record) return not_found(name);
        record->state = Record::State::Removing;
        return {};
    };
    const auto entry = update(name, edit, dry_run, conditions);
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
    Result<PutResult> result = put_all(definitions, node, false, {});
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
