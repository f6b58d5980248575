// Clients subscribe beside unfinished QoS 2 messages, which are then resent.
#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "cluster/mutants.h"
#include "tests/sim/whole/clients/reader.h"
#include "tests/sim/whole/clients/writer.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole::resend_order_test {

constexpr mqtt::QoS kTwice = mqtt::QoS::ExactlyOnce;
constexpr uint32_t kTopics = 4;

class Play {
  public:
    explicit Play(uint64_t seed) : nodes_(seed), random_(seed) {}

    // Returns what went wrong.
    std::string run() {
        for (const bool durable : {false, true}) {
            const EndpointOptions options{durable ? "durable" : "clean", 0, true, durable, 100, 0};
            writers_.emplace_back(nodes_.stage(), nodes_.lines(), options, journal_).connect();
        }
        add_reader(2, false);
        if (!settle()) return "the clients do not connect";
        // Messages stay unfinished while the node of the first reader is cut off.
        nodes_.links().cut_publishes(0, 2);
        nodes_.links().cut_publishes(1, 2);
        for (int step = 0; step < 6; ++step) {
            write();
            add_reader(static_cast<uint32_t>(random_.below(2)), random_.chance(1, 2));
            nodes_.pass(random_.below(100'000));
        }
        write();
        nodes_.pass(random_.below(20'000));
        if (!disturb()) return "a leader does not move";
        nodes_.links().heal();
        if (!settle()) return "the messages do not finish";
        nodes_.pass(20 * kSecond_us);
        for (const Reader& reader : readers_) {
            if (const std::string what = fault(reader); !what.empty())
                return what + ", for " + describe(reader.options());
        }
        return {};
    }

  private:
    void add_reader(uint32_t node, bool durable) {
        const std::string id = "reader" + std::to_string(readers_.size());
        Reader& reader =
            readers_.emplace_back(nodes_.stage(), nodes_.lines(),
                                  EndpointOptions{id, node, true, durable, 100, 0}, journal_);
        std::vector<std::string> filters;
        filters.reserve(kTopics);
        for (uint32_t topic = 0; topic < kTopics; ++topic)
            filters.push_back("t/" + std::to_string(topic));
        reader.subscribe(std::move(filters), kTwice);
        reader.connect();
    }

    void write() {
        for (Writer& writer : writers_) {
            for (uint32_t topic = 0; topic < kTopics; ++topic) {
                Publication message;
                message.topic = "t/" + std::to_string(topic);
                message.qos = kTwice;
                writer.publish(std::move(message));
            }
        }
    }

    [[nodiscard]] bool disturb() {
        if (random_.chance(1, 3)) {
            nodes_.links().break_link(0, 1);
            nodes_.links().break_link(1, 0);
            return true;
        }
        return std::ranges::all_of(nodes_.shards(), [this](GroupId shard) {
            return nodes_.hand_to(shard, nodes_.leader(shard) == 0 ? 1 : 0);
        });
    }

    [[nodiscard]] bool settle() {
        return nodes_.pass_until([this] {
            return std::ranges::all_of(writers_, &Writer::idle) &&
                   std::ranges::all_of(readers_, &Reader::settled);
        });
    }

    [[nodiscard]] std::string fault(const Reader& reader) const {
        std::map<std::string, std::size_t> next;  // by publisher and topic
        std::vector<bool> received(journal_.size());
        for (const Receipt& each : reader.receipts()) {
            const Publication& sent = journal_[each.message];
            if (std::exchange(next[sent.publisher + sent.topic], each.message + 1) > each.message)
                return "M3: repeated or overtaken: " + describe(journal_, each.message);
            received[each.message] = true;
        }
        for (std::size_t message = 0; message < journal_.size(); ++message) {
            const Publication& sent = journal_[message];
            if (sent.acknowledged && sent.sent > reader.subscribed_at() && !received[message])
                return "M1: lost: " + describe(journal_, message);
        }
        return reader.receipts().empty() && &reader == &readers_.front() ? "nothing arrived" : "";
    }

    Bystander nodes_;
    Random random_;
    Journal journal_;
    std::deque<Writer> writers_;
    std::deque<Reader> readers_;
};

TEST_CASE("resent QoS 2 keeps its order for those who subscribed meanwhile", "[R-5][G5]") {
    for (uint64_t seed = 1; seed <= test::rounds(12); ++seed) {
        INFO("seed " << seed);
        CHECK_THAT(Play(seed).run(), Catch::Matchers::Equals(""));
    }
    if (!kWithMutants) return;
    cluster::rule_mutant = cluster::RuleMutant::NoTombstones;
    int caught = 0;
    for (uint64_t seed = 1; seed <= 12; ++seed)
        caught += Play(seed).run().starts_with("M3") ? 1 : 0;
    cluster::rule_mutant = cluster::RuleMutant::None;
    CHECK(caught >= 6);
}

}  // namespace quorate::sim::whole::resend_order_test
