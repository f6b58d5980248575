#include "broker/connector/sql/sql_statement.h"

#include "broker/connector/sql/database.h"
#include "broker/connector/sql/deletion_query.h"
#include "broker/connector/sql/utc_columns.h"

namespace quorate::broker::connector {

Result<SqlStatement> SqlStatement::compile(std::string text) {
    sqlite::Database database(sqlite::Budget::NodeLimit::Ignored);
    if (const Status compiled = database.compile(text); !compiled.ok())
        return Error{ErrorCode::InvalidArgument, compiled.error().message};
    SqlStatement out(std::move(text), database.needs_origin());
    out.warnings_ = database.outline().warnings;
    const sqlite::Tokenized statement = sqlite::tokenize(out.text_);
    out.utc_members_ = sqlite::utc_members_of(statement.tokens);
    out.deletion_query_ = sqlite::deletion_query_of(statement.tokens);
    return out;
}

struct SqlRunner::Compiled {
    sqlite::Database database{sqlite::Budget::NodeLimit::Applies};
};

SqlRunner::SqlRunner(SqlStatement statement) : statement_(std::move(statement)) {}

SqlRunner::~SqlRunner() = default;

Result<std::vector<std::string>> SqlRunner::run(const Message& message,
                                                std::span<const std::string> payloads,
                                                Reporter* reporter) {
    const auto began = std::chrono::steady_clock::now();
    if (compiled_ == nullptr) {
        compiled_ = std::make_unique<Compiled>();
        if (const Status ready = compiled_->database.compile(statement_.text()); !ready.ok()) {
            compiled_.reset();
            return Error{ErrorCode::Unavailable, "sql: " + ready.error().message};
        }
    }
    Result<std::vector<std::string>> rows = compiled_->database.run(message, payloads);
    if (rows.ok() && compiled_->database.took_null() && reporter != nullptr)
        reporter->count(Counter::Unreadable, 1);
    if (compiled_->database.hit_a_limit()) compiled_.reset();
    time_spent_ += std::chrono::steady_clock::now() - began;
    if (!rows.ok()) return Error{rows.error().code, "sql: " + rows.error().message};
    return rows;
}

}  // namespace quorate::broker::connector
