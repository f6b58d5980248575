#include "broker/connector/kafka/kafka_producer.h"
#include "tests/unit/catch.h"
#include "tests/unit/connector_api/no_threads.h"

namespace quorate::broker::connector {
namespace {

TEST_CASE("A producer reports that it cannot start a thread, and ends without one") {
    auto producer = std::make_unique<KafkaProducer>();
    REQUIRE(producer->open({}).ok());
    const NoThreads none;
    const Status requested = producer->request_metadata("t");
    REQUIRE_FALSE(requested.ok());
    CHECK(requested.error().message.starts_with("cannot start a thread"));
    producer.reset();
}

}  // namespace
}  // namespace quorate::broker::connector
