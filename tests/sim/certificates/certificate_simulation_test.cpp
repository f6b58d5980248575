// Edge nodes that reconnect while the writes of their earlier connections are still under way. A
// write must take effect exactly if no newer connection's certificate is stored.
#include <array>
#include <map>
#include <string>

#include <fmt/format.h>

#include "cluster/mutants.h"
#include "cluster/shard/shard_state.h"
#include "cluster/topics/retained_writer.h"
#include "proto/mqtt/origin.h"
#include "tests/sim/disk_simulation.h"
#include "tests/unit/catch.h"
#include "tests/unit/mutant_case.h"
#include "tests/unit/shard/invariants.h"

namespace quorate::sim {
namespace {

using cluster::RetainedWriter;
using cluster::RuleMutant;

constexpr uint64_t kSecondUs = 1'000'000;
constexpr uint64_t kNoonUs = 1'700'000'000 * kSecondUs;
// The first edge node keeps its client ID among nodes with wrong clocks. The second changes it.
constexpr std::array<std::string_view, 2> kTopics{"$sparkplug/fixed", "$sparkplug/changing"};

struct EdgeNodes {
    uint64_t connections = 3;  // numbered in the order in which they began
    uint64_t written = 0;
    uint64_t ignored = 0;
};

// The payload is the number of the connection.
std::string certificate_of(std::size_t edge, uint64_t connection, uint64_t latest, bool deletes) {
    const uint64_t skew = edge == 0 ? (2 - connection % 3) * 20 * kSecondUs : 0;
    const std::string client_id = edge == 0 ? "edge" : fmt::format("edge-{}", connection % 2);
    // Every fourth connection begins a new session.
    const mqtt::WriterConnection writer{1 + connection / 4, 1 + connection % 4,
                                        kNoonUs + connection * kSecondUs + skew};
    std::string origin;
    mqtt::encode_origin(origin, {kNoonUs + latest * kSecondUs + skew, client_id, "", writer});
    const std::string payload = deletes ? "" : std::to_string(connection);
    mqtt::MessageView message;
    message.topic = kTopics[edge];
    message.payload = payload;
    message.retain = true;
    message.origin = origin;
    std::string flat;
    mqtt::encode_message(flat, message);
    return flat;
}

class CertificateSubject final : public Subject, private cluster::StateMachine {
  public:
    explicit CertificateSubject(EdgeNodes& world) : world_(world) {}

    [[nodiscard]] cluster::StateMachine& machine() override { return *this; }
    [[nodiscard]] std::optional<std::string> next_command(Random& random,
                                                          ClusterTime /*now*/) override {
        if (closed_) return std::nullopt;
        if (random.chance(1, 6)) ++world_.connections;
        const uint64_t connection = world_.connections - random.below(3);
        const std::size_t edge = random.below(kTopics.size());
        const bool deletes = random.chance(1, 10);
        const std::string flat = certificate_of(edge, connection, world_.connections, deletes);
        cluster::CommandHeader header;
        header.lane.lane_class = cluster::LaneClass::Leader;
        header.token = 4 * connection + 2 * edge + (deletes ? 1 : 0);
        std::string command;
        cluster::encode_command(command, header, cluster::Retain{flat});
        return command;
    }
    void close() override { closed_ = true; }
    void judge() override {
        for (std::size_t edge = 0; edge < kTopics.size(); ++edge) {
            if (stored(edge) != newest_[edge]) complaint_ = "the last write is not the stored one";
        }
    }
    [[nodiscard]] std::string complaint() const override { return complaint_; }
    [[nodiscard]] uint64_t digest() const override { return state_->digest(); }

  private:
    [[nodiscard]] uint64_t stored(std::size_t edge) {
        uint64_t connection = 0;
        const auto read = state_->retained_get(
            kTopics[edge], state_->now(), [&connection](const cluster::RetainedView& view) {
                connection = std::stoull(std::string(view.message.payload));
            });
        if (!read.ok()) complaint_ = read.error().message;
        return connection;
    }

    [[nodiscard]] Status load(storage::StateStore& store, LogIndex /*applied*/,
                              ClusterTime /*time*/) override {
        state_ = std::make_unique<cluster::ShardState>(
            cluster::ShardState::Identity{ShardId(0), {1, 0}}, cluster::ShardOptions());
        if (Status loaded = state_->load(store); !loaded.ok()) return loaded;
        newest_ = {stored(0), stored(1)};
        return {};
    }
    [[nodiscard]] Status apply(const cluster::CommandEntry& entry,
                               storage::StateBatch& batch) override {
        cluster::Actions actions;
        cluster::CommandReader commands = entry.commands;
        while (const auto command = commands.next()) {
            if (Status done = state_->apply(entry.time, *command, batch, actions); !done.ok())
                return done;
        }
        state_->end_entry(batch);
        cluster::testing::assert_invariants(*state_);
        for (const cluster::Answer& answer : actions.answers)
            check(answer);
        return {};
    }
    void check(const cluster::Answer& answer) {
        const uint64_t connection = answer.token / 4;
        uint64_t& newest = newest_[answer.token / 2 % 2];
        const auto code = std::get<cluster::RetainResult>(answer.result).code;
        const bool written = code == mqtt::ReasonCode::Success;
        if (written != (connection >= newest)) {
            complaint_ = fmt::format("the write of connection {} was {} after that of {}",
                                     connection, written ? "applied" : "ignored", newest);
        }
        ++(written ? world_.written : world_.ignored);
        if (written) newest = answer.token % 2 == 1 ? 0 : connection;
    }
    void applied(LogIndex /*index*/) override {}
    void on_leader(Term /*term*/) override {}
    void on_follower(Term /*term*/) override {}

    EdgeNodes& world_;
    std::unique_ptr<cluster::ShardState> state_;
    std::array<uint64_t, 2> newest_{};  // the writers of the stored certificates; 0: none
    bool closed_ = false;
    std::string complaint_;
};

DiskSimulationResult simulate_edge_nodes(uint64_t seed, EdgeNodes& world) {
    DiskSimulationOptions options;
    options.seed = seed;
    options.steps = 1500;
    options.subject = [&world](GroupId) { return std::make_unique<CertificateSubject>(world); };
    return simulate_disk(options);
}

TEST_CASE("no delay or crash lets an older connection replace a certificate") {
    uint64_t written = 0;
    uint64_t ignored = 0;
    uint64_t crashes = 0;
    for (uint64_t seed = 1; seed <= 10; ++seed) {
        EdgeNodes world;
        const DiskSimulationResult result = simulate_edge_nodes(seed, world);
        INFO("seed " << seed << ", step " << result.step << ": " << result.violation);
        REQUIRE(result.violation.empty());
        written += world.written;
        ignored += world.ignored;
        crashes += result.crashes;
    }
    CHECK(written > 100);
    CHECK(ignored > 100);
    CHECK(crashes > 20);
}

MUTANT_CASE("edge nodes notice a store that does not compare writers", "[mutants]") {
    cluster::rule_mutant = RuleMutant::OlderWriterRetained;
    EdgeNodes world;
    const DiskSimulationResult result = simulate_edge_nodes(1, world);
    cluster::rule_mutant = RuleMutant::None;
    CHECK(result.violation.find("was applied after") != std::string::npos);
}

TEST_CASE("neither a restored backup nor a wrong clock blocks a certificate for good") {
    constexpr uint64_t kLaterUs = kNoonUs + RetainedWriter::kClockToleranceUs + 1;
    const RetainedWriter stored{1, {9, 1, kNoonUs}, kNoonUs};
    // The same client ID with a session number from before the backup.
    CHECK(RetainedWriter{1, {8, 1, kNoonUs + kSecondUs}, kLaterUs}.older_than(stored));
    CHECK_FALSE(RetainedWriter{1, {8, 1, kLaterUs}, kLaterUs}.older_than(stored));
    // Another client ID, after a node whose clock was ahead.
    const RetainedWriter ahead{1, {9, 1, kLaterUs}, kLaterUs};
    CHECK(RetainedWriter{2, {1, 1, kNoonUs}, kNoonUs + kSecondUs}.older_than(ahead));
    CHECK_FALSE(RetainedWriter{2, {1, 1, kNoonUs}, kNoonUs}.older_than(ahead));
}

TEST_CASE("an origin with a writer and a birth keeps its bytes", "[formats]") {
    using namespace std::string_view_literals;
    constexpr std::string_view kBytes =
        "\2\1\0\0\0\0\0\0\0\1\0\0\0c\1\0\0\0u\1"
        "\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0birth"sv;
    const mqtt::Origin origin{1, "c", "u", mqtt::WriterConnection{2, 3, 4}, "birth"};
    std::string bytes;
    mqtt::encode_origin(bytes, origin);
    CHECK(bytes == kBytes);
    CHECK(mqtt::decode_origin(kBytes) == origin);
    for (std::size_t size = 0; size < kBytes.size() - origin.birth.size(); ++size)
        CHECK_FALSE(mqtt::decode_origin(kBytes.substr(0, size)).has_value());
}

}  // namespace
}  // namespace quorate::sim
