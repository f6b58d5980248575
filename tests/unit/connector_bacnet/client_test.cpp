#include "broker/connector/bacnet/client.h"

#include <map>

#include "tests/unit/catch.h"

namespace quorate::broker::connector::bacnet {
namespace {

using namespace std::chrono_literals;

// The name of device 2 is never resolved.
class RecordingLink final : public Link {
  public:
    std::optional<Result<Endpoint>> address_of(std::size_t device) override {
        if (device == 2) return std::nullopt;
        return Result<Endpoint>(Endpoint{1, 1});
    }
    bool take_id(Milliseconds /*now*/, Milliseconds /*timeout*/, Transaction& taken) override {
        taken.invoke_id = 7;
        return true;
    }
    void settle_id(Milliseconds /*now*/, const Transaction& /*ended*/, bool /*read*/) override {}
    Status send(const Transaction& /*transaction*/, std::string_view /*datagram*/,
                Milliseconds /*send_by*/) override {
        return {};
    }
};

struct RoutedClient {
    Site site{{}, {}, {{"a", "r", 1, {5, "a"}}, {"b", "r", 1, {5, "b"}}, {"c", "slow"}}};
    RecordingLink link;
    Client client{site, link};
    Call write{{Service::WriteProperty, {{}}}, true};

    static Datagram ack(char mac, Endpoint from = {1, 1}, uint32_t socket = 0) {
        return {from, socket, to_big_endian(0x810a000d01080005, 8) + '\1' + mac + "\x20\7\x0f"};
    }
};

TEST_CASE_METHOD(RoutedClient, "an answer counts once, in time, and only from the device") {
    REQUIRE(client.start(0ms, 0, write));
    CHECK_FALSE(client.on_datagram(1ms, ack('b')));
    CHECK_FALSE(client.on_datagram(1ms, ack('a', {2, 1})));
    CHECK_FALSE(client.on_datagram(1ms, ack('a', {1, 2})));
    CHECK_FALSE(client.on_datagram(1ms, ack('a', {1, 1}, 1)));
    CHECK(client.on_datagram(1ms, ack('a')));
    CHECK_FALSE(client.on_datagram(1ms, ack('a')));
    REQUIRE(client.start(1s, 0, write));
    CHECK_FALSE(client.on_datagram(4s, ack('a')));
    CHECK(client.expire(4s).at(0).reply.kind == Reply::Kind::Timeout);
}

TEST_CASE_METHOD(RoutedClient, "a silent device or an unresolved name holds up no other") {
    CHECK_FALSE(client.start(0ms, 2, write));
    REQUIRE(client.start(0ms, 0, write));
    CHECK(client.on_datagram(10ms, ack('a')));
    write.doubtful = true;
    REQUIRE(client.start(1s, 1, write));
    CHECK(client.turn_at(0) == 1400ms);
    CHECK(client.doubt_at(1) == 3s);
}

TEST_CASE_METHOD(RoutedClient, "an open call is overdue in the words of its router") {
    REQUIRE(client.start(0ms, 0, write));
    CHECK_FALSE(client.overdue(399ms, 0));
    CHECK(client.overdue(2s, 0) == "no answer within 2000 ms");
    const std::string rejection = to_big_endian(0x810a000a0180, 6) + to_big_endian(0x03010005, 4);
    CHECK_FALSE(client.on_datagram(2s, {{1, 1}, 0, rejection}));
    CHECK(client.overdue(2s, 0) ==
          "the router sent Reject-Message-To-Network for network 5: no-route");
}

TEST_CASE("no invoke ID returns within a minute, and no request waits long for one") {
    for (const bool fixed_port : {false, true}) {
        InvokeIds ids(fixed_port, 1);
        std::map<std::pair<uint32_t, uint8_t>, Milliseconds> used;
        Milliseconds now = 0ms;
        bool sound = true;
        for (int i = 0; i < 1000; ++i, now += 1ms) {
            Transaction guest;
            guest.guest = true;
            if (ids.take(now, 3s, guest)) ids.settle(now, guest, false);
            Transaction each;
            if (!ids.take(now, 3s, each)) {
                now += InvokeIds::kPace;
                sound = fixed_port && ids.take(now, 3s, each) && sound;
            }
            ids.settle(now, each, i % 2 == 0);
            const auto [last, is_new] = used.try_emplace({each.socket, each.invoke_id}, now);
            sound = sound && (is_new || now - std::exchange(last->second, now) >= 60s);
        }
        CHECK(sound);
    }
}

TEST_CASE("different reads that are answered never wait for an invoke ID") {
    InvokeIds ids(true, 1);
    bool taken = true;
    for (uint64_t digest = 0; digest < 1000 && taken; ++digest) {
        Transaction read{{}, {}, digest};
        taken = ids.take(0ms, 3s, read);
        if (taken) ids.settle(0ms, read, true);
    }
    CHECK(taken);
}

}  // namespace
}  // namespace quorate::broker::connector::bacnet
