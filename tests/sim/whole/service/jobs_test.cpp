// Workers that refuse, hang and crash, on three nodes that crash, pause and lose their links (G18).
#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>

#include <fmt/format.h>

#include "cluster/meta/queue_table.h"
#include "cluster/sessions/job.h"
#include "tests/sim/whole/clients/guest.h"
#include "tests/sim/whole/service/bystander.h"
#include "tests/unit/catch.h"
#include "tests/unit/rounds.h"

namespace quorate::sim::whole {
namespace {

class JobScenario {
  public:
    explicit JobScenario(uint64_t seed) : nodes_(plan_of(seed)) {
        cluster::QueueRecord queue{"jobs", "jobs/#"};
        queue.settings.deliveries_max = kAttempts;
        queue.settings.jobs = {.retry_delay_ms = kDelay_ms,
                               .ack_timeout_ms = 1'000,
                               .prefetch = std::array<uint16_t, 3>{0, 1, 5}[seed % 3]};
        const std::string key = queue.key();
        const std::string text = queue.text();
        std::string command;
        cluster::encode_meta_command(command, 1, cluster::ChangeUsers{{{key, text}}});
        nodes_.site(nodes_.leader(cluster::kMetaGroup)).process()->propose_to_meta(command);
        nodes_.pass(3 * kSecond_us);
        dead_.connect(0, UINT32_MAX);
        dead_.subscribe("$share/jobs:dead/jobs/#");
        sender_.connect(1, 0);
        REQUIRE(nodes_.pass_until([this] { return dead_.idle() && sender_.idle(); }));
        for (uint32_t i = 0; i < 3; ++i) {
            workers_.emplace_back(stage_, nodes_.lines(), fmt::format("worker-{}", i));
            restart(i);
        }
    }

    // What is broken, or nothing.
    [[nodiscard]] std::string run() {
        Faults faults(stage_, nodes_.links(), nodes_.sites());
        faults.begin();
        for (uint32_t step = 0; step < 400; ++step) {
            send();
            work();
        }
        faults.heal();
        for (uint32_t step = 0; step < 2400 && !unfinished().empty(); ++step)
            work();
        if (std::string open = unfinished(); !open.empty()) return open;
        for (const Guest::Heard& letter : dead_.heard())
            check_dead_letter(letter);
        return jobs_.size() < 30 ? "too little was accepted" : broken_;
    }

  private:
    static constexpr uint32_t kAttempts = 4;
    static constexpr uint32_t kDelay_ms = 300;
    enum class Kind : uint8_t { Good, Refused, Hangs, Crashes };
    struct Job {
        Kind kind = Kind::Good;
        bool done = false;
        // A failover can repeat a publish, which makes a second job. These are the times at which
        // the attempts of each were refused, by its ID.
        std::map<std::string, std::map<uint32_t, Micros>> refused_at{};
    };

    static Plan plan_of(uint64_t seed) {
        Plan plan = Bystander::plan_of(seed);
        plan.limits.spread_period_ms = seed % 2 == 0 ? 1000 : 0;
        plan.crash_every_us = 6 * kSecond_us;
        plan.pause_every_us = plan.partition_every_us = 15 * kSecond_us;
        plan.pause_max_us = plan.partition_max_us = 3 * kSecond_us;
        plan.break_every_us = 3 * kSecond_us;
        return plan;
    }

    static std::string property(const Guest::Heard& heard, std::string_view name) {
        const auto found = heard.user_properties.find(name);
        return found != heard.user_properties.end() ? found->second : std::string();
    }

    // The first worker has a durable session.
    void restart(uint32_t worker) {
        workers_[worker].vanish();
        workers_[worker].set_acknowledging(false);
        workers_[worker].connect(static_cast<uint32_t>(random_.below(3)), worker == 0 ? 3600 : 0);
        workers_[worker].subscribe("$share/jobs/jobs/#");
        seen_[worker] = workers_[worker].heard().size();
        connections_[worker] = workers_[worker].connections() + 1;
    }

    void send() {
        if (!sender_.idle()) return;
        const std::string payload = fmt::format("{:06}", jobs_.size());
        const uint64_t draw = random_.below(40);
        jobs_[payload].kind = draw < 4 ? static_cast<Kind>(draw) : Kind::Good;
        sender_.publish("jobs/a", payload, 3600);
    }

    void work() {
        for (uint32_t i = 0; i < workers_.size(); ++i) {
            Guest& worker = workers_[i];
            bool dies = worker.connections() > connections_[i];
            for (; !dies && seen_[i] < worker.heard().size(); ++seen_[i])
                dies = handle(worker, worker.heard()[seen_[i]]);
            if (dies) restart(i);
        }
        nodes_.pass(50'000);
    }

    // Returns true if the worker crashes.
    bool handle(Guest& worker, const Guest::Heard& heard) {
        Job& job = jobs_.at(heard.payload);
        const std::string id = property(heard, cluster::kJobIdProperty);
        const auto attempt =
            static_cast<uint32_t>(std::stoul("0" + property(heard, cluster::kJobAttemptProperty)));
        if (id.empty() || attempt == 0 || attempt > kAttempts)
            broken_ = fmt::format("G18: attempt {} of job '{}'", attempt, id);
        if (payloads_.try_emplace(id, heard.payload).first->second != heard.payload)
            broken_ = "G18: two jobs have the ID " + id;
        if (attempt > 1 && !job.refused_at.empty() && !job.refused_at.contains(id))
            broken_ = "G18: a later attempt has another ID: " + id;
        std::map<uint32_t, Micros>& refused_at = job.refused_at[id];
        // The clocks of the nodes drift, so a tenth of the delay may be missing.
        const auto before = refused_at.find(attempt - 1);
        if (before != refused_at.end() &&
            heard.at < before->second + (Micros{kDelay_ms} * 900 << (attempt - 2)))
            broken_ = "G18: an early retry of " + heard.payload;
        if (job.kind == Kind::Refused) {
            refused_at.try_emplace(attempt, heard.at);
            worker.acknowledge(heard.id, mqtt::ReasonCode::UnspecifiedError);
        } else if (job.kind == Kind::Good) {
            worker.acknowledge(heard.id);
            job.done = true;
        }
        return job.kind == Kind::Crashes;
    }

    void check_dead_letter(const Guest::Heard& letter) {
        if (jobs_.at(letter.payload).kind == Kind::Good)
            broken_ = "G18: a good job is a dead letter: " + letter.payload;
        if (property(letter, cluster::kJobAttemptProperty) != std::to_string(kAttempts) ||
            property(letter, cluster::kJobFailureProperty).empty() ||
            property(letter, cluster::kJobFailedAtProperty).empty())
            broken_ = "G18: a dead letter does not say how it failed: " + letter.payload;
    }

    [[nodiscard]] std::string unfinished() const {
        for (const auto& [payload, job] : jobs_) {
            if (!job.done && dead_.heard(payload) == nullptr)
                return fmt::format("G18: neither done nor a dead letter: {} of kind {}", payload,
                                   static_cast<int>(job.kind));
        }
        return {};
    }

    Bystander nodes_;
    Stage& stage_ = nodes_.stage();
    Random random_ = stage_.random("jobs");
    Guest dead_{stage_, nodes_.lines(), "dead-letters"};
    Guest sender_{stage_, nodes_.lines(), "sender"};
    std::deque<Guest> workers_;
    std::array<std::size_t, 3> seen_{};
    std::array<uint32_t, 3> connections_{};
    std::map<std::string, std::string> payloads_;  // by ID
    std::map<std::string, Job> jobs_;
    std::string broken_;
};

TEST_CASE("Retries and deadlines survive faults, and only failing jobs become dead letters",
          "[G18][R-17]") {
    for (uint64_t seed = 1; seed <= test::rounds(6); ++seed) {
        INFO("seed " << seed);
        const std::string violation = JobScenario(seed).run();
        INFO(violation);
        CHECK(violation.empty());
    }
}

}  // namespace
}  // namespace quorate::sim::whole
