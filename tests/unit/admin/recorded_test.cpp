#include <deque>

#include <quorate/v1/histories.pb.h>
#include <quorate/v1/inspect.pb.h>

#include "broker/admin/connector_views.h"
#include "broker/admin/histories/audited_reads.h"
#include "broker/admin/histories/recorded_message.h"
#include "broker/admin/histories/wait_slots.h"
#include "proto/mqtt/origin.h"
#include "proto/mqtt/properties.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

TEST_CASE("a recorded message whose names are not UTF-8 still makes a valid reply") {
    mqtt::Message message;
    message.topic = "t";
    message.payload = "\xFF";
    mqtt::encode_origin(message.origin, {1, "c", "ann\xFF"});
    mqtt::PropertyWriter(message.forward).user("k", "\xC0");
    v1::RecordedMessage shown;
    describe_recorded(message.view(), true, shown);
    REQUIRE(shown.ParseFromString(shown.SerializeAsString()));
    CHECK(shown.user() == "ann?");
    CHECK(shown.payload() == "\xFF");
    CHECK(shown.user_properties(0).value() == "?");

    v1::RecordedMessage bare;
    describe_recorded(message.view(), false, bare);
    CHECK(bare.size() == 1);
    CHECK(bare.payload().empty());
    CHECK(bare.user_properties().empty());
}

TEST_CASE("a replayed dead letter has its last quorate-topic and only the original's properties") {
    mqtt::Message letter;
    letter.topic = "$dead-letter/x";
    std::string own;
    mqtt::PropertyWriter(own).user("site", "a");
    mqtt::PropertyWriter properties(letter.forward);
    CHECK_FALSE(replayed_message(letter.view(), true));
    properties.user("quorate-topic", "forged");
    properties.user("site", "a");
    properties.user("quorate-topic", "real");
    properties.user("quorate-error", "refused");
    const std::string flat = replayed_message(letter.view(), true).value();
    CHECK(mqtt::decode_message(flat)->topic == "real");
    CHECK(mqtt::decode_message(flat)->forward == own);
    properties.user("quorate-topic", "a/#");
    CHECK_FALSE(replayed_message(letter.view(), true));
}

TEST_CASE("only a page that continues an audited read goes without an entry, for a minute") {
    AuditedReads reads;
    const AuditedReads::Time start;
    CHECK(reads.needs_entry({"ann", "", "10"}, start));
    CHECK(reads.needs_entry({"eve", "", "1", "2"}, start));
    CHECK(reads.needs_entry({"eve", "1", "9"}, start));
    CHECK_FALSE(reads.needs_entry({"eve", "9", "12", "12"}, start));
    CHECK(reads.needs_entry({"bob", "10", "20"}, start));
    CHECK(reads.needs_entry({"ann", "5", "6"}, start));
    CHECK_FALSE(reads.needs_entry({"ann", "10", "20"}, start + std::chrono::seconds(59)));
    CHECK(reads.needs_entry({"ann", "10", "11"}, start + std::chrono::seconds(59)));
    CHECK(reads.needs_entry({"ann", "20", "30"}, start + AuditedReads::kEvery));
}

TEST_CASE("one call too many may not wait, and takes no slot from the next") {
    WaitSlots slots;
    std::deque<WaitSlots::Slot> first;
    while (std::ssize(first) + 1 < WaitSlots::kSlots)
        first.emplace_back(slots);
    std::optional<WaitSlots::Slot> second(slots);
    const WaitSlots::Slot third(slots);
    CHECK(second->granted());
    CHECK_FALSE(third.granted());
    second.reset();
    CHECK(WaitSlots::Slot(slots).granted());
}

TEST_CASE("a history that two leaders report is listed as the newer one says") {
    ConnectorEntry entry;
    entry.name = "h";
    entry.history = HistoryDefinition{{"a/#"}, 60, 1U << 20U};
    v1::ConnectorStatusPart status;
    v1::HistoryInfo unknown;
    describe_history(entry, status, unknown);
    CHECK_FALSE(unknown.known());
    for (const uint64_t messages : {3U, 9U, 4U}) {
        v1::ConnectorStatusPart::Queue& queue = *status.add_queues();
        queue.set_name("h");
        queue.mutable_history()->set_messages(messages);
        queue.mutable_history()->set_next(messages + 1);
    }
    v1::HistoryInfo info;
    describe_history(entry, status, info);
    CHECK(info.known());
    CHECK(info.messages() == 9);
}

}  // namespace
}  // namespace quorate::broker
