#include "broker/server/connector_admin.h"

#include <algorithm>
#include <array>

#include "broker/admin/connector_views.h"
#include "broker/admin/node_asker.h"
#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/placement.h"
#include "broker/frontend/internal_client.h"
#include "broker/inspect/own_facts.h"
#include "broker/inspect/requests.h"
#include "proto/base/hash.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

using ConnectorState = connector::Record::State;

void add_role(ConnectorEntry& out) {
    std::string browsable;
    connector::Role role = connector::Role::Other;
    for (const connector::Kind& kind : connector::all_kinds()) {
        if (kind.key == out.kind) role = kind.role;
        if (kind.role == connector::Role::BrowsableGateway)
            browsable.append(browsable.empty() ? "" : " and ").append(kind.key);
    }
    out.gateway = role != connector::Role::Other;
    if (role != connector::Role::BrowsableGateway)
        out.why_not_browsable = "only " + browsable + " can be browsed";
}

void add_definition(const connector::Definition& definition, ConnectorEntry& out) {
    out.kind = definition.kind;
    out.redacted_text =
        readable(definition.redacted_text.empty() ? definition.text : definition.redacted_text);
    out.target = readable(definition.driver->target());
    out.affinity = definition.driver->affinity();
    for (const std::string& node : definition.settings.nodes)
        out.allowed_nodes.push_back(readable(node));
    out.makes_records = definition.driver->makes_records();
    add_role(out);
    out.dead_letter_topic = definition.settings.dead_letter;
    if (definition.driver->history_readers() == nullptr) return;
    const cluster::QueueLimits& limits = definition.settings.queue;
    out.history = HistoryDefinition{{}, limits.history_age_s, limits.bytes_max};
    for (const connector::Subscription& each : definition.driver->plan().subscriptions)
        out.history->from.push_back(readable(each.filter));
}

// As the connector's session would deliver it.
connector::Message delivered_sample(const mqtt::Message& sample) {
    connector::Message out;
    out.content = sample;
    out.number = 1;
    out.outbound = true;
    if (const auto origin = mqtt::decode_origin(sample.origin)) {
        out.received_us = origin->received_us;
        out.client_id = origin->client_id;
        out.user = origin->user;
    }
    return out;
}

Result<ConnectorTrial> run_trial(const connector::Definition& definition,
                                 const mqtt::Message& sample) {
    // By Trial::Outcome.
    constexpr std::array kOutcomes{"output", "filtered", "dead_letter"};
    Result<connector::Trial> trial =
        definition.driver->try_message(definition.settings, delivered_sample(sample));
    if (!trial.ok()) return trial.error();
    ConnectorTrial out;
    out.outcome = kOutcomes.at(static_cast<std::size_t>(trial->outcome));
    out.error = readable(trial->error);
    for (connector::Trial::Output& each : trial->outputs)
        out.outputs.push_back({readable(std::move(each.topic)), std::move(each.payload)});
    for (const std::string& warning : definition.warnings)
        out.warnings.push_back(readable(warning));
    const auto matches = [&sample](const connector::Subscription& each) {
        return mqtt::filter_matches(each.filter, sample.topic);
    };
    if (std::ranges::none_of(definition.driver->plan().subscriptions, matches)) {
        out.warnings.push_back("connector " + definition.settings.name +
                               ": no filter of `from` matches this topic, so it would not get the "
                               "message");
    }
    return out;
}

ConnectorEntry connector_entry(const std::string& name, const connector::StoredConnector& stored) {
    const connector::Record& record = stored.record;
    ConnectorEntry out;
    out.name = name;
    out.version = {record.revision, record.state == ConnectorState::Removing};
    out.partitions = record.partitions;
    out.paused = record.state == ConnectorState::Paused;
    out.quarantined = record.quarantined;
    out.withdrawn = record.withdrawn;
    out.source = record.source;
    out.text = readable(record.text);
    out.error = readable(stored.error);
    out.redacted_text = "# This node cannot read the definition.\n";
    if (stored.definition) add_definition(*stored.definition, out);
    return out;
}

class StoreSwitch final : public ConnectorSwitch {
  public:
    StoreSwitch(connector::Store& store, connector::SwitchOrder order)
        : store_(store), order_(std::move(order)) {}

    Result<std::vector<Entry>> plan() override {
        auto planned = store_.plan(order_);
        if (!planned.ok()) return planned.error();
        planned_ = std::move(planned).value();
        std::vector<Entry> out;
        for (const auto& [name, before, after, must_halt] : planned_) {
            if (must_halt && halted_ && !stays_held(name, *before))
                return Error{ErrorCode::Unavailable,
                             "connector " + name + " was changed at the same time; try again"};
            out.push_back({name, before ? before->text : "",
                           after.pruned_at_ms == 0 ? after.text : "",
                           before == after ? "" : encode_record(after),
                           before ? hash64(encode_record(*before)) : 0, after.revision, must_halt});
            // An interrupted apply has left this hold, which ends when all nodes have the rights.
            if (after.held_until_ms != 0) out.back().record = encode_record(after);
        }
        return out;
    }

    Status halt() override {
        std::vector<std::string> names;
        for (const connector::PlannedConnector& each : planned_) {
            if (each.must_halt) names.push_back(each.name);
        }
        halted_ = true;
        return store_.hold(names, held_);
    }

    void give_up() override { store_.release(held_).ignore_because("the holds expire"); }

    Status finish(std::vector<std::string>& warnings) override {
        connector::PutResult stored;
        for (const connector::PlannedConnector& each : planned_) {
            if (each.after.pruned_at_ms == 0)
                stored.entries.push_back({.name = each.name, .revision = each.after.revision});
        }
        // The pruned ones go last, so that a connector under a new name misses no message.
        Status status = store_.release(stored, !order_.pruned.empty());
        warnings = std::move(stored.warnings);
        if (!status.ok()) return status;
        for (const std::string& name : order_.pruned) {
            if (Status pruned = store_.finish_prune(name); !pruned.ok()) status = std::move(pruned);
        }
        return status;
    }

  private:
    // For as long as the switch may take.
    [[nodiscard]] bool stays_held(const std::string& name, const connector::Record& record) const {
        const auto held =
            std::ranges::find(held_.entries, name, &connector::PutResult::Entry::name);
        const auto now_ms = static_cast<uint64_t>(SystemClock().wall().count());
        return held != held_.entries.end() && held->revision == record.revision &&
               record.held_until_ms > now_ms + connector::Record::kHoldMaxMs / 2;
    }

    connector::Store& store_;
    const connector::SwitchOrder order_;
    std::vector<connector::PlannedConnector> planned_;
    connector::PutResult held_;
    bool halted_ = false;
};

// `complete`: every node has answered.
bool wait_is_over(const connector::StartBarrier::Consumer& consumer,
                  const v1::ConnectorStatusPart& status, bool complete) {
    using Awaits = connector::StartBarrier::Awaits;
    ConnectorEntry entry;
    entry.name = consumer.name;
    entry.partitions = consumer.partitions;
    if (consumer.awaits == Awaits::EmptyQueues) return holds_nothing(entry, status);
    return why_not_in_force(entry, consumer.revision, status).empty() ||
           (consumer.awaits == Awaits::Halt && complete && !runs_anywhere(entry.name, status));
}

class ManagedConnectors final : public ConnectorTarget {
  public:
    ManagedConnectors(const cluster::Cluster& cluster, connector::Manager& manager)
        : cluster_(cluster), manager_(manager) {}

    std::vector<ConnectorEntry> all() const override {
        std::vector<ConnectorEntry> out;
        for (const auto& [name, stored] : manager_.store().read())
            out.push_back(connector_entry(name, stored));
        return out;
    }

    std::optional<ConnectorEntry> find(const std::string& name) const override {
        const std::optional<connector::StoredConnector> found = manager_.store().find(name);
        if (!found) return std::nullopt;
        return connector_entry(name, *found);
    }

    std::optional<ConnectorVersion> version_of(const std::string& name) const override {
        const std::optional<connector::Record> record = record_of(name);
        if (!record) return std::nullopt;
        return ConnectorVersion{record->revision, record->state == ConnectorState::Removing};
    }

    std::string owner_of(std::string_view client_id) const override {
        if (!client_id.starts_with(kInternalClientPrefix)) return {};
        const std::string_view rest = client_id.substr(kInternalClientPrefix.size());
        std::string name(rest.substr(0, rest.rfind('/')));
        const std::optional<connector::Record> record = record_of(name);
        for (uint32_t partition = 0; record && partition < record->partitions; ++partition) {
            if (connector::client_id_of(name, partition) == client_id) return name;
        }
        return {};
    }

    bool is_reserved(std::string_view client_id) const override {
        return client_id.starts_with(kInternalClientPrefix);
    }

    std::string queue_of(const std::string& name, uint32_t partition) const override {
        return connector::client_id_of(name, partition);
    }

    std::vector<std::string> placement(const ConnectorEntry& entry) const override {
        const connector::Manager::Members members = manager_.members();
        const connector::Placed placed{entry.name, entry.partitions, entry.affinity,
                                       entry.allowed_nodes};
        std::vector<std::string> out;
        for (const std::string_view node : connector::preferred_nodes(placed, members.serving)) {
            if (!node.empty() && std::ranges::count(out, node) == 0) out.emplace_back(node);
        }
        return out;
    }

    Result<std::vector<ConnectorEntry>> parse(std::string_view text, std::string_view file,
                                              GatewayPoints points) const override {
        const auto definitions = connector::read_definitions(
            {.bytes = text, .file = file, .needs_points = points == GatewayPoints::Required},
            connector::all_kinds());
        if (!definitions.ok()) return definitions.error();
        std::vector<ConnectorEntry> out;
        for (const connector::Definition& definition : *definitions) {
            ConnectorEntry& entry = out.emplace_back();
            entry.name = definition.settings.name;
            entry.partitions = definition.settings.partitions;
            entry.text = readable(definition.text);
            add_definition(definition, entry);
        }
        return out;
    }

    Result<ConnectorTrial> try_message(std::string_view text, const std::string& name,
                                       const mqtt::Message& sample) const override {
        const auto all = connector::read_definitions({text, "definition"}, connector::all_kinds());
        if (!all.ok()) return all.error();
        const auto found = std::ranges::find(
            *all, name, [](const connector::Definition& each) { return each.settings.name; });
        if (found == all->end()) return Error{ErrorCode::NotFound, "no such connector"};
        Result<ConnectorTrial> trial = run_trial(*found, sample);
        if (!trial.ok()) return trial;
        if (const Status loops = manager_.store().check_loops(*all); !loops.ok())
            trial->warnings.push_back(readable("a put would be refused: " + loops.error().message));
        return trial;
    }

    Result<ConnectorsPut> put(std::string_view text, std::string_view file,
                              const ConnectorWrite& write) override {
        // By PutResult::Change.
        constexpr std::array kChanges{"created", "updated", "unchanged"};
        const Result<connector::PutResult> result =
            manager_.store().put({text, file}, write.dry_run, write.if_revisions);
        if (!result.ok()) return result.error();
        ConnectorsPut out;
        for (const connector::PutResult::Entry& each : result->entries) {
            out.entries.push_back(
                {each.name, kChanges.at(static_cast<std::size_t>(each.change)), each.revision});
        }
        for (const std::string& warning : result->warnings)
            out.warnings.push_back(readable(warning));
        return out;
    }

    Result<std::unique_ptr<ConnectorSwitch>> prepare(const ConnectorOrder& order) override {
        connector::SwitchOrder read{{}, order.pruned, order.delete_data, order.changes_rights};
        if (!order.text.empty()) {
            auto definitions = connector::read_storable({order.text, "all files"});
            if (!definitions.ok()) return definitions.error();
            read.definitions = std::move(definitions).value();
        }
        return std::unique_ptr<ConnectorSwitch>(
            std::make_unique<StoreSwitch>(manager_.store(), std::move(read)));
    }

    Result<uint64_t> set_paused(const std::string& name, bool paused,
                                const ConnectorWrite& write) override {
        return manager_.store().set_paused(name, paused, write.dry_run, write.if_revisions);
    }
    Result<uint64_t> begin_removal(const std::string& name, const ConnectorWrite& write) override {
        return manager_.store().begin_removal(name, write.dry_run, write.if_revisions);
    }

  private:
    // A record that this version cannot decode reads as the default one, as in Store::read().
    [[nodiscard]] std::optional<connector::Record> record_of(const std::string& name) const {
        const auto records = cluster_.connectors();
        const auto found = records->find(name);
        if (found == records->end()) return std::nullopt;
        return connector::decode_record(found->second).value_or(connector::Record());
    }

    const cluster::Cluster& cluster_;
    connector::Manager& manager_;
};

}  // namespace

std::unique_ptr<ConnectorTarget> make_connector_target(const cluster::Cluster& cluster,
                                                       connector::Manager& manager) {
    return std::make_unique<ManagedConnectors>(cluster, manager);
}

connector::StartBarrier::Probe make_subscription_probe(cluster::Cluster& cluster) {
    return [&cluster](std::vector<connector::StartBarrier::Consumer>& consumers) {
        const NodeAsker nodes({[&] { return cluster.running(); },
                               std::bind_front(&cluster::Cluster::ask_broker, &cluster)},
                              std::chrono::seconds(2));
        v1::ConnectorStatusPart status;
        nodes.ask_all<requests::ReportConnectors>({}).merge_into(status);
        const bool complete = status.missing().empty();
        std::erase_if(consumers,
                      [&](const auto& each) { return wait_is_over(each, status, complete); });
    };
}

}  // namespace quorate::broker
