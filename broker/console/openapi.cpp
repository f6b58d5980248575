#include "broker/console/openapi.h"

#include <algorithm>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/admin/method_table.h"
#include "broker/console/assets.h"
#include "broker/console/http.h"
#include "broker/console/methods.h"
#include "broker/console/rest_routes.h"
#include "proto/base/ascii.h"
#include "proto/base/assert.h"
#include "proto/base/text_file.h"
#include "proto/base/version.h"

namespace quorate::broker::console {
namespace {

namespace pb = google::protobuf;
using Json = nlohmann::json;
using Body = RestRoute::Body;

constexpr const char* kDocumentFrame = R"({
  "openapi": "3.0.3",
  "info": {"title": "Quorate admin API", "description": "See docs/rest-api.md."},
  "servers": [{"url": "/"}],
  "security": [{"bearer": []}],
  "components": {
    "securitySchemes": {"bearer": {"type": "http", "scheme": "bearer"}},
    "schemas": {"Failure": {"type": "object", "required": ["code", "message"], "properties": {
      "code": {"type": "string", "description": "The gRPC status code, such as NOT_FOUND."},
      "message": {"type": "string"}}}}}})";

Json schema_named(const std::string& name) {
    return {{"$ref", "#/components/schemas/" + name}};
}

Json object_with(Json properties) {
    return {{"type", "object"}, {"properties", std::move(properties)}};
}

Json content_of(const char* description, Json schema, const char* type = "application/json") {
    return {{"description", description}, {"content", {{type, {{"schema", std::move(schema)}}}}}};
}

template <typename Descriptor>
std::string comment_of(const Descriptor& descriptor) {
    pb::SourceLocation place;
    descriptor.GetSourceLocation(&place);
    std::string text = place.leading_comments + place.trailing_comments;
    std::erase(text, '\n');
    return std::string(trim_blanks(text));
}

class OpenApiWriter {
  public:
    // The descriptors that are linked into the server have no comments.
    OpenApiWriter() {
        pb::FileDescriptorSet files;
        const bool parsed = files.ParseFromString(std::string(proto_descriptors()));
        ASSERT(parsed, "the descriptors of the admin API are damaged");
        for (const pb::FileDescriptorProto& file : files.file())
            pool_.BuildFile(file);
        document_["info"]["version"] = release_version();
    }

    void add_method(std::string_view name) {
        const auto names = split_fields(name, '/');
        const pb::MethodDescriptor& method = method_named(name);
        Json& operation = add_operation(fmt::format("{}{}", kRpcPrefix, name), "post", name);
        operation["operationId"] = fmt::format("{}_{}", names[0], names[1]);
        operation["tags"] = {fmt::format("rpc/{}", names[0])};
        operation["requestBody"] = content_of("The request.", schema_of(*method.input_type()));
        Json& answer = operation["responses"]["200"];
        const Json reply = schema_of(*method.output_type());
        if (!method.server_streaming()) {
            answer = content_of("The reply.", reply);
        } else if (find_method(name, Caller::Rest).value_or(Method()).download) {
            answer = content_of("The file. A failure cuts the response off.",
                                {{"type", "string"}, {"format", "binary"}}, kDownloadType);
        } else {
            answer = content_of(
                "Lines of JSON. Only the last may have `error`; skip empty ones.",
                object_with({{"result", reply}, {"error", schema_named("Failure")}}), kLinesType);
        }
    }

    void add_route(const RestRoute& route) {
        std::string path = fmt::format("{}{}", kRestPrefix, route.path);
        for (std::size_t at = path.find(':'); at != path.npos; at = path.find(':'))
            path.erase(at, path.find('}', at) - at);
        const pb::MethodDescriptor& method = method_named(route.method);
        Json& operation = add_operation(path, lower_case(route.verb), route.method);
        operation["operationId"] = route.operation;
        operation["tags"] = {split_fields(route.path, '/')[0]};
        Json fields = properties_of(*method.input_type());
        const pb::FieldDescriptor* const list =
            method.output_type()->FindFieldByName(std::string(route.items));
        const pb::Descriptor* const owner =
            route.body == Body::Item ? list->message_type() : method.input_type();
        for (const RestParameter& each : parameters_of(route)) {
            const pb::FieldDescriptor& field = field_at(*owner, each.field);
            add_parameter(operation, each, comment_of(field), value_schema(field));
            fields.erase(each.field);
        }
        if (route.takes_body() && !fields.empty()) {
            Json body = object_with(fields);
            if (!route.required.empty()) body["required"] = Json::array({route.required});
            operation["requestBody"] = content_of("The request.", body);
            if (!route.required.empty()) operation["requestBody"]["required"] = true;
        }
        Json& answers = operation["responses"];
        if (route.body == Body::Empty) {
            answers["204"] = {{"description", "Done."}};
        } else if (route.body == Body::Page) {
            add_paging(operation, *list);
        } else {
            const bool item = route.body == Body::Item;
            const Json reply = schema_of(item ? *list->message_type() : *method.output_type());
            answers["200"] = content_of("The reply.", reply);
            if (route.body == Body::Written) answers["201"] = content_of("Created.", reply);
        }
    }

    [[nodiscard]] std::string text() const { return document_.dump(); }

  private:
    [[nodiscard]] const pb::MethodDescriptor& method_named(std::string_view name) const {
        const pb::MethodDescriptor* const found = pool_.FindMethodByName(proto_name(name));
        ASSERT(found != nullptr, "a table names a method that no .proto file has");
        return *found;
    }

    static const pb::FieldDescriptor& field_at(const pb::Descriptor& type, std::string_view path) {
        const std::size_t dot = path.find('.');
        const pb::FieldDescriptor* const field =
            type.FindFieldByName(std::string(path.substr(0, dot)));
        ASSERT(field != nullptr, "a route names a field that its request does not have");
        return dot == path.npos ? *field : field_at(*field->message_type(), path.substr(dot + 1));
    }

    Json& add_operation(const std::string& path, const std::string& verb, std::string_view method) {
        Json& operation = document_["paths"][path][verb];
        operation["summary"] = fmt::format("{}; needs the role {}", method,
                                           to_string(find_admin_method(method)->role));
        operation["description"] = comment_of(method_named(method));
        operation["responses"]["default"] = content_of("A failure.", schema_named("Failure"));
        return operation;
    }

    static void add_parameter(Json& operation, const RestParameter& parameter,
                              const std::string& description, const Json& schema) {
        operation["parameters"].push_back({{"name", parameter.name},
                                           {"in", parameter.in_path ? "path" : "query"},
                                           {"required", parameter.in_path},
                                           {"description", description},
                                           {"schema", schema}});
    }

    void add_paging(Json& operation, const pb::FieldDescriptor& list) {
        add_parameter(operation, {"limit", ""}, fmt::format("By default {}.", kPageItemsDefault),
                      {{"type", "integer"}, {"minimum", 1}, {"maximum", kPageItemsMax}});
        add_parameter(operation, {"after", ""}, "`next` of the page before.", {{"type", "string"}});
        Json page{{"items", field_schema(list)}, {"next", {{"type", "string"}}}};
        if (const pb::FieldDescriptor* missing = list.containing_type()->FindFieldByName("missing"))
            page["missing"] = field_schema(*missing);
        operation["responses"]["200"] =
            content_of("A page. It is the last if `next` is empty.", object_with(page));
    }

    // A reference. The message and those that it names are added to the components.
    Json schema_of(const pb::Descriptor& type) {
        std::string name(type.full_name().substr(type.file()->package().size() + 1));
        std::ranges::replace(name, '.', '_');
        Json& schema = document_["components"]["schemas"][name];
        if (schema.is_null()) {
            schema = {{"type", "object"}, {"description", comment_of(type)}};
            schema["properties"] = properties_of(type);
        }
        return schema_named(name);
    }

    Json properties_of(const pb::Descriptor& type) {
        Json out = Json::object();
        for (int at = 0; at < type.field_count(); ++at)
            out[std::string(type.field(at)->name())] = field_schema(*type.field(at));
        return out;
    }

    Json field_schema(const pb::FieldDescriptor& field) {
        Json out = value_schema(field.is_map() ? *field.message_type()->map_value() : field);
        if (field.is_map()) {
            out = {{"type", "object"}, {"additionalProperties", out}};
        } else if (field.is_repeated()) {
            out = {{"type", "array"}, {"items", out}};
        }
        const std::string comment = comment_of(field);
        if (comment.empty()) return out;
        if (out.contains("$ref")) out = {{"allOf", Json::array({out})}};  // it allows no siblings
        out["description"] = comment;
        return out;
    }

    // As protobuf's JSON has it.
    Json value_schema(const pb::FieldDescriptor& field) {
        if (field.type() == pb::FieldDescriptor::TYPE_BYTES)
            return {{"type", "string"}, {"format", "byte"}};
        if (field.message_type() != nullptr) return schema_of(*field.message_type());
        const std::string type(field.cpp_type_name());
        if (type == "bool") return {{"type", "boolean"}};
        if (type == "float" || type == "double") return {{"type", "number"}, {"format", type}};
        if (type.ends_with("32")) return {{"type", "integer"}, {"format", "int64"}};  // or unsigned
        if (type.ends_with("64")) return {{"type", "string"}, {"format", type}};
        return {{"type", "string"}};
    }

    pb::DescriptorPool pool_;
    Json document_ = Json::parse(kDocumentFrame);
};

}  // namespace

std::string openapi_document() {
    OpenApiWriter writer;
    for (const RestRoute& route : rest_routes())
        writer.add_route(route);
    for (const AdminMethod& method : admin_methods())
        writer.add_method(method.name);
    return writer.text();
}

}  // namespace quorate::broker::console
