#include "broker/connector/modbus/read_cycle.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace quorate::broker::connector::modbus {
namespace {

constexpr int kReadBitsMax = 2000;

bool extend(Request& request, const Point& point, int gap_max) {
    const int start = point.address - request.address;
    const int count = std::max<int>(request.count, start + width_of(point));
    if (point.table != request.table || start > request.count + gap_max ||
        count > (holds_bits(point.table) ? kReadBitsMax : kReadRegistersMax))
        return false;
    request.count = static_cast<uint16_t>(count);
    return true;
}

}  // namespace

std::vector<std::size_t> sorted_points(std::span<const Point> points, uint8_t unit) {
    std::vector<std::size_t> sorted;
    for (std::size_t i = 0; i < points.size(); ++i) {
        if (points[i].unit == unit) sorted.push_back(i);
    }
    std::ranges::sort(sorted, {}, [points](std::size_t i) {
        return std::tuple(points[i].table, points[i].address, width_of(points[i]), i);
    });
    return sorted;
}

ReadCycle::ReadCycle(std::span<const Point> points, std::span<const std::size_t> indexes,
                     const std::set<std::size_t>& cuts, uint16_t gap_max)
    : points_(points), gap_max_(gap_max) {
    prepend(indexes, cuts);
}

void ReadCycle::prepend(std::span<const std::size_t> indexes, const std::set<std::size_t>& cuts) {
    std::vector<Block> added;
    for (const std::size_t index : indexes) {
        const Point& point = points_[index];
        if (added.empty() || cuts.contains(index) || !extend(added.back().request, point, gap_max_))
            added.push_back({read_request(point), {}});
        added.back().points.push_back(index);
    }
    for (; !added.empty(); added.pop_back())
        blocks_.push_back(std::move(added.back()));
}

std::optional<std::size_t> ReadCycle::halve() {
    const std::vector<std::size_t> indexes = blocks_.back().points;
    std::vector<std::size_t> starts;  // of runs of points with the same registers, but the first
    for (std::size_t i = 1; i < indexes.size(); ++i) {
        if (read_request(points_[indexes[i]]) != read_request(points_[indexes[i - 1]]))
            starts.push_back(i);
    }
    if (starts.empty()) return std::nullopt;
    const std::size_t middle = starts[(starts.size() - 1) / 2];
    blocks_.pop_back();
    prepend(std::span(indexes).subspan(middle));
    prepend(std::span(indexes).first(middle));
    return indexes[middle];
}

std::vector<Reading> ReadCycle::on_reply(const Reply& reply) {
    const bool refused = reply.kind != Reply::Kind::Ok;
    // Smaller requests would only add load to a busy device.
    if (refused && reply.exception != Exception::Busy && halve()) return {};
    const Block block = std::move(blocks_.back());
    blocks_.pop_back();
    const std::span<const std::size_t> indexes = block.points;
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
        const auto words = std::span(reply.words).subspan(start, width_of(point));
        readings.push_back({index, decode_value(point, words)});
    }
    return readings;
}

}  // namespace quorate::broker::connector::modbus
