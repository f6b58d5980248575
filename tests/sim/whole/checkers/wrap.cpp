#include "tests/sim/whole/checkers/wrap.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "proto/base/hash.h"
#include "tests/sim/whole/clients/guest.h"

namespace quorate::sim::whole {
namespace {

constexpr const char* kReader = "wrap-reader";
constexpr const char* kTopic = "$wrap";  // which the "#" of other clients does not match
constexpr uint32_t kExpiry_s = 3600;
constexpr uint32_t kBatch = 5000;  // less than a queue holds
constexpr uint32_t kOpen = 16;     // unanswered, about half of them on each side of the wrap

class Play {
  public:
    explicit Play(const Epilogue& world)
        : world_(world),
          random_(world.stage.random("wrap")),
          reader_(world.stage, world.lines, kReader),
          writer_(world.stage, world.lines, "wrap-writer") {}

    void run() {
        reader_.connect(any_node(), kExpiry_s);
        reader_.subscribe(kTopic);
        writer_.connect(any_node(), 0);
        if (!world_.until([this] { return reader_.idle(); })) return;
        constexpr std::size_t kAnswered = UINT16_MAX - kOpen / 2;
        while (heard().size() < kAnswered) {
            if (!pass_on(std::min<std::size_t>(kBatch, kAnswered - heard().size()))) return;
        }
        reader_.set_acknowledging(false);
        if (!pass_on(kOpen)) return;
        const std::vector<Guest::Heard> open(heard().end() - kOpen, heard().end());
        reader_.vanish();
        const bool failed_over = world_.disturb(shard_of(kReader, world_.stage.plan.shards));
        reader_.set_acknowledging(true);
        reader_.connect(any_node(), 0);
        if (!last_comes()) return;
        judge(open);
        if (failed_over && open.back().id < open.front().id)
            ++world_.stage.counts[Count::PacketIdWrapped];
    }

  private:
    [[nodiscard]] bool pass_on(std::size_t messages) {
        for (std::size_t i = 0; i < messages; ++i)
            writer_.publish(kTopic, std::to_string(++written_), kExpiry_s);
        return last_comes() && world_.until([this] { return writer_.idle(); });
    }
    [[nodiscard]] bool last_comes() {
        return world_.until([this, before = heard().size()] {
            return heard().size() > before && heard().back().payload == std::to_string(written_);
        });
    }
    void judge(const std::vector<Guest::Heard>& open) {
        Stage& stage = world_.stage;
        uint32_t firsts = 0;
        for (const Guest::Heard& each : heard())
            firsts += each.payload == std::to_string(firsts + 1) ? 1U : 0U;
        if (firsts != written_) stage.violate("M1: a long run of messages has a gap");
        std::set<PacketId> ids;
        auto again = heard().end() - kOpen;
        for (const Guest::Heard& each : open) {
            if (!ids.insert(each.id).second) stage.violate("M2: an identifier is in use twice");
            if (again->id != each.id || again->payload != each.payload)
                stage.violate("M2: what was in flight at the wrap does not come again as it was");
            ++again;
        }
    }
    [[nodiscard]] const std::vector<Guest::Heard>& heard() const { return reader_.heard(); }
    [[nodiscard]] uint32_t any_node() {
        return static_cast<uint32_t>(random_.below(world_.stage.plan.nodes));
    }

    const Epilogue& world_;
    Random random_;
    Guest reader_;
    Guest writer_;
    uint32_t written_ = 0;
};

}  // namespace

void check_wrap(const Epilogue& world) {
    Play(world).run();
}

}  // namespace quorate::sim::whole
