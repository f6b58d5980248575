// A host stops whatever is under way. QUORATE_LINK_STOPS sets the number of rounds.
#include <atomic>
#include <cstdlib>
#include <string>
#include <thread>

#include "proto/base/environment.h"
#include "tests/unit/catch.h"
#include "tests/unit/link/node.h"

namespace {

using namespace quorate;
using namespace quorate::link;

// Offers items and asks questions until it is destroyed.
class Chatter {
  public:
    Chatter(TestNode& from, const TestNode& to)
        : thread_([this, &from, node = to.id(), address = to.address()] {
              const std::string item(2000, 'x');
              while (!over_) {
                  (void)from.host().gather({node, TrafficClass::Publishes}, as_bytes(item));
                  from.host().flush();
                  const Status sent = from.host().ask({address, QuestionKind(1)}, "q",
                                                      [this](const auto&) { ++answered; });
                  if (sent.ok()) ++asked;
                  std::this_thread::yield();
              }
          }) {}
    ~Chatter() {
        over_ = true;
        thread_.join();
    }
    Chatter(const Chatter&) = delete;
    Chatter& operator=(const Chatter&) = delete;
    Chatter(Chatter&&) = delete;
    Chatter& operator=(Chatter&&) = delete;

    std::atomic<uint64_t> asked{0};
    std::atomic<uint64_t> answered{0};

  private:
    std::atomic<bool> over_{false};
    std::thread thread_;
};

}  // namespace

TEST_CASE("hosts stop amid dials, writes and questions, and every question is answered", "[link]") {
    const char* given = std::getenv("QUORATE_LINK_STOPS");
    const uint64_t rounds = given != nullptr ? std::strtoull(given, nullptr, 10) : 40;
    Random random(rounds);
    for (uint64_t round = 0; round < rounds; ++round) {
        const auto few = [](LinkOptions& options) { options.questions_max = 4; };
        TestNode one(1, 1, few);
        TestNode two(2, 1, few);
        one.knows({&two});
        two.knows({&one});
        const Chatter forth(one, two);
        const Chatter back(two, one);
        const uint64_t answers = random.below(12);
        REQUIRE(eventually([&] { return forth.answered >= answers; }));
        if (random.below(2) == 0) {
            std::thread other([&] { two.host().stop(); });
            one.host().stop();
            other.join();
        } else {
            one.host().stop();
            two.host().stop();
        }
        REQUIRE(eventually(
            [&] { return forth.asked == forth.answered && back.asked == back.answered; }));
    }
}
