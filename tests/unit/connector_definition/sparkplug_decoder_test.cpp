#include "broker/connector/template/sparkplug_decoder.h"

#include <array>

#include "tests/unit/catch.h"
#include "tests/unit/sparkplug_payload/wire.h"

namespace quorate::broker::connector {
namespace {

namespace sp = sparkplug::wire;
using MetricDocuments = std::vector<std::string>;

Message sparkplug_message(const std::string& payload, const std::string& birth = "") {
    Message message;
    message.content.topic = "spBv1.0/g/NDATA/e";
    message.content.payload = payload;
    message.birth = birth;
    return message;
}

MetricDocuments metrics_of(const Message& message) {
    return decode_sparkplug(message, Decode::SparkplugMetrics).value();
}

TEST_CASE("an integer gives no number if its sign depends on a type that is unknown") {
    const auto gives_number = [](const std::string& value) {
        return metrics_of(sparkplug_message(sp::metric(value))).at(0).find("\"number\"") !=
               std::string::npos;
    };
    for (const uint64_t bits : {0U, 127U, 256U, 32'767U, 65'536U, 0x7FFF'FFFFU})
        CHECK(gives_number(sp::integer(bits)));
    for (const uint64_t bits : {128U, 255U, 32'768U, 65'535U, 0x8000'0000U, 0xFFFF'FFFFU}) {
        CHECK_FALSE(gives_number(sp::integer(bits)));
        CHECK(gives_number(sp::typed(7) + sp::integer(bits)));
        CHECK(gives_number(sp::number(11, bits)));
    }
    CHECK_FALSE(gives_number(sp::number(11, UINT64_MAX)));
    const std::string data = sp::metric(sp::named("t") + sp::integer(4'294'967'209));
    CHECK(metrics_of(sparkplug_message(data)).at(0) ==
          R"({"name":"t","value":"untyped:4294967209","text":"untyped:4294967209"})");
    CHECK(metrics_of(sparkplug_message(data, sp::metric(sp::named("t") + sp::typed(2)))).at(0) ==
          R"({"name":"t","datatype":"Int16","value":-87,"number":-87})");
}

TEST_CASE("the members of a template's instance are metrics too") {
    const std::string inner = sp::named("pump") + sp::members(sp::metric(sp::named("on")));
    const std::string members =
        sp::metric(sp::named("rpm") + sp::integer(0xFF)) + sp::metric(inner);
    const std::string birth = sp::metric(sp::named("m") + sp::aliased(1) +
                                         sp::members(sp::metric(sp::named("rpm") + sp::typed(1))));
    const MetricDocuments all = metrics_of(sparkplug_message(
        sp::metric(sp::aliased(1) + sp::number(3, 1000) + sp::members(members)), birth));
    REQUIRE(all.size() == 3);
    CHECK(all[0].starts_with(R"({"name":"m",)"));
    CHECK(all[1] == R"({"name":"m/rpm","timestamp":1000,"datatype":"Int8","value":-1,)"
                    R"("time":"1970-01-01T00:00:01.000000Z","number":-1})");
    CHECK(all[2].starts_with(R"({"name":"m/pump/on",)"));
    const std::string definition = sp::named("m") + sp::members(members + sp::number(5, 1));
    CHECK(metrics_of(sparkplug_message(sp::metric(definition))).size() == 1);
}

TEST_CASE("a timestamp in microseconds or nanoseconds is not taken for the far future") {
    for (const uint64_t timestamp : {1'700'000'000'250'007U, 1'700'000'000'250'007'000U}) {
        CHECK(metrics_of(sparkplug_message(sp::number(1, timestamp) + sp::metric(""))).at(0) ==
              R"({"timestamp":1700000000250,"time":"2023-11-14T22:13:20.250007Z"})");
    }
}

TEST_CASE("the text of a metric has no NUL") {
    using namespace std::string_literals;
    const std::string data = sp::metric(sp::named("s\0"s) + sp::bytes(15, "A\0B\0\0"s));
    CHECK(metrics_of(sparkplug_message(data)).at(0) ==
          "{\"name\":\"s\",\"value\":\"A\\u0000B\\u0000\\u0000\",\"text\":\"A\uFFFDB\"}");
}

TEST_CASE("the dead letter of some metrics decodes to just these, without a birth") {
    Message message = sparkplug_message(
        sp::number(3, 7) + sp::metric(sp::named("skipped")) + sp::metric(sp::named("good")) +
            sp::metric(sp::aliased(1) + sp::integer(0xFF)) +
            sp::metric(sp::named("m") + sp::members(sp::metric(sp::named("x")))),
        sp::metric(sp::named("odd") + sp::aliased(1) + sp::typed(1)));
    message.documents = metrics_of(message);
    message.documents.erase(message.documents.begin());
    const Message letter = with_only_records(message, std::array<std::size_t, 2>{1, 3});
    CHECK(metrics_of(sparkplug_message(letter.content.payload)) ==
          MetricDocuments{message.documents.at(1), message.documents.at(3)});
}

TEST_CASE("the dead letter of a template's instance repeats none of its members") {
    Message message =
        sparkplug_message(sp::metric(sp::named("good")) +
                          sp::metric(sp::named("m") + sp::members(sp::metric(sp::named("x")) +
                                                                  sp::metric(sp::named("y")))));
    message.documents = metrics_of(message);
    REQUIRE(message.documents.size() == 4);
    const Message letter = with_only_records(message, std::array<std::size_t, 3>{1, 2, 3});
    CHECK(metrics_of(sparkplug_message(letter.content.payload)) ==
          MetricDocuments(message.documents.begin() + 1, message.documents.end()));
    // No payload has the instance without its members, so the message stays whole.
    CHECK(with_only_records(message, std::array<std::size_t, 2>{1, 2}).content.payload ==
          message.content.payload);
}

}  // namespace
}  // namespace quorate::broker::connector
