#include "broker/import/mosquitto_db.h"

#include <algorithm>
#include <optional>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>

#include <fmt/format.h>

#include "proto/mqtt/properties.h"
#include "proto/mqtt/topic.h"
#include "proto/mqtt/utf8.h"
#include "proto/mqtt/wire.h"

namespace quorate::broker {
namespace {

constexpr std::string_view kDbMagic{"\0\xB5\0mosquitto db", 15};
constexpr std::string_view kSqliteMagic = "SQLite format 3";
constexpr std::size_t kDbHeaderBytes = 23;
constexpr uint32_t kVariableIntegerMax = 268'435'455;

enum RecordType : uint8_t { Settings = 1, Message, Entry, Retained, Subscription, Client };

// States of an entry that tell something beyond its DUP flag.
constexpr uint8_t kAwaitsPuback = 3;
constexpr uint8_t kAwaitsPubrec = 5;
constexpr uint8_t kResendsPubrel = 6;
constexpr uint8_t kAwaitsPubcomp = 9;
constexpr uint8_t kLastEntryState = 11;

// Reading past the end yields zeros and sets short_read().
class Fields {
  public:
    explicit Fields(std::string_view bytes) : rest_(bytes) {}

    std::string_view take(std::size_t size) {
        short_ = short_ || size > rest_.size();
        const std::string_view taken = rest_.substr(0, short_ ? 0 : size);
        rest_.remove_prefix(taken.size());
        return taken;
    }
    uint8_t u8() { return static_cast<uint8_t>(big_endian(take(1))); }
    uint16_t u16() { return static_cast<uint16_t>(big_endian(take(2))); }
    uint32_t u32() { return static_cast<uint32_t>(big_endian(take(4))); }
    // IDs are only compared, so the writer's byte order does not matter.
    uint64_t id() { return __builtin_bswap64(big_endian(take(8))); }
    // A time is plausible in one byte order only. None: in neither.
    std::optional<int64_t> unix_time() {
        constexpr uint64_t kTimeMax = uint64_t{1} << 34U;
        const uint64_t value = big_endian(take(8));
        const uint64_t smaller = std::min<uint64_t>(value, __builtin_bswap64(value));
        if (smaller > kTimeMax) return std::nullopt;
        return static_cast<int64_t>(smaller);
    }

    [[nodiscard]] std::string_view rest() const { return rest_; }
    [[nodiscard]] bool short_read() const { return short_; }

  private:
    static uint64_t big_endian(std::string_view bytes) {
        uint64_t value = 0;
        for (const char byte : bytes)
            value = (value << 8U) | static_cast<uint8_t>(byte);
        return value;
    }

    std::string_view rest_;
    bool short_ = false;
};

// The properties at the end of a record, without their length. None: malformed.
std::optional<std::string_view> trailing_properties(std::string_view bytes) {
    if (bytes.empty()) return bytes;
    mqtt::WireReader reader(bytes);
    uint32_t size = 0;
    if (!reader.variable(size) || size != reader.size()) return std::nullopt;
    std::string_view rest = reader.rest();
    for (mqtt::Property property; !rest.empty();) {
        if (!mqtt::next_property(rest, property)) return std::nullopt;
    }
    return reader.rest();
}

Error damage_at(uint64_t offset, std::string_view cause) {
    return {ErrorCode::Corrupt, fmt::format("damaged at offset {}: {}", offset, cause)};
}

Result<uint32_t> read_format(std::string_view bytes) {
    if (bytes.empty()) return damage_at(0, "the file is empty");
    if (bytes.starts_with(kSqliteMagic)) {
        return Error{ErrorCode::Corrupt,
                     "this is an SQLite database (offset 0), as mosquitto's persist-sqlite plugin "
                     "writes; only the mosquitto.db of \"persistence true\" can be imported"};
    }
    if (!kDbMagic.starts_with(bytes.substr(0, kDbMagic.size()))) {
        return Error{ErrorCode::Corrupt,
                     "this is not a mosquitto.db: the signature at offset 0 is missing"};
    }
    if (bytes.size() < kDbHeaderBytes)
        return damage_at(bytes.size(), "the file is truncated inside its header");
    const uint32_t format = Fields(bytes.substr(kDbHeaderBytes - 4)).u32();
    if (format == 5 || format == 6) return format;
    return Error{ErrorCode::Corrupt,
                 fmt::format("database format {} (offset {}) is not supported, only 5 (mosquitto "
                             "1.6) and 6 (mosquitto 2); {}",
                             format, kDbHeaderBytes - 4,
                             format < 5 ? "it is from mosquitto 1.5 or older: start and stop "
                                          "mosquitto 2 with this file to convert it"
                                        : "it is from a newer mosquitto, or damaged")};
}

class DbReader {
  public:
    DbReader(std::string_view bytes, uint32_t format) : bytes_(bytes) { db_.format = format; }

    Result<MosquittoDb> read();

  private:
    // The record types that others refer to are read in a first pass.
    Status read_records(bool references);
    Status read_settings(Fields in);
    Status read_message(Fields in);
    Status read_client(Fields in);
    Status read_entry(Fields in);
    Status read_subscription(Fields in);
    Status read_retained(Fields in);
    Status sort_messages();
    [[nodiscard]] Status check_complete() const;

    Result<uint32_t> refer_to_message(uint64_t id);
    Result<MosquittoSession*> refer_to_session(std::string_view client_id);
    [[nodiscard]] Error damage(std::string_view cause) const { return damage_at(offset_, cause); }
    [[nodiscard]] Error bad_lengths(std::string_view record) const {
        return damage(fmt::format("the lengths inside a {} record do not match its size", record));
    }

    std::string_view bytes_;
    uint64_t offset_ = 0;  // of the record being read
    MosquittoDb db_;
    std::unordered_map<std::string_view, std::size_t> sessions_;
    std::unordered_set<std::string_view> retained_topics_;
    std::string_view stale_user_;  // that the previous client record held by mistake
};

Result<MosquittoDb> DbReader::read() {
    if (bytes_.size() == kDbHeaderBytes)
        return damage_at(kDbHeaderBytes, "the file is truncated after its header");
    Status status = read_records(false);
    if (status.ok()) status = sort_messages();
    if (status.ok()) status = read_records(true);
    if (status.ok()) status = check_complete();
    if (!status.ok()) return status.error();
    return std::move(db_);
}

Status DbReader::read_records(bool references) {
    for (Fields file(bytes_.substr(kDbHeaderBytes)); !file.rest().empty();) {
        offset_ = bytes_.size() - file.rest().size();
        const uint32_t type = file.u32();
        const uint32_t size = file.u32();
        if (file.short_read()) return damage("the file is truncated inside a record header");
        if (type < Settings || type > Client)
            return damage(fmt::format("unknown record type {}", type));
        if ((type == Settings) != (offset_ == kDbHeaderBytes))
            return damage("the settings record must come first, and only once");
        if (size > file.rest().size()) {
            return damage(
                fmt::format("the file is truncated or a size is wrong: the record has {} "
                            "bytes, but only {} follow",
                            size, file.rest().size()));
        }
        const Fields in(file.take(size));
        Status status;
        if (!references && type == Settings) status = read_settings(in);
        if (!references && type == Message) status = read_message(in);
        if (!references && type == Client) status = read_client(in);
        if (references && type == Entry) status = read_entry(in);
        if (references && type == Subscription) status = read_subscription(in);
        if (references && type == Retained) status = read_retained(in);
        if (!status.ok()) return status;
    }
    return {};
}

Status DbReader::read_settings(Fields in) {
    in.id();
    db_.saved_at_shutdown = in.u8() != 0;
    const uint8_t id_bytes = in.u8();
    if (in.short_read() || in.rest().size() > 6) return bad_lengths("settings");
    if (id_bytes != 8) return damage(fmt::format("message IDs have {} bytes, not 8", id_bytes));
    return {};
}

Status DbReader::read_message(Fields in) {
    MosquittoMessage message;
    message.offset = offset_;
    message.id = in.id();
    const auto expires_at = in.unix_time();
    const uint32_t payload_bytes = in.u32();
    in.u16();  // the publisher's packet identifier, which its entry repeats
    const uint16_t client_id_bytes = in.u16();
    const uint16_t user_bytes = in.u16();
    const uint16_t topic_bytes = in.u16();
    message.port = in.u16();
    const uint8_t qos = in.u8();
    message.retain = in.u8() != 0;
    message.client_id = in.take(client_id_bytes);
    message.user = in.take(user_bytes);
    message.topic = in.take(topic_bytes);
    message.payload = in.take(payload_bytes);
    const auto properties = trailing_properties(in.rest());
    if (in.short_read() || payload_bytes > kVariableIntegerMax) return bad_lengths("message");
    if (!properties) return damage("a message has malformed properties or wrong lengths");
    if (!expires_at) return damage("a message has an impossible expiry time");
    if (qos > 2) return damage(fmt::format("a message has QoS {}", qos));
    if (!mqtt::valid_topic_name(message.topic)) return damage("a message has an invalid topic");
    if (db_.messages.size() == UINT32_MAX) return damage("more than 4294967295 messages");
    message.expires_at = *expires_at;
    message.properties = *properties;
    message.qos = static_cast<mqtt::QoS>(qos);
    db_.messages.push_back(message);
    return {};
}

Status DbReader::read_client(Fields in) {
    MosquittoSession session;
    const auto expires_at = in.unix_time();
    session.expiry_interval = in.u32();
    in.u16();  // the last packet identifier
    const uint16_t client_id_bytes = in.u16();
    uint16_t user_bytes = 0;
    if (db_.format >= 6) {
        session.port = in.u16();
        user_bytes = in.u16();
        // Padding, which 32-bit x86 does not have.
        if (in.rest().size() == 4U + client_id_bytes + user_bytes) in.take(4);
    }
    session.client_id = in.take(client_id_bytes);
    session.user = in.take(user_bytes);
    if (in.short_read() || !in.rest().empty()) return bad_lengths("client");
    if (!expires_at) return damage("a client has an impossible expiry time");
    session.expires_at = *expires_at;
    // For a client without a user name, mosquitto 2.0.11 repeats the previous record's, with the
    // bytes of its length swapped: the name, a NUL and unrelated memory. A second such client in a
    // row swaps them back, and then looks like that user.
    const std::string_view stale = std::exchange(stale_user_, {});
    session.user_doubtful = !stale.empty() && session.user == stale;
    if (const std::size_t nul = session.user.find('\0'); nul != std::string_view::npos) {
        if (user_bytes <= UINT8_MAX) return damage("a client has an invalid user name");
        stale_user_ = std::exchange(session.user, {}).substr(0, nul);
    }
    if (!mqtt::valid_utf8(session.user)) return damage("a client has an invalid user name");
    if (session.client_id.empty() || !mqtt::valid_utf8(session.client_id))
        return damage("a client has an invalid client ID");
    if (!sessions_.emplace(session.client_id, db_.sessions.size()).second)
        return damage("a client ID occurs twice");
    db_.sessions.push_back(std::move(session));
    return {};
}

Status DbReader::read_entry(Fields in) {
    MosquittoEntry entry;
    const uint64_t message_id = in.id();
    entry.packet_id = in.u16();
    const uint16_t client_id_bytes = in.u16();
    const uint8_t qos = in.u8();
    const uint8_t state = in.u8();
    const uint8_t flags = in.u8();
    const uint8_t outgoing = in.u8();
    const std::string_view client_id = in.take(client_id_bytes);
    const auto properties = trailing_properties(in.rest());
    if (in.short_read() || !properties) return bad_lengths("queue");
    entry.pubrec_known = outgoing == 1 && (state == kResendsPubrel || state == kAwaitsPubcomp);
    const bool needs_qos2 = outgoing == 0 || entry.pubrec_known;
    if (qos > 2 || state > kLastEntryState || outgoing > 1 || (needs_qos2 && qos != 2)) {
        return damage(fmt::format("a queued message has QoS {}, state {} and direction {}", qos,
                                  state, outgoing));
    }
    if (qos > 0 && entry.packet_id == 0) return damage("a queued message has packet identifier 0");
    entry.qos = static_cast<mqtt::QoS>(qos);
    entry.retain = (flags & 0xF0U) != 0;
    entry.sent = (flags & 0x0FU) != 0 || state == kAwaitsPuback || state == kAwaitsPubrec ||
                 entry.pubrec_known;
    entry.subscription_id = mqtt::PropertyView(*properties)
                                .number(mqtt::PropertyId::SubscriptionIdentifier)
                                .value_or(0);
    const auto message = refer_to_message(message_id);
    if (!message.ok()) return message.error();
    entry.message = *message;
    const auto session = refer_to_session(client_id);
    if (!session.ok()) return session.error();
    (outgoing == 1 ? (*session)->outgoing : (*session)->incoming).push_back(entry);
    return {};
}

Status DbReader::read_subscription(Fields in) {
    MosquittoSubscription subscription;
    subscription.id = in.u32();
    const uint16_t client_id_bytes = in.u16();
    const uint16_t filter_bytes = in.u16();
    const uint8_t qos = in.u8();
    const uint8_t options = in.u8();
    in.take(2);  // padding
    const std::string_view client_id = in.take(client_id_bytes);
    subscription.filter = in.take(filter_bytes);
    if (in.short_read() || !in.rest().empty()) return bad_lengths("subscription");
    const unsigned retain_handling = (options >> 4U) & 3U;
    if (qos > 2 || retain_handling > 2 || subscription.id > kVariableIntegerMax)
        return damage("a subscription has invalid options");
    if (!mqtt::valid_topic_filter(subscription.filter))
        return damage("a subscription has an invalid topic filter");
    subscription.qos = static_cast<mqtt::QoS>(qos);
    subscription.no_local = (options & 4U) != 0;
    subscription.retain_as_published = (options & 8U) != 0;
    subscription.retain_handling = static_cast<mqtt::RetainHandling>(retain_handling);
    const auto session = refer_to_session(client_id);
    if (!session.ok()) return session.error();
    (*session)->subscriptions.push_back(subscription);
    return {};
}

Status DbReader::read_retained(Fields in) {
    const uint64_t message_id = in.id();
    if (in.short_read() || !in.rest().empty()) return bad_lengths("retained message");
    const auto message = refer_to_message(message_id);
    if (!message.ok()) return message.error();
    if (!retained_topics_.insert(db_.messages[*message].topic).second)
        return damage("a topic has two retained messages");
    db_.retained.push_back(*message);
    return {};
}

Status DbReader::sort_messages() {
    std::ranges::sort(db_.messages, {}, &MosquittoMessage::id);
    const auto twice = std::ranges::adjacent_find(db_.messages, {}, &MosquittoMessage::id);
    if (twice == db_.messages.end()) return {};
    return damage_at(std::max(twice[0].offset, twice[1].offset), "a message ID occurs twice");
}

// The records of retained topics come last, so their absence shows a cut between two records.
Status DbReader::check_complete() const {
    for (const MosquittoMessage& message : db_.messages) {
        if (message.retain && !message.referenced && !message.payload.empty() &&
            !retained_topics_.contains(message.topic)) {
            return damage_at(
                bytes_.size(),
                fmt::format("the file seems truncated: no record refers to the retained message at "
                            "offset {}; if it is complete, start and stop mosquitto to rewrite it",
                            message.offset));
        }
    }
    return {};
}

Result<uint32_t> DbReader::refer_to_message(uint64_t id) {
    const auto found = std::ranges::lower_bound(db_.messages, id, {}, &MosquittoMessage::id);
    if (found == db_.messages.end() || found->id != id)
        return damage(fmt::format("a record refers to message {}, which is not in the file", id));
    found->referenced = true;
    return static_cast<uint32_t>(found - db_.messages.begin());
}

Result<MosquittoSession*> DbReader::refer_to_session(std::string_view client_id) {
    if (const auto found = sessions_.find(client_id); found != sessions_.end())
        return &db_.sessions[found->second];
    // A bridge with local_cleansession has subscriptions in the file, but no client record.
    MosquittoSession session;
    session.client_id = client_id;
    if (!session.bridge() || !mqtt::valid_utf8(client_id))
        return damage("a record refers to a client that is not in the file");
    sessions_.emplace(client_id, db_.sessions.size());
    return &db_.sessions.emplace_back(std::move(session));
}

}  // namespace

Result<MosquittoDb> read_mosquitto_db(std::string_view bytes) {
    const Result<uint32_t> format = read_format(bytes);
    if (!format.ok()) return format.error();
    return DbReader(bytes, *format).read();
}

}  // namespace quorate::broker
