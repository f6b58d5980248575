#include "proto/backup/backup_file.h"

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/catch.h"

using namespace quorate;

namespace {

const BackupHead kHead{77, 8, 1, 1'700'000'000, "0.1.0"};

std::string a_backup() {
    BackupWriter writer;
    std::string out = writer.begin(kHead);
    out += writer.part({GroupId(1), false, "first "});
    out += writer.part({GroupId(1), true, "and second"});
    out += writer.part({GroupId(16), true, ""});
    return out + writer.end();
}

// What is read of it in steps of so many bytes; an error's text in the place of the rest.
std::vector<std::string> read(const std::string& backup, std::size_t step) {
    std::vector<std::string> out;
    BackupReader reader;
    Status status;
    for (std::size_t at = 0; at < backup.size() && status.ok(); at += step) {
        status = reader.add(std::string_view(backup).substr(at, step), [&](const BackupHead& head,
                                                                           const BackupPart& part) {
            CHECK(head.shards == kHead.shards);
            out.push_back(std::to_string(part.group.value()) + ":" + std::string(part.bytes));
            return Status();
        });
    }
    if (status.ok()) status = reader.finish();
    if (!status.ok()) out.push_back(status.error().message);
    return out;
}

}  // namespace

TEST_CASE("a backup is read as it was written, however it was cut", "[backup]") {
    const std::vector<std::string> written{"1:first ", "1:and second", "16:"};
    const std::string backup = a_backup();
    for (const std::size_t step : {std::size_t{1}, std::size_t{7}, backup.size()})
        CHECK(read(backup, step) == written);
}

TEST_CASE("no bit of a backup can change and no end be missing without being noticed", "[backup]") {
    const std::string backup = a_backup();
    for (std::size_t at = 0; at < backup.size(); ++at) {
        CAPTURE(at);
        std::string changed = backup;
        changed[at] = static_cast<char>(changed[at] ^ 4);
        CHECK(read(changed, backup.size()).back().find("backup") != std::string::npos);
        CHECK(read(backup.substr(0, at), backup.size()).back().find("damaged") !=
              std::string::npos);
    }
    CHECK(read(backup + "x", 64).back().find("follows the end") != std::string::npos);
}

TEST_CASE("records of a backup that change places are noticed", "[backup]") {
    BackupWriter writer;
    const std::string head = writer.begin(kHead);
    const std::string one = writer.part({GroupId(1), true, "one"});
    const std::string two = writer.part({GroupId(2), true, "two"});
    const std::string end = writer.end();
    CHECK(read(head + one + two + end, 64).size() == 2);
    CHECK(read(head + two + one + end, 64).back().find("checksum mismatch") != std::string::npos);
    CHECK(read(head + one + end, 64).back().find("checksum mismatch") != std::string::npos);
}
