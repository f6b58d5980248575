// The file that an audit log is appended to, and those beside it that were full.
//
//     audit.log                     is written
//     audit.log.000000004711        ended with line 4711; never touched again but to be removed
//
// Thread: one at a time. Owner: AuditLog. Errors: open() says what the operator has to change;
// later ones are in failure(), and whoever writes tries again. Bounded: so many files, of about so
// many bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "proto/audit/audit_chain.h"
#include "proto/base/result.h"

namespace quorate::broker {

class AuditFiles {
    struct Passkey {};  // only open() makes one

  public:
    struct Options {
        std::string file;
        uint64_t bytes_max = 16U << 20;
        uint32_t older_max = 16;  // full files that are kept; 0: all
    };

    // For this process alone. A file that is there has to be an audit log: it is gone on with.
    [[nodiscard]] static Result<std::unique_ptr<AuditFiles>> open(Options options);
    // What open() would refuse of the files that exist, but for their lock. Changes nothing.
    [[nodiscard]] static Status check(const std::string& file);
    explicit AuditFiles(Passkey, Options options) : options_(std::move(options)) {}
    ~AuditFiles();
    AuditFiles(const AuditFiles&) = delete;
    AuditFiles& operator=(const AuditFiles&) = delete;

    // Where the chain goes on, also from the last full file when this one is new.
    [[nodiscard]] const AuditTail& tail() const { return tail_; }
    // Appends what the disk takes of it, and says how much that was; less than all: see failure().
    [[nodiscard]] std::size_t write(std::string_view bytes);
    [[nodiscard]] bool sync();
    [[nodiscard]] bool full() const { return size_ >= options_.bytes_max; }
    // The lines behind number `last` go into a new file. False: they go on in this one.
    [[nodiscard]] bool rotate(uint64_t last);
    [[nodiscard]] const std::string& failure() const { return failure_; }

  private:
    [[nodiscard]] Status continue_file();
    [[nodiscard]] bool fail(const char* what);

    const Options options_;
    int descriptor_ = -1;
    uint64_t size_ = 0;
    AuditTail tail_;
    std::string failure_;
};

}  // namespace quorate::broker
