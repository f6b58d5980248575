#include "cluster/topics/route_records.h"

#include "cluster/topics/state_key.h"
#include "proto/mqtt/topic.h"
#include "storage/state_store.h"

namespace quorate::cluster {

namespace {

constexpr uint8_t kVersion = 1;

StateKey route_key(std::string_view filter, const Destination& destination) {
    std::string encoded;
    RecordWriter writer(encoded);
    destination.write(writer);
    StateKey key(Family::Route);
    key.sized_text(filter).last_text(encoded);
    return key;
}

}  // namespace

void put_route(storage::StateBatch& batch, std::string_view filter, const RouteEntry& entry) {
    batch.put_with(route_key(filter, entry.destination).view(), [&](RecordWriter& out) {
        out.u8(kVersion);
        out.text(filter);
        entry.write(out);
    });
}

void remove_route(storage::StateBatch& batch, std::string_view filter,
                  const Destination& destination) {
    batch.remove(route_key(filter, destination).view());
}

Status load_route(std::string_view key, std::string_view value, RouteTable& table) {
    RecordReader in(value);
    const uint8_t version = in.u8();
    const std::string_view filter = in.text();
    const RouteEntry entry = RouteEntry::read(in);
    if (!in.finished() || version != kVersion || !mqtt::valid_topic_filter(filter) ||
        entry.serial.value() == 0) {
        return corrupt_record("route", key);
    }
    if (!table.change({filter, entry.destination, entry.best_qos, false, entry.serial,
                       entry.selector, entry.parts})) {
        return corrupt_record("route", key);
    }
    return {};
}

Status load_routes(const storage::StateStore& store, RouteTable& table) {
    Status result;
    const Status scanned = store.scan(StateKey(Family::Route).view(), family_end(Family::Route),
                                      [&](std::string_view key, std::string_view value) {
                                          result = load_route(key, value, table);
                                          return result.ok();
                                      });
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
