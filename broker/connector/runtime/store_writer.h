// Makes the changes to the store that this node owes: the definitions of its configuration file,
// crashes, and the end of removals. They may wait for a quorum, so they have a thread of their own,
// which runs only while there is work.
//
// Thread: any. Owner: the manager.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "broker/connector/runtime/store.h"
#include "proto/base/log.h"

namespace quorate::broker::connector {

class StoreWriter {
  public:
    StoreWriter(Store& store, std::string node, const Log& log)
        : store_(store), node_(std::move(node)), log_(log) {}
    ~StoreWriter() { join(); }
    StoreWriter(const StoreWriter&) = delete;
    StoreWriter& operator=(const StoreWriter&) = delete;

    // All are tried until they succeed or are refused for good.
    void put_from_file(std::vector<Definition> definitions);
    void finish_removal(const std::string& name, uint64_t revision);
    void change(std::function<Status()> attempt);
    // If the process had no thread to spare.
    void restart();
    [[nodiscard]] bool busy() const;

    // Starts nothing more.
    void stop();
    // A change under way ends with the cluster at the latest.
    void join();

  private:
    // Requires: the lock.
    void start();
    void run();
    // False: try again.
    [[nodiscard]] bool write_file(const std::vector<Definition>& definitions);

    Store& store_;
    const std::string node_;
    const Log log_;
    std::string last_error_;  // the thread's

    mutable std::mutex mutex_;
    std::condition_variable stopped_;
    std::optional<std::vector<Definition>> file_;
    std::map<std::string, uint64_t> removals_;
    std::vector<std::function<Status()>> changes_;
    bool running_ = false;
    bool stopping_ = false;
    std::thread thread_;
};

}  // namespace quorate::broker::connector
