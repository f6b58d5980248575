#include "broker/ctl/history_output.h"

#include <algorithm>
#include <utility>

#include <quorate/v1/histories.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/shards.h"
#include "broker/ctl/text.h"

namespace quorate::ctl {
namespace {

std::vector<std::string> message_columns(const Request& request) {
    if (request.output == OutputForm::Table) return {"time", "topic", "qos", "client_id", "size"};
    return {"position", "time", "topic", "qos", "retain", "client_id", "user", "size", "expired"};
}

bool picks_messages(const JsonPath& path) {
    return path.empty() || path.front().field == "messages";
}

bool picks_each_message(const JsonPath& path) {
    return path.size() > 1 && picks_messages(path) && path[1].kind != PathStep::Kind::Index;
}

// Puts `first` before the first line, and as many blanks before the others.
std::string indented_lines(std::string text, std::string_view first) {
    text.pop_back();
    return std::string(first) + replaced(text, '\n', "\n" + std::string(first.size(), ' '));
}

}  // namespace

std::string HistoryOutput::add(const v1::HistoryReadReply& page) {
    if (page.messages().empty()) return "";
    const Output& form = request_.output;
    if (!form.whole()) return rows_of(page);
    const Json whole = message_json(page);
    const Json& messages = whole.at("messages");
    if (request_.follow)
        return streamed_json({{"messages", messages}, {"next", page.next()}}, {}, form);
    return form == OutputForm::Path ? picked_from(messages) : entries_of(messages);
}

std::string HistoryOutput::finish(const std::string& next) {
    const Output& form = request_.output;
    if (!form.whole()) return rows_of({});
    if (request_.follow) return "";
    if (!started_) {
        const Json kept = Json::parse("[" + kept_ + "]");
        return shown_json({{"messages", kept}, {"next", next}}, {}, form, false);
    }
    const std::string rest = shown_json({{"next", next}}, {}, form, false);
    return form == OutputForm::Json ? "\n  ]," + rest.substr(1) : "\n" + rest;
}

std::string HistoryOutput::rows_of(const v1::HistoryReadReply& page) {
    Output form = request_.output;
    if (form == OutputForm::Wide) form.form = OutputForm::Table;
    Rows rows = columns_of(page, message_columns(request_), form);
    rows.sort = false;
    if (form.for_people()) name_sender_column(rows);
    if (!request_.no_payloads) {
        rows.titles.emplace_back("PAYLOAD");
        auto row = rows.rows.begin();
        for (const v1::RecordedMessage& message : page.messages())
            (row++)->push_back(message.payload());
    }
    if (form.for_people()) align(rows);
    return shown_json({}, std::move(rows), form, std::exchange(headers_, false));
}

void HistoryOutput::align(Rows& rows) {
    widths_.resize(rows.titles.size() - 1);
    for (std::size_t column = 0; column < widths_.size(); ++column) {
        std::size_t& width = widths_[column];
        if (headers_) width = rows.titles[column].size();
        for (std::vector<std::string>& row : rows.rows) {
            row[column] = fmt::format("{:<{}}", escaped(row[column]), width);
            width = std::max(width, row[column].size());
        }
    }
}

std::string HistoryOutput::entries_of(const Json& messages) {
    const bool json = request_.output == OutputForm::Json;
    std::string out;
    for (const Json& message : messages) {
        if (!std::exchange(started_, true)) {
            out += json ? "{\n  \"messages\": [\n" : "messages:\n";
        } else {
            out += json ? ",\n" : "\n";
        }
        out +=
            indented_lines(shown_json(message, {}, request_.output, false), json ? "    " : "  - ");
    }
    return out;
}

std::string HistoryOutput::picked_from(const Json& messages) {
    const Output& form = request_.output;
    if (picks_each_message(form.path)) return shown_json({{"messages", messages}}, {}, form, false);
    if (!picks_messages(form.path)) return "";
    for (const Json& message : messages)
        kept_ += (kept_.empty() ? "" : ",") + message.dump();
    return "";
}

}  // namespace quorate::ctl
