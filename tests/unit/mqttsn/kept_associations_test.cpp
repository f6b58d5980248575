#include "broker/edge/mqttsn/kept_associations.h"

#include "broker/edge/udp/dtls_server.h"
#include "broker/net/stages/tls_context.h"
#include "tests/unit/catch.h"

namespace quorate::broker::mqttsn::test {
namespace {

class FakeAssociation final : public DtlsSession {
  public:
    const UdpPath& path() const override { return path_; }
    void send(ByteView) override {}
    std::size_t message_max() const override { return 0; }
    const TlsPeer& peer() const override { return peer_; }
    bool withdrawn(const TlsContext&) const override { return false; }
    uint64_t tls_mark() const override { return 0; }
    void set_established() override {}
    void close_at(std::optional<std::chrono::nanoseconds> when) override { deadline = when; }
    void close() override { closed = true; }

    std::optional<std::chrono::nanoseconds> deadline;
    bool closed = false;

  private:
    UdpPath path_;
    TlsPeer peer_;
};

struct AssociationScene {
    AssociationScene() {
        kept.on_opened(association);
        kept.on_attached(association, kFirst);
        kept.set_sleeper(association, Sleeper{"c", LoopTime(0), 60, true});
    }
    void end() { kept.on_ended(association, LoopTime(0), LoopTime(1'000)); }

    static constexpr ClientKey kFirst{1, 1};
    static constexpr ClientKey kSecond{1, 2};
    FakeAssociation association;
    KeptAssociations kept;
};

}  // namespace

TEST_CASE_METHOD(AssociationScene, "an association is kept for a sleep until it is released") {
    end();
    CHECK((association.deadline == LoopTime(61'000)));
    kept.release(kSecond);
    CHECK_FALSE(association.closed);
    kept.release(kFirst);
    CHECK(association.closed);
}

TEST_CASE_METHOD(AssociationScene, "a release that overtakes the end of its connection counts") {
    kept.release(kFirst);
    CHECK_FALSE(association.closed);
    end();
    CHECK(association.closed);
}

TEST_CASE_METHOD(AssociationScene, "a client that wakes on its association keeps it") {
    end();
    kept.on_opened(association);
    kept.release(kFirst);
    kept.on_attached(association, kSecond);
    end();
    kept.release(kFirst);
    CHECK_FALSE(association.closed);
}

TEST_CASE_METHOD(AssociationScene, "a new association inherits nothing from a closed one") {
    end();
    kept.on_closed(association);
    kept.release(kFirst);
    CHECK_FALSE(association.closed);
    CHECK_FALSE(kept.sleeper(association, LoopTime(0)).has_value());
}

}  // namespace quorate::broker::mqttsn::test
