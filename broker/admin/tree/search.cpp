#include "broker/admin/tree/search.h"

#include <algorithm>
#include <bit>
#include <clocale>
#include <cstring>
#include <cwctype>
#include <iterator>

#include "proto/base/ascii.h"
#include "proto/base/hex.h"
#include "proto/mqtt/topic.h"

namespace quorate::broker {
namespace {

wint_t fold_code_point(wint_t code) {
    static const locale_t unicode = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
    if (unicode == nullptr) return code;
    // Through upper case, since some letters have two lower cases.
    return ::towlower_l(::towupper_l(code, unicode), unicode);
}

// Only for comparison: every character beyond ASCII is written in the four-byte form of UTF-8.
void fold_topic(std::string_view text, std::string& out) {
    out.clear();
    for (std::size_t at = 0; at < text.size();) {
        const auto lead = static_cast<unsigned char>(text[at++]);
        if (lead < 0x80) {
            out += to_lower(static_cast<char>(lead));
            continue;
        }
        const int length = std::countl_one(lead);
        wint_t code = lead & (0xFFU >> length);
        for (int taken = 1; taken < length && at < text.size(); ++taken)
            code = code << 6U | (static_cast<unsigned char>(text[at++]) & 0x3FU);
        code = fold_code_point(code);
        if (code < 0x80) {
            out += static_cast<char>(code);
            continue;
        }
        out += static_cast<char>(0xF0U | code >> 18U);
        for (const unsigned shift : {12U, 6U, 0U})
            out += static_cast<char>(0x80U | (code >> shift & 0x3FU));
    }
}

}  // namespace

Result<TopicSearchPattern> TopicSearchPattern::parse(std::string_view text) {
    TopicSearchPattern out;
    out.is_filter_ = mqtt::has_wildcard(text);
    if (!out.is_filter_) {
        if (!text.empty() && !mqtt::valid_topic_name(text)) {
            return Error{ErrorCode::InvalidArgument,
                         "expected a search text of at most 65535 bytes of UTF-8, without U+0000"};
        }
        fold_topic(text, out.text_);
        return out;
    }
    if (!mqtt::valid_topic_filter(text)) {
        return Error{ErrorCode::InvalidArgument,
                     "a search text with + or # must be a valid topic filter: each of them is a "
                     "whole level, and # is the last one"};
    }
    out.text_ = text;
    out.prefix_ = text.substr(0, text.find_first_of("+#"));
    if (!out.prefix_.empty()) out.prefix_.pop_back();  // the slash: "a/#" also matches "a"
    return out;
}

bool TopicSearchPattern::matches(std::string_view topic) {
    if (is_filter_) return mqtt::filter_matches(text_, topic);
    if (text_.empty()) return true;
    fold_topic(topic, folded_);
    return ::memmem(folded_.data(), folded_.size(), text_.data(), text_.size()) != nullptr;
}

TopicSearchPage::TopicSearchPage(std::size_t limit)
    : limit_(limit == 0 ? kEntriesDefault : std::min(limit, kEntriesMax)) {}

void TopicSearchPage::add(std::string_view topic, const Entry& entry) {
    if (is_beyond(topic) || !entries_.emplace(topic, entry).second) return;
    topic_bytes_ += topic.size();
    stored_bytes_ += entry.stored_bytes;
    while (entries_.size() > 1 && (entries_.size() > limit_ || topic_bytes_ > kTopicBytesMax ||
                                   stored_bytes_ > kStoredBytesMax)) {
        drop_last();
        end_ = entries_.rbegin()->first;
    }
}

void TopicSearchPage::end_at(std::string_view topic) {
    if (is_beyond(topic)) return;
    end_ = std::string(topic);
    while (!entries_.empty() && is_beyond(entries_.rbegin()->first))
        drop_last();
}

void TopicSearchPage::drop_last() {
    const auto last = std::prev(entries_.end());
    topic_bytes_ -= last->first.size();
    stored_bytes_ -= last->second.stored_bytes;
    entries_.erase(last);
}

std::optional<std::string> scan_slice(const LevelWalk::Seek& seek, uint32_t shard,
                                      std::string_view after, TopicSearchPattern& pattern,
                                      TopicSearchPage& page) {
    // A topic followed by NUL is the first key behind that topic.
    std::string from = std::max(std::string(after) + '\0', pattern.prefix());
    std::size_t bytes = 0;
    for (std::size_t topics = 0; topics < kScanSliceTopics && bytes < kScanSliceBytes; ++topics) {
        const auto [topic, stored_bytes] = seek(from);
        if (topic.empty() || !topic.starts_with(pattern.prefix()) || page.is_beyond(topic))
            return std::nullopt;
        if (pattern.matches(topic)) page.add(topic, {shard, stored_bytes});
        bytes += topic.size();
        from.assign(topic).push_back('\0');
    }
    from.pop_back();
    return from;
}

std::string cursor_of_topic(std::string_view topic) {
    return encode_hex(topic);
}

Result<std::string> topic_of_cursor(std::string_view cursor) {
    const auto topic = decode_hex(cursor);
    if (topic && (topic->empty() || mqtt::valid_topic_name(*topic))) return *topic;
    return Error{ErrorCode::InvalidArgument,
                 "invalid --after: expected the `next` value of an earlier reply"};
}

}  // namespace quorate::broker
