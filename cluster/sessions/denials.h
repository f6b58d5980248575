// The members of a shared group that may not read a message. The message carries the list, so each
// member is tried once whoever leads. It is stored as MessageView::author, which only wills need.
//
// Pure. Thread: any; a view. Errors: none. Spec: G9, rules "Shared groups".
#pragma once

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
    // IDs in ascending order, so that equal lists have equal bytes.
    explicit Denials(std::string_view bytes) : bytes_(bytes) {}
    explicit Denials(const mqtt::MessageView& message) : bytes_(message.author) {}

    [[nodiscard]] static uint64_t id_of(const Destination& member) {
        std::string bytes;
        RecordWriter out(bytes);
        member.write(out);
        return hash64(bytes);
    }
    // The flat message with one more member in its list.
    [[nodiscard]] static std::string add(mqtt::MessageView message, const Destination& member) {
        const uint64_t id = id_of(member);
        const std::size_t at = Denials(message).offset_of(id);
        std::string list(message.author.substr(0, at));
        RecordWriter(list).u64(id);
        list += message.author.substr(at);
        message.author = list;
        std::string flat;
        mqtt::encode_message(flat, message);
        return flat;
    }

    [[nodiscard]] std::string_view bytes() const { return bytes_; }
    [[nodiscard]] bool empty() const { return bytes_.empty(); }
    [[nodiscard]] bool full() const { return bytes_.size() >= kMembersMax * kIdBytes; }
    [[nodiscard]] bool contains(uint64_t id) const {
        return !empty() && id_at(offset_of(id)) == id;
    }

  private:
    static constexpr std::size_t kIdBytes = sizeof(uint64_t);

    [[nodiscard]] uint64_t id_at(std::size_t offset) const {
        return RecordReader(bytes_.substr(offset)).u64();
    }
    // Of the first ID that is not below `id`.
    [[nodiscard]] std::size_t offset_of(uint64_t id) const {
        std::size_t at = 0;
        while (at + kIdBytes <= bytes_.size() && id_at(at) < id)
            at += kIdBytes;
        return at;
    }

    std::string_view bytes_;
};

}  // namespace quorate::cluster
