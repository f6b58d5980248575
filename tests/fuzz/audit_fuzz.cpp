// The audit log: whatever a file holds, the log goes on behind it or says that it is none.
//
// The first byte chooses between the bytes of a file and the texts of an entry. Oracles beyond "no
// crash": the next line, written where the tail says, makes a chain with the last one, whatever
// stands between them; a line is printable ASCII, whatever clients called themselves.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/audit/audit_chain.h"
#include "proto/base/assert.h"
#include "proto/base/json_text.h"

namespace {

using namespace quorate;

std::vector<std::string_view> lines_of(std::string_view text) {
    std::vector<std::string_view> out;
    while (!text.empty()) {
        const std::size_t end = std::min(text.find('\n'), text.size());
        out.push_back(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return out;
}

void go_on_behind(std::string_view bytes) {
    const auto tail = audit_tail(bytes);
    if (!tail) return;
    AuditMark mark = tail->mark;
    AuditEntry entry;
    entry.act = "start";
    entry.torn = tail->torn;
    std::string file(bytes);
    if (tail->open) file += '\n';
    file += audit_line(entry, mark) + "\n";
    const std::vector<std::string_view> lines = lines_of(file);
    ASSERT(lines.size() >= tail->torn + 2, "the last line is in the file");
    AuditReader reader;
    // One that speaks of lines before it cannot be the first that is read.
    if (!reader.add(lines[lines.size() - tail->torn - 2]).ok()) return;
    ASSERT(reader.mark().hash == tail->mark.hash, "the tail has found the last line");
    for (std::size_t i = lines.size() - tail->torn - 1; i < lines.size(); ++i) {
        // No crash leaves such a line, so the reader reports it.
        if (scan_json(lines[i]) == JsonScan::TooDeep) return;
        ASSERT(reader.add(lines[i]).ok(), "the next line follows the last one");
    }
    ASSERT(reader.finish().ok() && reader.mark().hash == mark.hash, "the chain is whole");
}

void write(std::string_view bytes) {
    AuditEntry entry;
    std::string* const texts[] = {&entry.act, &entry.who,    &entry.client, &entry.from,
                                  &entry.on,  &entry.result, &entry.before, &entry.after};
    for (std::string* text : texts) {
        const std::size_t end = std::min(bytes.find('\0'), bytes.size());
        *text = bytes.substr(0, end);
        bytes.remove_prefix(std::min(end + 1, bytes.size()));
    }
    AuditMark mark;
    const std::string line = audit_line(entry, mark);
    ASSERT(std::ranges::all_of(line, [](char c) { return c >= ' ' && c <= '~'; }),
           "no text gets out of its line");
    AuditReader reader;
    ASSERT(reader.add(line).ok() && reader.lines() == 1, "a line is one");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
    if (data[0] % 2 == 0) {
        go_on_behind(bytes);
    } else {
        write(bytes);
    }
    return 0;
}
