// libFuzzer target: a QUIC server with a front-end behind it. It gets either any datagrams, as they
// are or as the frames of a correctly protected Initial packet, or a real client that the input
// drives through the handshake and on to MQTT.
// Oracle: strangers get at most three times their bytes, and handshakes stay within their limit; a
// client that keeps the protocol completes its handshake and finds no fault with the server; the
// first stream carries MQTT packets, CONNACK first, and the others only answers; closing leaves no
// client.
#include <algorithm>
#include <utility>

#include "proto/mqtt/decoder.h"
#include "tests/unit/app/fake_port.h"
#include "tests/unit/quic/quic_client.h"
#include "tests/unit/quic/quic_rig.h"

namespace quorate::broker::test {
namespace {

using std::chrono::milliseconds;

std::string_view take_operand(RecordReader& in) {
    const std::size_t wanted = in.u16() % 4'096;
    return in.raw(std::min(wanted, in.rest().size()));
}

// Each datagram has a byte of flags and two for its length.
void play_strangers(QuicRig& rig, RecordReader& in) {
    std::size_t received = 0;
    std::size_t sent = 0;
    for (uint8_t number = 0; !in.rest().empty(); ++number) {
        const unsigned flags = in.u8();
        std::string datagram(take_operand(in));
        const unsigned peer = flags >> 4U;
        if ((flags & 1U) != 0)
            datagram = initial_packet("connection" + std::to_string(peer), datagram, {}, number);
        if ((flags & 2U) != 0) rig.time += std::chrono::seconds(2);
        if (datagram.empty()) continue;
        received += datagram.size();
        const auto port = static_cast<uint16_t>(1 + peer + (flags & 4U));
        for (const std::string& answer : rig.turn(port, {datagram}))
            sent += answer.size();
        ASSERT(sent <= 3 * received, "the answers amplify");
        ASSERT(rig.connections <= rig.handshakes_open_max(), "too many handshakes");
    }
    rig.server->close_all();
    ASSERT(rig.connections == 0 && rig.front_end().clients() == 0, "a client is left");
}

// The low four bits of a byte; its next three are the act's argument.
enum class Act : uint8_t {
    Write,  // the operand, 4^argument times
    Frames,
    Patch,   // two bytes of offset, then the operand
    Stream,  // by the argument: finish, reset or stop it, or from 4 on select one
    Wait,    // a byte, in units of 4^argument ms
    Rebind,  // the argument chooses the port and the host
    Migrate,
    UpdateKeys,
    LoseInput,  // as many datagrams as the argument says
    LoseOutput,
    Delay,   // the client's next flight, until Replay
    Replay,  // the delayed flight, also a second time
    ToggleCredit,
    ToggleShard,  // whether the cluster answers
    Step,         // a single round trip
    Raw,          // a datagram
};

class Conversation {
  public:
    Conversation(QuicRig& rig, const QuicClientOptions& options)
        : rig_(rig), client_(rig.time, options) {
        FrontEndOptions anonymous;
        anonymous.anonymous_at = {true};
        auto port = std::make_unique<FakePort>(&front_end_);
        cluster_ = port.get();
        cluster_->loop_subscribes("#", 0);
        front_end_.set_port(std::move(port));
        front_end_.reconfigure(anonymous);
    }

    void shake_hands() {
        settle();
        ASSERT(client_.confirmed, "the handshake failed");
    }

    // After an act without its top bit, both sides talk until they have no more to say.
    void play(RecordReader& in) {
        while (!in.rest().empty() && rounds_ < kRoundsMax) {
            const unsigned byte = in.u8();
            const auto act = static_cast<Act>(byte & 15U);
            perform(act, (byte >> 4U) & 7U, in);
            if (byte < 0x80 && act != Act::Step) settle();
        }
        ASSERT(forged_ || client_.error == 0 || client_.error == NGTCP2_ERR_DRAINING ||
                   client_.error == NGTCP2_ERR_IDLE_CLOSE || met_retired_id(),
               "the server broke the protocol");
        for (std::size_t index = 0; index < QuicClient::kStreams; ++index)
            check_stream(index);
        rig_.server->close_all();
        answers_ = true;
        for (int round = 0; round < 4; ++round)
            run_front_end();
        ASSERT(rig_.connections == 0 && front_end_.clients() == 0, "a client is left");
    }

  private:
    static constexpr int kRoundsMax = 512;
    static constexpr std::size_t kWrittenMax = 160U << 10U;

    // A fault of ngtcp2 (docs/quic.md): a migration during the validation of a rebinding retires
    // the connection ID to which the server falls back when the new validation times out.
    [[nodiscard]] bool met_retired_id() const {
        return may_have_fallen_back_ && client_.error == NGTCP2_ERR_PROTO;
    }

    void perform(Act act, unsigned argument, RecordReader& in) {
        const unsigned factor = 1U << (2 * argument);
        switch (act) {
            case Act::Write:
                return write(take_operand(in), factor);
            case Act::Frames:
                forged_ = true;
                return client_.send_frames(take_operand(in));
            case Act::Patch: {
                forged_ = true;
                const std::size_t offset = in.u16() % 1'200;
                return client_.patch_next_packet(offset, take_operand(in));
            }
            case Act::Stream:
                return act_on_stream(argument);
            case Act::Wait:
                may_have_fallen_back_ = migrated_after_rebinding_;
                return rig_.pass(milliseconds(in.u8()) * factor);
            case Act::Rebind:
                rebound_ = true;
                port_ = static_cast<uint16_t>(1 + argument % 4);
                rig_.peer_host = static_cast<uint8_t>(1 + argument / 4);
                return;
            case Act::Migrate:
                migrated_after_rebinding_ = rebound_;
                ++port_;
                return client_.migrate();
            case Act::UpdateKeys:
                return client_.update_keys();
            case Act::LoseInput:
                input_losses_ = argument;
                return;
            case Act::LoseOutput:
                output_losses_ = argument;
                return;
            case Act::Delay:
                delayed_ = client_.output();
                return;
            case Act::Replay:
                exchange(delayed_);
                return;
            case Act::ToggleCredit:
                grants_ = !grants_;
                return;
            case Act::ToggleShard:
                answers_ = !answers_;
                return;
            case Act::Step:
                exchange(client_.output());
                return;
            case Act::Raw:
                forged_ = true;
                exchange({std::string(take_operand(in))});
                return;
        }
    }

    void act_on_stream(unsigned argument) {
        if (argument >= 4) return client_.select(argument - 4);
        if (argument == 2) return client_.reset();
        if (argument == 3) return client_.stop_reading();
        client_.finish();
    }

    void write(std::string_view bytes, unsigned times) {
        std::string all;
        for (; times > 0 && !bytes.empty() && written_ + all.size() < kWrittenMax; --times)
            all += bytes;
        written_ += all.size();
        client_.write(all);
    }

    void settle() {
        for (bool busy = true; busy && rounds_ < kRoundsMax;) {
            if (grants_) client_.grant_credit();
            busy = exchange(client_.output());
        }
    }

    static void lose(std::vector<std::string>& datagrams, unsigned& losses) {
        for (; losses > 0 && !datagrams.empty(); --losses)
            datagrams.erase(datagrams.begin());
    }

    // False when neither side had anything to say.
    bool exchange(std::vector<std::string> flight) {
        ++rounds_;
        const bool spoke = !flight.empty();
        lose(flight, input_losses_);
        std::vector<std::string> answers = rig_.turn(port_, flight);
        run_front_end();
        for (std::string& each : rig_.turn(port_, {}))
            answers.push_back(std::move(each));
        const bool answered = !answers.empty();
        lose(answers, output_losses_);
        client_.receive(answers);
        return spoke || answered;
    }

    // The cluster has room only for sessions that end with their connection.
    void run_front_end() {
        if (answers_) {
            for (const FakePort::Sent& sent : std::exchange(cluster_->commands, {})) {
                cluster::Answer answer;
                answer.token = sent.token;
                answer.code = cluster::AnswerCode::Applied;
                const cluster::CommandBody body = sent.body();
                if (const auto* attach = std::get_if<cluster::Attach>(&body)) {
                    cluster::AttachResult result;
                    if (attach->session_expiry_s > 0) result.code = mqtt::ReasonCode::QuotaExceeded;
                    result.session = SessionId(1);
                    result.epoch = Epoch(1);
                    answer.result = std::move(result);
                } else if (std::holds_alternative<cluster::OutboxPut>(body)) {
                    answer.result = cluster::OutboxPutResult{};
                }
                front_end_.on_answer(sent.token, answer);
            }
            cluster::TakenBatch batch;
            for (const FakePort::Publish& publish : std::exchange(cluster_->publishes, {})) {
                if (publish.ticket != 0)
                    batch.taken.push_back({publish.ticket, 1, mqtt::ReasonCode::Success});
            }
            front_end_.on_taken(batch);
        }
        front_end_.on_mail();
        front_end_.before_poll();
    }

    void check_stream(std::size_t index) const {
        using enum mqtt::PacketType;
        constexpr std::array kAnswers{Puback, Pubrec, Pubcomp, Suback, Unsuback, Pingresp};
        ByteView rest = as_bytes(client_.received.at(index));
        for (bool first = index == 0; !rest.empty(); first = false) {
            const mqtt::FrameScan scan = mqtt::scan_frame(rest, mqtt::kPacketSizeMax);
            ASSERT(scan.state != mqtt::FrameScan::State::Error, "the stream is not MQTT");
            if (scan.state == mqtt::FrameScan::State::NeedMore) return;
            ASSERT(first == (scan.type == Connack), "CONNACK is out of place");
            ASSERT(index == 0 || std::ranges::count(kAnswers, scan.type) == 1,
                   "another stream carries more than answers");
            rest = rest.subspan(scan.total_size);
        }
    }

    QuicRig& rig_;
    FrontEnd& front_end_ = rig_.front_end();
    FakePort* cluster_ = nullptr;
    QuicClient client_;
    std::vector<std::string> delayed_;
    std::size_t written_ = 0;
    int rounds_ = 0;
    unsigned input_losses_ = 0;
    unsigned output_losses_ = 0;
    uint16_t port_ = 1;
    bool grants_ = true;
    bool answers_ = true;
    bool forged_ = false;
    bool rebound_ = false;
    bool migrated_after_rebinding_ = false;
    bool may_have_fallen_back_ = false;
};

// The first byte chooses the Retry mode, and with its top bit the real client. Then a second byte
// has the client's options.
void play(RecordReader in) {
    const unsigned mode = in.u8();
    const unsigned flags = mode >= 0x80 ? in.u8() : 0;
    QuicRig rig({.retry = static_cast<QuicRetry>(mode % 3), .migration = (flags & 1U) == 0});
    if (mode < 0x80) return play_strangers(rig, in);
    constexpr std::array<uint64_t, 4> kWindows{1U << 20U, 2'000, 3, 0};
    Conversation conversation(rig, {.receive_window = kWindows.at((flags >> 2U) & 3U),
                                    .idle_timeout = std::chrono::seconds(flags >> 4U)});
    if ((flags & 2U) == 0) conversation.shake_hands();
    conversation.play(in);
}

}  // namespace
}  // namespace quorate::broker::test

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    quorate::broker::test::play(quorate::RecordReader({reinterpret_cast<const char*>(data), size}));
    return 0;
}
