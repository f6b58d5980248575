// The thread `history`, which runs the scans of a node in the order of their submission. It is
// started by the first scan.
//
// Thread: any. Owner: the Cluster, which stops it before the workers.
#pragma once

#include <atomic>
#include <condition_variable>
#include <list>
#include <mutex>
#include <optional>
#include <thread>

#include "cluster/worker/history/history_executor.h"

namespace quorate::cluster {

class HistoryThread final : public HistoryExecutor {
  public:
    HistoryThread() = default;
    ~HistoryThread() override { stop(); }
    HistoryThread(const HistoryThread&) = delete;
    HistoryThread& operator=(const HistoryThread&) = delete;

    void submit(Job job) override;
    void cancel(ShardId shard) override;
    // Ends the running scan early. All other jobs, later ones too, are answered Unavailable.
    void stop();

  private:
    // Starts the thread unless it runs. Returns false if the system refuses another thread.
    [[nodiscard]] bool start();
    void run();

    std::atomic<bool> interrupted_{false};  // tells the running scan to stop
    std::mutex mutex_;                      // guards the rest
    std::condition_variable changed_;
    std::list<Job> waiting_;
    std::optional<ShardId> reading_;
    bool stopped_ = false;
    std::thread thread_;
};

}  // namespace quorate::cluster
