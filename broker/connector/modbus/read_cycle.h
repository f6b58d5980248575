// Reads every point once, in as few requests as the protocol allows. A request covers only
// addresses of points, because reading another register can fail or have side effects. After an
// exception it is halved until the points at fault are alone.
//
// Pure.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

#include "broker/connector/modbus/request.h"

namespace quorate::broker::connector::modbus {

struct Reading {
    std::size_t point = 0;
    Result<PointValue> value;  // an error means bad quality
};

class ReadCycle {
  public:
    // `points` outlives it.
    explicit ReadCycle(std::span<const Point> points);

    [[nodiscard]] bool done() const { return blocks_.empty(); }
    // Requires: !done().
    [[nodiscard]] const Request& request() const { return blocks_.back().request; }
    // Requires: it answers request().
    [[nodiscard]] std::vector<Reading> on_reply(const Reply& reply);

  private:
    struct Block {
        Request request;
        std::vector<std::size_t> points;
    };

    // Puts their requests before all others. Requires: sorted by table and address.
    void prepend(std::span<const std::size_t> indexes);

    std::span<const Point> points_;
    std::vector<Block> blocks_;  // the next one is last
};

}  // namespace quorate::broker::connector::modbus
