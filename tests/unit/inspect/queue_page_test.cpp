// Steps through a queue and the requests that are made of them, against a queue in memory.
#include "broker/inspect/queue_page.h"

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

#include <quorate/v1/inspect.pb.h>

#include "broker/admin/services/queue_browser.h"
#include "broker/inspect/message_fields.h"
#include "proto/mqtt/origin.h"
#include "tests/unit/catch.h"

namespace quorate::broker {
namespace {

// Message n of `count` has the number n * `stride`, and every thousandth the topic "rare".
struct ModelQueue {
    uint64_t count = 0;
    uint64_t stride = 1;
    std::string payload = "m";
    uint64_t reads = 0;

    Status read(uint64_t from, uint32_t most, const QueueSource::Visit& visit) {
        for (uint64_t n = std::max<uint64_t>(1, (from + stride - 1) / stride);
             n <= count && most > 0; ++n, --most) {
            mqtt::MessageView message;
            message.topic = n % 1000 == 0 ? "rare" : "common";
            message.payload = payload;
            ++reads;
            if (!visit(n * stride, message, "waiting")) break;
        }
        return {};
    }
    [[nodiscard]] uint64_t page_before(uint64_t before, uint32_t most) const {
        const uint64_t below = std::min(count, (std::max<uint64_t>(before, 1) - 1) / stride);
        return below == 0 ? before : (below - std::min<uint64_t>(below, most) + 1) * stride;
    }
    Result<v1::QueuePart> answer(const v1::QueueQuestion& question, v1::QueuePart part = {}) {
        const QueueSource source{count * stride + 1, std::bind_front(&ModelQueue::read, this),
                                 std::bind_front(&ModelQueue::page_before, this)};
        const uint64_t before = reads;
        if (const Status status = read_queue_page(source, question, part); !status.ok())
            return status.error();
        if (reads - before > kQueueStepMessages) FAIL("a step has read too much");
        return part;
    }
};

cluster::ShardLayout browsed_layout() {
    cluster::ShardLayout layout;
    layout.shards = 8;
    return layout;
}

v1::QueueShowReply one_request(const QueueBrowser::Ask& ask, const v1::ListRequest& request) {
    v1::QueueShowReply all;
    const Status status = QueueBrowser(browsed_layout(), ask).list(request, [&](const auto& page) {
        const uint64_t scanned = all.scanned() + page.scanned();
        all.MergeFrom(page);
        all.set_next(page.next());
        all.set_scanned(scanned);
        return true;
    });
    REQUIRE(status.ok());
    return all;
}

std::vector<uint64_t> all_numbers(const QueueBrowser::Ask& ask, v1::ListRequest request) {
    std::vector<uint64_t> numbers;
    do {
        const v1::QueueShowReply page = one_request(ask, request);
        if (request.limit() != 0)
            REQUIRE(static_cast<uint32_t>(page.messages_size()) <= request.limit());
        for (const v1::QueueEntry& entry : page.messages())
            numbers.push_back(entry.number());
        request.set_after(page.next());
    } while (!request.after().empty());
    return numbers;
}

QueueBrowser::Ask ask_of(ModelQueue& queue) {
    return [&queue](const ListPart&, const v1::QueueQuestion& question) {
        return queue.answer(question);
    };
}

TEST_CASE("pages of a queue hold each match once, in either direction and across gaps") {
    for (const uint64_t count : {0U, 1U, 500U, 501U, 3001U}) {
        for (const uint32_t limit : {0U, 2U, 700U}) {
            for (const bool filtered : {false, true}) {
                CAPTURE(count, limit, filtered);
                ModelQueue queue{count, count % 2 == 0 ? 1U : 1'000'003U};
                std::vector<uint64_t> expected;
                for (uint64_t n = 1; n <= count; ++n) {
                    if (!filtered || n % 1000 == 0) expected.push_back(n * queue.stride);
                }
                v1::ListRequest request;
                request.set_limit(limit);
                request.set_topic(filtered ? "rare/#" : "");
                CHECK(all_numbers(ask_of(queue), request) == expected);
                request.set_newest_first(true);
                std::ranges::reverse(expected);
                CHECK(all_numbers(ask_of(queue), request) == expected);
            }
        }
    }
}

TEST_CASE("a filter over a million messages does bounded work in each request") {
    for (const bool newest_first : {false, true}) {
        ModelQueue queue{1'000'000};
        v1::ListRequest request;
        request.set_topic("absent");
        request.set_newest_first(newest_first);
        int requests = 0;
        do {
            const v1::QueueShowReply page = one_request(ask_of(queue), request);
            REQUIRE(page.scanned() == QueueBrowser::kScannedMax);
            request.set_after(page.next());
            ++requests;
        } while (!request.after().empty());
        CHECK(requests == 10);
        CHECK(queue.reads == queue.count);
    }
}

TEST_CASE("a step reads few messages when they are large") {
    ModelQueue queue{100, 1, std::string(1U << 20U, 'x')};
    REQUIRE(queue.answer({}).ok());
    CHECK(queue.reads == 4);
}

TEST_CASE("a spread group is listed part after part, and a silent part is named") {
    const ShardId home = cluster::shard_of_group("g/t", browsed_layout());
    std::vector<uint32_t> parts;
    for (uint32_t shard = 0; parts.size() < 4; ++shard) {
        if (shard != home.value()) parts.push_back(shard);
    }
    ModelQueue queue{2};
    const auto ask = [&](const ListPart& asked,
                         const v1::QueueQuestion& question) -> Result<v1::QueuePart> {
        const uint32_t shard = asked.shard.value();
        if (shard == parts[0]) return Error{ErrorCode::Unavailable, "silent"};
        if (shard == parts[2]) return Error{ErrorCode::NotFound, "ended"};
        v1::QueuePart part;
        if (shard == home.value()) part.mutable_parts()->Add(parts.begin(), parts.end());
        return queue.answer(question, part);
    };
    v1::ListRequest request;
    request.set_group("$share/g/t");
    const v1::QueueShowReply whole = one_request(ask, request);
    REQUIRE(whole.messages_size() == 6);
    CHECK(whole.messages(2).part() == "shard-" + std::to_string(parts[1]));
    REQUIRE(whole.missing_size() == 1);
    CHECK(whole.missing(0).part() == "shard-" + std::to_string(parts[0]));
    request.set_limit(1);
    CHECK(all_numbers(ask, request) == std::vector<uint64_t>{1, 2, 1, 2, 1, 2});
    for (const char* cursor : {"x", "shard-8:", "shard-1", "shard-1:7", "shard-1:78", "shard-:"}) {
        CAPTURE(std::string(cursor));
        request.set_after(cursor);
        const Status status =
            QueueBrowser(browsed_layout(), ask).list(request, [](const auto&) { return true; });
        REQUIRE_FALSE(status.ok());
        CHECK(status.error().code == ErrorCode::InvalidArgument);
    }
}

TEST_CASE("a message names its time and sender, or nothing if it has no origin") {
    mqtt::MessageView message;
    CHECK(origin_fields(message).received_at.empty());
    std::string origin;
    mqtt::encode_origin(origin, {1'700'000'000'007'999, "client", "user"});
    message.origin = origin;
    const OriginFields fields = origin_fields(message);
    CHECK(fields.received_at == "2023-11-14T22:13:20.007Z");
    CHECK(fields.client_id == "client");
    CHECK(fields.user == "user");
}

}  // namespace
}  // namespace quorate::broker
