// Creates the imported sessions of one shard by acting as their clients: it attaches them, fills
// their queues, subscribes and detaches.
//
// Thread: a single one. Errors: they are kept in the shard's status().
#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "cluster/backup/import_data.h"
#include "cluster/backup/offline_shard.h"

namespace quorate::cluster {

class SessionImporter {
  public:
    // `advance` is called with the number of sessions or queue entries that were just added.
    SessionImporter(OfflineShard& shard, const ImportData& data,
                    std::function<void(uint64_t)> advance);

    void run(std::span<const ImportedSession* const> sessions);

  private:
    struct Attached {
        const ImportedSession* source = nullptr;
        SessionId id;
        Epoch epoch;
        MessageNumber next;            // the number that the next queue entry gets
        MessageNumber last_sent;       // the last entry that the client was sent; 0: none
        std::size_t queued = 0;        // how many entries of `source` have been enqueued
        uint32_t subscription_id = 0;  // the ID that the temporary subscription has at present
    };

    void attach(const ImportedSession& source);
    void fill_queues();
    void subscribe_for_loading(const Attached& session);
    void prepare_entry(Attached& session);
    void complete_entry(Attached& session);
    void detach(const Attached& session);
    // Encodes the message. The result is valid until the next call.
    [[nodiscard]] std::string_view flatten(const mqtt::MessageView& message);

    OfflineShard& shard_;
    const ImportData& data_;
    std::function<void(uint64_t)> advance_;
    std::vector<Attached> attached_;
    std::string flat_;
};

}  // namespace quorate::cluster
