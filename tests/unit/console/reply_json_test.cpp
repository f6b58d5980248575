// Protobuf's own printer is the reference.
#include "broker/console/reply_json.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <memory>
#include <random>
#include <set>
#include <string>

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/util/json_util.h>
#include <quorate/v1/shards.pb.h>

#include <nlohmann/json.hpp>

#include "broker/admin/method_table.h"
#include "broker/console/methods.h"
#include "broker/console/rest.h"
#include "tests/unit/catch.h"

namespace quorate::broker::console {
namespace {

namespace pb = google::protobuf;

// Sets each field with the probability `share`.
void fill_at_random(pb::Message& message, std::mt19937_64& random, double share, int depth = 0) {
    const std::array<std::string, 4> texts{"", "a/b", std::string("\"\\\n\x01\x7f<>\0", 8),
                                           "\xC3\xA4\xE2\x80\xA8\xF0\x9F\x98\x80"};
    const std::array<double, 6> reals{0, -2, 0.1, 1e300, NAN, -INFINITY};
    const pb::Reflection& access = *message.GetReflection();
    for (int at = 0; at < message.GetDescriptor()->field_count(); ++at) {
        const pb::FieldDescriptor* field = message.GetDescriptor()->field(at);
        const bool many = field->is_repeated();
        for (int left = many && !field->is_map() ? 2 : 1; left > 0; --left) {
            if (!std::bernoulli_distribution(share)(random)) continue;
            const uint64_t bits = random();
            const uint64_t value = bits >> (bits % 64);
            const auto put = [&](auto add, auto set, auto given) {
                (access.*(many ? add : set))(&message, field, given);
            };
            switch (field->cpp_type()) {
                case pb::FieldDescriptor::CPPTYPE_MESSAGE:
                    if (depth == 4) break;
                    fill_at_random(many ? *access.AddMessage(&message, field)
                                        : *access.MutableMessage(&message, field),
                                   random, share, depth + 1);
                    break;
                case pb::FieldDescriptor::CPPTYPE_STRING:
                    many ? access.AddString(&message, field, texts[value % texts.size()])
                         : access.SetString(&message, field, texts[value % texts.size()]);
                    break;
                case pb::FieldDescriptor::CPPTYPE_BOOL:
                    put(&pb::Reflection::AddBool, &pb::Reflection::SetBool, value % 2 == 1);
                    break;
                case pb::FieldDescriptor::CPPTYPE_UINT32:
                    put(&pb::Reflection::AddUInt32, &pb::Reflection::SetUInt32,
                        static_cast<uint32_t>(value));
                    break;
                case pb::FieldDescriptor::CPPTYPE_UINT64:
                    put(&pb::Reflection::AddUInt64, &pb::Reflection::SetUInt64, value);
                    break;
                case pb::FieldDescriptor::CPPTYPE_DOUBLE:
                    put(&pb::Reflection::AddDouble, &pb::Reflection::SetDouble,
                        reals[value % reals.size()]);
                    break;
                default:
                    FAIL("message_json() does not know the type of " +
                         std::string(field->full_name()));
            }
        }
    }
}

std::string reference_json(const pb::Message& message) {
    pb::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
    options.always_print_fields_with_no_presence = true;
#else
    // style-exempt(removed-api): only for the versions that have it.
    options.always_print_primitive_fields = true;
#endif
    options.preserve_proto_field_names = true;
    std::string json;
    REQUIRE(pb::util::MessageToJsonString(message, &json, options).ok());
    return json;
}

TEST_CASE("every reply of the admin API has the JSON that protobuf gives it", "[console]") {
    std::set<std::string> types;
    for (const AdminMethod& row : admin_methods()) {
        if (const auto method = find_method(row.name, Caller::Rest))
            types.insert(method->reply_type);
    }
    REQUIRE(types.size() > 50);
    std::mt19937_64 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): a test is repeatable
    for (const std::string& name : types) {
        const pb::Descriptor* type =
            pb::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
        for (const double share : {0.0, 0.3, 0.7, 1.0}) {
            const std::unique_ptr<pb::Message> reply(
                pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
            fill_at_random(*reply, random, share);
            const std::string json = message_json(*type, reply->SerializeAsString()).value_or("0");
            const auto difference = nlohmann::json::diff(
                nlohmann::json::parse(reference_json(*reply)), nlohmann::json::parse(json));
            CAPTURE(name);
            CHECK(difference.dump() == "[]");
        }
    }
}

TEST_CASE("the JSON of a reply escapes markup and controls, and is always valid", "[console]") {
    const pb::Descriptor& type = *v1::NameRequest::descriptor();
    CHECK(message_json(type, "\x0a\x08<\x1b\xE2\x80\xAE\xC3\xA4\xFF").value_or("") ==
          "{\"name\":\"\\u003c\\u001b\\u202e\xC3\xA4\xEF\xBF\xBD\"}");
    for (const char* bytes : {"\x0a\x02x", "\x0a", "\x08\x01", "\x0b"})
        CHECK_FALSE(message_json(type, bytes).has_value());
}

Response list_response(std::string_view operation, const std::vector<std::string>& replies,
                       const std::string& key = "") {
    const auto routes = rest_routes();
    const auto route = std::ranges::find(routes, operation, &RestRoute::operation);
    REQUIRE(route != routes.end());
    return response_of({&*route, 2, key}, replies);
}

TEST_CASE("a page joins the items of its replies, whatever their strings hold", "[console]") {
    const std::string odd = R"({"id":"\\","in":[{"x":"],\"}:"},[]]})";
    const Response page = list_response(
        "listSessions",
        {R"({"sessions":[)" + odd + R"(,{}],"next":"a","missing":[{"shard":1}]})",
         R"({"sessions":[],"next":"b","missing":[]})",
         R"({"missing":[{"shard":1},{"shard":2}],"sessions":[{"next":"c"}],"next":"\u003c"})"});
    CHECK(page.body == R"({"items":[)" + odd +
                           R"(,{},{"next":"c"}],"missing":[{"shard":1},{"shard":2}],"next":"3c"})");
    CHECK(list_response("listSessions", {}).body == R"({"items":[],"next":""})");
}

TEST_CASE("a list that comes whole is paged by the keys of its items", "[console]") {
    const std::vector<std::string> all{
        R"({"bans":[],"user_bans":[{"user":"c"},{"user":"\u003c"},{"user":"b"}]})"};
    CHECK(list_response("listUserBans", all).body ==
          R"({"items":[{"user":"\u003c"},{"user":"b"}],"next":"62"})");
    CHECK(list_response("listUserBans", all, "b").body == R"({"items":[{"user":"c"}],"next":""})");
    CHECK(list_response("getUserBan", all, "<").body == R"({"user":"\u003c"})");
    CHECK(list_response("getUserBan", all, "a").status == 404);
}

}  // namespace
}  // namespace quorate::broker::console
