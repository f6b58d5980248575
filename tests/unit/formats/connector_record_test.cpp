// The record of a connector, which `meta` stores as opaque text from feature level 7 on.
#include "broker/connector/runtime/record.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster::formats {
namespace {

using broker::connector::Record;

constexpr const char* kConnectorRecordsFile = "level7/connector_records.txt";

TEST_CASE("The record of a connector keeps its bytes", "[formats]") {
    Record active;
    active.text = "text";
    const Record paused{Record::State::Paused, "n1", true, 21, 3, "text", {"a/#", "b"}};
    Record removing = active;
    removing.state = Record::State::Removing;
    check_golden(kConnectorRecordsFile, {{"active", encode_record(active)},
                                         {"paused", encode_record(paused)},
                                         {"removing", encode_record(removing)}});
    CHECK(broker::connector::decode_record(golden_bytes(kConnectorRecordsFile, "paused")) ==
          paused);
}

TEST_CASE("A connector's record that is cut short or of a later version is not read", "[formats]") {
    const std::string bytes = golden_bytes(kConnectorRecordsFile, "active");
    REQUIRE(broker::connector::decode_record(bytes));
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(broker::connector::decode_record(bytes.substr(0, size)));
    // Version, state, flag, and the top byte of the number of partitions.
    for (const std::size_t at : {0U, 1U, 2U, 14U}) {
        std::string changed = bytes;
        changed[at] = 3;
        CHECK_FALSE(broker::connector::decode_record(changed));
    }
}

}  // namespace
}  // namespace quorate::cluster::formats
