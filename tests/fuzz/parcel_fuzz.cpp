// Parcels from the threads of other nodes: every section of the codec, and the ingress behind it.
//
// The bytes are tried as both kinds of parcel and under every kind of address, and as a payload.
// Oracles beyond "no crash": what is accepted encodes to bytes that are accepted and stable; the
// ingress refuses what the codec refuses; no section that stays within a node reaches a thread;
// every message that reaches one can be read.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/exchange/ingress.h"
#include "cluster/exchange/parcel_address.h"
#include "cluster/exchange/parcel_codec.h"
#include "cluster/stream/retained_survey.h"
#include "proto/base/assert.h"
#include "proto/mqtt/topic.h"

namespace {

using namespace quorate;
using namespace quorate::cluster;

constexpr Incarnation kReceiver = make_incarnation(NodeId(1), 1);
constexpr Incarnation kSender = make_incarnation(NodeId(2), 1);

// True when the bytes are a parcel.
template <typename Decode>
bool check_codec(Decode decode, std::string_view bytes) {
    const auto parcel = decode(bytes);
    if (!parcel.ok()) return false;
    std::string once;
    encode_parcel(once, **parcel);
    const auto again = decode(once);
    ASSERT(again.ok(), "what was read can be written and read again");
    std::string twice;
    encode_parcel(twice, **again);
    ASSERT(once == twice, "the encoding is stable");
    return true;
}

void check_message(const SharedBytes& flat) {
    ASSERT(mqtt::decode_message(flat.text()).has_value(), "a thread can read each message");
}

void check_pages(const std::vector<HistoryReply>& replies) {
    for (const HistoryReply& reply : replies) {
        for (const HistoryMessage& message : reply.page.messages)
            ASSERT(mqtt::decode_message(message.flat).has_value(),
                   "a reader can read each message");
    }
}

void check_arrived(const WorkerParcel& parcel) {
    ASSERT(parcel.owned.count == 0 && parcel.group_batch.count == 0, "publishes pass the gate");
    check_pages(parcel.history_replies);
    for (const HistoryRequest& request : parcel.history_requests) {
        const std::string& filter = request.query.filter;
        ASSERT(filter.empty() || mqtt::valid_topic_filter(filter), "a scan can match the filter");
    }
    parcel.for_each_live([](Ticket, const mqtt::MessageView&, const SharedBytes*) {});
    for (const GroupPublish& each : parcel.groups) {
        check_message(each.message);
        ASSERT(!each.for_part || (*each.for_part < PartLoad::Closed && !each.source),
               "a closed part takes nothing, and none takes what may come again");
    }
    for (const HandOver& each : parcel.hand_overs)
        check_message(each.message);
    for (const SurveyQuestion& question : parcel.surveys) {
        RecordReader in(question.filters.text());
        for (std::size_t place = 0; !in.rest().empty(); ++place) {
            ASSERT(!in.text().empty() && place < SurveyQuestion::kFiltersMax,
                   "each filter has a place in the answer");
        }
    }
    for (const PassingPage& each : parcel.pages) {
        for (const SharedBytes& flat : each.page.messages)
            check_message(flat);
    }
}

void check_arrived(const LoopParcel& parcel) {
    ASSERT(parcel.publishes.count == 0, "copies pass the term fence");
    check_pages(parcel.history_replies);
    parcel.deliveries.for_each([](const DeliveryView&) {});
    for (const SharedDelivery& each : parcel.shared)
        check_message(each.message);
    for (SurveyAnswer answer : parcel.survey_answers) {
        RetainedSurvey survey(8);
        (void)survey.add("#");
        answer.token = survey.ask({node_of(kSender)}, {}).token;
        survey.answered(node_of(kSender), answer);
        ASSERT(survey.over({}) && survey.take_result().at(0).size() == 8, "an answer is usable");
    }
}

void check_ingress(const ParcelAddress& address, std::string_view bytes, bool valid) {
    Exchange exchange(1, 2);
    exchange.set_loop(LoopId(0), [](auto) {});
    exchange.set_workers(
        [](WorkerId, std::unique_ptr<WorkerParcel> parcel) { check_arrived(*parcel); });
    Ingress ingress(exchange, ShardLayout{8, 0}, kReceiver);
    std::string item;
    RecordWriter out(item);
    // So that parcels which refer to the first payloads get through.
    const SharedBytes payloads[] = {SharedBytes(as_bytes("a")), SharedBytes(as_bytes("b"))};
    (void)SentPayloads(address.from, 2).name(payloads, {}, [&](std::string&& payload) {
        ingress.arrived(kSender, payload);
    });
    write_address(out, address);
    ingress.arrived(kSender, item.append(bytes));
    ASSERT(valid || ingress.refused() == 1, "bytes that are no parcel are counted");
    std::vector<std::unique_ptr<LoopParcel>> mail;
    exchange.mailbox(LoopId(0)).take(mail);
    for (const auto& parcel : mail)
        check_arrived(*parcel);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, std::size_t size) {
    using enum ParcelAddress::Kind;
    const std::string_view bytes(reinterpret_cast<const char*>(data), size);
    const bool for_worker = check_codec(decode_worker_parcel, bytes);
    const bool for_loop = check_codec(decode_loop_parcel, bytes);
    ReceivedPayloads payloads;
    (void)payloads.add(kSender, std::string(1, static_cast<char>(kPayloadItem)).append(bytes));
    check_ingress({Leaders, {}, {}, PortId(0)}, bytes, for_worker);
    check_ingress({Worker, kReceiver, PortId(0), PortId(1)}, bytes, for_worker);
    check_ingress({Worker, kReceiver, PortId(1), PortId(1)}, bytes, for_worker);
    check_ingress({Loop, kReceiver, PortId(0), PortId(1)}, bytes, for_loop);
    return 0;
}
