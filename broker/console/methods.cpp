#include "broker/console/methods.h"

#include <algorithm>
#include <array>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/stubs/common.h>
#include <google/protobuf/unknown_field_set.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <fmt/format.h>

#include "broker/admin/method_table.h"
#include "broker/console/json_text.h"
#include "broker/console/reply_json.h"
#include "proto/base/json_request.h"

namespace quorate::broker::console {
namespace {

namespace pb = google::protobuf;

constexpr std::chrono::seconds kCallDeadline{30};
constexpr std::chrono::seconds kLongCallDeadline{75};  // a connector may take a minute
constexpr std::size_t kShownNameMax = 31;              // shorter than any token
constexpr const char* kTypeUrlPrefix = "type.googleapis.com";

pb::util::TypeResolver* type_resolver() {
    static pb::util::TypeResolver* const resolver = pb::util::NewTypeResolverForDescriptorPool(
        kTypeUrlPrefix, pb::DescriptorPool::generated_pool());
    return resolver;
}

std::string type_url(const std::string& type) {
    return fmt::format("{}/{}", kTypeUrlPrefix, type);
}

bool encode_json(const std::string& type, const std::string& json, std::string& out) {
    out.clear();
    return pb::util::JsonToBinaryString(type_resolver(), type_url(type), json, &out).ok();
}

// Protobuf's own messages quote the input, so the wrong field is found by trying each alone.
std::string wrong_field(const std::string& type, const std::vector<JsonMember>& members) {
    const pb::Descriptor* message =
        pb::DescriptorPool::generated_pool()->FindMessageTypeByName(type);
    for (const JsonMember& member : members) {
        if (std::string unused; encode_json(type, member.alone, unused)) continue;
        const pb::FieldDescriptor* field = message->FindFieldByName(member.name);
        if (field == nullptr) field = message->FindFieldByCamelcaseName(member.name);
        if (field != nullptr) {
            const pb::Descriptor* nested = field->message_type();
            return fmt::format("invalid value of the field {}: expected {}{}", field->name(),
                               field->is_repeated() ? "a list of " : "",
                               nested != nullptr ? nested->full_name() : field->type_name());
        }
        if (member.name.size() > kShownNameMax) return type + " has no field of so long a name";
        return fmt::format("{} has no field \"{}\"", type, member.name);
    }
    return "the fields do not form a valid " + type;
}

}  // namespace

std::string proto_name(std::string_view name) {
    std::string full_name = fmt::format("quorate.v1.{}", name);
    std::ranges::replace(full_name, '/', '.');
    return full_name;
}

std::optional<Method> find_method(std::string_view name, Caller caller) {
    const AdminMethod* const row = find_admin_method(name);
    if (row == nullptr) return std::nullopt;
    if (caller == Caller::Browser && row->exposure != AdminMethod::Exposure::Console)
        return std::nullopt;
    const pb::MethodDescriptor* found =
        pb::DescriptorPool::generated_pool()->FindMethodByName(proto_name(name));
    if (found == nullptr) return std::nullopt;
    Method method{fmt::format("/quorate.v1.{}", name),
                  std::string(found->input_type()->full_name()),
                  std::string(found->output_type()->full_name())};
    if (found->server_streaming()) method.kind = Method::Kind::List;
    if (row->duration == AdminMethod::Duration::Live) method.kind = Method::Kind::Live;
    const bool slow = row->duration == AdminMethod::Duration::Slow;
    method.deadline = slow ? kLongCallDeadline : kCallDeadline;
    const pb::Descriptor& reply = *found->output_type();
    method.download = found->server_streaming() && reply.field_count() == 1 &&
                      reply.field(0)->type() == pb::FieldDescriptor::TYPE_BYTES;
    return method;
}

Result<std::string> request_from_json(const Method& method, const std::string& json) {
    const auto members = read_json_object(json);
    if (!members.ok()) return members.error();
    if (const Status clear = check_json_request(method.request_type, json); !clear.ok())
        return clear.error();
    std::string bytes;
    if (encode_json(method.request_type, json, bytes)) return bytes;
    return Error{ErrorCode::InvalidArgument, wrong_field(method.request_type, *members)};
}

Result<std::string> reply_to_json(const Method& method, const std::string& bytes) {
    if (pb::UnknownFieldSet piece; method.download && piece.ParseFromString(bytes))
        return piece.empty() ? "" : std::string(piece.field(0).length_delimited());
    const pb::Descriptor* type =
        pb::DescriptorPool::generated_pool()->FindMessageTypeByName(method.reply_type);
    if (auto json = type != nullptr ? message_json(*type, bytes) : std::nullopt)
        return std::move(*json);
    return Error{ErrorCode::Corrupt, "cannot convert a " + method.reply_type + " to JSON"};
}

}  // namespace quorate::broker::console
