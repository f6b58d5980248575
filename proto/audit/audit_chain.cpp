#include "proto/audit/audit_chain.h"

#include <algorithm>
#include <array>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>
#include <openssl/sha.h>

#include "proto/base/hex.h"
#include "proto/base/json_text.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;

std::string sha256(std::string_view bytes) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> out{};
    ::SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), out.data());
    return encode_hex(out);
}

std::string time_text(std::chrono::milliseconds at) {
    const auto seconds = static_cast<std::time_t>(at.count() / 1000);
    return fmt::format("{:%Y-%m-%dT%H:%M:%S}.{:03}Z", fmt::gmtime(seconds), at.count() % 1000);
}

std::string cut(const std::string& text, std::size_t bytes_max) {
    if (text.size() <= bytes_max) return text;
    return fmt::format("{}... ({} bytes)", std::string_view(text).substr(0, bytes_max),
                       text.size());
}

// What a line says, if it is one.
struct Parsed {
    uint64_t number = 0;
    uint64_t torn = 0;
    std::string prev;
    std::string time;
};

std::optional<Parsed> parse(std::string_view line) {
    if (scan_json(line) == JsonScan::TooDeep) return std::nullopt;
    const Json json = Json::parse(line, nullptr, false);
    if (!json.is_object()) return std::nullopt;
    const auto number = json.find("n");
    const auto prev = json.find("prev");
    const auto time = json.find("time");
    const bool good = number != json.end() && number->is_number_unsigned() && prev != json.end() &&
                      prev->is_string() && time != json.end() && time->is_string();
    if (!good) return std::nullopt;
    Parsed out{number->get<uint64_t>(), 0, prev->get<std::string>(), time->get<std::string>()};
    if (const auto torn = json.find("torn"); torn != json.end() && torn->is_number_unsigned()) {
        out.torn = torn->get<uint64_t>();
    }
    return out;
}

}  // namespace

std::string audit_line(const AuditEntry& entry, AuditMark& mark) {
    Json json;
    json["n"] = ++mark.number;
    json["time"] = time_text(entry.at);
    const auto text = [&json](const char* key, const std::string& value, std::size_t bytes_max) {
        if (!value.empty()) json[key] = cut(value, bytes_max);
    };
    text("act", entry.act, kAuditTextBytesMax);
    text("who", entry.who, kAuditTextBytesMax);
    text("client", entry.client, kAuditTextBytesMax);
    text("from", entry.from, kAuditTextBytesMax);
    text("on", entry.on, kAuditTextBytesMax);
    text("result", entry.result, kAuditTextBytesMax);
    text("before", entry.before, kAuditStateBytesMax);
    text("after", entry.after, kAuditStateBytesMax);
    const auto count = [&json](const char* key, uint64_t value) {
        if (value != 0) json[key] = value;
    };
    count("torn", entry.torn);
    count("held_back", entry.held_back);
    count("lost", entry.lost);
    json["prev"] = mark.hash;
    // In ASCII, so that no terminal takes a client's text for a command.
    std::string line = json.dump(-1, ' ', true, Json::error_handler_t::replace);
    mark.hash = sha256(line);
    return line;
}

std::optional<AuditTail> audit_tail(std::string_view bytes) {
    AuditTail tail;
    tail.open = !bytes.empty() && !bytes.ends_with('\n');
    if (!tail.open && !bytes.empty()) bytes.remove_suffix(1);
    while (!bytes.empty()) {
        const std::size_t before = bytes.rfind('\n');
        const std::string_view line =
            before == std::string_view::npos ? bytes : bytes.substr(before + 1);
        if (const auto parsed = parse(line)) {
            tail.mark = {parsed->number, sha256(line)};
            return tail;
        }
        ++tail.torn;
        if (before == std::string_view::npos) break;
        bytes = bytes.substr(0, before);
    }
    return std::nullopt;
}

Status AuditReader::add(std::string_view line) {
    const auto parsed = parse(line);
    // No crash leaves such a line behind.
    if (!parsed && scan_json(line) == JsonScan::TooDeep) {
        return Error{
            ErrorCode::InvalidArgument,
            fmt::format("JSON is nested deeper than the limit of {} levels", kJsonNestingMax)};
    }
    if (!parsed) {
        ++open_torn_;
        return {};
    }
    if (parsed->torn != open_torn_) {
        return Error{
            ErrorCode::InvalidArgument,
            fmt::format("line {} follows {} unreadable lines, but its \"torn\" count is {}",
                        parsed->number, open_torn_, parsed->torn)};
    }
    const bool follows =
        mark_.number == 0 || (parsed->number == mark_.number + 1 && parsed->prev == mark_.hash);
    if (!follows) {
        return Error{ErrorCode::InvalidArgument,
                     fmt::format("line {} does not follow line {}: the hash chain is broken",
                                 parsed->number, mark_.number)};
    }
    mark_ = {parsed->number, sha256(line)};
    torn_ += open_torn_;
    open_torn_ = 0;
    ++lines_;
    if (since_.empty()) since_ = parsed->time;
    until_ = parsed->time;
    return {};
}

Status AuditReader::finish() const {
    if (open_torn_ > 0) {
        return Error{
            ErrorCode::InvalidArgument,
            fmt::format("{} lines after line {} are not audit records", open_torn_, mark_.number)};
    }
    if (lines_ == 0) return Error{ErrorCode::InvalidArgument, "no audit records found"};
    return {};
}

}  // namespace quorate
