// Takes the place of this folder in a build without SQLite.
#include "broker/connector/sql/sql_statement.h"

namespace quorate::broker::connector {
namespace {

constexpr const char* kSqlAbsent = "this build lacks SQLite; build with -DQUORATE_SQL=ON";

}  // namespace

// NOLINTNEXTLINE(performance-unnecessary-value-param): the other definition keeps it
Result<SqlStatement> SqlStatement::compile(std::string /*text*/) {
    return Error{ErrorCode::InvalidArgument, kSqlAbsent};
}

// style-exempt(one_definition): a build has either this file or sql_statement.cpp
struct SqlRunner::Compiled {};

SqlRunner::SqlRunner(SqlStatement statement) : statement_(std::move(statement)) {}

SqlRunner::~SqlRunner() = default;

Result<std::vector<std::string>> SqlRunner::run(const Message& /*message*/,
                                                std::span<const std::string> /*payloads*/,
                                                Reporter* /*reporter*/) {
    return Error{ErrorCode::Unavailable, kSqlAbsent};
}

}  // namespace quorate::broker::connector
