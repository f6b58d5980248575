// `api`, `explain` and `version`: the methods, options and metrics of the service itself.
#include <memory>
#include <utility>

#include <google/protobuf/util/json_util.h>
#include <quorate/v1/apply.pb.h>
#include <quorate/v1/connectors.pb.h>
#include <quorate/v1/diagnostics.pb.h>
#include <quorate/v1/health.pb.h>
#include <quorate/v1/histories.pb.h>
#include <quorate/v1/shards.pb.h>
#include <quorate/v1/views.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/admin_types/request_metric.h"
#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "cluster/meta/features.h"
#include "proto/base/json_request.h"
#include "proto/base/json_text.h"
#include "proto/base/metrics.h"

namespace quorate::ctl {
namespace {

namespace pb = google::protobuf;

constexpr std::size_t kRequestBytesMax = std::size_t{4} << 20U;

std::vector<const pb::MethodDescriptor*> methods() {
    std::vector<const pb::MethodDescriptor*> out;
    // A message of each file with a service; naming it has the linker keep that file.
    for (const pb::Descriptor* message :
         {v1::Node::descriptor(), v1::Ban::descriptor(), v1::Session::descriptor(),
          v1::Token::descriptor(), v1::Connector::descriptor(), v1::Problem::descriptor(),
          v1::HistoryInfo::descriptor(), v1::Stage::descriptor(), v1::Tenant::descriptor(),
          v1::DeclaredQueue::descriptor(), grpc::health::v1::HealthCheckRequest::descriptor()}) {
        for (int index = 0; index < message->file()->service_count(); ++index) {
            const pb::ServiceDescriptor& service = *message->file()->service(index);
            for (int at = 0; at < service.method_count(); ++at)
                out.push_back(service.method(at));
        }
    }
    return out;
}

std::string name_of(const pb::MethodDescriptor& method) {
    return fmt::format("{}.{}", method.service()->name(), method.name());
}

const pb::MethodDescriptor* find_method(const std::string& name) {
    for (const pb::MethodDescriptor* each : methods()) {
        if (each->name() == name || name_of(*each) == name) return each;
    }
    return nullptr;
}

std::unique_ptr<pb::Message> make(const pb::Descriptor* type) {
    return std::unique_ptr<pb::Message>(
        pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

void add(v1::Explanations& out, std::string name, std::string kind, std::string meaning) {
    v1::Explanations::Entry& entry = *out.add_entries();
    entry.set_name(std::move(name));
    entry.set_kind(std::move(kind));
    entry.set_meaning(std::move(meaning));
}

// No message of the services holds itself.
void add_fields(v1::Explanations& out, const pb::Descriptor& type, const std::string& path,
                const char* where) {
    for (int at = 0; at < type.field_count(); ++at) {
        const pb::FieldDescriptor& field = *type.field(at);
        const std::string here =
            fmt::format("{}.{}{}", path, field.name(), field.is_repeated() ? "[*]" : "");
        if (field.message_type() != nullptr) {
            add_fields(out, *field.message_type(), here, where);
        } else {
            add(out, here, std::string(field.type_name()), where);
        }
    }
}

void add_metric(v1::Explanations& out, const MetricRow& row) {
    const bool counts = row.kind == MetricKind::Counter || row.kind == MetricKind::CounterSet;
    std::string kind = row.kind == MetricKind::Histogram ? "histogram"
                       : counts                          ? "counter"
                                                         : "gauge";
    if (!row.label_key.empty()) kind += fmt::format(" by {}", row.label_key);
    add(out, std::string(row.name), kind, std::string(row.help));
}

// protobuf also takes unquoted keys and trailing commas, so check_json only explains its failures.
std::optional<Refusal> parse_request(const std::string& json, const std::string& source,
                                     pb::Message& out) {
    if (scan_json(json) == JsonScan::TooDeep) {
        return Refusal{ExitCode::Usage,
                       fmt::format("{}: JSON is nested deeper than the limit of {} levels", source,
                                   kJsonNestingMax)};
    }
    if (const Status clear = check_json_request(out.GetDescriptor()->full_name(), json); !clear)
        return Refusal{ExitCode::Usage, source + ": " + clear.error().message};
    const auto read = pb::util::JsonStringToMessage(json, &out);
    if (read.ok()) return std::nullopt;
    std::string text = "invalid JSON request: " + std::string(read.message());
    if (const Status syntax = check_json(json, source); !syntax.ok())
        text = syntax.error().message + "; " + text.substr(0, text.find('\n'));
    return Refusal{ExitCode::Usage, std::move(text)};
}

Answer<ExitCode> call_method(AdminClient& client, const Request& request) {
    const pb::MethodDescriptor* method = find_method(request.name);
    if (method == nullptr)
        return Refusal{ExitCode::Usage,
                       "unknown method " + request.name + "; see `quoratectl api list`"};
    const auto asked = make(method->input_type());
    const Answer<std::string> json =
        request.file.empty() ? Answer<std::string>(request.value.empty() ? "{}" : request.value)
                             : read_text_input(request.file, kRequestBytesMax);
    if (const auto* refusal = std::get_if<Refusal>(&json)) return *refusal;
    const std::string source = request.file.empty() ? "--data" : input_name(request.file);
    if (auto refusal = parse_request(std::get<std::string>(json), source, *asked)) return *refusal;
    const auto reply = make(method->output_type());
    const Output form = request.output.whole() ? request.output : Output(OutputForm::Json);
    const auto each = [&] { return print(streamed(*reply, "", form)); };
    if (auto refusal = client.call({name_of(*method), {}, each}, *asked, *reply)) return *refusal;
    return ExitCode::Ok;
}

Answer<ExitCode> explain(AdminClient& client, const Request& request) {
    v1::Explanations out;
    if (const pb::MethodDescriptor* method = find_method(request.name)) {
        add_fields(out, *method->input_type(), "", "in the request");
        add_fields(out, *method->output_type(), "", "in the reply");
    }
    std::vector<MetricRow> metrics(metric_rows().begin(), metric_rows().end());
    metrics.push_back(broker::kAdminRequestsMetric);
    for (const MetricRow& row : metrics) {
        if (request.name.find('_') != std::string::npos && row.name.starts_with(request.name))
            add_metric(out, row);
    }
    if (out.entries().empty()) {
        v1::PickRequest asked;
        asked.set_name(request.name);
        v1::OptionListReply reply;
        if (auto refusal = client.call({"Upkeep.OptionExplain"}, asked, reply)) return *refusal;
        for (const v1::Option& each : reply.options()) {
            add(out, each.option(), each.type(),
                fmt::format("{} Default: {}. Changes with: {}.", each.meaning(),
                            each.default_value(), each.changes_with()));
        }
    }
    return tell_list(request, out, {"name", "kind", "meaning"}, RowOrder::AsListed);
}

Answer<ExitCode> list_methods(AdminClient& /*client*/, const Request& request) {
    v1::Explanations out;
    for (const pb::MethodDescriptor* each : methods()) {
        add(out, name_of(*each), each->server_streaming() ? "stream" : "call",
            fmt::format("{} -> {}", each->input_type()->name(), each->output_type()->name()));
    }
    return tell_list(request, out, {"name", "kind", "meaning"});
}

Answer<ExitCode> show_version(AdminClient& /*client*/, const Request& request) {
    const std::string& version = request.version;
    const ExitCode code =
        tell_json(request, Json{{"version", version}, {"feature_level", cluster::kFeatureLevel}},
                  {{}, {{"quoratectl " + version}}, {version}});
    if (request.output.for_people() && !request.quiet) {
        std::fflush(stdout);
        fmt::print(stderr, "feature level {}\n", cluster::kFeatureLevel);
    }
    return code;
}

}  // namespace

void add_api_commands(CommandTable& table) {
    Request& to = table.to;
    table.add_group("api", "Call the gRPC admin API directly.");
    table.add("api list", list_methods, "List the methods.", "");
    table.add(
        "api call", call_method,
        "Call a method, without confirmation. Prints each reply as a line of JSON.",
        "Nodes.NodeShow --data '{\"node\":\"n1\"}'\nShards.SessionList -f request.json",
        Flag{"METHOD", &to.name, "", "A method from `api list`"},
        Flag{"--data", &to.value, "JSON",
             "The request; `explain METHOD` lists its fields (default: {})"},
        Flag{"-f,--file", &to.file, "FILE", "Read the request from a file, or - for standard input",
             check_not_empty, "--data"});
    table.add(
        "explain", explain, "Describe an option, a metric or an API method.",
        "limits.publish_rate\nquorate_raft_\nNodeShow",
        Flag{"FIELD", &to.name, "", "An option, a section, the prefix of a metric, or a method"});
    table.add("version", show_version,
              "Print the version of quoratectl. See `cluster version` for the nodes.", "");
}

}  // namespace quorate::ctl
