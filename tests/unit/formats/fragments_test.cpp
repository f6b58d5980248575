// The link items of large messages, from feature level 6 on.
#include "cluster/group/grace_period.h"
#include "cluster/link/wire/fragment.h"
#include "cluster/raft/message_codec.h"
#include "tests/unit/catch.h"
#include "tests/unit/formats/golden.h"

namespace quorate::cluster::formats {
namespace {

TEST_CASE("Fragments and grace notices keep their bytes", "[formats]") {
    GoldenLines lines{{"first", {}}, {"last", {}}, {"notice", GracePeriod::encode_notice(1 << 24)}};
    link::Fragmenter large({"abcde"});
    large.append_next(lines[0].bytes, 3);
    large.append_next(lines[1].bytes, 3);
    check_golden("level6/fragments.txt", lines);
    CHECK(GracePeriod::decode_notice(lines[2].bytes) == std::size_t{1} << 24U);
}

TEST_CASE("An append whose last entry is shared has the bytes of any other", "[formats]") {
    raft::AppendEntries append;
    for (const std::string_view data : {"small", "large"}) {
        append.entries.push_back({{LogIndex(append.entries.size() + 1), Term(2)},
                                  raft::EntryKind::Command,
                                  SharedBytes(as_bytes(data))});
    }
    const raft::Message message{ReplicaId(1), ReplicaId(2), Term(2), append};
    std::string whole;
    raft::encode_message(whole, message);
    std::string head;
    const SharedBytes tail = raft::encode_append_head(head, message);
    CHECK(tail.text() == "large");
    CHECK(head + "large" == whole);
}

}  // namespace
}  // namespace quorate::cluster::formats
