#include "cluster/sessions/device_commands.h"

#include "cluster/topics/state_key.h"
#include "proto/base/hash.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/topic.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

constexpr uint8_t kDeviceCommandRecordVersion = 1;
constexpr uint64_t kDeviceCommandBytes = 144;  // the memory of one node of `open_`

void write_open(RecordWriter& out, const DeviceCommands::Open& command) {
    out.u8(kDeviceCommandRecordVersion);
    out.id(command.session);
    command.audience.write(out);
}

}  // namespace

void ReceiptAudience::write(RecordWriter& out) const {
    out.text(receipt);
    out.u64(ticket);
    if (ticket != 0) Destination::to_connection(waiter).write(out);
}

ReceiptAudience ReceiptAudience::read(RecordReader& in) {
    ReceiptAudience audience{std::string(in.text()), in.u64()};
    const auto message = mqtt::decode_message(audience.receipt);
    if (!audience.receipt.empty() && (!message || !mqtt::valid_topic_name(message->topic)))
        in.fail();
    if (audience.ticket == 0) return audience;
    const Destination waiter = Destination::read(in);
    if (waiter.kind != DestinationKind::Connection) in.fail();
    audience.waiter = waiter.connection;
    return audience;
}

void DeviceCommands::insert(BodyId body, Open command) {
    memory_bytes_ += kDeviceCommandBytes + command.audience.receipt.size();
    ++by_session_[command.session];
    open_.emplace_hint(open_.end(), body, std::move(command));
}

void DeviceCommands::add(BodyId body, Open command, storage::StateBatch& batch) {
    batch.put_new_with(StateKey(Family::DeviceCommand).u64(body.value()).view(),
                       [&command](RecordWriter& out) { write_open(out, command); });
    insert(body, std::move(command));
}

const DeviceCommands::Open* DeviceCommands::find(BodyId body) const {
    const auto found = open_.find(body);
    return found == open_.end() ? nullptr : &found->second;
}

std::optional<DeviceCommands::Open> DeviceCommands::take(BodyId body, storage::StateBatch& batch) {
    const auto found = open_.extract(body);
    if (!found) return std::nullopt;
    if (--by_session_[found.mapped().session] == 0) by_session_.erase(found.mapped().session);
    memory_bytes_ -= kDeviceCommandBytes + found.mapped().audience.receipt.size();
    batch.remove(StateKey(Family::DeviceCommand).u64(body.value()).view());
    return std::move(found.mapped());
}

uint64_t DeviceCommands::digest() const {
    uint64_t sum = 0;
    std::string bytes;
    for (const auto& [body, command] : open_) {
        bytes.clear();
        RecordWriter out(bytes);
        write_open(out, command);
        sum += hash64(bytes, body.value());
    }
    return sum;
}

Status DeviceCommands::load(const storage::StateStore& store, const MessageStore& bodies) {
    Status result;
    const auto visit = [&](std::string_view key, std::string_view value) {
        storage::KeyReader at(key.substr(1));
        const BodyId body(at.u64());
        RecordReader in(value);
        const uint8_t version = in.u8();
        Open command{in.id<SessionId>(), ReceiptAudience::read(in)};
        if (at.failed() || !at.rest().empty() || !in.finished() ||
            version != kDeviceCommandRecordVersion || bodies.references(body) == 0) {
            result = corrupt_record("command", key);
            return false;
        }
        insert(body, std::move(command));
        return true;
    };
    const Status scanned = store.scan(StateKey(Family::DeviceCommand).view(),
                                      family_end(Family::DeviceCommand), visit);
    return scanned.ok() ? result : scanned;
}

}  // namespace quorate::cluster
