#include "cluster/meta/staging.h"

#include <utility>

#include "cluster/meta/meta_keys.h"

namespace quorate::cluster {
namespace {

StateKey part_key(uint64_t stage, std::size_t part) {
    StateKey key(Family::Meta);
    key.u8(kStageKind).u64(stage).u32(static_cast<uint32_t>(part));
    return key;
}

uint64_t big_endian(std::string_view bytes) {
    uint64_t value = 0;
    for (const char byte : bytes)
        value = (value << 8U) | static_cast<uint8_t>(byte);
    return value;
}

std::size_t bytes_of(const std::vector<Staging::Part>& parts) {
    std::size_t bytes = 0;
    for (const Staging::Part& part : parts)
        bytes += part->size();
    return bytes;
}

Staging::Part shared_part(std::string_view bytes) {
    // style-exempt(shared_ptr): see Part.
    return std::make_shared<const std::string>(bytes);
}

}  // namespace

std::optional<std::vector<RecordChange>> Staging::changes_of(uint64_t stage, uint32_t parts) const {
    const auto found = stages_.find(stage);
    if (found == stages_.end() || found->second.size() != parts) return std::nullopt;
    std::vector<RecordChange> changes;
    for (const Part& part : found->second) {
        RecordReader in(*part);
        read_staged(in, changes);
    }
    return changes;
}

std::string_view Staging::writer_of(RecordKind kind, std::string_view name) const {
    const std::string* const found = writers_.find(table_key(kind, name));
    return found != nullptr ? std::string_view(*found) : std::string_view();
}

void Staging::scan_writers(
    RecordKind kind, const std::function<bool(std::string_view, std::string_view)>& visit) const {
    const std::string prefix = table_key(kind, "");
    writers_.scan(prefix, [&](const UserTable::Entry& entry) {
        const std::string_view name = entry.first;
        return name.starts_with(prefix) && visit(name.substr(prefix.size()), entry.second);
    });
}

MetaCode Staging::add(const StageChanges& command, storage::StateBatch& batch) {
    const auto own = stages_.find(command.stage);
    const std::size_t parts = own != stages_.end() ? own->second.size() : 0;
    if (command.stage == 0) return MetaCode::Invalid;
    if (command.base != switched_ || command.part > parts) return MetaCode::Stale;
    std::string bytes;
    RecordWriter out(bytes);
    write_staged(out, command.changes);
    // The same command may be applied twice. A repeated part succeeds if its bytes are the same.
    if (command.part < parts)
        return *own->second[command.part] == bytes ? MetaCode::Applied : MetaCode::Stale;
    if (bytes.size() + (parts > 0 ? bytes_of(own->second) : 0) > command.bytes_max)
        return MetaCode::LimitExceeded;
    batch.put(part_key(command.stage, parts).view(), bytes);
    stages_[command.stage].push_back(shared_part(bytes));
    std::size_t total = 0;
    for (const auto& [stage, each] : stages_)
        total += bytes_of(each);
    // Make room by dropping other stages, lowest first. The check above ensures that this one fits.
    while (stages_.size() > kStagesMax || total > command.bytes_max) {
        auto oldest = stages_.begin();
        if (oldest->first == command.stage) ++oldest;
        total -= bytes_of(oldest->second);
        drop(oldest->first, batch);
    }
    return MetaCode::Applied;
}

void Staging::drop(uint64_t stage, storage::StateBatch& batch) {
    const auto dropped = stages_.extract(stage);
    for (std::size_t part = 0; !dropped.empty() && part < dropped.mapped().size(); ++part)
        batch.remove(part_key(stage, part).view());
}

bool Staging::finish(uint64_t stage, std::span<const RecordChange> changes,
                     storage::StateBatch& batch) {
    std::vector<std::string> names;
    std::vector<TextChange> writers;
    names.reserve(changes.size());
    writers.reserve(changes.size());
    for (const RecordChange& change : changes) {
        names.push_back(table_key(change.kind, change.name));
        writers.push_back(
            {names.back(), change.writer.empty() ? std::nullopt : std::optional(change.writer)});
    }
    UserTable next = writers_.with(writers);
    if (next.size() > kWritersMax) return false;
    writers_ = std::move(next);
    write_changes(batch, kWriterKind, writers);
    while (!stages_.empty())
        drop(stages_.begin()->first, batch);
    switched_ = stage;
    batch.put_with(text_key(kSwitchedKind, "").view(),
                   [stage](RecordWriter& out) { out.u64(stage); });
    return true;
}

bool Staging::take(uint8_t kind, std::string_view key, std::string_view value) {
    RecordReader in(value);
    if (kind == kWriterKind) {
        writers_.append(key, value);
        return key.size() > 1 && !value.empty();
    }
    if (kind == kSwitchedKind) {
        switched_ = in.u64();
        return key.empty() && in.finished();
    }
    if (key.size() != sizeof(uint64_t) + sizeof(uint32_t)) return false;
    std::vector<RecordChange> changes;
    read_staged(in, changes);
    std::vector<Part>& parts = stages_[big_endian(key.substr(0, sizeof(uint64_t)))];
    parts.push_back(shared_part(value));
    return in.finished() && big_endian(key.substr(sizeof(uint64_t))) + 1 == parts.size();
}

void Staging::digest(RecordWriter& out) const {
    if (switched_ != 0) out.u64(switched_);
    for (const auto& [stage, parts] : stages_) {
        out.u64(stage);
        for (const Part& part : parts)
            out.text(*part);
    }
    digest_table(writers_, out);
}

std::vector<DropStage> StageWatch::abandoned(const Staging& staging, std::chrono::nanoseconds now) {
    const auto before = std::exchange(seen_, {});
    std::vector<DropStage> out;
    for (const auto& [stage, parts] : staging.stages()) {
        const std::pair key(stage, static_cast<uint32_t>(parts.size()));
        const auto known = before.find(key);
        const auto since = seen_[key] = known != before.end() ? known->second : now;
        if (now >= since + kPatience) out.push_back({key.first, key.second});
    }
    return out;
}

}  // namespace quorate::cluster
