#include "cluster/group/group_host.h"

#include <algorithm>
#include <atomic>
#include <functional>
#include <latch>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include "cluster/group/housekeeper.h"
#include "cluster/group/load_thread.h"
#include "proto/base/assert.h"
#include "storage/files/patient_reads.h"
#include "storage/keys.h"

namespace quorate::cluster {

class GroupHost::Impl {
    // Hands a worker's flushes to the thread that keeps house.
    struct Flusher final : StateFlusher {
        Flusher(Impl& owner, WorkerId id) : host(owner), worker(id) {}
        void flush(std::function<void()> done) override {
            host.house_->ask(host.worker(worker), std::move(done));
        }
        void offload(const std::function<void()>& work, std::function<void()> done) override {
            host.loads_.submit([this, work, done = std::move(done)] {
                work();
                host.worker(worker).post_reserved(done);
            });
        }
        Impl& host;
        const WorkerId worker;
    };

  public:
    Impl(GroupHostOptions options, FoundDisk found)
        : options_(std::move(options)),
          clock_(options_.clock != nullptr ? *options_.clock : system_clock_),
          found_(std::move(found)) {}
    ~Impl() { stop(); }

    Status open();
    Status add_group(const GroupOptions& options, StateMachine& machine);
    Status start();
    void stop();
    Status flush() { return house_->flush(); }
    void give_up_reads() {
        stopping_ = true;
        engine_->give_up_reads();
    }

    [[nodiscard]] uint32_t workers() const { return options_.workers; }
    Worker& worker(WorkerId id) { return *workers_.at(id.value()); }
    // It must not read `plan_`, because a link's thread calls it while groups are still added.
    Worker& worker_of(GroupId id) { return *workers_[id.value() % workers_.size()]; }
    Group* group(GroupId id) { return worker_of(id).group(id); }
    [[nodiscard]] const std::vector<DiskGroup>& on_disk() const { return found_.groups; }
    [[nodiscard]] const std::string& cluster_id() const {
        return engine_ != nullptr ? engine_->cluster_id() : found_.cluster_id;
    }
    void create(const GroupOptions& options, StateMachine& machine,
                std::function<void(Result<Group*>)> done);
    void remove(GroupId id, std::function<void(Status)> done);
    std::vector<GroupReport> reports();
    storage::RocksEngine& engine() { return *engine_; }
    storage::LogWriter& log_writer() { return *writer_; }
    storage::DiskState disk_state() { return disk_->state(clock_.now()); }
    storage::DiskWatch& disk_watch() { return *disk_; }
    void set_disk_marks(storage::DiskMarks marks) {
        disk_->set_marks(marks);
        const std::lock_guard lock(marks_mutex_);
        options_.disk_marks = marks;
    }

  private:
    struct Plan {
        GroupOptions options;
        StateMachine* machine = nullptr;
    };

    void failed(const Error& error);
    void make_watch();
    void make_workers();
    void make_house();
    Status load_groups();
    bool log_lost_a_group();
    void report_loaded();

    GroupHostOptions options_;
    std::mutex marks_mutex_;  // guards options_.disk_marks once it runs
    const SystemClock system_clock_{};
    const Clock& clock_;
    FoundDisk found_;
    std::unique_ptr<storage::RocksEngine> engine_;
    std::unique_ptr<storage::DiskWatch> disk_;
    std::unique_ptr<storage::LogWriter> writer_;
    LoadThread loads_;
    std::vector<std::unique_ptr<Flusher>> flushers_;  // by worker
    std::vector<std::unique_ptr<Worker>> workers_;
    std::map<GroupId, Plan> plan_;  // constant once it runs
    MetricsShard* writer_metrics_ = nullptr;
    bool running_ = false;
    std::atomic<bool> stopping_{false};
    std::unique_ptr<Housekeeper> house_;  // gone before those it keeps house for
};

Status GroupHost::Impl::open() {
    if (engine_ != nullptr) return {};
    found_.lock.reset();  // the engine takes its own
    if (options_.workers == 0)
        return Error{ErrorCode::InvalidArgument, "at least one worker thread is required"};
    storage::StorageOptions storage = options_.storage;
    storage.log_sync_interval = options_.sync_interval.count() > 0;
    storage.on_background_error = [this](const Error& error) { failed(error); };
    Result<std::unique_ptr<storage::RocksEngine>> engine = storage::RocksEngine::open(storage);
    if (!engine) return engine.error();
    engine_ = std::move(*engine);
    Result<std::vector<DiskGroup>> groups = groups_on_disk(engine_->log());
    if (!groups) return groups.error();
    found_.groups = std::move(*groups);
    if (engine_->log_torn() && options_.log != nullptr)
        options_.log->info({"log_torn", "removed an incomplete write at the end of the Raft log"});

    make_watch();

    if (options_.metrics != nullptr) {
        writer_metrics_ = &options_.metrics->make_shard();
    }
    storage::LogWriterOptions writer;
    writer.sync_interval = options_.sync_interval;
    writer.on_failure = [this](const Error& error) {
        failed(error);
        for (const auto& worker : workers_)
            worker->abandon_log();
    };
    if (writer_metrics_ != nullptr) {
        writer.on_round = [this](const storage::LogRound& round) {
            writer_metrics_->observe<Metric::RaftFsync>(round.write);
            writer_metrics_->observe<Metric::WalWrite>(engine_->log().last_append());
            writer_metrics_->observe<Metric::WalBatchEntries>(round.entries);
        };
    }
    writer_ = std::make_unique<storage::LogWriter>(engine_->log(), std::move(writer));
    make_workers();
    make_house();
    return {};
}

Result<std::vector<DiskGroup>> groups_on_disk(const storage::LogStore& log) {
    const Result<std::vector<GroupId>> groups = log.groups();
    if (!groups) return groups.error();
    std::vector<DiskGroup> out;
    for (const GroupId id : *groups) {
        const Result<storage::GroupMeta> meta = log.meta(id);
        if (!meta && meta.error().code == ErrorCode::Io) return meta.error();
        out.push_back(DiskGroup{id, meta ? meta->replica : ReplicaId(), meta.ok()});
    }
    return out;
}

void GroupHost::Impl::make_watch() {
    const uint64_t buffer = engine_->plan().log_buffer;
    if (buffer < options_.storage.log_memtable_bytes && options_.log != nullptr) {
        options_.log->info({"write_buffer_lowered", "write buffers are lowered to fit the volume"},
                           {{"write_buffer", buffer}, {"volume_bytes", engine_->plan().volume}});
    }
    storage::DiskWatch::Observer observer;
    observer.changed = [this](storage::DiskState before, const storage::DiskReading& now) {
        if (options_.log != nullptr) log_disk_change(*options_.log, before, now);
    };
    observer.busy = [this] { house_->nudge(); };
    storage::DiskWatch::Probe probe = options_.disk_probe;
    const storage::DiskPlan plan = probe ? storage::DiskPlan() : engine_->plan();
    if (!probe) probe = [this] { return engine_->measure_disk(); };
    disk_ = std::make_unique<storage::DiskWatch>(std::move(probe), options_.disk_marks, plan,
                                                 std::move(observer));
}

void GroupHost::Impl::make_workers() {
    GroupContext context{engine_->log(), engine_->state(), clock_, disk_.get(), options_.messages};
    context.logger = options_.log;
    context.diverged = options_.diverged;
    context.log_torn = engine_->log_torn() || options_.repaired;
    for (uint32_t i = 0; i < options_.workers; ++i) {
        WorkerOptions worker;
        worker.id = WorkerId(static_cast<uint16_t>(i));
        worker.workers = static_cast<uint16_t>(options_.workers);
        flushers_.push_back(std::make_unique<Flusher>(*this, worker.id));
        context.flusher = flushers_.back().get();
        worker.mailbox_tasks_max = options_.mailbox_tasks_max;
        worker.metrics = options_.metrics;
        worker.linger = options_.linger;
        worker.cadence = options_.cadence;
        worker.on_failure = [this](const Error& error) { failed(error); };
        workers_.push_back(std::make_unique<Worker>(std::move(worker), context, *writer_));
    }
}

void GroupHost::Impl::make_house() {
    Housekeeper::Options house;
    house.flush_log_bytes = std::min(options_.flush_log_bytes, engine_->plan().flush_log_max);
    // The figures of another probe say nothing of the stores.
    if (!options_.disk_probe) house.disk = disk_.get();
    house.flush_age = options_.flush_age;
    // A mark syncs the log and replaces a file, which would undo what rare syncs save.
    constexpr int kSyncsPerMark = 10;
    house.mark_every = kSyncsPerMark * options_.sync_interval;
    if (options_.metrics != nullptr) house.metrics = &options_.metrics->make_shard();
    house.log = options_.log;
    house.disk_short = [this] { return disk_state() == storage::DiskState::Full; };
    house.refill_reserve = [this] {
        const std::lock_guard lock(marks_mutex_);
        refill_reserve(*engine_, options_.disk_marks);
    };
    house.failed = [this](const Error& error) { failed(error); };
    house_ = std::make_unique<Housekeeper>(*engine_, clock_, std::move(house));
}

void GroupHost::Impl::failed(const Error& error) {
    // A stop ends the wait for a read. What was not written has not been promised to anybody.
    if (stopping_ && storage::is_failed_read(error)) return;
    if (options_.log != nullptr)
        options_.log->error({"storage_failed", "storage failed"}, {{"error", error.message}});
    if (!options_.on_failure) QUORATE_FATAL(error.message.c_str());
    options_.on_failure(error);
}

Status GroupHost::Impl::add_group(const GroupOptions& options, StateMachine& machine) {
    ASSERT(!running_, "groups are added before the start");
    if (!plan_.emplace(options.id, Plan{options, &machine}).second) {
        return Error{ErrorCode::AlreadyExists,
                     "group " + std::to_string(options.id.value()) + " was already added"};
    }
    return {};
}

Status GroupHost::Impl::start() {
    ASSERT(!running_, "a host starts once");
    running_ = true;
    writer_->start();
    for (const auto& worker : workers_) {
        worker->start();
    }
    const Status failure = load_groups();
    if (!failure) {
        stop();
        return failure;
    }
    report_loaded();
    engine_->set_wait_for_space(true);
    house_->start();
    return {};
}

// Each worker its own, at the same time. Then all stand still while the generations that no log
// names are removed: a group that ran could already be receiving a snapshot into such a one.
Status GroupHost::Impl::load_groups() {
    std::mutex mutex;
    Status failure;
    bool all_sound = true;
    const auto count = static_cast<std::ptrdiff_t>(workers_.size());
    std::latch loaded(count);
    std::latch removed(1);
    std::latch left(count);
    const auto load = [&](uint16_t at) {
        for (const auto& [id, plan] : plan_) {
            if (&worker_of(id) != workers_[at].get()) continue;
            const Result<Group*> group = workers_[at]->runner().add(plan.options, *plan.machine);
            const std::lock_guard lock(mutex);
            if (group) {
                house_->keep(**group, *workers_[at]);
                all_sound = all_sound && (*group)->health() == GroupHealth::Sound;
            } else {
                failure = group.error();
            }
        }
        loaded.count_down();
        removed.wait();
        left.count_down();
    };
    for (uint16_t i = 0; i < workers_.size(); ++i) {
        workers_[i]->post_reserved([&load, i] { load(i); });
    }
    loaded.wait();
    // What a damaged log does not name may be the last copy, which a salvage can still read. A
    // replica that is made over it finds itself unsound, and is rebuilt in a clean generation.
    if (failure && all_sound && !log_lost_a_group())
        failure = engine_->remove_unnamed_generations();
    removed.count_down();
    left.wait();
    return failure;
}

// One that has a state and a durable mark.
bool GroupHost::Impl::log_lost_a_group() {
    for (const auto at = engine_->state().cursor("", ""); at->valid();) {
        const GroupId id(storage::KeyReader(at->key()).u32());
        if (!plan_.contains(id) && !engine_->log().meta(id)) {
            const Result<storage::GroupLog> log = engine_->log().load(id);
            if (!log || !log->amnesia.empty()) return true;
        }
        const std::string next = storage::prefix_end(storage::group_prefix(id));
        if (next.empty()) break;
        at->seek(next);
    }
    return false;
}

void GroupHost::Impl::report_loaded() {
    if (options_.log == nullptr) return;
    for (const GroupReport& report : reports()) {
        log_unsound(*options_.log, report.id, report.health, report.failure);
    }
}

void GroupHost::Impl::create(const GroupOptions& options, StateMachine& machine,
                             std::function<void(Result<Group*>)> done) {
    Worker& worker = worker_of(options.id);
    worker.post_reserved([this, &worker, &machine, options, done = std::move(done)] {
        const Result<Group*> added = worker.runner().add(options, machine);
        if (added) house_->keep(**added, worker);
        if (done) done(added);
    });
}

void GroupHost::Impl::remove(GroupId id, std::function<void(Status)> done) {
    Worker& worker = worker_of(id);
    worker.post_reserved([this, &worker, id, done = std::move(done)] {
        if (const Group* group = worker.group(id)) house_->forget(*group);
        const Status begun = worker.runner().remove(id, [done] {
            if (done) done({});
        });
        if (!begun && done) done(begun);
    });
}

std::vector<GroupReport> GroupHost::Impl::reports() {
    std::vector<GroupReport> reports;
    std::mutex mutex;
    std::latch done(static_cast<std::ptrdiff_t>(workers_.size()));
    const auto visit = [&](Worker& worker) {
        {
            const std::lock_guard lock(mutex);
            worker.runner().for_each([&reports](const Group& group) {
                reports.push_back(GroupReport{group.id(), group.self(), group.health(),
                                              group.configuration_index(), group.failure()});
            });
        }
        done.count_down();
    };
    for (const auto& worker : workers_) {
        if (running_) {
            worker->post_reserved([&visit, &worker] { visit(*worker); });
        } else {
            visit(*worker);
        }
    }
    done.wait();
    std::ranges::sort(reports, {}, &GroupReport::id);
    return reports;
}

void GroupHost::Impl::stop() {
    if (!running_) return;
    give_up_reads();
    engine_->set_wait_for_space(false);
    loads_.stop();
    house_->stop();
    for (const auto& worker : workers_) {
        worker->stop();
    }
    writer_->stop();
    running_ = false;
    // Only to start faster next time: everything promised is in the log already.
    Status flushed = engine_->state().flush();
    if (flushed) flushed = engine_->log().write_durable_mark();
    if (flushed) return;
    if (flushed.error().code != ErrorCode::LimitExceeded &&
        !storage::is_failed_read(flushed.error()))
        return failed(flushed.error());
    if (options_.log != nullptr) {
        options_.log->warn(
            {"shutdown_flush_failed",
             "final flush failed during shutdown; the next start replays more of the Raft log"},
            {{"error", flushed.error().message}});
    }
}

GroupHost::GroupHost(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
GroupHost::~GroupHost() = default;

Result<std::unique_ptr<GroupHost>> GroupHost::open(GroupHostOptions options) {
    std::unique_ptr<GroupHost> host = hold(std::move(options), {});
    if (const Status opened = host->open_stores(); !opened) return opened.error();
    return host;
}

std::unique_ptr<GroupHost> GroupHost::hold(GroupHostOptions options, FoundDisk disk) {
    return std::make_unique<GroupHost>(std::make_unique<Impl>(std::move(options), std::move(disk)));
}

Status GroupHost::open_stores() {
    return impl_->open();
}
const std::string& GroupHost::cluster_id() const {
    return impl_->cluster_id();
}
Status GroupHost::add_group(const GroupOptions& options, StateMachine& machine) {
    return impl_->add_group(options, machine);
}
Status GroupHost::start() {
    return impl_->start();
}
void GroupHost::stop() {
    impl_->stop();
}
uint32_t GroupHost::workers() const {
    return impl_->workers();
}
Worker& GroupHost::worker(WorkerId id) {
    return impl_->worker(id);
}
Worker& GroupHost::worker_of(GroupId id) {
    return impl_->worker_of(id);
}
Group* GroupHost::group(GroupId id) {
    return impl_->group(id);
}
const std::vector<DiskGroup>& GroupHost::on_disk() const {
    return impl_->on_disk();
}
void GroupHost::create(const GroupOptions& options, StateMachine& machine,
                       std::function<void(Result<Group*>)> done) {
    impl_->create(options, machine, std::move(done));
}
void GroupHost::remove(GroupId id, std::function<void(Status)> done) {
    impl_->remove(id, std::move(done));
}
std::vector<GroupReport> GroupHost::reports() {
    return impl_->reports();
}
storage::RocksEngine& GroupHost::engine() {
    return impl_->engine();
}
storage::LogWriter& GroupHost::log_writer() {
    return impl_->log_writer();
}

storage::DiskState GroupHost::disk_state() {
    return impl_->disk_state();
}
storage::DiskWatch& GroupHost::disk_watch() {
    return impl_->disk_watch();
}
void GroupHost::set_disk_marks(storage::DiskMarks marks) {
    impl_->set_disk_marks(marks);
}
void GroupHost::give_up_reads() {
    impl_->give_up_reads();
}
Status GroupHost::flush_now() {
    return impl_->flush();
}

}  // namespace quorate::cluster
