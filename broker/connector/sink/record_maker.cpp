#include "broker/connector/sink/record_maker.h"

#include <utility>

namespace quorate::broker::connector {

RecordMaker::RecordMaker(const Settings& settings, const SinkSettings& sink,
                         std::string_view stream, Reporter* reporter)
    : RecordMaker({sink.decode, sink.sql, settings.where, sink.one_record}, stream, reporter) {}

RecordMaker::RecordMaker(Steps steps, std::string_view stream, Reporter* reporter)
    : decode_(steps.decode),
      where_(std::move(steps.where)),
      one_record_(steps.one_record),
      stream_(stream),
      reporter_(reporter) {
    if (steps.sql) sql_.emplace(std::move(*steps.sql));
}

RecordMaker::~RecordMaker() = default;

RecordMaker::Result RecordMaker::make(Message& message, Reporter* reporter) {
    using enum Result::Kind;
    if (!reshapes()) return select(message, 0, reporter);
    auto documents = documents_of(message, reporter);
    if (!documents.ok()) {
        const Error& error = documents.error();
        return {error.code == ErrorCode::Unavailable ? Retry : Rejected, error.message};
    }
    message.documents = std::move(documents).value();
    std::vector<std::string> kept;
    for (std::size_t record = 0; record < message.documents.size(); ++record) {
        Result selected = select(message, record, reporter);
        if (selected.kind == Records) kept.push_back(std::move(message.documents[record]));
        if (selected.kind != Rejected) continue;
        message.documents.clear();
        return selected;
    }
    if (one_record_ && kept.size() > 1) {
        message.documents.clear();
        return {Rejected, "sql: " + std::to_string(kept.size()) +
                              " rows, but this sink takes one record per message"};
    }
    message.documents = std::move(kept);
    return {message.documents.empty() ? Filtered : Records};
}

Result<std::vector<std::string>> RecordMaker::documents_of(const Message& message,
                                                           Reporter* reporter) {
    if (decode_ == Decode::None) return sql_->run(message, {&message.content.payload, 1}, reporter);
    auto decoded = decode_sparkplug(message, decode_, reporter);
    if (!decoded.ok() || !sql_) return decoded;
    return sql_->run(message, *decoded, reporter);
}

RecordMaker::Result RecordMaker::select(const Message& message, std::size_t record,
                                        Reporter* reporter) const {
    Fields fields(message, stream_, record);
    const quorate::Result<bool> wanted = where_.holds(fields, reporter);
    if (!wanted.ok()) return {Result::Kind::Rejected, wanted.error().message};
    return {*wanted ? Result::Kind::Records : Result::Kind::Filtered};
}

}  // namespace quorate::broker::connector
