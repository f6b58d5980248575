// Durable sessions read the retained messages of many shards, while those change and leaders move.
#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "tests/sim/whole/clients/reader.h"
#include "tests/sim/whole/clients/writer.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole::joined_pages_test {

using mqtt::QoS;

constexpr uint32_t kTopics = 30;

class Play {
  public:
    explicit Play(uint64_t seed) : nodes_(plan_of(seed)), random_(seed) {}

    // Returns what went wrong.
    std::string run() {
        writer_.connect();
        for (uint32_t topic = 0; topic < kTopics; ++topic)
            write(topic);
        if (!settle()) return "the first values are not written";
        for (int step = 0; step < 8; ++step) {
            add_reader();
            // The steps of a subscription take some milliseconds, and each may meet the fault.
            for (uint64_t left = random_.below(12); left > 0; --left) {
                write(static_cast<uint32_t>(random_.below(kTopics)));
                nodes_.pass(random_.below(3'000));
            }
            if (!disturb()) return "a leader does not move";
            if (!settle()) return "the clients do not finish";
        }
        nodes_.pass(20 * kSecond_us);
        for (const Reader& reader : readers_) {
            if (const std::string what = fault(reader); !what.empty())
                return what + ", for " + describe(reader.options());
        }
        return {};
    }
    [[nodiscard]] uint64_t joined_pages() { return nodes_.stage().counts[Count::JoinedPages]; }

  private:
    static Plan plan_of(uint64_t seed) {
        Plan plan = Bystander::plan_of(seed);
        plan.shards = 12;
        plan.workers = 1 + seed % 2;
        return plan;
    }

    void write(uint32_t topic) {
        Publication message;
        message.topic = "t/" + std::to_string(topic);
        message.retain = true;
        writer_.publish(std::move(message));
    }

    void add_reader() {
        const EndpointOptions options{"reader" + std::to_string(readers_.size()),
                                      static_cast<uint32_t>(random_.below(3)),
                                      true,
                                      true,
                                      100,
                                      0};
        Reader& reader = readers_.emplace_back(nodes_.stage(), nodes_.lines(), options, journal_);
        reader.subscribe({"t/#"}, QoS::AtLeastOnce);
        reader.connect();
    }

    [[nodiscard]] bool disturb() {
        const auto node = static_cast<uint32_t>(random_.below(3));
        if (random_.chance(1, 3)) {
            nodes_.links().break_link(node, (node + 1) % 3);
            return true;
        }
        const auto shards = nodes_.shards();
        return nodes_.hand_to(shards[random_.below(shards.size())], node);
    }

    [[nodiscard]] bool settle() {
        return nodes_.pass_until(
            [this] { return writer_.idle() && std::ranges::all_of(readers_, &Reader::settled); });
    }

    [[nodiscard]] std::string fault(const Reader& reader) const {
        std::map<std::string, std::size_t> value;  // by topic
        std::map<std::string, uint32_t> replayed;
        for (const Receipt& each : reader.receipts()) {
            const std::string& topic = journal_[each.message].topic;
            if (std::exchange(value[topic], each.message) > each.message)
                return "M5: an older value follows: " + describe(journal_, each.message);
            if (each.retained && ++replayed[topic] > 1)
                return "replayed twice: " + describe(journal_, each.message);
        }
        for (std::size_t message = 0; message < journal_.size(); ++message) {
            const auto last = value.find(journal_[message].topic);
            if (journal_[message].acknowledged && (last == value.end() || last->second < message))
                return "M5: never got: " + describe(journal_, message);
        }
        return {};
    }

    Bystander nodes_;
    Random random_;
    Journal journal_;
    Writer writer_{nodes_.stage(), nodes_.lines(), {"writer", 0, true, false, 100, 0}, journal_};
    std::deque<Reader> readers_;
};

TEST_CASE("joined pages bring each retained value once, and never after a newer one", "[R-4][G4]") {
    for (uint64_t seed = 1; seed <= test::rounds(8); ++seed) {
        INFO("seed " << seed);
        Play play(seed);
        CHECK_THAT(play.run(), Catch::Matchers::Equals(""));
        CHECK(play.joined_pages() >= 8);
    }
}

}  // namespace quorate::sim::whole::joined_pages_test
