// A shard for the golden files of a feature level.
#pragma once

#include "cluster/shard/shard_state.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"
#include "tests/unit/formats/samples.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::cluster::formats {

// Applies commands, and keeps their bytes.
class RecordedShard {
  public:
    explicit RecordedShard(uint32_t shards = 1) : state({ShardId(0), {shards, 0}}, options()) {
        REQUIRE(state.load(store).ok());
    }

    // A file that needs later rules begins with their SetLimits.
    static ShardOptions options() {
        ShardOptions made;
        made.rules = ShardRules::FlowControl;
        return made;
    }
    void add(const std::string& name, const CommandBody& body) {
        std::string bytes;
        encode_command(bytes, {sample_lane(LaneClass::Control), CommandNumber(++number_), 7, {}},
                       body);
        const auto decoded = decode_command(bytes);
        REQUIRE(decoded.ok());
        lines.push_back({name, {}});
        encode_command(lines.back().bytes, decoded->header, decoded->body);
        CHECK(lines.back().bytes == bytes);
        storage::StateBatch batch;
        actions.clear();
        state.begin_entry(wall_ms);
        REQUIRE(state.apply(now, bytes, batch, actions).ok());
        state.end_entry(batch);
        REQUIRE(store.write(batch).ok());
        CHECK(testing::broken_invariant(state).empty());
    }
    void set_rules(ShardRules rules) { add("SetLimits", SetLimits{{.rules = rules}}); }
    void attach(const std::string& name, std::string_view client,
                const std::optional<GatewayRequest>& gateway) {
        Attach body;
        body.client_id = client;
        body.session_expiry_s = 600;
        body.receive_maximum = 1;
        body.connection = sample_connection();
        body.gateway = gateway;
        add(name, body);
    }

    storage::MemoryStateStore store;
    ShardState state;
    GoldenLines lines;
    Actions actions;
    std::optional<uint64_t> wall_ms;  // of the entries
    ClusterTime now{1000};

  private:
    uint64_t number_ = 0;
};

}  // namespace quorate::cluster::formats
