// What `quorate --salvage` found, and what that means for the operator.
//
// Thread: main. Errors: a Refusal for a line that is no such report.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "broker/ctl/output.h"
#include "broker/ctl/request.h"

namespace quorate::ctl {

class SalvageReport {
  public:
    [[nodiscard]] static Answer<SalvageReport> parse(std::string_view line);

    // The backup lacks all or the latest of some group.
    [[nodiscard]] bool partial() const { return !missing_.empty() || !incomplete_.empty(); }
    // "2 users, 1 ACL list, ..."
    [[nodiscard]] std::string contents() const;
    // What is missing, and what may be lost or repeated; a sentence or two each.
    [[nodiscard]] std::vector<std::string> warnings() const;
    void add_to(Json& json, Rows& rows) const;

  private:
    struct Gap {
        std::string group;
        std::string reason;
    };

    std::vector<Gap> missing_;
    std::vector<Gap> incomplete_;
    std::vector<std::string> damage_;
    std::string last_change_;  // RFC 3339; empty: unknown
    uint64_t unconfirmed_ = 0;
    uint64_t unreadable_ = 0;
    uint64_t users_ = 0;
    uint64_t acl_lists_ = 0;
    uint64_t sessions_ = 0;
    uint64_t queued_ = 0;
    uint64_t retained_ = 0;
};

}  // namespace quorate::ctl
