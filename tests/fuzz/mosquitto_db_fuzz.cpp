// Any bytes as a mosquitto.db: a refusal names an offset, and what is accepted can be relied on.
#include <cstdint>

#include "broker/import/mosquitto_db.h"
#include "proto/mqtt/topic.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace quorate;
    const auto db = broker::read_mosquitto_db({reinterpret_cast<const char*>(data), size});
    if (!db.ok()) {
        ASSERT(db.error().message.find("offset") != std::string::npos, "no offset in the error");
        return 0;
    }
    const auto check = [&db](uint32_t index) {
        ASSERT(index < db->messages.size() && db->messages[index].referenced, "a wrong reference");
        ASSERT(mqtt::valid_topic_name(db->messages[index].topic), "an invalid topic");
    };
    for (const uint32_t index : db->retained)
        check(index);
    for (const broker::MosquittoSession& session : db->sessions) {
        ASSERT(!session.client_id.empty(), "an empty client ID");
        ASSERT(session.user.find('\0') == std::string_view::npos, "stray memory as a user name");
        for (const broker::MosquittoEntry& entry : session.outgoing) {
            check(entry.message);
            ASSERT(!entry.pubrec_known || (entry.sent && entry.qos == mqtt::QoS::ExactlyOnce),
                   "PUBREC for what was not sent with QoS 2");
        }
        for (const broker::MosquittoEntry& entry : session.incoming) {
            check(entry.message);
            ASSERT(entry.packet_id != 0, "a QoS 2 message without an identifier");
        }
    }
    return 0;
}
