#include "broker/audit/audit_log.h"

#include <algorithm>
#include <utility>

#include <pthread.h>

namespace quorate::broker {
namespace {

constexpr std::chrono::seconds kTryAgain{1};  // what could not be written

std::size_t size_of(const AuditEntry& entry) {
    return sizeof(entry) + entry.act.size() + entry.who.size() + entry.client.size() +
           entry.from.size() + entry.on.size() + entry.result.size() + entry.before.size() +
           entry.after.size();
}

}  // namespace

Result<std::unique_ptr<AuditLog>> AuditLog::open(const AuditOptions& options, const Log& log) {
    auto of_operators = AuditFiles::open(options.files);
    if (!of_operators.ok()) return of_operators.error();
    auto of_clients = AuditFiles::open(options.client_files);
    if (!of_clients.ok()) return of_clients.error();
    return std::make_unique<AuditLog>(
        Files{std::move(of_operators).value(), std::move(of_clients).value()}, options, log);
}

AuditLog::Chain::Chain(std::unique_ptr<AuditFiles> from)
    : torn(from->tail().torn),
      files(std::move(from)),
      mark(files->tail().mark),
      unwritten(files->tail().open ? "\n" : "") {}

AuditLog::AuditLog(Files files, const AuditOptions& options, const Log& log)
    : log_(log),
      gate_(options.client_lines, options.client_period),
      chains_{{Chain(std::move(files.of_operators)), Chain(std::move(files.of_clients))}} {
    thread_ = std::thread([this] { run(); });
}

AuditLog::~AuditLog() {
    stop();
}

void AuditLog::note(AuditEntry entry, AuditSide side) {
    entry.at = clock_.wall();
    const std::size_t size = size_of(entry);
    {
        const std::lock_guard lock(mutex_);
        if (stopped_) return;
        Chain& to = chain(side);
        if (to.waiting_bytes + size > kWaitingBytesMax) {
            ++to.lost_untold;
            lost_.fetch_add(1, std::memory_order_relaxed);
            return;
        }
        if (side == AuditSide::Client) {
            // Here and not when the line is written, or it would count what came after it.
            const uint64_t held_back = gate_.held_back();
            entry.held_back = held_back - std::exchange(to.held_back_told, held_back);
        }
        to.waiting_bytes += size;
        to.waiting.push_back(std::move(entry));
    }
    more_.notify_one();
}

bool AuditLog::due(uint64_t cause) {
    return gate_.pass(cause, std::chrono::duration_cast<AuditGate::Time>(clock_.now()));
}

AuditCounts AuditLog::counts() const {
    return {lines_.load(), gate_.held_back(), lost_.load(), failing_.load()};
}

void AuditLog::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    more_.notify_one();
    if (thread_.joinable()) thread_.join();
}

bool AuditLog::something_waits() const {
    return std::ranges::any_of(chains_, [](const Chain& each) { return !each.waiting.empty(); });
}

void AuditLog::run() {
    ::pthread_setname_np(::pthread_self(), "audit");
    for (bool stops = false; !stops;) {
        {
            std::unique_lock lock(mutex_);
            const bool failing = failing_.load();
            const auto ready = [&] { return stopped_ || (!failing && something_waits()); };
            if (failing) {
                more_.wait_for(lock, kTryAgain, ready);
            } else {
                more_.wait(lock, ready);
            }
            stops = stopped_;
            for (Chain& each : chains_) {
                // Behind lines that the disk does not take, others wait where they are counted.
                if (!each.unwritten.empty() && failing && !stops) continue;
                each.taken.swap(each.waiting);
                each.waiting_bytes = 0;
                each.lost += std::exchange(each.lost_untold, 0);
            }
        }
        compose(chain(AuditSide::Operator));
        compose(chain(AuditSide::Client));
        // Both, also when the first fails.
        const bool operators = write_out(chain(AuditSide::Operator));
        const bool clients = write_out(chain(AuditSide::Client));
        tell_failing(!operators || !clients);
    }
}

void AuditLog::compose(Chain& chain) {
    for (AuditEntry& entry : chain.taken) {
        entry.torn = std::exchange(chain.torn, 0);
        entry.lost = std::exchange(chain.lost, 0);
        chain.unwritten += audit_line(entry, chain.mark) + "\n";
        lines_.fetch_add(1, std::memory_order_relaxed);
    }
    chain.taken.clear();
}

bool AuditLog::write_out(Chain& chain) {
    if (chain.unwritten.empty() && chain.synced) return true;
    AuditFiles& files = *chain.files;
    chain.unwritten.erase(0, files.write(chain.unwritten));
    chain.synced = chain.unwritten.empty() && files.sync();
    if (!chain.synced) {
        failure_ = files.failure();
        return false;
    }
    if (files.full() && !files.rotate(chain.mark.number)) {
        log_.error(
            {"audit_log_rotation_failed", "audit log rotation failed; writing to the current file"},
            {{"error", files.failure()}});
    }
    return true;
}

void AuditLog::tell_failing(bool failing) {
    if (failing_.exchange(failing) == failing) return;
    if (failing) {
        log_.error(
            {"audit_log_write_failed", "audit log write failed; buffering records in memory"},
            {{"error", failure_}});
    } else {
        log_.info({"audit_log_recovered", "audit log writes resumed"}, {{"lost", lost_.load()}});
    }
}

}  // namespace quorate::broker
