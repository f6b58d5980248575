// The rows of a batch as COPY data, and the message that each one comes from.
//
// Pure.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/connector/postgres/copy_row.h"
#include "broker/connector/sink/write_result.h"

namespace quorate::broker::connector::postgres {

class RowBatch {
  public:
    // Replaces the rows, and returns what makes none: a record, or a message if no record does.
    [[nodiscard]] std::vector<WriteResult::Rejection> render(std::span<const Message> batch,
                                                             std::string_view stream,
                                                             std::span<const Column> columns,
                                                             std::span<const ColumnType> types);
    // Later rows end in the parameters of dated_upsert_sql(). `key` has the positions of the key's
    // columns; if it is empty, they do not.
    void date_by(std::string table, std::vector<std::size_t> key) {
        table_ = std::move(table);
        key_ = std::move(key);
    }
    // Frees the memory of an unusually large batch.
    void clear();

    [[nodiscard]] std::size_t size() const { return rows_.size(); }
    [[nodiscard]] std::string_view data() const { return data_; }
    [[nodiscard]] std::string data_of(std::span<const std::size_t> rows) const;
    // With its line feed.
    [[nodiscard]] std::string_view line(std::size_t row) const;
    [[nodiscard]] std::size_t message_of(std::size_t row) const { return rows_[row].message; }

  private:
    struct Row {
        std::size_t message = 0;  // its index in the batch
        std::size_t end = 0;      // in data_
    };

    void date_last_row(const Message& message);

    std::string table_;
    std::vector<std::size_t> key_;
    std::string data_;
    std::vector<Row> rows_;
};

}  // namespace quorate::broker::connector::postgres
