#include "cluster/backup/import.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/backup/offline_shard.h"
#include "cluster/backup/session_importer.h"
#include "cluster/control/placement.h"
#include "cluster/group/group_ids.h"
#include "cluster/meta/features.h"
#include "cluster/meta/meta_state.h"
#include "cluster/shard/wildcard_state.h"
#include "proto/base/hash.h"

namespace quorate::cluster {
namespace {

// The retained messages and sessions that hash to one shard.
struct ShardShare {
    std::vector<uint32_t> retained;
    std::vector<const ImportedSession*> sessions;
};

std::vector<ShardShare> divide(const ImportData& data, const ShardLayout& layout) {
    std::vector<ShardShare> shares(layout.shards);
    for (const uint32_t each : data.retained)
        shares[shard_of_topic(data.messages[each].topic, layout).value()].retained.push_back(each);
    for (const ImportedSession& each : data.sessions)
        shares[shard_of(each.client_id, layout.shards).value()].sessions.push_back(&each);
    return shares;
}

Status check_share(const ShardShare& share, const ImportData& data, const ShardOptions& options) {
    uint64_t retained_bytes = 0;
    for (const uint32_t each : share.retained)
        retained_bytes += mqtt::encoded_message_size(data.messages[each]);
    uint64_t outbox_entries = 0;
    uint64_t outbox_bytes = 0;
    for (const ImportedSession* session : share.sessions) {
        outbox_entries += session->received.size();
        for (const ImportedReceipt& each : session->received)
            outbox_bytes += mqtt::encoded_message_size(data.messages[each.message]);
    }
    const auto exceeds = [](uint64_t amount, const char* what, uint64_t limit, const char* option) {
        return Error{ErrorCode::InvalidArgument, "one shard would hold " + std::to_string(amount) +
                                                     " " + what + ", above its limit of " +
                                                     std::to_string(limit) + "; raise " + option};
    };
    if (retained_bytes > options.retained_bytes_max) {
        return exceeds(retained_bytes, "bytes of retained messages", options.retained_bytes_max,
                       "cluster.shards");
    }
    if (outbox_entries > data.limits.outbox_entries_max) {
        return exceeds(outbox_entries, "unreleased QoS 2 messages", data.limits.outbox_entries_max,
                       "mqtt.max_outbox_messages");
    }
    if (outbox_bytes > options.outbox_bytes_max) {
        return exceeds(outbox_bytes, "bytes of unreleased QoS 2 messages", options.outbox_bytes_max,
                       "cluster.shards");
    }
    return {};
}

class Importer {
  public:
    Importer(const RestoreOptions& options, const ImportData& data, const ImportProgress& progress)
        : options_(options), data_(data), progress_(progress), total_(data.retained.size()) {
        for (const ImportedSession& session : data.sessions)
            total_ += 1 + session.queue.size();
    }

    // Requires: the shards are added in the order of their IDs.
    Status add_shard(const ShardShare& share, storage::StateView store);
    // Routes are in force from the start, since the outboxes publish before any client connects.
    Status make_routes(storage::StateView wildcards_store);

  private:
    void advance(uint64_t count) { progress_(done_ += count, total_); }
    // Applies a batch of the shard's wanted route changes. Returns false if it had none.
    Result<bool> make_routes_of(OfflineShard& shard, storage::StateBatch& wildcards_batch);

    const RestoreOptions& options_;
    const ImportData& data_;
    const ImportProgress& progress_;
    uint64_t total_ = 0;
    uint64_t done_ = 0;
    std::vector<std::unique_ptr<OfflineShard>> shards_;
    WildcardState wildcards_{1};
};

Status Importer::add_shard(const ShardShare& share, storage::StateView store) {
    ShardOptions shard_options = with_initial_limits(options_.shard);
    shard_options.tail_cache_bytes = 0;
    const ShardState::Identity identity{ShardId(static_cast<uint32_t>(shards_.size())),
                                        options_.layout};
    OfflineShard& shard = *shards_.emplace_back(
        std::make_unique<OfflineShard>(identity, shard_options, std::move(store)));
    // Without SetLimits, the small stored defaults would apply until a leader proposes its own.
    SetLimits first{data_.limits};
    // The import attaches sessions without a real client, so that must cause no client events.
    first.limits.client_events = first.limits.online_events = false;
    shard.apply(first);
    std::string flat;
    for (const uint32_t each : share.retained) {
        mqtt::MessageView message = data_.messages[each];
        message.retain = true;
        flat.clear();
        mqtt::encode_message(flat, message);
        shard.apply(Retain{flat});
        advance(1);
    }
    SessionImporter(shard, data_, [this](uint64_t count) { advance(count); }).run(share.sessions);
    return shard.flush();
}

Result<bool> Importer::make_routes_of(OfflineShard& shard, storage::StateBatch& wildcards_batch) {
    // Copied, because applying a route may change the state that the views point into.
    struct Owed {
        WantedRoute wanted;
        std::string filter;
        std::string made_filter;
    };
    std::vector<Owed> owed;
    for (const WantedRoute& each : shard.state().wanted_routes(RouteSerial(), 4096))
        owed.push_back({each, std::string(each.route.filter), std::string(each.made_filter)});
    Made made;
    for (Owed& each : owed) {
        Route& route = each.wanted.route;
        route.filter = each.filter;
        made.routes.push_back({each.made_filter, each.wanted.member, route.serial});
        if (each.wanted.at == WantedRoute::At::Shard) {
            shards_[each.wanted.shard.value()]->apply(route);
            continue;
        }
        CommandHeader header;
        header.lane = {kImporter, 0, LaneClass::Leader};
        std::string command;
        encode_command(command, header, route);
        Actions actions;
        if (Status applied = wildcards_.apply(command, wildcards_batch, actions); !applied.ok())
            return applied.error();
    }
    if (!owed.empty()) shard.apply(made);
    if (!shard.status().ok()) return shard.status().error();
    return !owed.empty();
}

Status Importer::make_routes(storage::StateView wildcards_store) {
    storage::StateBatch batch;
    batch.set_prefix(wildcards_store.prefix());
    // Adding a member makes the shard of its shared group want a route too, so repeat until no
    // shard wants one.
    for (bool more = true; more;) {
        more = false;
        for (const auto& shard : shards_) {
            const Result<bool> made = make_routes_of(*shard, batch);
            if (!made.ok()) return made.error();
            more = more || *made;
        }
        wildcards_.end_entry(batch);
        if (Status written = write_imported(wildcards_store, batch); !written.ok()) return written;
    }
    for (const auto& shard : shards_) {
        if (Status flushed = shard->flush(); !flushed.ok()) return flushed;
    }
    return {};
}

}  // namespace

Status form_meta(storage::StateView store, uint64_t cluster_id, const ShardLayout& layout,
                 uint32_t feature_level) {
    MetaState state;
    storage::StateBatch batch;
    batch.set_prefix(store.prefix());
    const std::vector<MetaCommandBody> commands = {
        FormCluster{cluster_id, layout, 1, {{"import", ""}}, founding_groups(1, 1, layout.shards)},
        StartNode{node_of(kImporter), "", feature_level}};
    uint64_t token = 0;
    for (const MetaCommandBody& body : commands) {
        std::string command;
        encode_meta_command(command, ++token, body);
        const auto answer = state.apply(command, batch);
        if (!answer.ok()) return answer.error();
        if (answer->code != MetaCode::Applied) {
            return Error{ErrorCode::InvalidArgument,
                         std::string("cannot create the cluster: ") + to_string(answer->code)};
        }
    }
    return write_imported(store, batch);
}

Status import_data(RestoreOptions options, const ImportData& data, const ImportProgress& progress) {
    // A shard does not check the bound of retained bytes when it loads, and its leader lifts it.
    options.shard.retained_bytes_max = UINT64_MAX;
    const std::vector<ShardShare> shares = divide(data, options.layout);
    for (const ShardShare& share : shares) {
        if (Status fits = check_share(share, data, options.shard); !fits.ok()) return fits;
    }
    return restore_built(options, [&](uint64_t cluster_id, const NewGroupState& new_state) {
        auto meta = new_state(kMetaGroup);
        if (!meta.ok()) return Status(meta.error());
        if (Status built = form_meta(*meta, cluster_id, options.layout, options.feature_level);
            !built.ok()) {
            return built;
        }
        auto wildcards = new_state(kWildcardsGroup);
        if (!wildcards.ok()) return Status(wildcards.error());
        Importer importer(options, data, progress);
        for (uint32_t shard = 0; shard < options.layout.shards; ++shard) {
            auto store = new_state(group_of(ShardId(shard)));
            if (!store.ok()) return Status(store.error());
            if (Status added = importer.add_shard(shares[shard], *store); !added.ok()) return added;
        }
        return importer.make_routes(*wildcards);
    });
}

}  // namespace quorate::cluster
