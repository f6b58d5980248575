#include "storage/damage/scrubber.h"

#include <algorithm>
#include <condition_variable>
#include <random>
#include <thread>
#include <utility>

#include <pthread.h>
#include <unistd.h>

#include "storage/damage/judge.h"
#include "storage/data_directory.h"

namespace quorate::storage {
namespace {

constexpr std::chrono::seconds kBetweenScans{30};

bool was_deleted(const std::string& path) {
    return ::access(path.c_str(), F_OK) != 0;
}

}  // namespace

class Scrubber::Impl {
  public:
    Impl(RocksEngine& engine, Options options);
    ~Impl();
    void request();
    void wait();
    [[nodiscard]] ScrubState state() const;

  private:
    void run() noexcept;
    void scan(bool requested);
    void note(const std::string& path, const Status& verdict);
    // False: something else is to be done.
    bool rest(std::chrono::microseconds time);

    const RocksEngine& engine_;
    const Options options_;
    bool skipped_ = false;      // a file, by the present scan
    mutable std::mutex mutex_;  // guards the next three
    ScrubState state_;
    bool requested_ = false;
    bool stopping_ = false;
    std::condition_variable changed_;
    std::thread thread_;
};

Scrubber::Impl::Impl(RocksEngine& engine, Options options)
    : engine_(engine), options_(std::move(options)), thread_([this] { run(); }) {}

Scrubber::Impl::~Impl() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    changed_.notify_all();
    thread_.join();
}

void Scrubber::Impl::request() {
    const std::lock_guard lock(mutex_);
    requested_ = state_.running = true;
    state_.complete = false;
    changed_.notify_all();
}

void Scrubber::Impl::wait() {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return !state_.running; });
}

ScrubState Scrubber::Impl::state() const {
    std::unique_lock lock(mutex_);
    ScrubState state = state_;
    lock.unlock();
    std::erase_if(state.damaged, was_deleted);
    return state;
}

bool Scrubber::Impl::rest(std::chrono::microseconds time) {
    std::unique_lock lock(mutex_);
    return !changed_.wait_for(lock, time, [this] { return stopping_ || requested_; });
}

void Scrubber::Impl::run() noexcept {
    ::pthread_setname_np(::pthread_self(), "scrub");
    for (;;) {
        (void)rest(kBetweenScans);
        std::unique_lock lock(mutex_);
        if (stopping_) return;
        const bool requested = std::exchange(requested_, false);
        lock.unlock();
        skipped_ = false;
        if (requested || options_.rate > 0) scan(requested);
        lock.lock();
        if (requested) state_.complete = !skipped_ && !stopping_ && !requested_;
        state_.running = requested_;
        changed_.notify_all();
    }
}

void Scrubber::Impl::scan(bool requested) {
    for (const char* store : {"/log", "/state"}) {
        const std::string manifest = manifest_of(options_.data_dir + store);
        note(manifest, verify_log_file(manifest, {}));
    }
    std::vector<TableFile> tables = engine_.tables();
    // Or a node that restarts before a scan ends would never read the last ones.
    std::ranges::shuffle(tables, std::minstd_rand(static_cast<uint32_t>(
                                     std::chrono::steady_clock::now().time_since_epoch().count())));
    if (requested) {
        // It is read into memory whole, which is too much for every scan.
        const std::string wal = newest_file(options_.data_dir + "/log", ".log");
        note(wal, verify_log_file(wal, read_wal_secret(options_.data_dir)));
        const std::lock_guard lock(mutex_);
        state_.checked_bytes = state_.total_bytes = 0;
        for (const TableFile& table : tables)
            state_.total_bytes += table.bytes;
    }
    for (const TableFile& table : tables) {
        const bool gone = was_deleted(table.path);
        if (!gone) note(table.path, verify_table(table.path));
        if (gone && requested &&
            std::ranges::count(engine_.tables(), table.path, &TableFile::path) > 0)
            skipped_ = true;
        {
            const std::lock_guard lock(mutex_);
            if (stopping_) return;
            if (requested) state_.checked_bytes += table.bytes;
            if (!gone) state_.all_bytes += table.bytes;
        }
        if (requested || gone) continue;
        if (!rest(std::chrono::microseconds(table.bytes * std::micro::den / options_.rate))) return;
    }
}

void Scrubber::Impl::note(const std::string& path, const Status& verdict) {
    if (verdict.ok() || was_deleted(path)) return;
    if (verdict.error().code != ErrorCode::Corrupt) {
        skipped_ = true;
        return;
    }
    std::unique_lock lock(mutex_);
    if (!state_.damaged.insert(path).second) return;
    lock.unlock();
    options_.found(verdict.error());
}

Scrubber::Scrubber(RocksEngine& engine, Options options)
    : impl_(std::make_unique<Impl>(engine, std::move(options))) {}
Scrubber::~Scrubber() = default;

void Scrubber::request() {
    impl_->request();
}
void Scrubber::wait() {
    impl_->wait();
}
ScrubState Scrubber::state() const {
    return impl_->state();
}

}  // namespace quorate::storage
