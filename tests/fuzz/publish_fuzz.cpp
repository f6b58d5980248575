// libFuzzer target: any bytes to the codecs and body parsers of the publish API. The first byte
// chooses one, and the size of the pieces in which the rest arrives.
// Oracle: HTTP answers the same however its input is split; gRPC answers in whole HTTP/2 frames,
// SETTINGS first; what a codec holds is bounded; a JSON body that is accepted is valid JSON, and
// its payload_json is published as the same value.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "broker/edge/publish/codec.h"
#include "broker/edge/publish/grpc_body.h"
#include "broker/edge/publish/json_body.h"
#include "proto/base/json_text.h"

namespace quorate::broker::publish {
namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

CodecOptions small_limits() {
    return {.header_bytes_max = 256, .body_bytes_max = 512, .origins = {"https://a"}};
}

// Everything that the codec sends. A message's outcome tells what was read.
// `late`: replies wait for the next piece, which may cancel their requests.
std::string serve(Codec& codec, std::string_view input, std::size_t step, bool late = false) {
    std::string sent;
    std::vector<std::pair<RequestId, std::vector<Outcome>>> owed;
    const auto reply = [&] {
        for (const auto& [id, outcomes] : std::exchange(owed, {}))
            codec.reply(id, outcomes);
    };
    for (; !input.empty() && !codec.finished(); input.remove_prefix(std::min(step, input.size()))) {
        require(codec.wants_input());
        codec.receive(input.substr(0, step));
        reply();
        while (const Codec::Head* head = codec.head()) {
            const RequestId id = head->id;
            if (head->login.username == "refused") {
                codec.refuse(bad_authorization());
            } else if (const auto messages = codec.take_body()) {
                require(!messages->empty() && messages->size() <= kMessagesMax);
                std::vector<Outcome> outcomes;
                for (const Message& message : *messages)
                    outcomes.push_back(
                        {message.retain ? StatusCode::Quota : StatusCode::Ok, message.topic});
                owed.emplace_back(id, std::move(outcomes));
                if (!late) reply();
            } else if (codec.arrival().id == id) {
                break;
            }
        }
        require(codec.arrival().body_bytes <= small_limits().body_bytes_max + kGrpcPrefixBytes);
        sent += codec.take_output().bytes;
    }
    reply();
    codec.shut_down({StatusCode::Unavailable, "stop"});
    sent += codec.take_output().bytes;
    require(codec.finished());
    return sent;
}

[[maybe_unused]] void check_http2_frames(std::string_view sent) {
    constexpr std::size_t kHeaderBytes = 9;
    constexpr char kSettings = 4;
    for (bool first = true; !sent.empty(); first = false) {
        require(sent.size() >= kHeaderBytes && sent[0] == 0 && (!first || sent[3] == kSettings));
        const std::size_t size =
            kHeaderBytes + static_cast<uint8_t>(sent[1]) * 256U + static_cast<uint8_t>(sent[2]);
        require(size <= sent.size());
        sent.remove_prefix(size);
    }
}

void check_json_body(std::string_view text) {
    const JsonBody body = read_json_body(text);
    const auto* messages = std::get_if<std::vector<Message>>(&body.decoded);
    if (messages == nullptr)
        return require(nlohmann::json::accept(outcome_json(std::get<Outcome>(body.decoded))));
    if (scan_json(text) != JsonScan::Parsable) return;  // comparing trees is recursive
    const auto tree = nlohmann::json::parse(text, nullptr, false);
    require(!tree.is_discarded() && messages->size() == (body.list ? tree.size() : 1));
    for (std::size_t i = 0; i < messages->size(); ++i) {
        const auto& object = body.list ? tree[i] : tree;
        require(object.at("topic") == (*messages)[i].topic);
        if (object.contains("payload_json"))
            require(object.at("payload_json") ==
                    nlohmann::json::parse((*messages)[i].payload, nullptr, false));
    }
}

void fuzz(uint8_t choice, std::string_view input) {
    const std::size_t step = 1 + choice / 4U;
    if (choice % 4 == 0) {
        const std::string sent = serve(*make_http_codec(small_limits()), input, step);
        require(sent.empty() || sent.starts_with("HTTP/1.1 "));
        require(sent == serve(*make_http_codec(small_limits()), input, 1));
    } else if (choice % 4 == 1) {
        check_json_body(input);
    }
#ifdef QUORATE_HAS_GRPC_PUBLISH
    if (choice % 4 == 2) {
        check_http2_frames(serve(*make_grpc_codec(small_limits()), input, step, step % 2 == 0));
    } else if (choice % 4 == 3) {
        std::string body(kGrpcPrefixBytes, '\0');
        body[3] = static_cast<char>(input.size() >> 8U);
        body[4] = static_cast<char>(input.size());
        const Decoded decoded = read_grpc_body(body.append(input), step % 2 == 0);
        const auto* failure = std::get_if<Outcome>(&decoded);
        require(failure == nullptr || failure->status != StatusCode::Ok);
    }
#endif
}

}  // namespace
}  // namespace quorate::broker::publish

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size < 1 || size > 4096) return 0;
    quorate::broker::publish::fuzz(data[0], {reinterpret_cast<const char*>(data) + 1, size - 1});
    return 0;
}
