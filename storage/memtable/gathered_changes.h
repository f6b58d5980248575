// Changes of the state that wait, by group, until they are many or somebody reads.
//
// Nearly every entry writes the same few keys of its group (applied index, time, a lane, a cursor),
// and nothing of the state is durable before a flush anyway. So they are gathered, and only what is
// left of them goes on, in order of keys. What one batch changes of a group in a row goes on
// together.
//
// Thread: any; who works on different groups seldom waits for each other. Owner: RocksStateStore.
// Errors: the writer's; what it refused stays. Bounded: kPlaces times kBytesMax.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <mutex>
#include <span>
#include <string_view>
#include <utility>

#include "storage/state_store.h"

namespace quorate::storage {

class GatheredChanges {
  public:
    static constexpr std::size_t kPlaces = 128;  // further groups share them
    static constexpr std::size_t kBytesMax = 12U << 10;

    // Makes all of them, in order, or none. Thread: any, several at once.
    using Writer = std::function<Status(std::span<const StateChange>)>;

    explicit GatheredChanges(Writer writer) : writer_(std::move(writer)) {}

    [[nodiscard]] Status add(const StateBatch& batch);
    // Before a read: the writer gets all that was added of keys in [from, to]; an empty `to` means:
    // to the end.
    [[nodiscard]] Status pass_on(std::string_view from, std::string_view to);
    [[nodiscard]] Status pass_on_all() { return pass_on({}, {}); }

  private:
    struct Place {
        std::mutex mutex;
        StateBatch changes;  // guarded by mutex
    };

    [[nodiscard]] Status add(Place& place, std::span<const StateChange> changes);
    // What waits, and `then`. Requires: the place's mutex is held.
    [[nodiscard]] Status pass_on(Place& place, std::span<const StateChange> then);

    const Writer writer_;
    std::array<Place, kPlaces> places_;
};

}  // namespace quorate::storage
