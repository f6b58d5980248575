#include "cluster/sessions/session_index.h"

#include <utility>

#include "proto/base/hash.h"

namespace quorate::cluster {

// Fibonacci hashing, which spreads consecutive ids evenly.
uint32_t SessionIndex::hash_of(SessionId id) {
    return static_cast<uint32_t>((id.value() * 0x9E3779B97F4A7C15U) >> 32U);
}

// The object's address is a seed that clients do not know, so they cannot choose colliding IDs. It
// differs between replicas, which is harmless because the hash tables are never iterated.
uint32_t SessionIndex::hash_of(std::string_view client_id) const {
    return static_cast<uint32_t>(hash64(client_id, reinterpret_cast<uintptr_t>(this)));
}

Session* SessionIndex::find(SessionId id) const {
    const uint32_t hash = hash_of(id);
    const Slot* found = by_id_.find(
        hash, [&](const Slot& slot) { return slot.hash == hash && slot.session->id == id; });
    return found == nullptr ? nullptr : found->session;
}

Session* SessionIndex::find(std::string_view client_id) const {
    const uint32_t hash = hash_of(client_id);
    const Slot* found = by_client_.find(hash, [&](const Slot& slot) {
        return slot.hash == hash && slot.session->client_id == client_id;
    });
    return found == nullptr ? nullptr : found->session;
}

void SessionIndex::add(std::unique_ptr<Session> session) {
    const auto add_to = [&session](Table& table, uint32_t hash) {
        table.add(hash, {session.get(), hash}, [](const Slot& slot) { return slot.hash; });
    };
    add_to(by_id_, hash_of(session->id));
    add_to(by_client_, hash_of(session->client_id));
    ordered_.insert(std::move(session));
}

void SessionIndex::erase(const Session& session) {
    const auto erase_from = [&session](Table& table, uint32_t hash) {
        const Slot* found =
            table.find(hash, [&session](const Slot& slot) { return slot.session == &session; });
        table.erase(hash, found, [](const Slot& slot) { return slot.hash; });
    };
    erase_from(by_id_, hash_of(session.id));
    erase_from(by_client_, hash_of(session.client_id));
    ordered_.erase(ordered_.find(session.id));
}

}  // namespace quorate::cluster
