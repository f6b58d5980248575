// Owns the sessions of a shard, and finds them by id, by Client Identifier and in order of id.
// No insertion moves more than a few thousand slots, however many sessions there are.
//
// Thread: the shard's worker. Owner: SessionTable. Errors: none.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "cluster/sessions/session.h"
#include "proto/base/ids.h"
#include "proto/base/sorted_blocks.h"
#include "proto/mqtt/tables/stepped_table.h"

namespace quorate::cluster {

class SessionIndex {
    struct IdOf {
        SessionId operator()(const std::unique_ptr<Session>& session) const { return session->id; }
    };

  public:
    using Ordered = SortedBlocks<std::unique_ptr<Session>, IdOf>;

    SessionIndex() = default;
    SessionIndex(const SessionIndex&) = delete;
    SessionIndex& operator=(const SessionIndex&) = delete;

    [[nodiscard]] Session* find(SessionId id) const;
    [[nodiscard]] Session* find(std::string_view client_id) const;
    [[nodiscard]] const Ordered& all() const { return ordered_; }

    // Requires: no other session has its id or its client id.
    void add(std::unique_ptr<Session> session);
    // Destroys the session. Requires: it was added.
    void erase(const Session& session);

  private:
    struct Slot {
        static constexpr uint32_t kEighthsMax = 7;  // The table grows when it is 7/8 full.
        Session* session = nullptr;
        uint32_t hash = 0;
        [[nodiscard]] bool free() const { return session == nullptr; }
    };
    using Table = mqtt::SteppedTable<Slot>;

    [[nodiscard]] static uint32_t hash_of(SessionId id);
    [[nodiscard]] uint32_t hash_of(std::string_view client_id) const;

    Ordered ordered_;
    Table by_id_;
    Table by_client_;
};

}  // namespace quorate::cluster
