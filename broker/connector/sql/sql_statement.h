// The key `sql`: one SELECT that turns a message into rows. See docs/connectors/sql.md.
//
// Errors: with a cause for operators that never quotes a payload.
#pragma once

#include <chrono>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/connector/api/message.h"
#include "broker/connector/api/reporter.h"
#include "broker/connector/template/template.h"
#include "proto/base/result.h"

namespace quorate::broker::connector {

// What a statement says about a message whose payload is not known, such as one that was deleted.
struct DeletionQuery {
    bool reads_payload = false;
    bool tests_for_empty = false;  // as in payload = '', so its rows for a deletion are meant
    // A statement that has a row if some payload could give one. Empty: that cannot be told.
    std::string text{};
    std::vector<std::string> known{};  // pointers to the members of that row which need no payload
};

// A text that is known to compile. Thread: any.
class SqlStatement {
  public:
    // InvalidArgument. The answer does not depend on the memory that other statements use.
    [[nodiscard]] static Result<SqlStatement> compile(std::string text);

    [[nodiscard]] const std::string& text() const { return text_; }
    // It uses the client ID, the user or the receive time.
    [[nodiscard]] bool needs_origin() const { return needs_origin_; }
    [[nodiscard]] const std::vector<std::string>& warnings() const { return warnings_; }
    [[nodiscard]] const std::vector<UtcMember>& utc_members() const { return utc_members_; }
    [[nodiscard]] const DeletionQuery& deletion_query() const { return deletion_query_; }

  private:
    SqlStatement(std::string text, bool needs_origin)
        : text_(std::move(text)), needs_origin_(needs_origin) {}

    std::string text_;
    bool needs_origin_;
    std::vector<std::string> warnings_;
    std::vector<UtcMember> utc_members_;
    DeletionQuery deletion_query_;
};

// Runs a statement for one partition. Nothing of a message is kept for the next. Thread: one.
class SqlRunner {
  public:
    explicit SqlRunner(SqlStatement statement);
    ~SqlRunner();
    SqlRunner(const SqlRunner&) = delete;
    SqlRunner& operator=(const SqlRunner&) = delete;

    // The rows of each of `payloads` in turn, which share the limits of one message.
    // InvalidArgument: the message is at fault. Unavailable: it is not, and may be run again.
    [[nodiscard]] Result<std::vector<std::string>> run(const Message& message,
                                                       std::span<const std::string> payloads,
                                                       Reporter* reporter = nullptr);
    // By the wall clock, in all runs.
    [[nodiscard]] std::chrono::nanoseconds time_spent() const { return time_spent_; }

  private:
    struct Compiled;

    SqlStatement statement_;
    std::unique_ptr<Compiled> compiled_;  // null before the first run
    std::chrono::nanoseconds time_spent_{0};
};

}  // namespace quorate::broker::connector
