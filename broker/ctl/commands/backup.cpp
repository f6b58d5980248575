// `backup`: written to a file or a pipe, checked, restored, salvaged from a stopped node.
#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <quorate/v1/admin.pb.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "broker/ctl/commands/commands.h"
#include "broker/ctl/files.h"
#include "broker/ctl/programs.h"
#include "broker/ctl/salvage_report.h"
#include "proto/backup/backup_file.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;
constexpr uint64_t kSyncBytes = uint64_t{8} << 20U;

Status look_at(const BackupHead& /*head*/, const BackupPart& /*part*/) {
    return {};
}

ExitCode tell_backup(const Request& request, const BackupReader& backup, const std::string& file,
                     const SalvageReport* salvaged = nullptr) {
    const BackupHead& head = backup.head();
    const std::string cluster = fmt::format("{:016x}", head.cluster_id);
    const std::string made =
        fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(static_cast<std::time_t>(head.made_s)));
    Json json{{"file", file},           {"cluster_id", cluster},
              {"made", made},           {"version", head.version},
              {"shards", head.shards},  {"groups", backup.groups()},
              {"bytes", backup.bytes()}};
    Rows out{{}, {}, {file}};
    out.rows.push_back({"file", file});
    out.rows.push_back({"cluster", cluster});
    out.rows.push_back({"made", made + " by version " + head.version});
    out.rows.push_back({"holds", fmt::format("{} shards, {}", head.shards,
                                             size_text(backup.bytes(), request.output))});
    if (salvaged != nullptr) salvaged->add_to(json, out);
    return tell_json(request, json, std::move(out));
}

// So that the name outlives a power loss as the bytes do.
bool sync_folder_of(const std::string& path) {
    const std::string folder = std::filesystem::path(path).parent_path().string();
    const UniqueFd opened(
        ::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    return opened && ::fsync(opened.get()) == 0;
}

// A file that is removed unless it was kept.
class NewFile {
  public:
    explicit NewFile(std::string path) : path_(std::move(path)) {
        descriptor_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    }
    ~NewFile() {
        if (descriptor_ < 0) return;
        ::close(descriptor_);
        if (!kept_) ::unlink(path_.c_str());
    }
    NewFile(const NewFile&) = delete;
    NewFile& operator=(const NewFile&) = delete;

    [[nodiscard]] int descriptor() const { return descriptor_; }
    [[nodiscard]] const std::string& path() const { return path_; }
    [[nodiscard]] bool keep_as(const std::string& path) {
        kept_ = ::fsync(descriptor_) == 0 && std::rename(path_.c_str(), path.c_str()) == 0;
        return kept_ && sync_folder_of(path);
    }

  private:
    const std::string path_;
    int descriptor_ = -1;
    bool kept_ = false;
};

// What comes from the cluster goes to `out` and through `backup`.
std::optional<Refusal> receive(AdminClient& client, const Request& request, int out,
                               const std::string& name, BackupReader& backup) {
    std::optional<Refusal> broken;
    v1::BackupPiece piece;
    Progress progress(request, "waiting for the backup to start");
    uint64_t synced = 0;
    const auto sink = [&] {
        const Status taken = backup.add(piece.bytes(), look_at);
        if (!taken.ok()) broken = Refusal{ExitCode::Failure, taken.error().message};
        if (!broken && !write_all(out, piece.bytes())) broken = file_error(name);
        // One sync of gigabytes at the end would stall a node's log on the same disk.
        if (!broken && backup.bytes() - synced >= kSyncBytes) {
            synced = backup.bytes();
            // A pipe gives EINVAL.
            if (::fdatasync(out) != 0 && errno != EINVAL) broken = file_error(name);
        }
        progress.update(fmt::format("backing up: {} received", human_bytes(backup.bytes())));
        return !broken;
    };
    const auto refused = client.call({"Admin.BackupCreate", {}, sink, {}, &progress}, piece);
    if (broken) return broken;
    if (refused) return refused;
    const Status whole = backup.finish();
    if (whole.ok()) return std::nullopt;
    return Refusal{ExitCode::Failure, whole.error().message};
}

// What arrives is checked on its way, so a backup that is reported as done is whole. A file has its
// name only when it is complete and on stable storage.
Answer<ExitCode> create_backup(AdminClient& client, const Request& request) {
    const Answer<std::string> target = output_path(
        request, fmt::format("quorate-{:%Y%m%dT%H%M%SZ}.backup", fmt::gmtime(std::time(nullptr))));
    if (const auto* refusal = std::get_if<Refusal>(&target)) return *refusal;
    const auto& path = std::get<std::string>(target);
    BackupReader backup;
    if (path == "-") {
        if (auto refused = receive(client, request, STDOUT_FILENO, "standard output", backup))
            return *refused;
        return ExitCode::Ok;
    }
    NewFile file(path + ".part");
    if (file.descriptor() < 0) return file_error(file.path());
    if (const auto refused = receive(client, request, file.descriptor(), file.path(), backup))
        return *refused;
    if (!file.keep_as(path)) return file_error(path);
    return tell_backup(request, backup, path);
}

// `request.file` names what is read from `path`.
std::optional<Refusal> read_backup(const Request& request, const std::string& path,
                                   BackupReader& backup) {
    const InputFile in = open_input(path);
    if (!in) return file_error(request.file, ExitCode::NotFound);
    Progress progress(request, "");
    std::string piece(kReadBytes, '\0');
    Status sound;
    for (std::size_t size = 1; size > 0 && sound.ok();) {
        size = std::fread(piece.data(), 1, piece.size(), in.get());
        if (std::ferror(in.get()) != 0) return file_error(request.file);
        sound = size > 0 ? backup.add(std::string_view(piece).substr(0, size), look_at)
                         : backup.finish();
        progress.update(fmt::format("verifying: {} read", human_bytes(backup.bytes())));
    }
    if (!sound.ok()) return Refusal{ExitCode::Failure, request.file + ": " + sound.error().message};
    return std::nullopt;
}

Answer<ExitCode> verify_backup(AdminClient& /*client*/, const Request& request) {
    BackupReader backup;
    if (auto refusal = read_backup(request, request.file, backup)) return *refusal;
    return tell_backup(request, backup, request.file);
}

void add_configuration(const Request& request, std::vector<std::string>& arguments) {
    if (!request.config_file.empty()) arguments.push_back("--config=" + request.config_file);
    for (const std::string& each : request.words)
        arguments.push_back("--set=" + each);
}

// Has the server beside this program do it, which alone knows the format of a data directory.
Answer<ExitCode> restore_backup(AdminClient& /*client*/, const Request& request) {
    const Answer<std::string> source = rereadable(request.file);
    if (const auto* refusal = std::get_if<Refusal>(&source)) return *refusal;
    const auto& path = std::get<std::string>(source);
    BackupReader backup;
    if (auto refusal = read_backup(request, path, backup)) return *refusal;
    std::vector<std::string> arguments{"--restore=" + path};
    if (request.dry_run) arguments.emplace_back("--check-restore");
    if (request.resume_connectors) arguments.emplace_back("--resume-connectors");
    if (request.keep_tokens) arguments.emplace_back("--keep-tokens");
    add_configuration(request, arguments);
    Progress progress(request, "restoring " + human_bytes(backup.bytes()));
    const Answer<int> ended = run_beside("quorate", std::move(arguments), &progress);
    if (const auto* refusal = std::get_if<Refusal>(&ended)) return *refusal;
    switch (std::get<int>(ended)) {
        case 0:
            return tell_backup(request, backup, request.file);
        case 2:
            return Refusal{
                ExitCode::Usage,
                "restore failed: the configuration is invalid or does not match the backup"};
        case 3:
            return Refusal{ExitCode::Conflict,
                           "restore failed: the data directory must be empty and not in use"};
        default:
            return Refusal{ExitCode::Failure, "restore failed; see the messages above"};
    }
}

std::optional<Refusal> salvage_outcome(const Answer<int>& ended) {
    if (const auto* refusal = std::get_if<Refusal>(&ended)) return *refusal;
    switch (std::get<int>(ended)) {
        case 0:
            return std::nullopt;
        case 2:
            return Refusal{ExitCode::Usage, "salvage failed; see the messages above"};
        case 3:
            return Refusal{ExitCode::Conflict, "salvage failed: stop the node first"};
        case 4:
            return Refusal{ExitCode::NotFound, "salvage failed: check node.data_dir"};
        default:
            return Refusal{ExitCode::Failure, "salvage failed; see the messages above"};
    }
}

// The server beside this program writes a line with its report, then the backup.
Answer<SalvageReport> receive_salvage(const Request& request, int out, const std::string& name,
                                      BackupReader& backup) {
    std::vector<std::string> arguments{"--salvage"};
    add_configuration(request, arguments);
    for (const std::string& each : request.data_dirs)
        arguments.push_back("--salvage-also=" + each);
    std::string line;
    std::optional<Refusal> broken;
    Progress progress(request, "reading the data directory");
    const auto sink = [&](std::string_view bytes) {
        if (!line.ends_with('\n')) {
            const std::size_t size = std::min(bytes.find('\n'), bytes.size() - 1) + 1;
            line.append(bytes.substr(0, size));
            bytes.remove_prefix(size);
        }
        const Status taken = backup.add(bytes, look_at);
        if (!taken.ok()) broken = Refusal{ExitCode::Failure, taken.error().message};
        if (!broken && !write_all(out, bytes)) broken = file_error(name);
        progress.update(fmt::format("salvaging: {} written", human_bytes(backup.bytes())));
        return !broken;
    };
    const Answer<int> ended = read_beside("quorate", std::move(arguments), progress, sink);
    if (broken) return *broken;
    if (auto refusal = salvage_outcome(ended)) return *refusal;
    if (const Status whole = backup.finish(); !whole.ok())
        return Refusal{ExitCode::Failure, whole.error().message};
    return SalvageReport::parse(line);
}

Answer<ExitCode> salvage_backup(AdminClient& /*client*/, const Request& request) {
    const Answer<std::string> target = output_path(
        request,
        fmt::format("quorate-{:%Y%m%dT%H%M%SZ}-salvaged.backup", fmt::gmtime(std::time(nullptr))));
    if (const auto* refusal = std::get_if<Refusal>(&target)) return *refusal;
    const auto& path = std::get<std::string>(target);
    std::optional<NewFile> file;
    if (path != "-" && file.emplace(path + ".part").descriptor() < 0)
        return file_error(file->path());
    BackupReader backup;
    const Answer<SalvageReport> received =
        file ? receive_salvage(request, file->descriptor(), file->path(), backup)
             : receive_salvage(request, STDOUT_FILENO, "standard output", backup);
    if (const auto* refusal = std::get_if<Refusal>(&received)) return *refusal;
    if (file && !file->keep_as(path)) return file_error(path);
    const auto& report = std::get<SalvageReport>(received);
    const ExitCode told = file ? tell_backup(request, backup, path, &report) : ExitCode::Ok;
    if (!file) remark("salvaged " + report.contents());
    for (const std::string& warning : report.warnings())
        remark(warning);
    return told == ExitCode::Ok && report.partial() ? ExitCode::Partial : told;
}

}  // namespace

void add_backup_commands(CommandTable& table) {
    Request& to = table.to;
    const Flag source{"FILE", &to.file, "FILE", "The backup, or - for standard input",
                      check_not_empty};
    table.add_group("backup", "Create, verify, restore and salvage backups.");
    table.add_lasting("backup create", create_backup,
                      "Back up the running cluster. The file contains all messages and password "
                      "hashes, so protect it.",
                      "nightly.backup\n--to /var/backups\n--to - | gzip >nightly.backup.gz",
                      table.target, table.file, table.directory);
    table.add_lasting("backup verify", verify_backup,
                      "Check that a backup is complete and undamaged.", "nightly.backup", source,
                      table.file);
    table.add_lasting(
        "backup restore", restore_backup,
        "Restore a backup into an empty data directory on this machine. Runs the `quorate` next to "
        "this program. Standard input is first copied to TMPDIR.",
        "-f nightly.backup --config quorate.yaml", source, table.file,
        Flag{"--config", &to.config_file, "FILE",
             "The configuration that the node will start with"},
        Flag{"--set", &to.words, "KEY=VALUE", "Override an option, as with `quorate --set`"},
        Flag{"--resume-connectors", &to.resume_connectors, "",
             "Do not pause the connectors that reach a remote system"},
        Flag{"--keep-tokens", &to.keep_tokens, "",
             "Keep the issued admin tokens, even those revoked since the backup"},
        Flag{"--dry-run", &to.dry_run, "",
             "Check the backup, the configuration and the data directory, and write nothing"});
    table.add_lasting(
        "backup salvage", salvage_backup,
        "Write a backup from the data directory of a stopped node. For a cluster that has lost a "
        "majority of its disks; the directory is not changed. Exits with 7 if the backup was "
        "written but lacks shards. Runs the `quorate` next to this program. See "
        "docs/disaster-recovery.md.",
        "--config quorate.yaml --to /var/backups\n--config n1.yaml --also /mnt/n2 --to -",
        table.target, table.directory,
        Flag{"--config", &to.config_file, "FILE", "The configuration of the node"},
        Flag{"--set", &to.words, "KEY=VALUE", "Override an option, as with `quorate --set`"},
        Flag{"--also", &to.data_dirs, "FILE",
             "The data directory of another surviving node; repeatable"});
}

}  // namespace quorate::ctl
