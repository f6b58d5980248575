#include "cluster/history/history_scan.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "cluster/history/history_log.h"
#include "cluster/mutants.h"
#include "proto/mqtt/message.h"
#include "proto/mqtt/topic.h"
#include "storage/keys.h"
#include "storage/state_store.h"

namespace quorate::cluster {
namespace {

// A span with fewer messages than this is faster to read than to look up in the index.
constexpr uint64_t kIndexedSpanMin = 16;
// Up to this many messages are read singly. A reader that follows the end of the log thus needs no
// cursor, whose opening would make the store write out its buffer.
constexpr uint64_t kSingleReadsMax = 64;
// With more matches in a segment, every page would sort them again: a scan finds them sooner.
constexpr std::size_t kIndexMatchesMax = 4096;
constexpr uint64_t kStepsPerTimeCheck = 32;
constexpr std::size_t kIndexSuffixBytes = 1 + sizeof(uint64_t);

// Returns the prefixes, after the segment part, of the index keys of all topics that can match. An
// empty result means that any topic can match, so the index does not help.
std::vector<std::string> index_prefixes(std::string_view filter) {
    const std::size_t wildcard = filter.find_first_of("+#");
    if (filter.empty() || wildcard == 0) return {};
    if (wildcard == std::string_view::npos) return {std::string(filter) + '\0'};
    std::vector<std::string> prefixes{std::string(filter.substr(0, wildcard))};
    // "a/#" also matches "a" (MQTT 5 §4.7.1.2).
    if (filter[wildcard] == '#')
        prefixes.push_back(std::string(filter.substr(0, wildcard - 1)) + '\0');
    return prefixes;
}

}  // namespace

// Holds the state of one call of read().
class HistoryScan::Reader {
  public:
    Reader(const HistoryScan& scan, const storage::StateStore& store,
           const std::function<bool()>& out_of_time)
        : scan_(scan),
          store_(store),
          query_(scan.query_),
          out_of_time_(out_of_time),
          prefixes_(index_prefixes(query_.filter)),
          from_(scan.from_) {}

    HistoryPage run() {
        // The cursors are snapshots, and must be open before the first stored number is read. A
        // deletion in between then cannot leave a hole in the page (R-16).
        open_cursors();
        code_ = find_beginning();
        bool whole = code_ == HistoryCode::Ok;
        for (auto span = scan_.spans_.begin(); whole && span != scan_.spans_.end(); ++span)
            whole = read_span({span->segment, std::max(span->from, from_), span->to});
        if (failed_read_) {
            code_ = HistoryCode::Unavailable;
            if (scan_.report_) scan_.report_(*failed_read_);
        }
        HistoryPage page = scan_.last_page(from_);
        page.code = code_;
        page.complete = page.complete && whole;
        if (code_ != HistoryCode::Ok) return page;
        if (!whole) page.next = position_;
        page.messages = std::move(found_);
        return page;
    }

  private:
    void open_cursors() {
        const SessionId session = scan_.session_;
        uint64_t lowest = scan_.aging_end_ != 0 ? from_ : UINT64_MAX;
        uint64_t end = scan_.aging_end_;
        uint64_t first_segment = UINT64_MAX;
        bool indexed = false;
        for (const Span& span : scan_.spans_) {
            lowest = std::min(lowest, span.from);
            end = std::max(end, span.to);
            first_segment = std::min(first_segment, span.segment);
            indexed = indexed || span.to - span.from >= kIndexedSpanMin;
        }
        if (end - lowest <= kSingleReadsMax) return;
        const StateKey from = history_message_key(session, lowest);
        const StateKey to = history_message_key(session, end);
        indexed = indexed && !prefixes_.empty();
        // A bulk cursor bypasses the block cache, so each seek would read its block again.
        const bool seeks = indexed || query_.newest_first;
        messages_ = seeks ? store_.cursor(from.view(), to.view())
                          : store_.bulk_cursor(from.view(), to.view());
        if (!indexed) return;
        index_ = store_.cursor(history_index_prefix(session, first_segment).view(),
                               history_index_prefix(session, end).view());
    }

    // Returns whether the read succeeded. Any error but corruption may pass, so it is recorded, and
    // run() reports the page as Unavailable.
    template <typename Read>
    bool succeeded(const Read& read) {
        if (!read.ok() && read.error().code != ErrorCode::Corrupt) failed_read_ = read.error();
        return read.ok();
    }

    // Raises `first` to the oldest number that the store has now.
    HistoryCode stored_first(uint64_t& first) {
        const Result<bool> found =
            store_.get(history_segment_key(scan_.session_, 0).view(), value_);
        if (!succeeded(found)) return HistoryCode::Failed;
        // The history or this replica has been removed. The plan of the retry will tell which.
        if (!*found) return HistoryCode::Unavailable;
        const auto head = HistoryHead::read(value_);
        if (!head) return HistoryCode::Failed;
        first = std::max(first, head->first);
        return HistoryCode::Ok;
    }

    // Single reads have no snapshot, so the message may just have been deleted, and a retry helps.
    HistoryCode why_missing(uint64_t number) {
        uint64_t first = 0;
        if (const HistoryCode code = stored_first(first); code != HistoryCode::Ok) return code;
        return first > number ? HistoryCode::Unavailable : HistoryCode::Failed;
    }

    // Advances `from_` past messages that have been deleted since the plan or are too old.
    HistoryCode find_beginning() {
        if (const HistoryCode code = stored_first(from_); code != HistoryCode::Ok) return code;
        // Cluster time never falls, so a binary search works. Most reads need only one probe.
        for (uint64_t probe = from_, end = scan_.aging_end_; from_ < end;
             probe = from_ + (end - from_) / 2) {
            const auto record = fetch(probe);
            if (!record) return why_missing(probe);
            if (scan_.limits_.too_old(record->at, scan_.now_)) {
                from_ = probe + 1;
            } else {
                end = probe;
            }
        }
        const bool gone = query_.after && from_ != scan_.from_;
        return gone && !mutated(RuleMutant::HistorySkipsDeleted) ? HistoryCode::Gone
                                                                 : HistoryCode::Ok;
    }

    // Returns nullopt for a missing, damaged or unreadable record. The next call ends the view.
    std::optional<HistoryRecord> fetch(uint64_t number) {
        const StateKey key = history_message_key(scan_.session_, number);
        if (messages_ == nullptr) {
            const Result<bool> found = store_.get(key.view(), value_);
            return succeeded(found) && *found ? HistoryRecord::read(value_) : std::nullopt;
        }
        if (fetched_ != 0 && fetched_ + 1 == number && messages_->valid()) {
            messages_->next();
        } else if (!messages_->valid() || messages_->key() != key.view()) {
            messages_->seek(key.view());
        }
        fetched_ = number;
        if (!succeeded(messages_->status()) || !messages_->valid() ||
            messages_->key() != key.view())
            return std::nullopt;
        return HistoryRecord::read(messages_->value());
    }

    [[nodiscard]] bool in_time(uint64_t wall_ms) const {
        return wall_ms >= query_.since_ms && wall_ms < query_.until_ms;
    }

    // Returns false if the page ends in this span, at `position_` or with an error.
    bool read_span(const Span& span) {
        if (span.from >= span.to) return true;
        const bool backwards = query_.newest_first;
        position_ = backwards ? span.to - 1 : span.from - 1;
        if (steps_ > 0 && out_of_time_ && out_of_time_()) return false;
        const bool indexed = index_ != nullptr && span.to - span.from >= kIndexedSpanMin &&
                             std::ranges::all_of(prefixes_, [&](const std::string& prefix) {
                                 return look_up(span, prefix);
                             });
        if (code_ != HistoryCode::Ok) return false;
        std::vector<uint64_t> numbers = std::exchange(matches_, {});
        std::ranges::sort(numbers);
        const uint64_t count = indexed ? numbers.size() : span.to - span.from;
        for (uint64_t done = 0; done < count; ++done) {
            const uint64_t at = backwards ? count - 1 - done : done;
            if (!take(indexed ? numbers[at] : span.from + at)) return false;
        }
        ++steps_;
        return true;
    }

    // Adds the span's matches among the index keys with the prefix `topics` to `matches_`. Returns
    // false if a scan of the span is cheaper, or after an error, which sets `code_`.
    bool look_up(const Span& span, const std::string& topics) {
        const StateKey segment = history_index_prefix(scan_.session_, span.segment);
        const std::string prefix = std::string(segment.view()) + topics;
        const bool one_topic = topics.back() == '\0';
        std::string start = prefix;
        if (one_topic) storage::append_key_u64(start, span.from);
        uint64_t visited = 0;
        std::size_t matched = 0;
        for (index_->seek(start); index_->valid() && index_->key().starts_with(prefix);
             index_->next()) {
            const std::string_view rest = index_->key().substr(segment.view().size());
            const auto wall_ms = read_history_index(index_->value());
            if (!wall_ms || rest.size() <= kIndexSuffixBytes) return fail();
            const std::string_view topic = rest.substr(0, rest.size() - kIndexSuffixBytes);
            const uint64_t number = storage::KeyReader(rest.substr(topic.size() + 1)).u64();
            if (one_topic && number >= span.to) break;
            if (++visited > span.to - span.from) return false;
            if (!in_time(*wall_ms) || !(one_topic || mqtt::filter_matches(query_.filter, topic)))
                continue;
            if (++matched > kIndexMatchesMax) return false;
            if (number >= span.from && number < span.to) matches_.push_back(number);
        }
        return succeeded(index_->status()) || fail();
    }

    // Adds the message to the page if it matches. Returns false if the page ends before it.
    bool take(uint64_t number) {
        position_ = query_.newest_first ? number : number - 1;
        if (found_.size() >= std::min(query_.messages, HistoryQuery::kMessagesMax)) return false;
        if (++steps_ % kStepsPerTimeCheck == 0 && out_of_time_ && out_of_time_()) return false;
        const auto record = fetch(number);
        auto message = record ? mqtt::decode_message(record->flat) : std::nullopt;
        if (!message) return fail(why_missing(number));
        if (!in_time(record->wall_ms) ||
            !(query_.filter.empty() || mqtt::filter_matches(query_.filter, message->topic)))
            return true;
        bytes_ += record->flat.size();
        if (!found_.empty() && bytes_ > std::min(query_.bytes, HistoryQuery::kBytesMax))
            return false;
        HistoryMessage& out =
            found_.emplace_back(HistoryMessage{number, record->wall_ms, false, {}});
        if (record->expires_at != ClusterTime()) {
            const uint64_t now = scan_.message_now_.value();
            const uint64_t left_ms = std::max(record->expires_at.value(), now) - now;
            out.expired = left_ms == 0;
            message->message_expiry_s = static_cast<uint32_t>((left_ms + 999) / 1000);  // G8
        }
        // Clear the stamp, or a delivery from the history would be timed and traced like the first.
        message->stamp = 0;
        message->exempt = false;
        mqtt::encode_message(out.flat, *message);
        return true;
    }

    bool fail(HistoryCode code = HistoryCode::Failed) {
        code_ = code;
        return false;
    }

    const HistoryScan& scan_;
    const storage::StateStore& store_;
    const HistoryQuery& query_;
    const std::function<bool()>& out_of_time_;
    const std::vector<std::string> prefixes_;
    std::unique_ptr<storage::StateCursor> messages_;  // Null if messages are read singly.
    std::unique_ptr<storage::StateCursor> index_;     // Null if the index would not help.
    HistoryCode code_ = HistoryCode::Ok;
    std::optional<Error> failed_read_;
    uint64_t from_;
    uint64_t fetched_ = 0;   // the number at which `messages_` is positioned
    uint64_t position_ = 0;  // HistoryPage::next, if the page ends now
    uint64_t steps_ = 0;
    uint64_t bytes_ = 0;
    std::vector<uint64_t> matches_;  // the numbers that the index gave for the current span
    std::vector<HistoryMessage> found_;
    std::string value_;
};

HistoryScan::HistoryScan(const HistoryLog& log, HistoryQuery query, ClusterTime now,
                         ClusterTime message_now, Timelines timelines)
    : code_(HistoryCode::Ok),
      query_(std::move(query)),
      timelines_(std::move(timelines)),
      session_(log.session()),
      limits_(log.head().limits),
      now_(now),
      message_now_(message_now),
      newest_(log.next() - 1) {
    const uint64_t first = std::max(log.head().first, log.age_point(limits_, now));
    const uint64_t after = query_.after.value_or(first - 1);
    if (query_.session != SessionId() && query_.session != session_) {
        code_ = HistoryCode::OtherSession;
    } else if (after > newest_) {
        code_ = HistoryCode::Future;
    } else if (after + 1 < first && after < query_.through &&
               !mutated(RuleMutant::HistorySkipsDeleted)) {
        code_ = HistoryCode::Gone;
    }
    if (code_ != HistoryCode::Ok) return;
    to_ = std::min(query_.through, newest_) + 1;
    from_ = after + 1;
    if (from_ < to_) choose_spans(log);
}

void HistoryScan::choose_spans(const HistoryLog& log) {
    const std::deque<HistorySegment>& segments = log.segments();
    const auto begin = std::ranges::upper_bound(segments, from_, {}, &HistorySegment::end);
    const auto end = std::ranges::lower_bound(segments, to_, {}, &HistorySegment::first);
    if (begin >= end) return;
    if (limits_.too_old(begin->first_at, now_)) aging_end_ = begin->end();
    if (query_.messages == 0) return;
    for (std::ptrdiff_t done = 0; done < end - begin && !more_spans_; ++done) {
        const HistorySegment& segment = query_.newest_first ? end[-1 - done] : begin[done];
        if (segment.highest_ms < query_.since_ms || segment.lowest_ms >= query_.until_ms) continue;
        more_spans_ = spans_.size() == kSpansMax;
        if (more_spans_) break;
        spans_.push_back(
            {segment.first, std::max(segment.first, from_), std::min(segment.end(), to_)});
    }
}

HistoryPage HistoryScan::last_page(uint64_t from) const {
    HistoryPage page;
    page.code = code_;
    page.session = session_;
    page.newest = newest_;
    page.timelines = timelines_;
    if (code_ != HistoryCode::Ok) return page;
    // If the plan stopped at kSpansMax, narrow [from, to) to what is left for later pages.
    uint64_t to = to_;
    if (more_spans_ && query_.newest_first) {
        to = spans_.back().from;
    } else if (more_spans_) {
        from = std::max(from, spans_.back().to);
    }
    page.complete = from >= to || (query_.messages != 0 && !more_spans_);
    if (query_.newest_first) {
        page.next = (page.complete ? std::min(from, to) : to) - 1;
    } else {
        page.next = (page.complete ? std::max(from, to) : from) - 1;
    }
    return page;
}

HistoryPage HistoryScan::read(const storage::StateStore& store,
                              const std::function<bool()>& out_of_time) const {
    return reads_store() ? Reader(*this, store, out_of_time).run() : last_page(from_);
}

}  // namespace quorate::cluster
