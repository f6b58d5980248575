// Decides whether a node lingers (waits for larger batches) because publishes cause many commits.
//
// An event loop lingers by the number of requests that it reads (InputLinger). A retained message
// that a group, a rule and a sink read costs as much as six plain ones, so it is worth a wait at a
// far lower rate. But the workers then wait too, and they serve the clients of all nodes. So no
// node lingers for this reason while any has a *fast client*, which may be waiting for each answer.
//
// Pure except for heard(). Thread: any for heard(), a single one for tick(). Owner: ClusterNodes.
// Errors: none.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>
#include <utility>

namespace quorate::cluster {

class CommitWatch {
  public:
    using Time = std::chrono::nanoseconds;
    // A node sends this link item to say that it has a fast client.
    static constexpr std::string_view kFastClientItem = "\x0a";
    static constexpr std::chrono::milliseconds kRepeat{500};

    struct Sample {
        uint64_t entries = 0;    // written to this node's log so far
        uint64_t publishes = 0;  // received from this node's clients so far
        bool fast_client = false;
    };
    struct Step {
        bool lingers = false;
        bool tell = false;  // Send kFastClientItem to the other nodes.
    };

    // Call this about ten times a second. `period` is the length of the linger.
    [[nodiscard]] Step tick(Time now, const Sample& sample, Time period) {
        const Time passed = now - std::exchange(ticked_at_, now);
        if (passed <= Time() || period <= Time()) return {};
        const double periods = std::chrono::duration<double>(passed) / period;
        const auto smooth = [periods](double& mean, uint64_t count) {
            mean += (static_cast<double>(count) / periods - mean) / kSmoothing;
        };
        smooth(entries_, sample.entries - last_.entries);
        smooth(publishes_, sample.publishes - last_.publishes);
        last_ = sample;
        const bool busy = entries_ >= kEntriesMin;
        const bool tell = busy && sample.fast_client && now >= told_at_ + kRepeat;
        if (tell) told_at_ = now;
        if (sample.fast_client) note_fast_client(now);
        const bool costly = publishes_ >= kPublishesMin && entries_ >= kCostMin * publishes_;
        return {busy && costly && now >= hurried_until_.load(), tell};
    }

    // Takes an item from another node. Returns false if it is not kFastClientItem.
    [[nodiscard]] bool heard(Time now, std::string_view item) {
        if (item == kFastClientItem) note_fast_client(now);
        return item == kFastClientItem;
    }

  private:
    static constexpr double kSmoothing = 8;
    // These are counts per linger period. Below either, lingering would merge few commits.
    static constexpr double kEntriesMin = 5;
    static constexpr double kPublishesMin = 0.15;
    // Lingering needs this many entries a publish: four commits on three replicas. A plain durable
    // publish causes two commits.
    static constexpr double kCostMin = 12;

    void note_fast_client(Time now) { hurried_until_.store(now + 3 * kRepeat); }

    Sample last_;
    Time ticked_at_{0};
    Time told_at_{0};
    double entries_ = 0;
    double publishes_ = 0;
    std::atomic<Time> hurried_until_{Time(0)};
};

}  // namespace quorate::cluster
