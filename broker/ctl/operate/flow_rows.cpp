#include "broker/ctl/operate/flow_rows.h"

#include <algorithm>
#include <charconv>
#include <string>

#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>

#include "broker/ctl/durations.h"

namespace quorate::ctl {
namespace {

using CellText = std::string (*)(const std::string&);

std::string away_cell(const std::string& cell) {
    uint64_t seconds = 0;
    std::from_chars(cell.data(), cell.data() + cell.size(), seconds);
    return rounded_duration(seconds);
}

std::string pacing_cell(const std::string& cell) {
    return cell == "0" ? "no" : cell + "ms";
}

// Without a policy the node is an older one: the columns from the limits on have no values.
void blank_unreported(Rows& table) {
    const auto first = std::ranges::find(table.titles, "LIMIT") - table.titles.begin();
    const auto policy = std::ranges::find(table.titles, "POLICY");
    if (policy == table.titles.end()) return;
    for (std::vector<std::string>& row : table.rows) {
        if (row[static_cast<std::size_t>(policy - table.titles.begin())] == "-")
            std::fill(row.begin() + first, row.end(), "-");
    }
}

void rename_column(Rows& table, const std::string& title, const std::string& new_title) {
    std::ranges::replace(table.titles, title, new_title);
}

void rewrite_column(Rows& table, const char* title, const char* new_title, CellText text) {
    const auto found = std::ranges::find(table.titles, title);
    if (found == table.titles.end()) return;
    *found = new_title;
    const auto column = static_cast<std::size_t>(found - table.titles.begin());
    for (std::vector<std::string>& row : table.rows)
        row[column] = text(row[column]);
}

}  // namespace

void make_readable(Rows& table) {
    rewrite_column(table, "AWAY SECONDS", "AWAY", away_cell);
    rewrite_column(table, "PACE DELAY MS", "PACING", pacing_cell);
    rename_column(table, "QUEUE MESSAGES MAX", "LIMIT");
    rename_column(table, "QUEUE BYTES MAX", "BYTES LIMIT");
    rename_column(table, "QUEUE POLICY", "POLICY");
    blank_unreported(table);
}

void add_flow_rows(const v1::Client& client, Rows& out) {
    const auto add = [&out](const char* what, const std::string& value) {
        out.rows.push_back({what, value});
    };
    const bool known = !client.queue_policy().empty();
    if (known) {
        add("queue limit", fmt::format("{} messages, {} bytes", client.queue_messages_max(),
                                       client.queue_bytes_max()));
        add("queue policy", client.queue_policy());
    }
    if (known || client.dropped() != 0)
        add("dropped", fmt::format("{} messages", client.dropped()));
    if (known) {
        add("evicted", client.evicted() ? "yes: disconnected because its queue was full" : "no");
        add("pacing", client.pace_delay_ms() == 0
                          ? "no"
                          : fmt::format("yes: its publishers wait {} ms", client.pace_delay_ms()));
    }
    if (client.node() == 0) {
        if (known) add("away", rounded_duration(client.away_seconds()));
    } else if (known || client.held_acks() != 0) {
        add("held acks", std::to_string(client.held_acks()));
        add("held now",
            client.held_ms() == 0 ? "no" : fmt::format("yes: for {} ms more", client.held_ms()));
    }
}

}  // namespace quorate::ctl
