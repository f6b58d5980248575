// While it lives, other partitions use all of the node's memory for `sql`.
#pragma once

#include <chrono>
#include <deque>

#include "broker/connector/sql/budget.h"
#include "broker/connector/sql/sql_limits.h"

namespace quorate::broker::connector {

class FullNodeHeap {
  public:
    FullNodeHeap() {
        while (budgets_.size() < sqlite::kNodeHeapBytesMax / sqlite::kHeapBytesMax) {
            sqlite::Budget& budget = budgets_.emplace_back(sqlite::Budget::NodeLimit::Ignored);
            budget.start(std::chrono::hours(1));
            (void)budget.take_heap(sqlite::kHeapBytesMax);
        }
    }
    ~FullNodeHeap() {
        for (sqlite::Budget& budget : budgets_)
            budget.return_heap(budget.heap_bytes());
    }

  private:
    std::deque<sqlite::Budget> budgets_;
};

}  // namespace quorate::broker::connector
