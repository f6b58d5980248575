// Clients subscribe beside unfinished messages, which are then resent.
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

using cluster::RuleMutant;
using mqtt::QoS;

constexpr uint32_t kTopics = 4;

struct Kind {
    QoS qos = QoS::ExactlyOnce;
    bool retain = false;
    bool durable_writer = true;  // the second of the two
};

class Play {
  public:
    Play(uint64_t seed, const Kind& kind) : kind_(kind), nodes_(seed), random_(seed) {}

    // Returns what went wrong.
    std::string run() {
        // The order of two writers' values is known only if each is committed at once.
        const auto to_first = [this](GroupId shard) { return nodes_.hand_to(shard, 0); };
        if (kind_.retain && !std::ranges::all_of(nodes_.shards(), to_first))
            return "a leader does not move";
        for (const bool second : {false, true}) {
            const EndpointOptions options{second ? "second" : "first",
                                          kind_.retain && second ? 1U : 0U,
                                          true,
                                          second && kind_.durable_writer,
                                          100,
                                          0};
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
        // The first reader then misses what the old owner has sent.
        if (kind_.retain && random_.chance(1, 2)) nodes_.links().break_link(0, 2);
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
        const bool lowered = readers_.size() > 1 && random_.chance(1, 4);
        reader.subscribe(std::move(filters), lowered ? QoS::AtMostOnce : kind_.qos);
        reader.connect();
    }

    void write() {
        for (Writer& writer : writers_) {
            for (uint32_t topic = 0; topic < kTopics; ++topic) {
                Publication message;
                message.topic = "t/" + std::to_string(topic);
                message.qos = kind_.qos;
                message.retain = kind_.retain;
                writer.publish(std::move(message));
            }
            if (kind_.retain) nodes_.pass(60'000);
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
        std::map<std::string, std::size_t> next;   // by publisher and topic
        std::map<std::string, std::size_t> value;  // by topic
        std::vector<bool> received(journal_.size());
        const bool owed = reader.qos() != QoS::AtMostOnce;
        for (const Receipt& each : reader.receipts()) {
            const Publication& sent = journal_[each.message];
            // The newest message may come once more: as a retained one, or at QoS 0.
            const std::size_t after = each.message + (owed && !each.retained ? 1 : 0);
            if (std::exchange(next[sent.publisher + sent.topic], after) > each.message)
                return "M3: repeated or overtaken: " + describe(journal_, each.message);
            // What an outbox owes is delivered even if it is late.
            const bool may_be_late = sent.qos == QoS::ExactlyOnce && kind_.durable_writer &&
                                     sent.publisher == "second" && &reader == &readers_.front();
            if (sent.retain && !may_be_late &&
                std::exchange(value[sent.topic], each.message) > each.message)
                return "M5: an older value follows: " + describe(journal_, each.message);
            received[each.message] = true;
        }
        for (std::size_t message = 0; owed && message < journal_.size(); ++message) {
            const Publication& sent = journal_[message];
            if (!sent.acknowledged && !sent.retain)
                return "refused: " + describe(journal_, message);
            if (sent.acknowledged && sent.sent > reader.subscribed_at() && !received[message])
                return "M1: lost: " + describe(journal_, message);
        }
        return reader.receipts().empty() && &reader == &readers_.front() ? "nothing arrived" : "";
    }

    Kind kind_;
    Bystander nodes_;
    Random random_;
    Journal journal_;
    std::deque<Writer> writers_;
    std::deque<Reader> readers_;
};

void check_all(const Kind& kind) {
    for (uint64_t seed = 1; seed <= test::rounds(8); ++seed) {
        INFO("seed " << seed);
        CHECK_THAT(Play(seed, kind).run(), Catch::Matchers::Equals(""));
    }
}

void check_caught(const Kind& kind, RuleMutant mutant) {
    if (!kWithMutants) return;
    cluster::rule_mutant = mutant;
    bool caught = false;
    for (uint64_t seed = 1; seed <= 12 && !caught; ++seed) {
        const std::string what = Play(seed, kind).run();
        caught = what.starts_with("M3") || what.starts_with("M5");
    }
    cluster::rule_mutant = RuleMutant::None;
    CHECK(caught);
}

TEST_CASE("resent QoS 2 keeps its order for those who subscribed meanwhile", "[R-5][G5]") {
    check_all({});
    check_caught({}, RuleMutant::NoTombstones);
}

TEST_CASE("resent QoS 1 is neither repeated nor out of order", "[R-2][G5]") {
    const Kind kind{.qos = QoS::AtLeastOnce};
    check_all(kind);
    check_caught(kind, RuleMutant::Qos1Unnumbered);
    check_caught(kind, RuleMutant::NoTombstones);
}

TEST_CASE("a resent value does not follow a newer retained one", "[R-2][G4]") {
    const Kind kind{.qos = QoS::AtLeastOnce, .retain = true};
    check_all(kind);
    check_all({.retain = true, .durable_writer = false});
    check_all({.retain = true});
    check_caught(kind, RuleMutant::ReplacedToAll);
    check_caught(kind, RuleMutant::ReplacedUnchecked);
}

}  // namespace quorate::sim::whole::resend_order_test
