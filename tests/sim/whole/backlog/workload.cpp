#include "tests/sim/whole/backlog/workload.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cluster/exchange/large_message.h"
#include "proto/base/hash.h"

namespace quorate::sim::whole {
namespace {

using mqtt::QoS;

constexpr const char* kBystanderTopic = "bystanders";
constexpr uint32_t kSmallPacketMax = 10'000;
constexpr std::size_t kLargeBytes = 70'000;  // more than a loop reads in a turn

QoS draw_granted(Random& random, uint32_t qos0_one_in) {
    if (random.chance(1, qos0_one_in)) return QoS::AtMostOnce;
    return one_of(random, {QoS::AtLeastOnce, QoS::ExactlyOnce});
}

}  // namespace

EndpointOptions draw_reader(Random& random, const Plan& plan, std::string id) {
    EndpointOptions options;
    options.id = std::move(id);
    options.node = static_cast<uint32_t>(random.below(plan.founders()));
    options.v5 = random.chance(3, 4);
    options.durable = random.chance(1, 2);
    const auto asked = one_of<uint16_t>(random, {1, 2, 5, 10, 10, 20, 100, 1024});
    options.window = std::min<uint16_t>(options.v5 ? asked : UINT16_MAX, plan.limits.max_inflight);
    return options;
}

Workload::Workload(Stage& stage, Lines& lines)
    : stage_(stage),
      lines_(lines),
      random_(stage.random("workload")),
      one_node_(random_.chance(1, 3)),
      piles_up_(stage.plan.sync_spread_us > 10'000 && random_.chance(1, 3)),
      feeds_(piles_up_ ? 1 : one_of(random_, {1U, 1U, 2U})) {
    add_writer();
    if (!piles_up_ && random_.chance(1, 2)) add_writer();
    add_bystanders();
    for (uint32_t feed = 0; feed < feeds_; ++feed) {
        add_group(feed);
        // One window for two groups.
        if (feed > 0 && random_.chance(1, 2)) join(1, accounts_.back());
        if (piles_up_ || random_.chance(2, 3)) add_plain(feed);
    }
    for (std::size_t i = 0; i < readers_.size(); ++i) {
        readers_[i].subscribe(roles_[i].filters, roles_[i].qos);
        readers_[i].connect();
    }
    for (Writer& writer : writers_)
        writer.connect();
}

void Workload::add_bystanders() {
    EndpointOptions options = draw_reader(random_, stage_.plan, "watcher");
    options.durable = true;
    readers_.emplace_back(stage_, lines_, options, journal_);
    roles_.push_back({Move::Stays, QoS::ExactlyOnce, {}});
    join(0, accounts_.emplace_back(stage_, journal_, "", kBystanderTopic));
    options.id = fmt::format("bystander-{}", random_.below(100));  // in any shard
    writers_.emplace_back(stage_, lines_, options, journal_);
}

void Workload::add_group(uint32_t feed) {
    Account& account = accounts_.emplace_back(
        stage_, journal_, fmt::format("g{}", random_.below(100)), fmt::format("jobs/{}/+", feed));
    const Members kind = one_of(random_, {Members::InMemory, Members::InMemory, Members::InMemory,
                                          Members::Durable, Members::Both, Members::Both});
    const uint64_t members = (kind == Members::Both ? 2 : 1) + random_.below(3);
    for (uint64_t i = 0; i < members; ++i) {
        EndpointOptions options = next_reader();
        options.durable = kind == Members::Durable || (kind == Members::Both && i % 2 == 1);
        add_reader(options, draw_granted(random_, 40));
        join(readers_.size() - 1, account);
    }
}

void Workload::add_plain(uint32_t feed) {
    Account& account = accounts_.emplace_back(
        stage_, journal_, "", fmt::format("jobs/{}/{}", feed, one_of(random_, {'#', '0'})));
    // One window for a group and a plain subscription.
    if (feed > 0 && roles_[1].filters.size() == 1) return join(1, account);
    EndpointOptions options = next_reader();
    if (options.v5 && random_.chance(1, 3)) options.packet_max = kSmallPacketMax;
    add_reader(options, draw_granted(random_, 8));
    join(readers_.size() - 1, account);
}

EndpointOptions Workload::next_reader() {
    EndpointOptions options =
        draw_reader(random_, stage_.plan, fmt::format("reader-{}", readers_.size()));
    if (one_node_) options.node = 0;
    return options;
}

void Workload::add_reader(const EndpointOptions& options, QoS qos) {
    using enum Pace;
    readers_.emplace_back(stage_, lines_, options, journal_)
        .set_pace(one_of(random_, {Fast, Slow, Slow, Slow, Hung, SkipsOne}));
    const Move move = one_of(random_, {Move::GoesAway, Move::Unsubscribes,
                                       options.durable ? Move::GoesAway : Move::Leaves});
    roles_.push_back({random_.chance(options.durable ? 2 : 1, 4) ? move : Move::Stays, qos, {}});
}

void Workload::join(std::size_t reader, Account& account) {
    account.add(readers_[reader]);
    roles_[reader].filters.push_back(account.subscription());
}

void Workload::add_writer() {
    EndpointOptions options =
        draw_reader(random_, stage_.plan, fmt::format("writer-{}", writers_.size()));
    options.window = piles_up_ ? 1024 : one_of<uint16_t>(random_, {8, 32, 1024});
    options.durable = options.durable || piles_up_;
    writers_.emplace_back(stage_, lines_, options, journal_);
    Style& style = styles_.emplace_back();
    style.qos = one_of<std::optional<QoS>>(
        random_, {QoS::AtLeastOnce, QoS::AtLeastOnce, QoS::ExactlyOnce, std::nullopt});
    style.retains = random_.chance(1, 3);
    style.expires = random_.chance(1, 3);
    if (random_.chance(1, 4))
        style.large_bytes = stage_.plan.large ? cluster::kUnfragmentedPacketMax : kLargeBytes;
    if (piles_up_) style = {QoS::AtLeastOnce, true, false, 0};
}

std::string Workload::any_topic() {
    const uint64_t feed = random_.below(feeds_);
    return fmt::format("jobs/{}/{}", feed, piles_up_ ? 0 : random_.below(2));
}

void Workload::write_burst() {
    const std::size_t count = one_of(random_, {40U, 100U, 200U}) / styles_.size();
    for (std::size_t writer = 0; writer < styles_.size(); ++writer) {
        const Style& style = styles_[writer];
        const std::size_t large = random_.below(count);
        for (std::size_t i = 0; i < count; ++i) {
            Publication message;
            message.topic = any_topic();
            message.qos = style.qos.value_or(static_cast<QoS>(random_.below(3)));
            message.retain = style.retains && random_.chance(1, 2);
            // A message has one reason at most to be dropped, so its counter is known.
            if (i == large) {
                message.padding = style.large_bytes;
            } else if (style.expires) {
                message.expiry_s = one_of(random_, {0U, 2U, 3600U});
            }
            writers_[writer].publish(std::move(message));
        }
    }
}

void Workload::write_one_to_each_group() {
    for (uint32_t feed = 0; feed < feeds_; ++feed) {
        Publication message;
        message.topic = fmt::format("jobs/{}/1", feed);
        message.qos = QoS::AtLeastOnce;
        writers_.front().publish(std::move(message));
    }
}

void Workload::move_readers() {
    for (std::size_t i = 0; i < readers_.size(); ++i) {
        Reader& reader = readers_[i];
        Move& move = roles_[i].move;
        if (move == Move::Stays || random_.chance(1, 2)) continue;
        if (move == Move::Unsubscribes) {
            reader.unsubscribe();
            move = Move::Stays;
        } else if (!reader.away()) {
            reader.disconnect(random_.chance(1, 2));
        } else if (move == Move::GoesAway && random_.chance(1, 2)) {
            reader.connect();
        }
    }
}

void Workload::connect_devices() {
    first_will_ = journal_.size();
    for (uint32_t i = 0; i <= stage_.plan.shards; ++i) {
        const std::size_t index = journal_.size();
        Publication& will = journal_.emplace_back();
        will.topic = i == 0 ? any_topic() : kBystanderTopic;
        will.will = true;
        will.publisher = fmt::format("device-{}", index);
        will.sent = stage_.now();
        Guest& device = devices_.emplace_back(stage_, lines_, will.publisher);
        device.allow_mqtt3();
        device.connect(static_cast<uint32_t>(random_.below(stage_.plan.nodes)), 0,
                       Guest::Will{will.topic, payload_of(journal_, index), 0});
    }
}

void Workload::lose_devices() {
    for (std::size_t i = 0; i < devices_.size(); ++i) {
        if (devices_[i].connections() == 0) continue;
        journal_[first_will_ + i].acknowledged = true;
        ++stage_.counts[Count::BacklogWills];
    }
    devices_.clear();
}

std::size_t Workload::publish_as_bystander() {
    Publication message;
    message.topic = kBystanderTopic;
    message.qos = QoS::ExactlyOnce;  // needs room in an outbox
    writers_.back().publish(std::move(message));
    return journal_.size() - 1;
}

void Workload::hurry_slow_readers() {
    for (Reader& reader : readers_) {
        if (reader.pace() == Pace::Slow) reader.set_pace(Pace::Fast);
    }
}

void Workload::release_readers() {
    for (std::size_t i = 0; i < readers_.size(); ++i) {
        readers_[i].set_pace(Pace::Fast);
        if (roles_[i].move == Move::GoesAway) readers_[i].connect();
    }
}

bool Workload::readers_settled() const {
    return std::ranges::all_of(readers_, &Reader::settled);
}

std::size_t Workload::unfinished_publishes() const {
    std::size_t sum = 0;
    for (const Writer& writer : writers_)
        sum += writer.unfinished();
    return sum;
}

uint64_t Workload::progress() const {
    uint64_t sum = journal_.size() - unfinished_publishes();
    for (const Reader& reader : readers_)
        sum += reader.receipts().size();
    return sum;
}

ShardId Workload::shard_of_first_group() const {
    const std::string filter = accounts_[1].subscription();
    return shard_of(filter.substr(filter.find('/') + 1), stage_.plan.shards);
}

uint32_t Workload::node_of_any_reader() {
    return readers_[1 + random_.below(readers_.size() - 1)].node();
}

}  // namespace quorate::sim::whole
