// What feature level 10 adds to links: payloads that travel apart from their parcels.
#include "cluster/exchange/link_payloads.h"

#include "cluster/exchange/parcel_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster::formats {
namespace {

constexpr const char* kPayloadsFile = "level10/link_payloads.txt";
constexpr std::string_view kSharedText = "firmware";

TEST_CASE("A shared payload and the parcels that refer to it keep their bytes", "[formats]") {
    const SharedBytes payload{as_bytes(kSharedText)};
    DeliveryView delivery;
    delivery.message.topic = "t";
    delivery.message.payload = payload.text();
    delivery.payload = &payload;
    LoopParcel for_loop;
    for_loop.deliveries.add(delivery);
    WorkerParcel for_worker;
    for_worker.add_live(7, delivery.message, payload);

    GoldenLines lines;
    SentPayloads sent(PortId(2), 100);
    const auto post = [&lines](std::string&& item) { lines.push_back({"item", std::move(item)}); };
    for_loop.payload_numbers = sent.name(for_loop.deliveries.payloads, {}, post);
    for_worker.payload_numbers = sent.name(for_worker.live_payloads, {}, post);
    lines.push_back({"deliveries", {}});
    encode_parcel(lines.back().bytes, for_loop);
    lines.push_back({"live", {}});
    encode_parcel(lines.back().bytes, for_worker);
    check_golden(kPayloadsFile, lines);
}

TEST_CASE("Recorded parcels find their recorded payload", "[formats]") {
    const PortRef sender{Incarnation(), PortId(2)};
    ReceivedPayloads received;
    REQUIRE(received.add(sender.node, golden_bytes(kPayloadsFile, "item")));
    std::vector<std::string> payloads;

    auto for_loop = decode_loop_parcel(golden_bytes(kPayloadsFile, "deliveries"));
    REQUIRE(for_loop.ok());
    DeliveryBatch& deliveries = (*for_loop)->deliveries;
    REQUIRE(received.resolve(sender, (*for_loop)->payload_numbers, deliveries.payloads));
    deliveries.for_each(
        [&](const DeliveryView& delivery) { payloads.emplace_back(delivery.message.payload); });

    auto for_worker = decode_worker_parcel(golden_bytes(kPayloadsFile, "live"));
    REQUIRE(for_worker.ok());
    WorkerParcel& live = **for_worker;
    REQUIRE(received.resolve(sender, live.payload_numbers, live.live_payloads));
    live.for_each_live([&](Ticket, const mqtt::MessageView& message, const SharedBytes*) {
        payloads.emplace_back(message.payload);
    });
    CHECK(payloads == std::vector<std::string>(2, std::string(kSharedText)));
}

}  // namespace
}  // namespace quorate::cluster::formats
