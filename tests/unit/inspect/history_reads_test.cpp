// The parts that carry out a read of a history: its parcels, its followers and its thread.
#include <future>
#include <string>
#include <vector>

#include "cluster/exchange/ingress.h"
#include "cluster/exchange/parcel_address.h"
#include "cluster/exchange/parcel_codec.h"
#include "cluster/worker/history/history_followers.h"
#include "cluster/worker/history/history_thread.h"
#include "storage/memory_stores.h"
#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

using namespace std::chrono_literals;
using RequestIds = std::vector<uint64_t>;

WorkerParcel parcel_with_reads() {
    WorkerParcel out;
    out.history_requests.push_back(
        {ShardId(1), 7, {"$connector/h/0", SessionId(2), "a/#", 0, 4, 5, 6, 7, 8, true, true}});
    mqtt::MessageView message;
    message.topic = "a";
    std::string flat;
    mqtt::encode_message(flat, message);
    out.history_replies.push_back(
        {9, {HistoryCode::Ok, SessionId(2), {{3, 4, true, flat}}, 3, true, 5}});
    return out;
}

std::string encoded_reads(const WorkerParcel& parcel) {
    std::string bytes;
    encode_parcel(bytes, parcel);
    return bytes;
}

TEST_CASE("Reads of a history cross a link unchanged, and malformed ones do not") {
    const std::string bytes = encoded_reads(parcel_with_reads());
    const auto read = decode_worker_parcel(bytes);
    REQUIRE(read.ok());
    CHECK((*read)->history_requests.at(0).query.after == uint64_t{0});
    CHECK(encoded_reads(**read) == bytes);
    for (std::size_t size = 0; size < bytes.size(); ++size)
        CHECK_FALSE(decode_worker_parcel(bytes.substr(0, size)).ok());
    WorkerParcel wrong = parcel_with_reads();
    wrong.history_requests[0].query.filter = "#/a";
    CHECK_FALSE(decode_worker_parcel(encoded_reads(wrong)).ok());
    wrong = parcel_with_reads();
    wrong.history_replies[0].page.messages[0].flat.pop_back();
    CHECK_FALSE(decode_worker_parcel(encoded_reads(wrong)).ok());
}

TEST_CASE("A page from another node reaches its loop, and counts as unread there") {
    constexpr Incarnation kSelf = make_incarnation(NodeId(1), 1);
    Exchange exchange(1, 1);
    exchange.set_loop(LoopId(0), [](auto) {});
    std::string item;
    RecordWriter out(item);
    write_address(out, {ParcelAddress::Kind::Worker, kSelf, PortId(0), PortId(1)});
    encode_parcel(item, parcel_with_reads());
    Ingress(exchange, ShardLayout{2, 0}, kSelf).arrived(make_incarnation(NodeId(2), 1), item);
    std::vector<std::unique_ptr<LoopParcel>> mail;
    exchange.mailbox(LoopId(0)).take(mail);
    REQUIRE(mail.size() == 1);
    CHECK(mail[0]->history_replies.at(0).token == 9);
    CHECK(exchange.unread(PortId(0)) == mail[0]->history_replies[0].message_bytes());
}

struct FollowedHistory {
    bool park(uint64_t request, uint64_t after, std::chrono::milliseconds now) {
        HistoryQuery query;
        query.after = after;
        return followers.park(request, ShardId(0), query, {SessionId(1), 5, *newest + 1}, now);
    }
    RequestIds release(std::chrono::milliseconds now) {
        return followers.release([this](ShardId, SessionId) { return newest; }, now);
    }

    HistoryFollowers followers;
    std::optional<uint64_t> newest = 10;
};

TEST_CASE("Only a reader at the end of a history waits") {
    FollowedHistory history;
    CHECK_FALSE(history.park(1, 9, 0ms));
    CHECK_FALSE(history.park(2, 11, 0ms));
    CHECK_FALSE(history.park(3, 2, 0ms));
    CHECK(history.park(4, 10, 0ms));
    history.newest.reset();
    CHECK(history.release(1ms) == RequestIds{4});
    CHECK(history.followers.empty());
}

TEST_CASE("Idle followers are answered together, when the first has waited a second") {
    FollowedHistory history;
    CHECK(history.park(1, 10, 0ms));
    CHECK(history.park(2, 10, 700ms));
    CHECK(history.followers.next_release(700ms) == 1000ms);
    CHECK(history.release(999ms).empty());
    CHECK(history.release(1000ms) == RequestIds{1, 2});
    CHECK(history.release(2000ms).empty());
    CHECK(history.followers.empty());
}

TEST_CASE("The first new message wakes a follower at once, and a steady load once in a batch") {
    FollowedHistory history;
    CHECK(history.park(1, 10, 0ms));
    history.newest = 11;
    CHECK(history.release(1ms) == RequestIds{1});
    history.newest = 14;
    CHECK(history.park(2, 12, 3ms));
    CHECK(history.release(50ms).empty());
    CHECK(history.followers.next_release(50ms) == 51ms);
    CHECK(history.release(51ms) == RequestIds{2});
    history.newest = 14 + HistoryQuery::kMessagesMax;
    CHECK_FALSE(history.park(3, 14, 52ms));
}

TEST_CASE("Each scan is answered once, also if it is cancelled or the thread has stopped") {
    const storage::MemoryStateStore store;
    HistoryThread thread;
    const auto submit = [&](uint32_t shard, std::promise<HistoryCode>& code) {
        thread.submit({ShardId(shard), HistoryScan(), &store, 1s,
                       [&code](const HistoryPage& page) { code.set_value(page.code); }});
    };
    std::promise<void> go;
    thread.submit({ShardId(0), HistoryScan(), &store, 1s,
                   [held = go.get_future().share()](const HistoryPage&) { held.wait(); }});
    std::promise<HistoryCode> cancelled;
    std::promise<HistoryCode> other;
    std::promise<HistoryCode> late;
    submit(1, cancelled);
    submit(2, other);
    thread.cancel(ShardId(1));
    go.set_value();
    CHECK(cancelled.get_future().get() == HistoryCode::Unavailable);
    CHECK(other.get_future().get() == HistoryCode::NotFound);
    thread.stop();
    submit(2, late);
    CHECK(late.get_future().get() == HistoryCode::Unavailable);
}

}  // namespace
}  // namespace quorate::cluster
