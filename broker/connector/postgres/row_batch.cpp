#include "broker/connector/postgres/row_batch.h"

#include <fmt/format.h>

#include "proto/base/hash.h"

namespace quorate::broker::connector::postgres {

std::vector<WriteResult::Rejection> RowBatch::render(std::span<const Message> batch,
                                                     std::string_view stream,
                                                     std::span<const Column> columns,
                                                     std::span<const ColumnType> types) {
    clear();
    std::vector<WriteResult::Rejection> rejected;
    for (std::size_t i = 0; i < batch.size(); ++i) {
        const std::size_t earlier = rejected.size();
        for (std::size_t record = 0; record < batch[i].records(); ++record) {
            Fields fields(batch[i], stream, record);
            if (const Status row = append_row(data_, fields, columns, types); row.ok()) {
                rows_.push_back({i, data_.size()});
                if (!key_.empty()) date_last_row(batch[i]);
            } else {
                rejected.push_back({i, row.error().message, record});
            }
        }
        if (rejected.size() - earlier == batch[i].records()) {
            rejected.resize(earlier + 1);
            rejected.back().record.reset();
        }
    }
    return rejected;
}

void RowBatch::date_last_row(const Message& message) {
    const std::vector<std::optional<std::string>> fields = split_row(line(rows_.size() - 1));
    std::string name = table_;
    for (const std::size_t column : key_)
        name.append(1, '\0').append(fields[column].value_or(""));
    data_.pop_back();
    data_ += fmt::format("\trow {:016x}\t{}\t{}\n", hash64(name), message.received_us,
                         message.redriven ? 1 : 0);
    rows_.back().end = data_.size();
}

void RowBatch::clear() {
    constexpr std::size_t kKeptBytesMax = std::size_t{32} << 20U;
    if (data_.capacity() + rows_.capacity() * sizeof(Row) > kKeptBytesMax) {
        std::string().swap(data_);
        std::vector<Row>().swap(rows_);
    }
    data_.clear();
    rows_.clear();
}

std::string RowBatch::data_of(std::span<const std::size_t> rows) const {
    std::string out;
    for (const std::size_t row : rows)
        out += line(row);
    return out;
}

std::string_view RowBatch::line(std::size_t row) const {
    const std::size_t begin = row == 0 ? 0 : rows_[row - 1].end;
    return data().substr(begin, rows_[row].end - begin);
}

}  // namespace quorate::broker::connector::postgres
