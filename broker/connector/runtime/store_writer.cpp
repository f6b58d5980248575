#include "broker/connector/runtime/store_writer.h"

#include <system_error>
#include <utility>

#include <pthread.h>

namespace quorate::broker::connector {

void StoreWriter::put_from_file(std::vector<Definition> definitions) {
    const std::lock_guard lock(mutex_);
    file_ = std::move(definitions);
    start();
}

void StoreWriter::finish_removal(const std::string& name, uint64_t revision) {
    const std::lock_guard lock(mutex_);
    removals_[name] = revision;
    start();
}

void StoreWriter::change(std::function<Status()> attempt) {
    const std::lock_guard lock(mutex_);
    changes_.push_back(std::move(attempt));
    start();
}

void StoreWriter::restart() {
    const std::lock_guard lock(mutex_);
    if (file_ || !changes_.empty()) start();
}

bool StoreWriter::busy() const {
    const std::lock_guard lock(mutex_);
    return running_;
}

void StoreWriter::stop() {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    stopped_.notify_all();
}

void StoreWriter::join() {
    stop();
    if (thread_.joinable()) thread_.join();
}

void StoreWriter::start() {
    if (stopping_ || std::exchange(running_, true)) return;
    if (thread_.joinable()) thread_.join();
    try {
        thread_ = std::thread([this] {
            ::pthread_setname_np(::pthread_self(), "connector-store");
            run();
        });
    } catch (const std::system_error& error) {
        running_ = false;
        log_.error({"connector_thread_failed", "cannot start a thread for connectors"},
                   {{"error", error.what()}});
    }
}

void StoreWriter::run() {
    std::unique_lock lock(mutex_);
    while (!stopping_ && (file_ || !removals_.empty() || !changes_.empty())) {
        auto file = std::exchange(file_, std::nullopt);
        auto removals = std::exchange(removals_, {});
        auto changes = std::exchange(changes_, {});
        lock.unlock();
        std::erase_if(changes, [](const auto& attempt) { return attempt().ok(); });
        std::erase_if(removals, [this](const auto& each) {
            return store_.finish_removal(each.first, each.second).ok();
        });
        if (file && write_file(*file)) file.reset();
        lock.lock();
        if (!file && removals.empty() && changes.empty()) continue;
        changes_.insert(changes_.begin(), changes.begin(), changes.end());
        if (!file_) file_ = std::move(file);
        removals_.merge(removals);
        stopped_.wait_for(lock, std::chrono::seconds(1), [this] { return stopping_; });
    }
    running_ = false;
}

bool StoreWriter::write_file(const std::vector<Definition>& definitions) {
    const Result<PutResult> result = store_.put_from_file(definitions, node_);
    if (!result.ok()) {
        const bool again = result.error().code != ErrorCode::InvalidArgument &&
                           result.error().code != ErrorCode::LimitExceeded;
        if (std::exchange(last_error_, result.error().message) != last_error_ || !again) {
            log_.error({"connectors_not_stored",
                        "the connectors of the configuration file are not in force"},
                       {{"error", last_error_}, {"will_retry", again}});
        }
        return !again;
    }
    last_error_.clear();
    for (const PutResult::Entry& entry : result->entries) {
        if (entry.change == PutResult::Change::Unchanged) continue;
        log_.info({"connector_stored", "connector stored from the configuration file"},
                  {{"connector", entry.name}, {"revision", entry.revision}});
    }
    for (const std::string& warning : result->warnings)
        log_.warn({"config_warning", "configuration warning"}, {{"detail", warning}});
    return true;
}

}  // namespace quorate::broker::connector
