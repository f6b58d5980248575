// Lists the members of a shared group that may not read a message. The message carries the list, so
// each member is tried once, whichever node leads. The list is stored in MessageView::author, which
// group messages do not otherwise need. In a declared queue, a word with the count of failed
// attempts and the mark of a suspect precedes the list. It is recognized by its size: a 64-bit hash
// is practically never so small.
//
// Pure. Thread: any; a view. Errors: none. Spec: G9, rules "Shared groups".
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "cluster/topics/destination.h"
#include "proto/base/bytes.h"
#include "proto/base/hash.h"
#include "proto/mqtt/message.h"

namespace quorate::cluster {

class Denials {
  public:
    static constexpr std::size_t kMembersMax = 1024;

    Denials() = default;
    // `bytes` holds the member IDs in ascending order, so that equal lists have equal bytes.
    explicit Denials(std::string_view bytes) : bytes_(bytes) {}
    explicit Denials(const mqtt::MessageView& message)
        : bytes_(message.author.substr(head_of(message) != 0 ? kIdBytes : 0)) {}

    // Returns how many attempts have failed.
    [[nodiscard]] static uint32_t attempts_of(const mqtt::MessageView& message) {
        return head_of(message) & kAttemptsMax;
    }
    // Whether a worker has left while it had the job.
    [[nodiscard]] static bool is_suspect(const mqtt::MessageView& message) {
        return head_of(message) >= kSuspect;
    }
    // Returns the encoded message with its count of attempts raised by one.
    [[nodiscard]] static std::string add_attempt(const mqtt::MessageView& message) {
        return encode(message, attempts_of(message) + 1, Denials(message).bytes());
    }
    [[nodiscard]] static std::string author_of(uint32_t attempts, bool suspect,
                                               std::string_view list) {
        std::string author;
        if (const uint32_t head = std::min(attempts, kAttemptsMax) | (suspect ? kSuspect : 0))
            RecordWriter(author).u64(head);
        return author.append(list);
    }
    // Returns a list that counts only while another member is connected.
    [[nodiscard]] static std::string avoiding(const Destination& member) {
        std::string list;
        RecordWriter(list).u64(id_of(member));
        RecordWriter(list).u64(kOnlyAvoids);
        return list;
    }

    [[nodiscard]] static uint64_t id_of(const Destination& member) {
        std::string bytes;
        RecordWriter out(bytes);
        member.write(out);
        return hash64(bytes);
    }
    // Returns the encoded message with `member` added to its list. A declared queue also offers a
    // message whose list is full, or offers it to a listed member after the access rules have
    // changed. In both cases the list starts over.
    [[nodiscard]] static std::string add(const mqtt::MessageView& message,
                                         const Destination& member) {
        const uint64_t id = id_of(member);
        Denials earlier(message);
        if (earlier.full() || earlier.contains(id) || earlier.only_avoids()) earlier = {};
        const std::size_t at = earlier.offset_of(id);
        std::string list(earlier.bytes_.substr(0, at));
        RecordWriter(list).u64(id);
        list += earlier.bytes_.substr(at);
        return encode(message, attempts_of(message), list);
    }

    [[nodiscard]] std::string_view bytes() const { return bytes_; }
    [[nodiscard]] bool empty() const { return bytes_.empty(); }
    [[nodiscard]] bool full() const { return bytes_.size() >= kMembersMax * kIdBytes; }
    [[nodiscard]] bool only_avoids() const { return contains(kOnlyAvoids); }
    [[nodiscard]] bool contains(uint64_t id) const {
        return !empty() && id_at(offset_of(id)) == id;
    }

  private:
    static constexpr std::size_t kIdBytes = sizeof(uint64_t);
    static constexpr uint32_t kAttemptsMax = 65'535;
    static constexpr uint32_t kSuspect = kAttemptsMax + 1;
    static constexpr uint64_t kOnlyAvoids = UINT64_MAX;

    [[nodiscard]] static uint32_t head_of(const mqtt::MessageView& message) {
        if (message.author.size() < kIdBytes) return 0;
        const uint64_t first = RecordReader(message.author).u64();
        return first <= (kSuspect | kAttemptsMax) ? static_cast<uint32_t>(first) : 0;
    }
    [[nodiscard]] static std::string encode(mqtt::MessageView message, uint32_t attempts,
                                            std::string_view list) {
        const std::string author = author_of(attempts, is_suspect(message), list);
        message.author = author;
        std::string flat;
        mqtt::encode_message(flat, message);
        return flat;
    }
    [[nodiscard]] uint64_t id_at(std::size_t offset) const {
        return RecordReader(bytes_.substr(offset)).u64();
    }
    // Returns the offset of the first ID that is not below `id`.
    [[nodiscard]] std::size_t offset_of(uint64_t id) const {
        std::size_t at = 0;
        while (at + kIdBytes <= bytes_.size() && id_at(at) < id)
            at += kIdBytes;
        return at;
    }

    std::string_view bytes_;
};

}  // namespace quorate::cluster
