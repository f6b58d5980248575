#include "broker/ctl/upkeep/about.h"

#include <algorithm>

#include <google/protobuf/util/json_util.h>
#include <quorate/v1/health.pb.h>
#include <quorate/v1/shards.pb.h>
#include <quorate/v1/views.pb.h>

#include <fmt/format.h>

#include "broker/ctl/upkeep/replies.h"
#include "proto/base/metrics.h"

namespace quorate::ctl {
namespace {

namespace pb = google::protobuf;

std::vector<const pb::MethodDescriptor*> methods() {
    std::vector<const pb::MethodDescriptor*> out;
    // A message of each file with a service; naming it has the linker keep that file.
    for (const pb::Descriptor* message :
         {v1::Node::descriptor(), v1::Ban::descriptor(), v1::Session::descriptor(),
          v1::Token::descriptor(), grpc::health::v1::HealthCheckRequest::descriptor()}) {
        const pb::ServiceDescriptor& service = *message->file()->service(0);
        for (int at = 0; at < service.method_count(); ++at)
            out.push_back(service.method(at));
    }
    return out;
}

std::string name_of(const pb::MethodDescriptor& method) {
    return method.service()->name() + "." + method.name();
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
        const std::string here = path + "." + field.name() + (field.is_repeated() ? "[*]" : "");
        if (field.message_type() != nullptr) {
            add_fields(out, *field.message_type(), here, where);
        } else {
            add(out, here, field.type_name(), where);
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

}  // namespace

Answer<ExitCode> call_method(AdminClient& client, const Request& request) {
    const pb::MethodDescriptor* method = find_method(request.name);
    if (method == nullptr)
        return Refusal{ExitCode::Usage, "METHOD: expected one of quoratectl api list"};
    const auto asked = make(method->input_type());
    const auto read =
        pb::util::JsonStringToMessage(request.value.empty() ? "{}" : request.value, asked.get());
    if (!read.ok()) return Refusal{ExitCode::Usage, "--data: " + read.ToString()};
    const auto reply = make(method->output_type());
    const Output form = request.output.whole() ? request.output : Output(OutputForm::Json);
    const auto each = [&] { return print(streamed(*reply, "", form)); };
    if (auto refusal = client.call({name_of(*method), request.timeout, each}, *asked, *reply))
        return *refusal;
    return ExitCode::Ok;
}

Answer<ExitCode> explain(AdminClient& client, const Request& request) {
    v1::Explanations out;
    if (const pb::MethodDescriptor* method = find_method(request.name)) {
        add_fields(out, *method->input_type(), "", "in the request");
        add_fields(out, *method->output_type(), "", "in the reply");
    }
    for (const MetricRow& row : metric_rows()) {
        if (request.name.find('_') != std::string::npos && row.name.starts_with(request.name))
            add_metric(out, row);
    }
    if (out.entries().empty()) {
        v1::PickRequest asked;
        asked.set_name(request.name);
        v1::OptionListReply reply;
        if (auto refusal = client.call({"Upkeep.OptionExplain", request.timeout}, asked, reply))
            return *refusal;
        for (const v1::Option& each : reply.options()) {
            add(out, each.option(), each.type(),
                fmt::format("{} Default: {}. Changes with: {}.", each.meaning(),
                            each.default_value(), each.changes_with()));
        }
    }
    return tell_list(request, out, {"name", "kind", "meaning"});
}

Answer<ExitCode> show_role(AdminClient& client, const Request& request) {
    v1::RoleReply reply;
    if (auto refusal =
            client.call({"Upkeep.RoleShow", request.timeout}, v1::ClusterStatusRequest(), reply))
        return *refusal;
    return tell(request, reply, fields_of(reply));
}

ExitCode list_methods(const Request& request) {
    v1::Explanations out;
    for (const pb::MethodDescriptor* each : methods()) {
        add(out, name_of(*each), each->server_streaming() ? "stream" : "call",
            each->input_type()->name() + " -> " + each->output_type()->name());
    }
    return tell_list(request, out, {"name", "kind", "meaning"});
}

ExitCode list_roles(const Request& request) {
    v1::Explanations out;
    add(out, "read", "role",
        "Looks: status, lists, metrics, live traces; no payloads, logs or options");
    add(out, "operate", "role",
        "Also what can be taken back: drain, kick, ban, reload, listeners; reads logs and options");
    add(out, "admin", "role",
        "Everything: removals, payloads, backups, users, rules, tokens, config set, the audit log");
    return tell_list(request, out, {"name", "meaning"});
}

ExitCode test_servers(const Request& request) {
    v1::Servers out;
    ExitCode failure = ExitCode::Ok;
    bool some = false;
    for (const std::string& server : request.endpoint.servers) {
        Endpoint one = request.endpoint;
        one.servers = {server};
        v1::RoleReply reply;
        const auto refusal = AdminClient(one).call({"Upkeep.RoleShow", request.timeout},
                                                   v1::ClusterStatusRequest(), reply);
        v1::Servers::Entry& entry = *out.add_servers();
        entry.set_server(server);
        entry.set_node(reply.answered_by());
        entry.set_who(reply.who());
        entry.set_role(reply.role());
        some = some || !refusal;
        if (!refusal) continue;
        entry.set_problem(refusal->text);
        failure = refusal->code;
    }
    const ExitCode told = tell_list(request, out, {"server", "node", "who", "role", "problem"});
    if (failure == ExitCode::Ok) return told;
    return some ? ExitCode::Partial : failure;
}

}  // namespace quorate::ctl
