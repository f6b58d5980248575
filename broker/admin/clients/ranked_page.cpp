#include "broker/admin/clients/ranked_page.h"

#include <iterator>

namespace quorate::broker {

void RankedPage::add(ClientPosition position) {
    if (end_ && selection_.order()(*end_, position)) return;
    if (!selection_.follows_cursor(position)) return;
    const std::size_t size = position.key.size() + position.client_id.size();
    if (!positions_.insert(std::move(position)).second) return;
    bytes_ += size;
    while (positions_.size() > selection_.limit() ||
           (bytes_ > kBytesMax && positions_.size() > 1)) {
        drop_last();
        end_ = *positions_.rbegin();
    }
}

void RankedPage::end_at(const ClientPosition& last) {
    if (end_ && selection_.order()(*end_, last)) return;
    end_ = last;
    while (!positions_.empty() && selection_.order()(last, *positions_.rbegin()))
        drop_last();
}

void RankedPage::drop_last() {
    const auto last = std::prev(positions_.end());
    bytes_ -= last->key.size() + last->client_id.size();
    positions_.erase(last);
}

}  // namespace quorate::broker
