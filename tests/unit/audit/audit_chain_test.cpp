#include "proto/audit/audit_chain.h"

#include <vector>

#include "tests/unit/catch.h"

namespace quorate {
namespace {

AuditEntry entry(const std::string& act) {
    AuditEntry out;
    out.at = std::chrono::milliseconds(1'801'396'800'123);
    out.act = act;
    return out;
}

std::vector<std::string> chain(std::size_t lines, AuditMark& mark) {
    std::vector<std::string> out;
    while (out.size() < lines)
        out.push_back(audit_line(entry("act " + std::to_string(out.size())), mark));
    return out;
}

// What the reader complains of; empty: nothing.
std::string complaint(const std::vector<std::string>& lines) {
    AuditReader reader;
    for (const std::string& line : lines) {
        if (const Status status = reader.add(line); !status.ok()) return status.error().message;
    }
    const Status whole = reader.finish();
    return whole.ok() ? std::string() : whole.error().message;
}

std::string text_of(const std::vector<std::string>& lines) {
    std::string text;
    for (const std::string& line : lines)
        text += line + "\n";
    return text;
}

}  // namespace

TEST_CASE("a line has what is known and the hash of the one before", "[audit]") {
    AuditMark mark;
    AuditEntry first = entry("user put");
    first.who = "token ops";
    first.held_back = 7;
    CHECK(audit_line(first, mark) ==
          R"({"n":1,"time":"2027-01-31T12:00:00.123Z","act":"user put","who":"token ops",)"
          R"("held_back":7,"prev":")" +
              std::string(64, '0') + "\"}");
    const std::string before = mark.hash;
    CHECK(audit_line(entry("x"), mark).ends_with("\"prev\":\"" + before + "\"}"));
    CHECK(mark.number == 2);
}

TEST_CASE("a line that was changed, taken out or put in shows", "[audit]") {
    AuditMark mark;
    const std::vector<std::string> lines = chain(4, mark);
    CHECK(complaint(lines).empty());
    CHECK(complaint({lines.begin() + 1, lines.end()}).empty());  // older files may be gone
    std::vector<std::string> changed = lines;
    changed[1].replace(changed[1].find("act 1"), 5, "act 9");
    CHECK(complaint(changed) == "line 3 does not follow line 2: the hash chain is broken");
    changed = lines;
    changed.erase(changed.begin() + 2);
    CHECK(complaint(changed) == "line 4 does not follow line 2: the hash chain is broken");
    changed = lines;
    changed.insert(changed.begin() + 2, "nonsense");
    CHECK(complaint(changed) == "line 3 follows 1 unreadable lines, but its \"torn\" count is 0");
    CHECK(complaint({}) == "no audit records found");
}

TEST_CASE("a log goes on behind a line that a crash has cut off", "[audit]") {
    AuditMark mark;
    std::vector<std::string> lines = chain(3, mark);
    const std::string third = lines.back();
    for (const std::size_t left : {std::size_t{1}, third.size() / 2, third.size() - 1}) {
        lines[2] = third.substr(0, left);
        std::string text = text_of(lines);
        text.pop_back();
        const auto tail = audit_tail(text);
        REQUIRE(tail);
        CHECK(tail->open);
        CHECK(tail->torn == 1);
        CHECK(tail->mark.number == 2);
        AuditMark again = tail->mark;
        AuditEntry next = entry("after");
        next.torn = tail->torn;
        CHECK(complaint({lines[0], lines[1], lines[2], audit_line(next, again)}).empty());
    }
}

TEST_CASE("a line without its end alone is whole", "[audit]") {
    AuditMark mark;
    std::string text = text_of(chain(2, mark));
    text.pop_back();
    const auto tail = audit_tail(std::string_view(text).substr(5));
    REQUIRE(tail);
    CHECK(tail->open);
    CHECK(tail->torn == 0);
    CHECK(tail->mark.hash == mark.hash);
    CHECK_FALSE(audit_tail("root:x:0:0\n").has_value());
}

TEST_CASE("a client's text can neither start a line nor reach a terminal", "[audit]") {
    AuditMark mark;
    AuditEntry from = entry("connect");
    from.client = "a\n{\"n\":9}\x1b[2J\xff";
    from.on = std::string(5'000, 'x');
    const std::string line = audit_line(from, mark);
    CHECK(line.find_first_of("\n\x1b\xff") == std::string::npos);
    CHECK(line.find("x... (5000 bytes)") != std::string::npos);
    CHECK(line.size() < 1'500);
}

}  // namespace quorate
