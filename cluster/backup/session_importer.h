// Creates the imported sessions of one shard by playing their clients: it attaches them, fills
// their queues, subscribes and detaches.
//
// Thread: one. Errors: in the shard's status().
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
    // `advance` is told how many sessions or queue entries were added.
    SessionImporter(OfflineShard& shard, const ImportData& data,
                    std::function<void(uint64_t)> advance);

    void run(std::span<const ImportedSession* const> sessions);

  private:
    struct Attached {
        const ImportedSession* source = nullptr;
        SessionId id;
        Epoch epoch;
        MessageNumber next;            // of the next entry
        MessageNumber last_sent;       // 0: none
        std::size_t queued = 0;        // entries of `source` that are done
        uint32_t subscription_id = 0;  // of the loading subscription
    };

    void attach(const ImportedSession& source);
    void fill_queues();
    void subscribe_for_loading(const Attached& session);
    void prepare_entry(Attached& session);
    void complete_entry(Attached& session);
    void detach(const Attached& session);
    // Valid until the next call.
    [[nodiscard]] std::string_view flatten(const mqtt::MessageView& message);

    OfflineShard& shard_;
    const ImportData& data_;
    std::function<void(uint64_t)> advance_;
    std::vector<Attached> attached_;
    std::string flat_;
};

}  // namespace quorate::cluster
