// An in-memory connection that can do nothing but run one SELECT, within the limits.
//
// Thread: one. Errors: Unavailable if the node's heap for `sql` is full, else InvalidArgument.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/sql/call.h"
#include "broker/connector/sql/outline.h"

struct sqlite3_stmt;

namespace quorate::broker::connector::sqlite {

class Database {
  public:
    explicit Database(Budget::NodeLimit node_limit) : environment_(node_limit) {}
    ~Database();
    Database(const Database&) = delete;
    Database& operator=(const Database&) = delete;

    // Once.
    [[nodiscard]] Status compile(const std::string& text);
    [[nodiscard]] bool needs_origin() const { return needs_origin_; }
    [[nodiscard]] const Outline& outline() const { return outline_; }
    // In the last run, something unreadable has counted as NULL.
    [[nodiscard]] bool took_null() const { return took_null_; }

    // Requires: compile() has succeeded, and not hit_a_limit().
    [[nodiscard]] Result<std::vector<std::string>> run(const Message& message,
                                                       std::span<const std::string> payloads);
    // Allocations may have failed, after which SQLite does not promise the same plan or memory.
    [[nodiscard]] bool hit_a_limit() const {
        return environment_.budget.exceeded() != Budget::Exceeded::Nothing;
    }

  private:
    struct Column {
        std::string name;
        std::string key;  // as JSON, with its colon
        bool json = false;
    };
    struct Rows {
        std::vector<std::string> texts;
        std::size_t bytes = 0;
    };

    [[nodiscard]] Status open(const char* vfs);
    [[nodiscard]] int authorize(int action, const char* first, const char* second);
    [[nodiscard]] Status prepare(const std::string& text);
    [[nodiscard]] Status limit_values(const std::string& text);
    [[nodiscard]] Status describe_columns(const Outline& outline);
    [[nodiscard]] Status add_rows(Rows& rows);
    // Fails if the payload was unreadable in a way that the statement does not test for.
    [[nodiscard]] Status judge_nulls(bool gave_rows);
    [[nodiscard]] Result<std::string> print_row();
    [[nodiscard]] Error last_error() const;
    // Requires: hit_a_limit().
    [[nodiscard]] Error limit_error(bool compiling) const;

    Environment environment_;
    sqlite3* connection_ = nullptr;
    sqlite3_stmt* statement_ = nullptr;
    std::vector<Column> columns_;
    std::string refusal_;  // the authorizer's first
    bool needs_origin_ = false;
    Outline outline_;
    bool took_null_ = false;
};

}  // namespace quorate::broker::connector::sqlite
