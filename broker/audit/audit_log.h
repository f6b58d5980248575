// Who did what from where: the audit log of a node. What is noted is written by a thread of its
// own, so that no loop ever waits for a disk, and is on stable storage soon after.
//
//     note() ──► entries that wait ──thread──► line of the chain ──► file, sync
//
// What clients and strangers cause has a chain and files of its own: however long somebody goes on
// with it, no line about an administrator is lost.
//
// When the disk is full, or the file cannot be written for another reason, everything goes on: what
// happens meanwhile waits in memory, kWaitingBytesMax a side at most, and is written as soon as
// that is possible; how much was lost beyond that stands in the first line that is.
//
// Thread: note(), due() and counts() any; the rest the broker's. Owner: the broker, which stops it
// after everything that notes. Errors: open() says what the operator has to change; later ones are
// in the log and in counts(). Spec: reliability §6 (Admin).
#pragma once

#include <array>
#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "broker/audit/audit_files.h"
#include "broker/audit/audit_gate.h"
#include "proto/audit/audit_chain.h"
#include "proto/base/environment.h"
#include "proto/base/log.h"
#include "proto/base/result.h"

namespace quorate::broker {

// Who made that there is something to note.
enum class AuditSide : uint8_t { Operator, Client };

struct AuditOptions {
    AuditFiles::Options files{};
    AuditFiles::Options client_files{};
    uint64_t client_lines = 10;  // that clients cause, in a period; 0: no limit
    std::chrono::milliseconds client_period{1000};
};

struct AuditCounts {
    uint64_t lines = 0;
    uint64_t held_back = 0;
    uint64_t lost = 0;
    bool failing = false;
};

// What a client wrote, for a line that it causes: long texts would wash out what others did.
[[nodiscard]] inline std::string shortened(std::string_view text) {
    constexpr std::size_t kBytesMax = 64;
    if (text.size() <= kBytesMax) return std::string(text);
    return std::string(text.substr(0, kBytesMax)) + "...";
}

class AuditLog {
  public:
    static constexpr std::size_t kWaitingBytesMax = 4U << 20;  // of each side

    [[nodiscard]] static Result<std::unique_ptr<AuditLog>> open(const AuditOptions& options,
                                                                const Log& log);
    struct Files {
        std::unique_ptr<AuditFiles> of_operators;
        std::unique_ptr<AuditFiles> of_clients;
    };
    AuditLog(Files files, const AuditOptions& options, const Log& log);
    ~AuditLog();
    AuditLog(const AuditLog&) = delete;
    AuditLog& operator=(const AuditLog&) = delete;

    // `at` is set here.
    void note(AuditEntry entry, AuditSide side = AuditSide::Operator);
    // What clients cause is noted only when this says so. `cause`: a hash of all that makes one
    // case another.
    [[nodiscard]] bool due(uint64_t cause);
    [[nodiscard]] AuditCounts counts() const;
    // Writes what waits, if the disk takes it.
    void stop();

  private:
    // One chain of lines, in files of its own.
    struct Chain {
        explicit Chain(std::unique_ptr<AuditFiles> from);

        // What has come; guarded by mutex_.
        std::vector<AuditEntry> waiting;
        std::size_t waiting_bytes = 0;
        uint64_t lost_untold = 0;
        uint64_t held_back_told = 0;

        // Of the thread:
        std::vector<AuditEntry> taken;
        uint64_t lost = 0;  // to be told by the next line, like the next
        uint64_t torn = 0;
        std::unique_ptr<AuditFiles> files;
        AuditMark mark;
        std::string unwritten;
        bool synced = true;
    };

    [[nodiscard]] Chain& chain(AuditSide side) { return chains_[static_cast<std::size_t>(side)]; }
    [[nodiscard]] bool something_waits() const;
    void run();
    // Lines of what has come, behind those that are not written yet.
    void compose(Chain& chain);
    [[nodiscard]] bool write_out(Chain& chain);
    void tell_failing(bool failing);

    const Log log_;
    SystemClock clock_;
    AuditGate gate_;

    mutable std::mutex mutex_;
    std::condition_variable more_;
    std::array<Chain, 2> chains_;  // by AuditSide
    bool stopped_ = false;         // guarded by mutex_
    std::atomic<uint64_t> lines_{0};
    std::atomic<uint64_t> lost_{0};
    std::atomic<bool> failing_{false};

    std::string failure_;  // of the thread
    std::thread thread_;
};

}  // namespace quorate::broker
