// Long, because it is the one place that knows JSON and YAML, for every answer.
#include "broker/ctl/output.h"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <span>

#include <google/protobuf/message.h>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>
#include <openssl/evp.h>
#include <yaml-cpp/yaml.h>

namespace quorate::ctl {
namespace {

using Json = nlohmann::ordered_json;
using Row = std::vector<std::string>;

// An answer in all its forms.
struct Shown {
    Json json;
    Row titles;
    std::vector<Row> rows;
    std::vector<std::string> names{};
};

std::string json_text(const Json& json) {
    return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

std::string json_line(const Json& json) {
    return json.dump(-1, ' ', false, Json::error_handler_t::replace);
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

// RFC 4180.
std::string csv_text(const std::vector<Row>& rows) {
    std::string out;
    for (const Row& row : rows) {
        std::string line;
        for (const std::string& cell : row) {
            if (!line.empty()) line += ',';
            std::string quoted = "\"";
            for (const char c : cell)
                quoted.append(c == '"' ? 2 : 1, c);
            line += cell.find_first_of(",\"\r\n") == std::string::npos ? cell : quoted + "\"";
        }
        out += line + "\r\n";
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
        for (std::size_t i = 0; i < row.size(); ++i)
            line += fmt::format("{:<{}}  ", row[i], widths[i]);
        line.erase(line.find_last_not_of(' ') + 1);
        out += line + "\n";
    }
    return out;
}

std::string base64(const std::string& bytes) {
    std::string out((bytes.size() + 2) / 3 * 4 + 1, '\0');
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
    out.pop_back();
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
                return base64(read.GetString(from, field));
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

std::string yes_or_no(bool is) {
    return is ? "yes" : "no";
}

std::string cell_of(const Json& value) {
    if (value.is_boolean()) return yes_or_no(value.get<bool>());
    std::string out;
    if (value.is_array()) {
        for (const Json& each : value)
            out.append(out.empty() ? "" : ",").append(cell_of(each));
    } else {
        out = value.is_string() ? value.get<std::string>() : value.dump();
    }
    return out.empty() ? "-" : out;
}

std::string in_words(std::string field) {
    std::ranges::replace(field, '_', ' ');
    return field;
}

std::string title_of(const std::string& field) {
    std::string out = in_words(field);
    for (char& c : out)
        c = static_cast<char>(std::toupper(c));
    return out;
}

std::string bare(const Json& value) {
    return value.is_string() ? value.get<std::string>() : json_line(value);
}

// A line for each value that the path leads to.
std::string picked(const Json& json, std::span<const PathStep> path) {
    using Kind = PathStep::Kind;
    if (path.empty()) return one_line(bare(json)) + "\n";
    const PathStep& step = path.front();
    if (step.kind == Kind::Field)
        return json.contains(step.field) ? picked(json.at(step.field), path.subspan(1)) : "";
    if (!json.is_array()) return "";
    std::string out;
    int64_t at = step.index < 0 ? -static_cast<int64_t>(json.size()) : 0;
    for (const Json& each : json) {
        if (step.kind == Kind::Index && at++ != step.index) continue;
        if (step.kind == Kind::Where &&
            !(each.contains(step.field) && bare(each.at(step.field)) == step.value))
            continue;
        out += picked(each, path.subspan(1));
    }
    return out;
}

// A column for every field of the list that the rows were made of.
void widen(Shown& shown) {
    for (const Json& list : shown.json) {
        if (!list.is_array() || list.empty() || list.size() != shown.rows.size()) continue;
        shown.titles.clear();
        shown.rows.clear();
        for (const auto& field : list.front().items())
            shown.titles.push_back(title_of(field.key()));
        for (const Json& entry : list) {
            Row& row = shown.rows.emplace_back();
            for (const Json& value : entry)
                row.push_back(one_line(cell_of(value)));
        }
        return;
    }
}

std::string text(Shown shown, const Output& form, bool headers) {
    if (form == OutputForm::Json) return json_text(shown.json);
    if (form == OutputForm::Yaml) return yaml_text(shown.json);
    if (form == OutputForm::Path) return picked(shown.json, form.path);
    if (form == OutputForm::Wide && !shown.titles.empty()) widen(shown);
    if (form == OutputForm::Name) {
        std::string out;
        for (const std::string& name : shown.names)
            out += name + "\n";
        return out;
    }
    if (headers && !shown.titles.empty()) shown.rows.insert(shown.rows.begin(), shown.titles);
    return form == OutputForm::Csv ? csv_text(shown.rows) : table(shown.rows);
}

std::string in_stream(Shown shown, const Output& form) {
    if (form == OutputForm::Json) return json_line(shown.json) + "\n";
    return (form == OutputForm::Yaml ? "---\n" : "") + text(std::move(shown), form, false);
}

Rows fields_in(const Json& object) {
    Rows out;
    for (const auto& [field, value] : object.items())
        out.rows.push_back({in_words(field), cell_of(value)});
    out.names.push_back(one_line(cell_of(object.front())));
    return out;
}

Json json_of(const NodeView& node) {
    return {{"id", node.id},
            {"name", node.name},
            {"address", node.address},
            {"state", node.state},
            {"running", node.running},
            {"incarnation", node.incarnation},
            {"replicas", node.replicas},
            {"leads", node.leads},
            {"note", node.note},
            {"replaced_by", node.replaced_by},
            {"unreachable", node.unreachable},
            {"stale", node.stale}};
}

Json json_of(const GroupView& group) {
    return {{"id", group.id},
            {"name", group.name},
            {"leader", group.leader},
            {"voters", group.voters},
            {"learners", group.learners},
            {"wanted", group.wanted},
            {"moving", group.moving},
            {"voters_wanted", group.voters_wanted},
            {"stale", group.stale}};
}

Json json_of(const ClusterView& cluster) {
    return {{"cluster_id", cluster.cluster_id},
            {"answered_by", cluster.answered_by},
            {"ready", cluster.not_ready.empty()},
            {"not_ready", cluster.not_ready},
            {"nodes", cluster.nodes},
            {"nodes_running", cluster.running},
            {"shards", cluster.shards},
            {"replication_factor", cluster.replication_factor},
            {"feature_level", cluster.feature_level},
            {"meta_leader", cluster.meta_leader},
            {"groups_leaderless", cluster.leaderless},
            {"groups_moving", cluster.moving},
            {"nodes_unreachable", cluster.unreachable},
            {"groups_without_quorum", cluster.without_quorum},
            {"groups_under_replicated", cluster.under_replicated},
            {"stale", cluster.stale}};
}

// It has left, and a member or a later node has its name.
bool superseded(const NodeView& node, const std::vector<NodeView>& nodes) {
    return node.state == "gone" && std::ranges::any_of(nodes, [&node](const NodeView& other) {
               return other.name == node.name && (other.state != "gone" || other.id > node.id);
           });
}

}  // namespace

std::string one_line(std::string text) {
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; }, ' ');
    return text;
}

Rows columns_of(const google::protobuf::Message& answer, const std::vector<std::string>& fields) {
    Rows out;
    for (const std::string& field : fields)
        out.titles.push_back(title_of(field));
    const Json all = json_of(answer);
    for (const Json& entry : all.front()) {
        Row& row = out.rows.emplace_back();
        for (const std::string& field : fields)
            row.push_back(cell_of(entry.at(field)));
        out.names.push_back(one_line(row.front()));
    }
    return out;
}

Rows fields_of(const google::protobuf::Message& answer) {
    return fields_in(json_of(answer));
}

std::string streamed(const google::protobuf::Message& answer, const std::string& line,
                     const Output& form) {
    return in_stream(
        {form.whole() ? json_of(answer) : Json(), {}, {{one_line(line)}}, {one_line(line)}}, form);
}

std::string shown(const google::protobuf::Message& answer, Rows rows, const Output& form,
                  bool headers) {
    for (Row& row : rows.rows)
        std::ranges::transform(row, row.begin(), one_line);
    const bool whole = form.whole() || form == OutputForm::Wide;
    return text({whole ? json_of(answer) : Json(), std::move(rows.titles), std::move(rows.rows),
                 std::move(rows.names)},
                form, headers);
}

std::vector<std::vector<std::string>> problems_of(const ClusterView& cluster) {
    std::vector<Row> out;
    if (!cluster.unreachable.empty()) {
        out.push_back(
            {"unreachable", one_line(fmt::format("{}", fmt::join(cluster.unreachable, ", ")))});
    }
    if (cluster.without_quorum > 0)
        out.push_back({"no quorum", fmt::format("{} groups", cluster.without_quorum)});
    if (cluster.under_replicated > 0)
        out.push_back({"lack replicas", fmt::format("{} groups", cluster.under_replicated)});
    if (cluster.stale) out.push_back({"stale", kStaleReason});
    return out;
}

std::string shown(const ClusterView& cluster, const Output& form) {
    const std::string meta = cluster.meta_leader == 0
                                 ? "no known leader"
                                 : fmt::format("led by node {}", cluster.meta_leader);
    Shown out{json_of(cluster),
              {},
              {{"cluster", cluster.cluster_id},
               {"answered by", fmt::format("node {}", cluster.answered_by)},
               {"ready", cluster.not_ready.empty() ? "yes" : "no: " + cluster.not_ready},
               {"nodes", fmt::format("{} of {} running", cluster.running, cluster.nodes)},
               {"shards", fmt::format("{}, {} copies of each at most", cluster.shards,
                                      cluster.replication_factor)},
               {"features", fmt::format("level {}", cluster.feature_level)},
               {"meta", meta},
               {"groups", fmt::format("{} without a known leader, {} moving", cluster.leaderless,
                                      cluster.moving)}},
              {cluster.cluster_id}};
    if (form != OutputForm::Csv) {
        for (Row& row : problems_of(cluster))
            out.rows.push_back(std::move(row));
    }
    return text(std::move(out), form, false);
}

std::string shown(const std::vector<NodeView>& nodes, const Output& form, bool headers) {
    Shown out{{{"nodes", Json::array()}},
              {"ID", "NAME", "STATE", "RUNNING", "REPLICAS", "LEADS", "ADDRESS", "NOTE"},
              {}};
    for (const NodeView& node : nodes) {
        out.json["nodes"].push_back(json_of(node));
        out.names.push_back(node.name);
        const bool for_people = form == OutputForm::Table;
        if (for_people && superseded(node, nodes)) continue;
        std::string note = one_line(node.note);
        if (for_people && node.unreachable)
            note.insert(0, note.empty() ? "unreachable" : "unreachable; ");
        out.rows.push_back({std::to_string(node.id), node.name, node.state, yes_or_no(node.running),
                            std::to_string(node.replicas), std::to_string(node.leads), node.address,
                            note});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const std::vector<GroupView>& groups, const Output& form, bool headers) {
    Shown out{{{"groups", Json::array()}},
              {"ID", "NAME", "LEADER", "VOTERS", "LEARNERS", "MOVES TO"},
              {}};
    const auto nodes = [](const std::vector<uint32_t>& some) {
        return some.empty() ? "-" : fmt::format("{}", fmt::join(some, " "));
    };
    for (const GroupView& group : groups) {
        out.json["groups"].push_back(json_of(group));
        out.names.push_back(group.name);
        out.rows.push_back({std::to_string(group.id), group.name,
                            group.leader == 0 ? "none" : std::to_string(group.leader),
                            nodes(group.voters), nodes(group.learners),
                            group.moving ? nodes(group.wanted) : ""});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const Contexts& contexts, const Output& form, bool headers) {
    Shown out{{{"current", contexts.current}, {"contexts", Json::array()}},
              {"CURRENT", "NAME", "SERVERS", "TLS"},
              {}};
    for (const auto& [name, endpoint] : contexts.by_name) {
        const std::string servers = fmt::format("{}", fmt::join(endpoint.servers, ","));
        out.json["contexts"].push_back({{"name", name},
                                        {"servers", endpoint.servers},
                                        {"tls_cert", endpoint.tls_cert},
                                        {"tls_key", endpoint.tls_key},
                                        {"tls_ca", endpoint.tls_ca},
                                        {"server_name", endpoint.server_name}});
        out.names.push_back(name);
        out.rows.push_back({name == contexts.current ? "*" : "", name, servers,
                            yes_or_no(!endpoint.tls_ca.empty())});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const std::vector<UserView>& users, const Output& form, bool headers) {
    Shown out{{{"users", Json::array()}}, {"NAME", "GROUPS"}, {}};
    for (const UserView& user : users) {
        out.json["users"].push_back({{"name", user.name}, {"groups", user.groups}});
        out.names.push_back(user.name);
        out.rows.push_back({user.name, user.groups});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const std::vector<RuleListView>& lists, const Output& form, bool headers) {
    Shown out{{{"lists", Json::array()}}, {"NAME", "BYTES"}, {}};
    for (const RuleListView& list : lists) {
        out.json["lists"].push_back({{"name", list.name}, {"bytes", list.bytes}});
        out.names.push_back(list.name);
        out.rows.push_back({list.name, std::to_string(list.bytes)});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const std::vector<SettingView>& settings, const Output& form, bool headers) {
    Shown out{{{"settings", Json::array()}}, {"OPTION", "NODES", "VALUE"}, {}};
    for (const SettingView& each : settings) {
        out.json["settings"].push_back(
            {{"option", each.option}, {"value", each.value}, {"nodes", each.nodes}});
        out.names.push_back(each.option);
        out.rows.push_back(
            {each.option, fmt::format("{}", fmt::join(each.nodes, ",")), one_line(each.value)});
    }
    return text(std::move(out), form, headers);
}

std::string shown(const Endpoint& endpoint, const Output& form) {
    const Json json{{"servers", endpoint.servers},         {"tls_cert", endpoint.tls_cert},
                    {"tls_key", endpoint.tls_key},         {"tls_ca", endpoint.tls_ca},
                    {"server_name", endpoint.server_name}, {"token_file", endpoint.token_file}};
    return text({json, {}, fields_in(json).rows, endpoint.servers}, form, false);
}

std::string shown(const AclVerdict& verdict, const Output& form) {
    return text({{{"allowed", verdict.allowed}, {"reason", verdict.reason}},
                 {},
                 {{verdict.reason}},
                 {verdict.allowed ? "allowed" : "denied"}},
                form, false);
}

std::string shown(const NodeView& node, const Output& form) {
    const std::string line =
        node.id == 0 ? "the node is forgotten"
                     : fmt::format("node {} ({}) is {}, holds {} replicas and leads {} groups",
                                   node.id, node.name, node.state, node.replicas, node.leads);
    return text({{{"node", node.id == 0 ? Json() : json_of(node)}}, {}, {{line}}, {node.name}},
                form, false);
}

// Nothing where the backup itself went to standard output.
std::string shown(const BackupView& backup, const Output& form) {
    if (backup.file.empty()) return "";
    return text({{{"file", backup.file},
                  {"cluster_id", backup.cluster_id},
                  {"made", backup.made},
                  {"version", backup.version},
                  {"shards", backup.shards},
                  {"groups", backup.groups},
                  {"bytes", backup.bytes}},
                 {},
                 {{"file", backup.file},
                  {"cluster", backup.cluster_id},
                  {"made", backup.made + " by version " + backup.version},
                  {"holds", fmt::format("{} shards, {} bytes", backup.shards, backup.bytes)}},
                 {backup.file}},
                form, false);
}

std::string shown(const AuditView& log, const Output& form) {
    return text(
        {{{"lines", log.lines},
          {"first", log.first},
          {"last", log.last},
          {"torn", log.torn},
          {"since", log.since},
          {"until", log.until},
          {"hash", log.hash}},
         {},
         {{"lines", fmt::format("{} to {}, each follows the one before", log.first, log.last)},
          {"torn", fmt::format("{} cut off by crashes", log.torn)},
          {"from", log.since + " to " + log.until},
          {"hash", log.hash}},
         {log.hash}},
        form, false);
}

std::string shown_version(const std::string& version, const Output& form) {
    return text({{{"version", version}}, {}, {{"quoratectl " + version}}, {version}}, form, false);
}

std::string shown(const mqtt::Message& message, const Output& form) {
    const Json json{{"topic", message.topic},
                    {"qos", static_cast<unsigned>(message.qos)},
                    {"retain", message.retain},
                    {"payload", base64(message.payload)}};
    const std::string topic = one_line(message.topic);
    return in_stream({json, {}, {{topic, one_line(message.payload)}}, {topic}}, form);
}

std::string shown(const CheckResult& result, const Output& form) {
    if (form == OutputForm::Prometheus) {
        const auto gauge = [&form](const char* name, const char* help, double value) {
            return fmt::format("# HELP {0} {1}\n# TYPE {0} gauge\n{0}{{check=\"{2}\"}} {3}\n", name,
                               help, form.check, value);
        };
        return gauge("quorate_check_status", "0 ok, 1 warning, 2 critical, 3 unknown.",
                     static_cast<int>(result.status)) +
               (result.value ? gauge("quorate_check_value", "What was judged.", *result.value)
                             : "");
    }
    std::string line = fmt::format("{} - {}", to_string(result.status), result.text);
    if (form == OutputForm::Nagios && result.value)
        line += fmt::format(" | {}={:f}", form.check, *result.value);
    return text({{{"status", to_string(result.status)},
                  {"text", result.text},
                  {"value", result.value ? Json(*result.value) : Json()}},
                 {},
                 {{line}},
                 {to_string(result.status)}},
                form, false);
}

}  // namespace quorate::ctl
