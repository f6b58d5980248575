// Runs `connector browse` on this node. Browsing outlasts a question between nodes, so the first
// question starts a job, and further ones with its ID await it. A job ends when its result is
// fetched, when it is cancelled, or when the questions cease.
//
// Thread: any; each job has two of its own. Owner: the inspector.
// Errors: InvalidArgument for the definition or `from`; Unavailable beyond kJobsMax, after stop(),
// and for an unknown ID. Bounded: kJobsMax listings; Timing.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <future>
#include <list>
#include <mutex>
#include <optional>
#include <span>
#include <string>

#include <quorate/v1/inspect.pb.h>

#include "broker/connector/definition/driver.h"
#include "cluster/runtime/node_request.h"

namespace quorate::broker {

class ConnectorBrowser {
  public:
    static constexpr std::size_t kJobsMax = 4;

    struct Timing {
        // Short, since the asker notices only between two questions that its caller has gone.
        std::chrono::milliseconds answer_within{1'000};
        std::chrono::milliseconds abandoned_after{10'000};
        // A driver may be in the middle of a request when the time of its listing is up.
        std::chrono::milliseconds interrupt_after =
            connector::Listing::kTimeMax + std::chrono::seconds(2);
    };

    // `secrets` and `kinds` outlive it.
    ConnectorBrowser(const connector::Secrets& secrets, std::span<const connector::Kind> kinds,
                     Timing timing)
        : secrets_(secrets), kinds_(kinds), timing_(timing) {}
    ~ConnectorBrowser() { stop(); }
    ConnectorBrowser(const ConnectorBrowser&) = delete;
    ConnectorBrowser& operator=(const ConnectorBrowser&) = delete;

    // Does not wait. `reply` gets a v1::ConnectorBrowsePart.
    void ask(const v1::ConnectorBrowseQuestion& question,
             const cluster::ReplyTo<v1::ConnectorBrowsePart>& reply);
    // Interrupts the jobs and waits for them.
    void stop();

  private:
    using Time = std::chrono::steady_clock::time_point;

    struct Job {
        uint64_t id = 0;
        cluster::ReplyTo<v1::ConnectorBrowsePart> waiter;  // null between two questions
        Time asked_at;
        std::optional<Result<v1::ConnectorBrowsePart>> result;
        bool over = false;        // it takes no further question
        std::future<void> ended;  // last: its destructor waits for the thread
    };

    // True: a job will answer. Requires: mutex_ is held.
    [[nodiscard]] Result<bool> admit(const v1::ConnectorBrowseQuestion& question,
                                     const cluster::ReplyTo<v1::ConnectorBrowsePart>& reply);
    void run(Job& job, const v1::ConnectorBrowseQuestion& question);
    // Until the job is over.
    void answer_questions(Job& job, connector::Interrupt& interrupt);
    [[nodiscard]] Result<v1::ConnectorBrowsePart> browse(
        const v1::ConnectorBrowseQuestion& question, const connector::Interrupt& interrupt) const;

    const connector::Secrets& secrets_;
    const std::span<const connector::Kind> kinds_;
    const Timing timing_;
    std::mutex mutex_;  // guards the jobs, too
    std::condition_variable changed_;
    std::list<Job> jobs_;
    bool stopped_ = false;
};

}  // namespace quorate::broker
