#include "broker/ctl/output.h"

#include <algorithm>
#include <cctype>
#include <charconv>
#include <cstdint>
#include <ctime>
#include <map>
#include <span>

#include <google/protobuf/message.h>
#include <quorate/v1/admin.pb.h>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>
#include <yaml-cpp/yaml.h>

#include "broker/ctl/durations.h"
#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/base/base64.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {
namespace {

using Row = std::vector<std::string>;

std::string json_text(const Json& json, int indent = -1) {
    return json.dump(indent, ' ', false, Json::error_handler_t::replace);
}

void emit(YAML::Emitter& out, const Json& json) {
    if (json.is_object()) {
        out << YAML::BeginMap;
        for (const auto& [key, value] : json.items()) {
            out << YAML::Key << key << YAML::Value;
            emit(out, value);
        }
        out << YAML::EndMap;
    } else if (json.is_array()) {
        out << YAML::BeginSeq;
        for (const Json& each : json)
            emit(out, each);
        out << YAML::EndSeq;
    } else if (json.is_string()) {
        out << YAML::DoubleQuoted << json.get<std::string>();
    } else {
        out << json.dump();  // numbers, true, false, null are written as in JSON
    }
}

std::string yaml_text(const Json& json) {
    YAML::Emitter out;
    emit(out, json);
    return std::string(out.c_str()) + "\n";
}

// Programs get the exact text, unless it has an ASCII control character that could end a line.
std::string printable(const std::string& text, const Output& form) {
    const bool exact = !form.for_people() && !form.terminal && !mqtt::traits_of(text).control &&
                       mqtt::valid_utf8(text);
    return exact ? text : escaped(text);
}

// A spreadsheet would evaluate it.
bool is_formula(const std::string& cell) {
    const std::size_t first = cell.find_first_not_of(' ');
    if (first == std::string::npos || cell.substr(first, 1).find_first_of("=+-@") != 0)
        return false;
    if (!cell.starts_with('-')) return true;
    double number = 0;
    const char* const end = cell.data() + cell.size();
    return cell != "-" && std::from_chars(cell.data(), end, number).ptr != end;
}

// RFC 4180; or with `tabs` and no quoting, since printable() has escaped tabs and line ends.
std::string csv_text(const std::vector<Row>& rows, bool tabs) {
    std::string out;
    for (Row row : rows) {
        for (std::string& cell : tabs ? std::span<std::string>() : std::span(row)) {
            if (is_formula(cell)) cell.insert(0, 1, '\'');
            if (cell.find(',') != std::string::npos || cell.find('"') != std::string::npos)
                cell = "\"" + replaced(cell, '"', "\"\"") + "\"";
        }
        out += fmt::format("{}{}", fmt::join(row, tabs ? "\t" : ","), tabs ? "\n" : "\r\n");
    }
    return out;
}

// Columns as wide as they need, two blanks apart; the last is not filled.
std::string table(const std::vector<Row>& rows) {
    std::vector<std::size_t> widths;
    for (const Row& row : rows) {
        widths.resize(std::max(widths.size(), row.size()));
        for (std::size_t i = 0; i < row.size(); ++i)
            widths[i] = std::max(widths[i], row[i].size());
    }
    std::string out;
    for (const Row& row : rows) {
        std::string line;
        for (std::size_t i = 0; i + 1 < row.size(); ++i)
            line += fmt::format("{:<{}}  ", row[i], widths[i]);
        if (!row.empty()) line += row.back();
        line.erase(line.find_last_not_of(' ') + 1);
        out += line + "\n";
    }
    return out;
}

Json json_of(const google::protobuf::Message& message);

// A field, or one of its values when it is repeated.
Json json_of(const google::protobuf::Message& from, const google::protobuf::FieldDescriptor* field,
             int at) {
    using Field = google::protobuf::FieldDescriptor;
    const google::protobuf::Reflection& read = *from.GetReflection();
    const bool many = field->is_repeated();
    switch (field->cpp_type()) {
        case Field::CPPTYPE_BOOL:
            return many ? read.GetRepeatedBool(from, field, at) : read.GetBool(from, field);
        case Field::CPPTYPE_UINT32:
            return many ? read.GetRepeatedUInt32(from, field, at) : read.GetUInt32(from, field);
        case Field::CPPTYPE_UINT64:
            return many ? read.GetRepeatedUInt64(from, field, at) : read.GetUInt64(from, field);
        case Field::CPPTYPE_DOUBLE:
            return many ? read.GetRepeatedDouble(from, field, at) : read.GetDouble(from, field);
        case Field::CPPTYPE_STRING:
            if (!many && field->type() == Field::TYPE_BYTES) {
                return encode_base64(read.GetString(from, field), Base64::Padded);
            }
            return many ? read.GetRepeatedString(from, field, at) : read.GetString(from, field);
        case Field::CPPTYPE_ENUM:
            return (many ? read.GetRepeatedEnum(from, field, at) : read.GetEnum(from, field))
                ->name();
        case Field::CPPTYPE_MESSAGE:
            if (many) return json_of(read.GetRepeatedMessage(from, field, at));
            return read.HasField(from, field) ? json_of(read.GetMessage(from, field)) : Json();
        default:
            return Json();  // the service has no other types
    }
}

Json json_of(const google::protobuf::Message& message) {
    Json out = Json::object();
    const google::protobuf::Descriptor& type = *message.GetDescriptor();
    // Its keys are const, so growing would copy every value with all that it contains.
    out.get_ref<Json::object_t&>().reserve(static_cast<std::size_t>(type.field_count()));
    for (int i = 0; i < type.field_count(); ++i) {
        const google::protobuf::FieldDescriptor* field = type.field(i);
        Json& value = out[field->name()];
        if (!field->is_repeated()) {
            value = json_of(message, field, 0);
            continue;
        }
        value = Json::array();
        for (int at = 0; at < message.GetReflection()->FieldSize(message, field); ++at)
            value.push_back(json_of(message, field, at));
    }
    return out;
}

std::string cell_of(const Json& value) {
    if (value.is_boolean()) return value.get<bool>() ? "yes" : "no";
    std::string out;
    if (value.is_array()) {
        for (const Json& each : value)
            out.append(out.empty() ? "" : ",").append(cell_of(each));
    } else {
        out = value.is_string() ? value.get<std::string>() : value.dump();
    }
    return out.empty() ? "-" : out;
}

// The headings for people that differ from the field's name.
const std::map<std::string, const char*> kHeadings{{"age_seconds", "age"},
                                                   {"away_seconds", "away"},
                                                   {"bytes", "size"},
                                                   {"connected_at", "age"},
                                                   {"disk_bytes", "disk size"},
                                                   {"disk_used_bytes", "disk used"},
                                                   {"expiry_seconds", "session expiry"},
                                                   {"lag_bytes", "lag size"},
                                                   {"log_bytes", "log size"},
                                                   {"log_bytes_before", "log size before"},
                                                   {"memory_bytes", "memory"},
                                                   {"not_after", "expires"},
                                                   {"output_bytes", "unsent"},
                                                   {"pace_delay_ms", "pacing"},
                                                   {"queue_bytes_max", "bytes limit"},
                                                   {"queue_messages_max", "limit"},
                                                   {"queue_policy", "policy"},
                                                   {"queued_ms", "cpu wait"},
                                                   {"retained_bytes", "retained"},
                                                   {"seconds_left", "expires in"},
                                                   {"sleep_seconds_left", "sleep ends in"},
                                                   {"system_ms", "system time"},
                                                   {"until", "expires"},
                                                   {"uptime_seconds", "uptime"},
                                                   {"user_ms", "user time"}};

bool is_one_of(std::string_view field, std::initializer_list<std::string_view> fields) {
    return std::ranges::find(fields, field) != fields.end();
}

// A node's own entry has its name beside the ID.
bool is_own_id(const std::string& field, const Json& entry) {
    return field == "node" && entry.contains("running");
}

std::string label_of(std::string field, const Json& entry, const Output& form) {
    if (form.for_people() && is_own_id(field, entry)) return "id";
    if (form.for_people() && kHeadings.contains(field)) return kHeadings.at(field);
    std::ranges::replace(field, '_', ' ');
    return field;
}

std::string title_of(const std::string& field, const Json& entry, const Output& form) {
    std::string out = label_of(field, entry, form);
    for (char& c : out)
        c = static_cast<char>(std::toupper(c));
    return out;
}

std::string number_cell(const std::string& field, uint64_t number, const Json& entry,
                        const Output& form) {
    if (is_one_of(field, {"node", "leader", "answered_by", "replaced_by"}) &&
        !is_own_id(field, entry))
        return form.node(static_cast<uint32_t>(number));
    if (number == 0 && field == "seconds_left") {
        if (entry.value("sleep_seconds_left", 0U) != 0) return "-";
        // The expiry of a connected session has not started to run.
        return entry.value("node", 0U) != 0 || entry.value("state", "") == "expired" ? "-"
                                                                                     : "never";
    }
    if (number == 0 && is_one_of(field, {"away_seconds", "sleep_seconds_left", "retained_bytes",
                                         "disk_bytes", "incarnation"}))
        return "-";
    if (number == 0 && field == "pace_delay_ms") return "no";
    if (number == UINT32_MAX && field == "expiry_seconds") return "never";
    if (field.find("seconds") != std::string::npos) return rounded_duration(number);
    if (field.find("bytes") != std::string::npos) return human_bytes(number);
    return std::to_string(number) + (field.ends_with("_ms") ? "ms" : "");
}

// For people with node names and units, otherwise raw.
std::string cell_of(const std::string& field, const Json& entry, const Output& form) {
    const Json& value = entry.at(field);
    std::string raw = cell_of(value);
    if (!form.for_people()) return raw;
    // Without a policy the session is not durable.
    if (entry.value("queue_policy", "?").empty() && (raw == "0" || raw == "no") &&
        is_one_of(field,
                  {"queue_messages_max", "queue_bytes_max", "dropped", "evicted", "pace_delay_ms"}))
        return "-";
    // A message without an origin.
    if (entry.value("received_at", "?").empty() && entry.value("client_id", "?").empty() &&
        is_one_of(field, {"received_at", "client_id", "user"}))
        return "unknown";
    if (value.is_number_unsigned()) return number_cell(field, value.get<uint64_t>(), entry, form);
    if (value.is_number_float()) return fmt::format("{}", value.get<double>());
    if (value.is_array() && is_one_of(field, {"nodes", "voters", "learners", "wanted"}))
        return node_list(value.get<std::vector<uint32_t>>(), form);
    if (field == "connected_at" && raw != "-") return age_text(raw);
    if (!is_one_of(field, {"until", "not_after"})) return raw;
    const auto left = seconds_until(raw, std::time(nullptr));
    if (!left) return raw == "-" ? "never" : raw;
    return raw + (*left < 0 ? " (expired)"
                            : " (in " + rounded_duration(static_cast<uint64_t>(*left)) + ")");
}

std::string bare(const Json& value) {
    return value.is_string() ? value.get<std::string>() : json_text(value);
}

// A line for each value that the path leads to.
std::string picked(const Json& json, std::span<const PathStep> path, const Output& form) {
    if (path.empty()) return printable(bare(json), form) + "\n";
    const PathStep& step = path.front();
    if (step.kind == PathStep::Kind::Field)
        return json.contains(step.field) ? picked(json.at(step.field), path.subspan(1), form) : "";
    if (!json.is_array()) return "";
    std::string out;
    int64_t at = step.index < 0 ? -static_cast<int64_t>(json.size()) : 0;
    for (const Json& each : json) {
        if (step.kind == PathStep::Kind::Index && at++ != step.index) continue;
        if (step.kind == PathStep::Kind::Where &&
            !(each.contains(step.field) && bare(each.at(step.field)) == step.value))
            continue;
        out += picked(each, path.subspan(1), form);
    }
    return out;
}

// Replaces the object `field` of each entry by its fields, which are "-" where it is null.
void spread_field(Json& list, const std::string& field, const std::string& prefix) {
    Json names = Json::object();
    for (const Json& entry : list) {
        if (entry.contains(field) && entry.at(field).is_object()) names = entry.at(field);
    }
    for (Json& entry : list) {
        if (!entry.contains(field)) continue;
        const Json inner = entry.at(field);
        entry.erase(field);
        for (const auto& name : names.items())
            entry[prefix + name.key()] = inner.is_object() ? inner.at(name.key()) : Json("");
    }
}

// A column for every field of the list that the rows were made of.
void widen(const Json& json, Rows& shown, const Output& form) {
    for (const Json& nested : json) {
        if (!nested.is_array() || nested.empty() || nested.size() != shown.rows.size()) continue;
        Json list = nested;
        if (list.front().contains("traffic")) {
            spread_field(list, "traffic", "");
            spread_field(list, "tls", "tls_");
        }
        shown.titles.clear();
        shown.rows.clear();
        for (const auto& field : list.front().items())
            shown.titles.push_back(title_of(field.key(), list.front(), form));
        for (const Json& entry : list) {
            Row& row = shown.rows.emplace_back();
            for (const auto& field : entry.items())
                row.push_back(cell_of(field.key(), entry, form));
        }
        return;
    }
}

}  // namespace

Json message_json(const google::protobuf::Message& message) {
    return json_of(message);
}

std::string shown_json(const Json& json, Rows rows, const Output& form, bool headers) {
    if (form == OutputForm::Json) return json_text(json, 2) + "\n";
    if (form == OutputForm::Yaml) return yaml_text(json);
    if (form == OutputForm::Path) return picked(json, form.path, form);
    if (form == OutputForm::Wide && !rows.titles.empty()) widen(json, rows, form);
    if (form == OutputForm::Name) {
        std::string out;
        for (const std::string& name : rows.names) {
            // Escaped, it would be the name of something else.
            if (printable(name, form) == name) {
                out += name + "\n";
            } else {
                remark("left out " + name + ", which has control characters; use -o json");
            }
        }
        return out;
    }
    for (Row& row : rows.rows) {
        for (std::string& cell : row)
            cell = printable(cell, form);
    }
    if (rows.sort && form.for_people()) {
        std::ranges::sort(rows.rows, [](const Row& left, const Row& right) {
            return std::ranges::lexicographical_compare(left, right, natural_less);
        });
    }
    if (headers && !form.tabs && !rows.titles.empty())
        rows.rows.insert(rows.rows.begin(), rows.titles);
    return form == OutputForm::Csv ? csv_text(rows.rows, form.tabs) : table(rows.rows);
}

std::string streamed_json(const Json& json, Rows rows, const Output& form) {
    if (form == OutputForm::Json) return json_text(json) + "\n";
    return (form == OutputForm::Yaml ? "---\n" : "") +
           shown_json(json, std::move(rows), form, false);
}

Rows fields_in(const Json& object, const Output& form) {
    Rows out;
    for (const auto& field : object.items())
        out.rows.push_back(
            {label_of(field.key(), object, form), cell_of(field.key(), object, form)});
    out.names.push_back(cell_of(object.front()));
    return out;
}

std::string node_list(const std::vector<uint32_t>& nodes, const Output& form,
                      const char* separator) {
    std::string out;
    for (const uint32_t node : nodes)
        out += (out.empty() ? "" : separator) + form.node(node);
    return out.empty() ? "-" : out;
}

std::string with_node_names(std::string text, const Output& form) {
    constexpr std::string_view kWord = "node ";
    for (std::size_t at = 0; (at = text.find(kWord, at)) != std::string::npos;) {
        at += kWord.size();
        const std::size_t end = std::min(text.find_first_of(" :,;)", at), text.size());
        uint32_t id = 0;
        const auto read = std::from_chars(text.data() + at, text.data() + end, id);
        if (id != 0 && read.ptr == text.data() + end) text.replace(at, end - at, form.node(id));
    }
    return text;
}

std::string size_text(uint64_t bytes, const Output& form) {
    return form.for_people() ? human_bytes(bytes) : fmt::format("{} bytes", bytes);
}

std::string age_text(const std::string& rfc3339) {
    const auto until = seconds_until(rfc3339, std::time(nullptr));
    return until ? rounded_duration(static_cast<uint64_t>(std::max<int64_t>(-*until, 0))) : "";
}

Rows columns_of(const google::protobuf::Message& answer, const std::vector<std::string>& fields,
                const Output& form) {
    const google::protobuf::FieldDescriptor* list = nullptr;
    for (int at = 0; list == nullptr || !list->is_repeated(); ++at)
        list = answer.GetDescriptor()->field(at);
    const int count = answer.GetReflection()->FieldSize(answer, list);
    Rows out{{}, {}, {}, true};
    Json entry = Json::object();
    for (int at = 0; at < count; ++at) {
        entry = json_of(answer, list, at);
        Row& row = out.rows.emplace_back();
        for (const std::string& field : fields)
            row.push_back(cell_of(field, entry, form));
        out.names.push_back(cell_of(entry.at(fields.front())));
    }
    for (const std::string& field : fields)
        out.titles.push_back(title_of(field, entry, form));
    return out;
}

Rows fields_of(const google::protobuf::Message& answer, const Output& form) {
    return fields_in(json_of(answer), form);
}

std::string streamed(const google::protobuf::Message& answer, const std::string& line,
                     const Output& form) {
    return streamed_json(form.whole() ? json_of(answer) : Json(),
                         {{}, {{line}}, {printable(line, form)}}, form);
}

std::string shown(const google::protobuf::Message& answer, Rows rows, const Output& form,
                  bool headers) {
    const bool whole = form.whole() || form == OutputForm::Wide;
    return shown_json(whole ? json_of(answer) : Json(), std::move(rows), form, headers);
}

std::vector<std::vector<std::string>> problems_of(const v1::ClusterStatusReply& cluster) {
    std::vector<Row> out;
    if (!cluster.nodes_unreachable().empty()) {
        out.push_back(
            {"unreachable", fmt::format("{}", fmt::join(cluster.nodes_unreachable(), ", "))});
    }
    if (cluster.groups_without_quorum() > 0)
        out.push_back({"no quorum", fmt::format("{} groups", cluster.groups_without_quorum())});
    if (cluster.groups_under_replicated() > 0)
        out.push_back(
            {"under-replicated", fmt::format("{} groups", cluster.groups_under_replicated())});
    if (cluster.stale()) out.push_back({"stale", kStaleReason});
    return out;
}

std::string cluster_summary(const v1::ClusterStatusReply& cluster) {
    std::string line =
        fmt::format("{} of {} nodes running, {} groups without a known leader, {} moving{}",
                    cluster.nodes_running(), cluster.nodes(), cluster.groups_leaderless(),
                    cluster.groups_moving(),
                    cluster.not_ready().empty() ? "" : "; not ready: " + cluster.not_ready());
    for (const Row& problem : problems_of(cluster))
        line += fmt::format("; {}: {}", problem.front(), problem.back());
    return line;
}

}  // namespace quorate::ctl
