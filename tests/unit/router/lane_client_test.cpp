#include "cluster/exchange/lane_client.h"

#include <vector>

#include "tests/unit/catch.h"

namespace quorate::cluster {
namespace {

constexpr GroupId kGroup{17};
const Lane kLane{make_incarnation(NodeId(1), 2), 3, LaneClass::Publish};

// The numbers of the commands in a parcel, each of which must be of the lane.
std::vector<uint64_t> numbers(const CommandParcel& parcel) {
    std::vector<uint64_t> out;
    parcel.for_each([&out](GroupId group, std::string_view bytes) {
        CHECK(group == kGroup);
        const auto command = decode_command(bytes);
        REQUIRE(command.ok());
        CHECK(command->header.lane == kLane);
        out.push_back(command->header.number.value());
    });
    CHECK(parcel.count == out.size());
    return out;
}

LaneClient::Out into(CommandParcel& parcel) {
    return [&parcel]() -> CommandParcel& { return parcel; };
}

bool submit(LaneClient& client, uint64_t token, CommandParcel& out) {
    return client.submit(token, std::nullopt, Enqueue{"message", {}, {}}, out);
}

TEST_CASE("A gap below what was answered before is a rollback, and a late gap is none", "[R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel out;
    REQUIRE((submit(client, 1, out) && submit(client, 2, out)));
    REQUIRE(client.answered(CommandNumber(1)));
    REQUIRE(submit(client, 3, out));
    CHECK_FALSE(client.forgotten(CommandNumber(2), CommandNumber(1)));
    CHECK_FALSE(client.forgotten(CommandNumber(3), CommandNumber(2)));
    CHECK(client.forgotten(CommandNumber(3), CommandNumber(1)));
}

TEST_CASE("Commands of a lane are numbered from 1 without gaps", "[R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel out;
    for (uint64_t token = 10; token < 13; ++token)
        CHECK(submit(client, token, out));
    CHECK(numbers(out) == std::vector<uint64_t>{1, 2, 3});
    CHECK(client.unanswered() == 3);
    CHECK(client.lane() == kLane);
}

TEST_CASE("A command carries its token and its source's term", "[R-0][R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel out;
    const SourceFence fence{ShardId(4), Term(5)};
    CHECK(client.submit(77, fence, CommandBody(Tick{}), out));
    out.for_each([&fence](GroupId, std::string_view bytes) {
        const auto command = decode_command(bytes);
        REQUIRE(command.ok());
        CHECK(command->header.token == 77);
        CHECK(command->header.fence == fence);
        CHECK(std::holds_alternative<Tick>(command->body));
    });
}

TEST_CASE("An Attach that is given up is sent again as one, under its number", "[R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel first;
    Attach attach;
    attach.client_id = "c";
    attach.will = WillRequest{"message", 5};
    for (uint64_t token = 10; token < 13; ++token)
        CHECK(client.submit(token, std::nullopt, attach, first));
    CHECK(submit(client, 13, first));
    const uint64_t bytes = client.bytes();
    const std::vector<uint64_t> given_up{5, 11, 13};
    client.give_up(given_up);
    CHECK(client.bytes() == bytes);
    CommandParcel again;
    client.resend(into(again));
    CHECK(numbers(again) == std::vector<uint64_t>{1, 2, 3, 4});
    std::vector<uint64_t> as_given_up;
    again.for_each([&](GroupId, std::string_view sent) {
        const auto command = decode_command(sent);
        REQUIRE(command.ok());
        const auto* body = std::get_if<Attach>(&command->body);
        if (body == nullptr || !body->given_up) return;
        CHECK(body->client_id == "c");
        as_given_up.push_back(command->header.token);
    });
    CHECK(as_given_up == std::vector<uint64_t>{11});
}

TEST_CASE("A full window refuses and stages nothing", "[R-9]") {
    LaneClient client(kGroup, kLane, {2, 1U << 20});
    CommandParcel out;
    CHECK(submit(client, 1, out));
    CHECK(submit(client, 2, out));
    CHECK(client.full());
    CHECK_FALSE(submit(client, 3, out));
    CHECK(out.count == 2);
    CHECK(client.answered(CommandNumber(1)) == std::optional<uint64_t>(1));
    CHECK(submit(client, 3, out));
    CHECK(numbers(out) == std::vector<uint64_t>{1, 2, 3});
}

TEST_CASE("A command larger than the window passes when it is alone", "[R-9]") {
    LaneClient client(kGroup, kLane, {100, 50});
    CommandParcel out;
    const std::string large(500, 'x');
    CHECK(client.submit(1, std::nullopt, Enqueue{large, {}, {}}, out));
    CHECK(client.full());
    CHECK_FALSE(submit(client, 2, out));
    CHECK(client.answered(CommandNumber(1)).has_value());
    CHECK_FALSE(client.full());
    CHECK(submit(client, 2, out));
}

TEST_CASE("Each command is answered once and by its number, in whatever order", "[R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel out;
    for (uint64_t token = 101; token <= 105; ++token)
        CHECK(submit(client, token, out));
    CHECK(client.answered(CommandNumber(3)) == std::optional<uint64_t>(103));
    CHECK(client.unanswered() == 4);
    CHECK_FALSE(client.answered(CommandNumber(3)).has_value());
    CHECK(client.answered(CommandNumber(1)) == std::optional<uint64_t>(101));
    CHECK(client.answered(CommandNumber(2)) == std::optional<uint64_t>(102));
    CHECK_FALSE(client.answered(CommandNumber(2)).has_value());
    CHECK(client.answered(CommandNumber(5)) == std::optional<uint64_t>(105));
    CHECK(client.answered(CommandNumber(4)) == std::optional<uint64_t>(104));
    CHECK(client.unanswered() == 0);
    CHECK_FALSE(client.answered(CommandNumber(6)).has_value());
    CHECK_FALSE(client.answered(CommandNumber(0)).has_value());
}

TEST_CASE("An answer makes room for all commands before it, which go on waiting", "[R-9]") {
    LaneClient client(kGroup, kLane, {3, 1U << 20});
    CommandParcel out;
    for (uint64_t token = 1; token <= 3; ++token)
        CHECK(submit(client, token, out));
    // The first waits for something else, such as its routes; the group has applied it.
    CHECK(client.answered(CommandNumber(3)) == std::optional<uint64_t>(3));
    CHECK_FALSE(client.full());
    for (uint64_t token = 4; token <= 6; ++token)
        CHECK(submit(client, token, out));
    CHECK(client.full());
    CHECK(client.unanswered() == 5);
    CHECK(client.answered(CommandNumber(1)) == std::optional<uint64_t>(1));
    CHECK(client.full());
    CHECK(client.answered(CommandNumber(6)) == std::optional<uint64_t>(6));
    CHECK(client.answered(CommandNumber(2)) == std::optional<uint64_t>(2));
}

TEST_CASE("What is unanswered is sent again, in order and unchanged", "[R-3]") {
    LaneClient client(kGroup, kLane);
    CommandParcel first;
    for (uint64_t token = 1; token <= 5; ++token)
        CHECK(submit(client, token, first));
    CHECK(client.answered(CommandNumber(2)).has_value());
    CHECK(client.answered(CommandNumber(4)).has_value());
    CommandParcel again;
    client.resend(into(again));
    CHECK(numbers(again) == std::vector<uint64_t>{1, 3, 5});
    std::vector<std::string> sent;
    first.for_each([&sent](GroupId, std::string_view bytes) { sent.emplace_back(bytes); });
    std::size_t at = 0;
    again.for_each([&](GroupId, std::string_view bytes) {
        CHECK(bytes == sent[at]);
        at += 2;
    });
    CHECK(submit(client, 6, again));
    CHECK(numbers(again) == std::vector<uint64_t>{1, 3, 5, 6});
}

TEST_CASE("The window's bytes come back in full", "[R-9]") {
    LaneClient client(kGroup, kLane, {1000, 400});
    uint64_t number = 0;
    for (int round = 0; round < 50; ++round) {
        CommandParcel out;
        const uint64_t before = number;
        while (submit(client, number + 1, out))
            ++number;
        REQUIRE(number > before);
        // The last first, so that most are answered behind an earlier one.
        for (uint64_t at = number; at > before; --at)
            REQUIRE(client.answered(CommandNumber(at)) == std::optional<uint64_t>(at));
        REQUIRE(client.unanswered() == 0);
        REQUIRE_FALSE(client.full());
    }
}

TEST_CASE("One gap is made good once, however many commands tell of it", "[R-3][R-9]") {
    LaneClient client(kGroup, kLane);
    CommandParcel lost;
    CHECK(submit(client, 10, lost));
    CommandParcel out;
    for (uint64_t token = 11; token < 14; ++token)
        CHECK(submit(client, token, out));
    CommandParcel again;
    for (uint64_t number = 2; number <= 4; ++number)
        client.gap(CommandNumber(number), into(again));
    CHECK(numbers(again) == std::vector<uint64_t>{1, 2, 3, 4});
    // A later one is news.
    CHECK(submit(client, 14, out));
    CommandParcel more;
    client.gap(CommandNumber(5), into(more));
    client.gap(CommandNumber(6), into(more));  // never sent
    CHECK(numbers(more) == std::vector<uint64_t>{1, 2, 3, 4, 5});
}

TEST_CASE("Of much that is unanswered a part is sent again, and the rest as that is applied",
          "[R-3][R-9]") {
    LaneClient client(kGroup, kLane);
    CommandParcel first;
    const std::string large(LaneClient::kResendBytes / 4, 'x');
    for (uint64_t token = 1; token <= 6; ++token)
        CHECK(client.submit(token, std::nullopt, Enqueue{large, {}, {}}, first));
    CommandParcel again;
    client.resend(into(again));
    CHECK(numbers(again) == std::vector<uint64_t>{1, 2, 3, 4});
    // A new one does not overtake what waits.
    CommandParcel rest;
    CHECK(submit(client, 7, rest));
    client.go_on(into(rest));
    CHECK(rest.count == 0);
    CHECK(client.answered(CommandNumber(1)).has_value());
    client.go_on(into(rest));
    CHECK(numbers(rest) == std::vector<uint64_t>{5});
    // By the earlier leader, before it was deposed.
    CHECK(client.answered(CommandNumber(6)).has_value());
    client.go_on(into(rest));
    CHECK(numbers(rest) == std::vector<uint64_t>{5, 7});
    CHECK_FALSE(client.behind());
    CHECK(submit(client, 8, rest));
    CHECK(numbers(rest) == std::vector<uint64_t>{5, 7, 8});
}

}  // namespace
}  // namespace quorate::cluster
