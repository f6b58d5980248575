#include "broker/connector/modbus/read_cycle.h"

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

namespace quorate::broker::connector::modbus {
namespace {

constexpr int kReadRegistersMax = 125;
constexpr int kReadBitsMax = 2000;

bool extend(Request& request, const Point& point) {
    const int start = point.address - request.address;
    const int count = std::max<int>(request.count, start + width_of(point.type));
    if (point.table != request.table || start > request.count ||
        count > (holds_bits(point.table) ? kReadBitsMax : kReadRegistersMax))
        return false;
    request.count = static_cast<uint16_t>(count);
    return true;
}

// Smaller requests would only add load to a busy device, or a gateway's timeout for each.
bool concerns_whole_device(Exception exception) {
    return exception == Exception::Busy || exception == Exception::GatewayPath ||
           exception == Exception::GatewayTarget;
}

}  // namespace

ReadCycle::ReadCycle(std::span<const Point> points) : points_(points) {
    std::vector<std::size_t> sorted(points.size());
    std::iota(sorted.begin(), sorted.end(), std::size_t{0});
    std::sort(sorted.begin(), sorted.end(), [points](std::size_t a, std::size_t b) {
        return std::tie(points[a].table, points[a].address, a) <
               std::tie(points[b].table, points[b].address, b);
    });
    prepend(sorted);
}

void ReadCycle::prepend(std::span<const std::size_t> indexes) {
    std::vector<Block> added;
    for (const std::size_t index : indexes) {
        const Point& point = points_[index];
        if (added.empty() || !extend(added.back().request, point))
            added.push_back({{point.table, point.address, width_of(point.type)}, {}});
        added.back().points.push_back(index);
    }
    for (; !added.empty(); added.pop_back())
        blocks_.push_back(std::move(added.back()));
}

std::vector<Reading> ReadCycle::on_reply(const Reply& reply) {
    const Block block = std::move(blocks_.back());
    blocks_.pop_back();
    const bool refused = reply.kind != Reply::Kind::Ok;
    const std::span<const std::size_t> indexes = block.points;
    if (refused && indexes.size() > 1 && !concerns_whole_device(reply.exception)) {
        prepend(indexes.subspan(indexes.size() / 2));
        prepend(indexes.first(indexes.size() / 2));
        return {};
    }
    ASSERT(refused || reply.words.size() == block.request.count, "a reply has every word");
    std::vector<Reading> readings;
    readings.reserve(indexes.size());
    for (const std::size_t index : indexes) {
        if (refused) {
            readings.push_back({index, Error{ErrorCode::Unavailable, reply.cause}});
            continue;
        }
        const Point& point = points_[index];
        const auto start = static_cast<std::size_t>(point.address - block.request.address);
        const auto words = std::span(reply.words).subspan(start, width_of(point.type));
        readings.push_back({index, decode_value(point, words)});
    }
    return readings;
}

}  // namespace quorate::broker::connector::modbus
