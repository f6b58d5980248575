#include "broker/server/connector_admin.h"

#include <algorithm>
#include <array>

#include "broker/connector/kinds/kinds.h"
#include "broker/connector/runtime/placement.h"
#include "broker/frontend/internal_client.h"
#include "broker/inspect/own_facts.h"

namespace quorate::broker {
namespace {

using ConnectorState = connector::Record::State;

void add_definition(const connector::Definition& definition, ConnectorEntry& out) {
    out.kind = definition.kind;
    out.target = readable(definition.driver->target());
    out.affinity = definition.driver->affinity();
    for (const std::string& node : definition.settings.nodes)
        out.allowed_nodes.push_back(readable(node));
}

ConnectorEntry connector_entry(const std::string& name, const connector::StoredConnector& stored) {
    const connector::Record& record = stored.record;
    ConnectorEntry out;
    out.name = name;
    out.version = {record.revision, record.state == ConnectorState::Removing};
    out.partitions = record.partitions;
    out.paused = record.state == ConnectorState::Paused;
    out.withdrawn = record.withdrawn;
    out.source = record.source;
    out.text = readable(record.text);
    out.error = readable(stored.error);
    if (stored.definition) add_definition(*stored.definition, out);
    return out;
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
        const auto records = cluster_.connectors();
        const auto found = records->find(name);
        if (found == records->end()) return std::nullopt;
        return connector_entry(name, connector::Store::parse(cluster::MetaTexts{*found}).at(name));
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

    std::string queue_of(const std::string& name, uint32_t partition) const override {
        return connector::client_id_of(name, partition);
    }

    std::vector<std::string> placement(const ConnectorEntry& entry) const override {
        const connector::Manager::Members members = manager_.members();
        const std::string affinity = members.by_affinity ? entry.affinity : "";
        const connector::Placed placed{entry.name, entry.partitions, affinity, entry.allowed_nodes,
                                       members.evenly};
        std::vector<std::string> out;
        for (const std::string_view node : connector::preferred_nodes(placed, members.serving)) {
            if (!node.empty() && std::ranges::count(out, node) == 0) out.emplace_back(node);
        }
        return out;
    }

    Result<std::vector<ConnectorEntry>> parse(std::string_view text,
                                              std::string_view file) const override {
        const auto definitions = connector::read_definitions({text, file}, connector::all_kinds());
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

    Result<ConnectorsPut> put(std::string_view text, std::string_view file, bool dry_run) override {
        // By PutResult::Change.
        constexpr std::array kChanges{"created", "updated", "unchanged"};
        const Result<connector::PutResult> result = manager_.store().put({text, file}, dry_run);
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

    Result<uint64_t> set_paused(const std::string& name, bool paused) override {
        return manager_.store().set_paused(name, paused);
    }
    Result<uint64_t> begin_removal(const std::string& name) override {
        return manager_.store().begin_removal(name);
    }

  private:
    // A record that this version cannot decode reads as the default one, as in Store::parse().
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

}  // namespace quorate::broker
