// The first clients behind a search's cursor, of any number that are offered in any order. Pages
// of several nodes merge into one.
//
// Pure. Thread: one at a time. Bounded: the search's limit, and kBytesMax unless one position alone
// is longer.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <utility>

#include "broker/admin/clients/client_selection.h"

namespace quorate::broker {

class RankedPage {
  public:
    static constexpr std::size_t kBytesMax = 256U << 10U;
    using Positions = std::set<ClientPosition, ClientOrder>;

    explicit RankedPage(ClientSelection wanted)
        : selection_(std::move(wanted)), positions_(selection_.order()) {}

    void add(ClientPosition position);
    // A source has left out what follows `last`, so the page cannot go beyond it.
    void end_at(const ClientPosition& last);

    [[nodiscard]] const ClientSelection& selection() const { return selection_; }
    [[nodiscard]] const Positions& positions() const { return positions_; }
    // Where the next page begins; none: nothing was left out.
    [[nodiscard]] const std::optional<ClientPosition>& end() const { return end_; }

  private:
    void drop_last();

    ClientSelection selection_;
    Positions positions_;
    std::size_t bytes_ = 0;
    std::optional<ClientPosition> end_;
};

}  // namespace quorate::broker
