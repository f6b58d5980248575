#include "cluster/routes/directory.h"

#include <pthread.h>

namespace quorate::cluster {

Directory::Directory(std::size_t readers)
    : tables_(readers, [this] { wake(); }), thread_([this] {
          ::pthread_setname_np(::pthread_self(), "routes");
          run();
      }) {}

Directory::Directory(std::size_t readers, std::function<void()> awake)
    : told_(std::move(awake)), tables_(readers, [this] { wake(); }) {}

Directory::~Directory() {
    stop();
}

void Directory::change(std::vector<DirectoryOp> ops, Task shown) {
    {
        const std::lock_guard lock(mutex_);
        waiting_.push_back({std::move(ops), std::move(shown)});
        woken_ = true;
    }
    tell();
}

void Directory::wake() {
    {
        const std::lock_guard lock(mutex_);
        woken_ = true;
    }
    tell();
}

void Directory::tell() {
    if (told_) return told_();
    awake_.notify_one();
}

void Directory::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
        woken_ = true;
    }
    awake_.notify_one();
    if (thread_.joinable()) thread_.join();
}

void Directory::run() {
    for (;;) {
        bool stopping = false;
        {
            std::unique_lock lock(mutex_);
            awake_.wait(lock, [this] { return woken_; });
            woken_ = false;
            stopping = stopping_;
        }
        turn();
        if (stopping) return;
    }
}

void Directory::turn() {
    std::vector<Change> taken;
    {
        const std::lock_guard lock(mutex_);
        taken.swap(waiting_);
    }
    for (Change& change : taken) {
        for (DirectoryOp& op : change.ops)
            tables_.stage(std::move(op));
        staged_.push_back(std::move(change.shown));
    }
    const auto say_shown = [this] {
        for (Task& task : showing_)
            task();
        showing_.clear();
    };
    // Two rounds: the end of one grace period lets the next change be published at once.
    for (int round = 0; round < 2; ++round) {
        if (!tables_.reclaim()) break;
        say_shown();
        if (staged_.empty()) break;
        tables_.publish();
        showing_.swap(staged_);
        filters_.store(tables_.newest().filters(), std::memory_order_relaxed);
    }
    if (tables_.reclaim()) say_shown();
}

}  // namespace quorate::cluster
