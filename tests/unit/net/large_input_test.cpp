// Large packets are read into a block of their own.
#include <random>
#include <string>
#include <vector>

#include "tests/unit/catch.h"
#include "tests/unit/net/support.h"

namespace quorate::broker::test {
namespace {

// A packet is its size in four bytes, and filler.
std::string sized_packet(std::size_t size, char filler) {
    std::string packet;
    RecordWriter(packet).u32(static_cast<uint32_t>(size));
    packet.resize(size, filler);
    return packet;
}

// Keeps each packet as a front end keeps a payload.
struct SizedPackets {
    SizedPackets() {
        server.handler.size = [](ByteView start) { return RecordReader(as_text(start)).u32(); };
        server.handler.bytes = [this](Connection& connection, ByteView view) {
            std::size_t done = 0;
            while (!busy && view.size() - done >= 4) {
                const std::size_t size = server.handler.size(view.subspan(done));
                if (size > view.size() - done) break;
                const ByteView packet = view.subspan(done, size);
                const bool in_place = connection.input_block().consists_of(packet);
                kept.push_back(in_place ? connection.input_block().part(packet)
                                        : SharedBytes(packet));
                copied += in_place ? 0 : size;
                done += size;
            }
            return done;
        };
    }
    void send(Client& client, std::string_view bytes) {
        while (!bytes.empty()) {
            bytes.remove_prefix(client.send(bytes));
            server.loop.run_once(std::chrono::milliseconds(0));
        }
    }

    Server server;
    std::vector<SharedBytes> kept;
    std::size_t copied = 0;
    bool busy = false;
};

TEST_CASE("large packets are presented in their own blocks, however they arrive") {
    for (const std::size_t piece : {1'400U, 30'000U, 1'000'000U}) {
        SizedPackets rig;
        Client client = rig.server.connect();
        std::string all;
        // Up to 80 KiB can lie whole in the shared buffer, if the kernel joins the pieces.
        for (const std::size_t size : {100'000U, 100'000U, 10U, 82'000U, 900'000U, 20U})
            all += sized_packet(size, static_cast<char>('a' + all.size() % 26));
        for (std::size_t at = 0; at < all.size(); at += piece)
            rig.send(client, std::string_view(all).substr(at, piece));
        REQUIRE(rig.server.until([&] { return rig.kept.size() == 6; }));
        std::string received;
        for (const SharedBytes& packet : rig.kept)
            received += packet.text();
        CHECK((received == all));
        CHECK(rig.copied == 30);
        CHECK(rig.server.handler.connection().buffered_bytes() == 0);
    }
}

TEST_CASE("packets that are still held do not change when more input follows") {
    for (uint32_t seed = 0; seed < 20; ++seed) {
        INFO("seed " << seed);
        std::mt19937 random(seed);
        SizedPackets rig;
        Client client = rig.server.connect();
        std::vector<std::string> packets;
        std::string all;
        for (char filler = 'a'; filler < 'k'; ++filler) {
            packets.push_back(
                sized_packet(4 + random() % (random() % 2 == 0 ? 9'000 : 150'000), filler));
            all += packets.back();
        }
        for (std::size_t at = 0; at < all.size();) {
            const std::string_view piece = std::string_view(all).substr(at, 1 + random() % 90'000);
            rig.busy = random() % 4 == 0;
            rig.send(client, piece);
            at += piece.size();
        }
        rig.busy = false;
        rig.send(client, sized_packet(4, 'z'));
        REQUIRE(rig.server.until([&] { return rig.kept.size() > packets.size(); }));
        for (std::size_t i = 0; i < packets.size(); ++i)
            CHECK((rig.kept[i].text() == packets[i]));
    }
}

TEST_CASE("a packet that is only announced takes little memory") {
    SizedPackets rig;
    Client client = rig.server.connect();
    rig.send(client, sized_packet(100'000, 'a'));
    REQUIRE(rig.server.until([&] { return rig.kept.size() == 1; }));
    // The first size fills the short read that follows a large packet exactly.
    const std::string next = sized_packet(250'000, 'b');
    std::size_t sent = 0;
    for (const std::size_t more : {2'048U, 10U, 5'000U}) {
        rig.send(client, std::string_view(next).substr(sent, more));
        sent += more;
        const Connection& connection = rig.server.handler.connection();
        REQUIRE(rig.server.until([&] { return connection.unread().size() == sent; }));
        CHECK(connection.buffered_bytes() <= 4 * sent + 4'096);
    }
}

}  // namespace
}  // namespace quorate::broker::test
