// Writes batches to the table, and tells the pump what a refusal means.
//
// Thread: the connector's.
#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "broker/connector/postgres/catalog.h"
#include "broker/connector/postgres/connection.h"
#include "broker/connector/postgres/cursor.h"
#include "broker/connector/postgres/cursor_note.h"
#include "broker/connector/postgres/partition_wait.h"
#include "broker/connector/postgres/row_batch.h"
#include "broker/connector/postgres/row_search.h"
#include "broker/connector/postgres/settings.h"
#include "broker/connector/sink/sink.h"

namespace quorate::broker::connector::postgres {

// Connects with the first line of `file`.
[[nodiscard]] Status open_from_file(Connection& connection, const Secrets& secrets,
                                    const std::string& file);

class PostgresSink final : public Sink {
  public:
    // Both outlive it.
    PostgresSink(const PostgresSettings& settings, const RunContext& context);

    [[nodiscard]] Result<uint64_t> connect() override;
    [[nodiscard]] WriteResult write(std::span<const Message> batch) override;
    [[nodiscard]] bool probes_store() const override { return false; }
    // In a transaction that is rolled back. It succeeds if the server takes any row.
    [[nodiscard]] WriteResult probe(std::span<const Message> batch) override;

  private:
    [[nodiscard]] Status prepare();
    [[nodiscard]] Result<uint64_t> claim();
    [[nodiscard]] Result<uint64_t> claim(Cursor& cursor);
    void choose_upsert();
    // Looks at the noted cursor if its timeline has no message left, and so is not claimed.
    [[nodiscard]] Status check_ended_cursor();
    void on_cursor_found(const std::string& stream, uint64_t last);
    void on_cursor_moved(const Cursor& cursor, uint64_t first);
    [[nodiscard]] std::string name_of(const std::string& stream) const;
    [[nodiscard]] std::chrono::milliseconds shortest_timeout() const;
    [[nodiscard]] WriteResult render(std::span<const Message> batch);
    [[nodiscard]] WriteResult finish(WriteResult result);

    // A transaction has two round trips. `opening` begins it, and returns the rows of the first.
    [[nodiscard]] Result<Rows> begin_rows(const std::string& opening,
                                          std::span<const std::string> closing);
    [[nodiscard]] Status finish_rows(std::string_view data, std::span<const std::string> closing);
    [[nodiscard]] WriteResult commit(std::span<const Message> batch);
    [[nodiscard]] WriteResult try_rows(std::string_view data);
    // Tries some of rows_, for the time of one `timeout`. Any outcome but a refusal that ends the
    // search is left in `ended`.
    [[nodiscard]] RowTrial row_trial(std::optional<WriteResult>& ended);

    // Retry if the table is at fault, or has changed since the rows were rendered.
    [[nodiscard]] std::optional<WriteResult> check_table();
    [[nodiscard]] WriteResult examine(std::span<const Message> batch, WriteResult refusal);
    // Becomes Retry while the row is to wait for its partition.
    [[nodiscard]] WriteResult examine_gap(WriteResult refusal, const Failure& failure,
                                          std::size_t row);
    // Of a batch that is one message: rejects some records if the server takes others.
    [[nodiscard]] WriteResult examine_records(WriteResult refusal);

    const PostgresSettings& settings_;
    const RunContext& context_;
    std::string upsert_sql_;  // empty: the rows are copied
    Connection connection_;
    std::map<uint64_t, Cursor> cursors_;  // by timeline
    CursorNote note_;                     // of the cursor that has moved last
    PartitionWait partition_wait_;
    TableDescription table_;
    std::string check_sql_;                  // that the table still fits it
    std::vector<std::string> proven_types_;  // TableDescription::declared at the last commit
    RowBatch rows_;
    bool was_cut_ = false;  // a connection has closed on a batch, and none was stored since
};

}  // namespace quorate::broker::connector::postgres
