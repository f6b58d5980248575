// A session on a transport that is no socket.
#include "broker/frontend/client_transport.h"

#include "broker/frontend/socket_client.h"
#include "tests/unit/app/front_end_rig.h"
#include "tests/unit/catch.h"
#include "tests/unit/channel/notation.h"

namespace quorate::broker::test {
namespace {

class MemoryTransport final : public ClientTransport {
  public:
    explicit MemoryTransport(FrontEnd& front_end) : front_end_(front_end) {
        client_ = &front_end.open(*this);
    }

    void send(std::string_view line) {
        input_ += bytes_of(mqtt::ProtocolVersion::V5, line);
        input_.erase(0, front_end_.on_input(*client_, as_bytes(input_)));
    }
    std::vector<std::string> take() {
        return text_of(mqtt::ProtocolVersion::V5, std::exchange(output_, {}));
    }
    void finish() { front_end_.on_transport_closed(*client_); }
    [[nodiscard]] bool closing() const { return closing_; }

    std::byte* prepare(std::size_t size) override {
        room_.resize(size);
        return reinterpret_cast<std::byte*>(room_.data());
    }
    void commit(std::size_t size) override { output_.append(room_, 0, size); }
    std::size_t output_bytes() const override { return output_.size(); }
    ByteView unread() const override { return as_bytes(input_); }
    void await_drain() override {}
    void pause_reading() override {}
    void resume_reading(bool /*again*/) override {}
    void close_after_flush() override { closing_ = true; }
    void abort() override { closing_ = true; }
    PeerAddress peer() const override { return {}; }
    uint16_t listener() const override { return 0; }

  private:
    FrontEnd& front_end_;
    broker::Client* client_ = nullptr;
    std::string input_;
    std::string room_;
    std::string output_;
    bool closing_ = false;
};

}  // namespace

TEST_CASE("A client on an in-memory transport connects, subscribes, publishes and receives") {
    FrontEndRig rig;
    MemoryTransport transport(rig.front_end);
    transport.send("CONNECT v5 clean id=c will=w:gone");
    rig.answer(rig.command("attach").token, FrontEndRig::attached(false));
    CHECK(transport.take().at(0).starts_with("CONNACK 0x00"));

    transport.send("SUBSCRIBE 9 t:0");
    rig.turn(2);
    rig.loop.mail();
    REQUIRE(rig.until([&] { return transport.output_bytes() != 0; }));
    CHECK(transport.take() == std::vector<std::string>{"SUBACK 9 0x00"});
    rig.finish_replays();

    transport.send("PUBLISH t x qos=1 id=5");
    CHECK(transport.take() == std::vector<std::string>{"PUBLISH t x qos=0", "PUBACK 5 0x00"});

    transport.send("DISCONNECT");
    const uint64_t token = rig.command("detached").token;
    CHECK_FALSE(transport.closing());  // not before the shard has committed the good-bye
    rig.answer(token, {});
    CHECK(transport.closing());
    transport.finish();
    CHECK(rig.front_end.clients() == 0);
}

TEST_CASE("A client on a socket fits the memory budget of an idle connection") {
    CHECK(sizeof(SocketClient) - sizeof(Channel) <= 192);
    CHECK(sizeof(SocketClient) <= 512);  // jemalloc's next size is 640
}

}  // namespace quorate::broker::test
