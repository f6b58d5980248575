#include "cluster/meta/revisions.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <vector>

#include "cluster/meta/meta_keys.h"

namespace quorate::cluster {
namespace {

constexpr uint64_t kRevisionsSkipped = 1'000'000;

std::string revision_bytes(uint64_t revision) {
    std::string bytes;
    RecordWriter(bytes).u64(revision);
    return bytes;
}

// docs/formats.md has the optional parts that come before it.
std::optional<std::size_t> revision_offset(std::string_view record) {
    RecordReader in(record);
    uint8_t part = in.u8();
    if (part == 4) {
        in.raw(sizeof(uint64_t) + 1);
        part = in.u8();
    }
    if (part == 3) {
        in.u64();
        in.text();
        in.u8();
        part = in.u8();
    }
    if (part == 2) in.u64();
    in.raw(2);
    if (in.failed() || (part != 1 && part != 2) || in.rest().size() < sizeof(uint64_t))
        return std::nullopt;
    return record.size() - in.rest().size();
}

}  // namespace

uint64_t connector_revision(std::string_view record) {
    const auto offset = revision_offset(record);
    return offset ? RecordReader(record.substr(*offset)).u64() : 1;
}

void set_connector_revision(std::string& record, uint64_t revision) {
    if (const auto offset = revision_offset(record))
        record.replace(*offset, sizeof(uint64_t), revision_bytes(revision));
}

uint64_t Revisions::of(const DefinitionKind& kind, std::string_view key,
                       std::string_view text) const {
    if (!kind.defines(key, text)) return 0;
    if (kind.id == DefinitionId::Connector) return connector_revision(text);
    if (!started_) return 0;
    const std::string* const found = stored_.find(table_key(kind.table, key));
    return found != nullptr ? RecordReader(*found).u64() : 1;
}

uint64_t Revisions::next(DefinitionId kind, uint64_t present) const {
    const uint64_t last = present != 0 ? present : removed_.at(static_cast<std::size_t>(kind));
    return std::max(last, skipped_) + 1;
}

void Revisions::write_bounds(RecordWriter& out) const {
    out.u64(skipped_);
    for (const uint64_t highest : removed_)
        out.u64(highest);
}

void Revisions::start(storage::StateBatch& batch) {
    started_ = true;
    batch.put_with(text_key(kRevisionKind, "").view(),
                   [this](RecordWriter& out) { write_bounds(out); });
}

void Revisions::count(std::span<const Step> steps, storage::StateBatch& batch) {
    auto removed = removed_;
    std::deque<std::string> texts;
    std::vector<TextChange> changes;
    for (const auto& [kind, key, before, after] : steps) {
        const uint64_t present = of(*kind, key, before);
        const uint64_t revision = kind->defines(key, after) ? next(kind->id, present) : 0;
        uint64_t& highest = removed.at(static_cast<std::size_t>(kind->id));
        if (revision == 0) highest = std::max(highest, present);
        if (kind->id == DefinitionId::Connector || std::max(present, revision) <= 1) continue;
        TextChange& change = changes.emplace_back(texts.emplace_back(table_key(kind->table, key)));
        if (revision != 0) change.text = texts.emplace_back(revision_bytes(revision));
    }
    if (!changes.empty()) stored_ = stored_.with(changes);
    write_changes(batch, kRevisionKind, changes);
    if (std::exchange(removed_, removed) != removed) start(batch);
}

void Revisions::skip_ahead(uint64_t highest, storage::StateBatch& batch) {
    highest = std::max({highest, skipped_, std::ranges::max(removed_)});
    stored_.scan("", [&highest](const UserTable::Entry& entry) {
        highest = std::max(highest, RecordReader(entry.second).u64());
        return true;
    });
    skipped_ = highest + kRevisionsSkipped;
    start(batch);
}

bool Revisions::take(std::string_view key, std::string_view value) {
    if (!key.empty()) {
        stored_.append(key, value);
        return started_ && key.size() > 1 && value.size() == sizeof(uint64_t);
    }
    RecordReader in(value);
    started_ = true;
    skipped_ = in.u64();
    for (uint64_t& highest : removed_)
        highest = in.u64();
    return in.finished();
}

void Revisions::digest(RecordWriter& out) const {
    if (!started_) return;
    write_bounds(out);
    digest_table(stored_, out);
}

}  // namespace quorate::cluster
