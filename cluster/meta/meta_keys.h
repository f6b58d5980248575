// Where the records of `meta` lie. Part of the stored format.
//
// Pure. Thread: any.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "cluster/meta/meta_command.h"
#include "cluster/meta/meta_records.h"
#include "cluster/topics/state_key.h"
#include "proto/base/ids.h"
#include "storage/state_store.h"

namespace quorate::cluster {

// The byte after the family; the cluster's own key ends before it.
inline constexpr uint8_t kNodeKind = 1;
inline constexpr uint8_t kGroupKind = 2;
inline constexpr uint8_t kUserKind = 3;
inline constexpr uint8_t kRulesKind = 4;
inline constexpr uint8_t kConnectorKind = 5;
inline constexpr uint8_t kWriterKind = 6;
inline constexpr uint8_t kStageKind = 7;
inline constexpr uint8_t kSwitchedKind = 8;
inline constexpr uint8_t kRevisionKind = 9;

[[nodiscard]] inline StateKey node_key(NodeId id) {
    StateKey key(Family::Meta);
    key.u8(kNodeKind).u32(id.value());
    return key;
}

[[nodiscard]] inline StateKey group_key(GroupId id) {
    StateKey key(Family::Meta);
    key.u8(kGroupKind).u32(id.value());
    return key;
}

[[nodiscard]] inline StateKey text_key(uint8_t kind, std::string_view name) {
    StateKey key(Family::Meta);
    key.u8(kind).last_text(name);
    return key;
}

// The name under which the writer and the revision of a record lie.
[[nodiscard]] inline std::string table_key(RecordKind table, std::string_view key) {
    return static_cast<char>(table) + std::string(key);
}

inline void write_changes(storage::StateBatch& batch, uint8_t kind,
                          std::span<const TextChange> changes) {
    for (const TextChange& each : changes) {
        if (each.text) {
            batch.put(text_key(kind, each.name).view(), *each.text);
        } else {
            batch.remove(text_key(kind, each.name).view());
        }
    }
}

inline void digest_table(const UserTable& table, RecordWriter& out) {
    table.scan("", [&out](const UserTable::Entry& entry) {
        out.text(entry.first);
        out.text(entry.second);
        return true;
    });
}

template <typename Record>
void put(storage::StateBatch& batch, const StateKey& key, const Record& record) {
    batch.put_with(key.view(), [&record](RecordWriter& out) { write_record(out, record); });
}

}  // namespace quorate::cluster
