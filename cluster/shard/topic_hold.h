// Describes the messages that a queue takes no more of, so that their sources can refuse them
// before they acknowledge them.
//
// Pure. Thread: any; a value. Errors: read() fails its reader on malformed bytes. Spec: G1, R-21.
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <string>
#include <vector>

#include "cluster/sessions/account.h"
#include "proto/base/bytes.h"
#include "proto/mqtt/tenant_grant.h"
#include "proto/mqtt/topic.h"

namespace quorate::cluster {

struct TopicHold {
    std::vector<std::string> filters{};
    uint16_t partition = 0;  // These two are as in QueueLimits.
    uint16_t partitions = 1;
    uint64_t except_publisher = 0;  // The queue does not get its own messages (No Local).
    // If not 0, the queue has room, but this Account::number_of() has filled its dead letters.
    uint64_t account = 0;
    // Instead of all the above: this declared queue gives its workers nothing, because its dead
    // letters are full.
    std::string reader{};
    mqtt::TenantGrant grant = mqtt::TenantGrant::for_all();  // The queue gets no other tenant's.

    auto operator<=>(const TopicHold&) const = default;

    // `tenant` owns the message's topic.
    [[nodiscard]] bool covers(const mqtt::MessageView& message, mqtt::TenantKey tenant) const {
        const auto matches = [&message](const std::string& filter) {
            return mqtt::filter_matches(filter, message.topic);
        };
        return grant.covers(tenant) && std::ranges::any_of(filters, matches) &&
               (partitions == 1 || hash64(message.topic) % partitions == partition) &&
               (except_publisher == 0 || message.publisher != except_publisher) &&
               (account == 0 || account == Account::number_of(message));
    }

    void write(RecordWriter& out) const {
        out.u32(static_cast<uint32_t>(filters.size()));
        for (const std::string& filter : filters)
            out.text(filter);
        out.u16(partition);
        out.u16(partitions);
        out.u64(except_publisher);
        out.u64(account);
        out.text(reader);
        if (!grant.is_all()) grant.write(out);
    }

    // It reads to the end of `in`.
    [[nodiscard]] static TopicHold read(RecordReader& in) {
        TopicHold hold;
        for (uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
            if (!mqtt::valid_topic_filter(hold.filters.emplace_back(in.text()))) in.fail();
        }
        hold.partition = in.u16();
        hold.partitions = in.u16();
        hold.except_publisher = in.u64();
        hold.account = in.u64();
        hold.reader = in.text();
        if (hold.partition >= hold.partitions) in.fail();
        if (in.failed() || in.rest().empty()) return hold;
        hold.grant = mqtt::TenantGrant::read(in);
        if (hold.grant.is_all()) in.fail();
        return hold;
    }
};

}  // namespace quorate::cluster
