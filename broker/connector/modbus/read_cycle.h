// Reads points of one unit once, in as few requests as the protocol allows. By default a request
// covers only addresses of points, because reading another register can fail or have side effects.
// After an exception it is halved until the points at fault are alone.
//
// Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

struct Reading {
    std::size_t point = 0;
    Result<PointValue> value;  // an error means bad quality
    bool delayed = false;      // an earlier request for it got no answer
};

// The indexes of a unit's points, by table and address.
[[nodiscard]] std::vector<std::size_t> sorted_points(std::span<const Point> points, uint8_t unit);

class ReadCycle {
  public:
    // `points` outlives it. `indexes` are in the order of sorted_points(), and each of `cuts`
    // begins a request.
    ReadCycle(std::span<const Point> points, std::span<const std::size_t> indexes,
              const std::set<std::size_t>& cuts = {}, uint16_t gap_max = 0);

    [[nodiscard]] bool done() const { return blocks_.empty(); }
    // All that follow require !done(), and concern the next request.
    [[nodiscard]] const Request& request() const { return blocks_.back().request; }
    [[nodiscard]] std::span<const std::size_t> points() const { return blocks_.back().points; }
    // The first point of the second half. Nothing, and no change, if all have the same registers.
    [[nodiscard]] std::optional<std::size_t> halve();
    void skip() { blocks_.pop_back(); }
    // Requires: reply.answered().
    [[nodiscard]] std::vector<Reading> on_reply(const Reply& reply);

  private:
    struct Block {
        Request request;
        std::vector<std::size_t> points;
    };

    // Puts their requests before all others. Requires: sorted by table and address.
    void prepend(std::span<const std::size_t> indexes, const std::set<std::size_t>& cuts = {});

    std::span<const Point> points_;
    uint16_t gap_max_;
    std::vector<Block> blocks_;  // the next one is last
};

}  // namespace quorate::broker::connector::modbus
