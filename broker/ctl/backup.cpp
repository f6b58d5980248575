#include "broker/ctl/backup.h"

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "broker/ctl/upkeep/programs.h"
#include "proto/backup/backup_file.h"

namespace quorate::ctl {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;

std::tm utc(uint64_t seconds) {
    return fmt::gmtime(static_cast<std::time_t>(seconds));
}

Status look_at(const BackupHead& /*head*/, const BackupPart& /*part*/) {
    return {};
}

BackupView view_of(const BackupReader& backup, std::string file) {
    const BackupHead& head = backup.head();
    return {std::move(file),
            fmt::format("{:016x}", head.cluster_id),
            fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", utc(head.made_s)),
            head.version,
            head.shards,
            backup.groups(),
            backup.bytes()};
}

Refusal failed(const std::string& file) {
    return {ExitCode::Failure, file + ": " + std::strerror(errno)};
}

// So that the name outlives a power loss as the bytes do.
bool sync_folder_of(const std::string& path) {
    const std::string folder = std::filesystem::path(path).parent_path().string();
    const int descriptor =
        ::open(folder.empty() ? "." : folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (descriptor < 0) return false;
    const bool synced = ::fsync(descriptor) == 0;
    ::close(descriptor);
    return synced;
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

bool write_all(int file, std::string_view bytes) {
    while (!bytes.empty()) {
        const ssize_t wrote = ::write(file, bytes.data(), bytes.size());
        if (wrote < 0 && errno == EINTR) continue;
        if (wrote <= 0) return false;
        bytes.remove_prefix(static_cast<std::size_t>(wrote));
    }
    return true;
}

// What comes from the cluster goes to `out` and through `backup`.
std::optional<Refusal> receive(AdminClient& client, const Request& request, int out,
                               const std::string& name, BackupReader& backup) {
    std::optional<Refusal> broken;
    const auto sink = [&](std::string_view bytes) {
        if (broken) return false;
        const Status taken = backup.add(bytes, look_at);
        if (!taken.ok()) broken = Refusal{ExitCode::Failure, taken.error().message};
        if (!broken && !write_all(out, bytes)) broken = failed(name);
        return !broken;
    };
    const auto refused = client.backup(sink, request.timeout);
    if (broken) return broken;
    if (refused) return refused;
    const Status whole = backup.finish();
    if (whole.ok()) return std::nullopt;
    return Refusal{ExitCode::Failure, whole.error().message};
}

}  // namespace

Answer<BackupView> create_backup(AdminClient& client, const Request& request) {
    BackupReader backup;
    if (request.name == "-") {
        if (::isatty(STDOUT_FILENO) != 0) {
            return Refusal{ExitCode::Usage, "--to -: expected a pipe or a file, not a terminal"};
        }
        const auto refused = receive(client, request, STDOUT_FILENO, "standard output", backup);
        if (refused) return *refused;
        return BackupView{};
    }
    if (!std::filesystem::is_directory(request.name)) {
        return Refusal{ExitCode::Usage, "--to: expected an existing folder, got " + request.name};
    }
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now).count();
    const std::string path = fmt::format("{}/quorate-{:%Y%m%dT%H%M%SZ}.backup", request.name,
                                         utc(static_cast<uint64_t>(seconds)));
    NewFile file(path + ".part");
    if (file.descriptor() < 0) return failed(file.path());
    if (const auto refused = receive(client, request, file.descriptor(), file.path(), backup))
        return *refused;
    if (!file.keep_as(path)) return failed(path);
    return view_of(backup, path);
}

Answer<BackupView> verify_backup(const std::string& file) {
    const bool piped = file == "-";
    const std::unique_ptr<FILE, int (*)(FILE*)> in(
        piped ? ::fdopen(::dup(STDIN_FILENO), "r") : std::fopen(file.c_str(), "re"), &std::fclose);
    if (!in) return Refusal{ExitCode::NotFound, file + ": " + std::strerror(errno)};
    BackupReader backup;
    std::string piece(kReadBytes, '\0');
    Status sound;
    for (std::size_t size = 1; size > 0 && sound.ok();) {
        size = std::fread(piece.data(), 1, piece.size(), in.get());
        if (std::ferror(in.get()) != 0) return failed(file);
        sound = size > 0 ? backup.add(std::string_view(piece).substr(0, size), look_at)
                         : backup.finish();
    }
    if (!sound.ok()) return Refusal{ExitCode::Failure, file + ": " + sound.error().message};
    return view_of(backup, file);
}

Answer<BackupView> restore_backup(const Request& request) {
    Answer<BackupView> backup = verify_backup(request.name);
    if (std::holds_alternative<Refusal>(backup)) return backup;
    std::vector<std::string> arguments{request.dry_run ? "--check-config"
                                                       : "--restore=" + request.name};
    if (!request.config_file.empty()) arguments.push_back("--config=" + request.config_file);
    for (const std::string& each : request.words)
        arguments.push_back("--set=" + each);
    const Answer<int> ended = run_beside("quorate", std::move(arguments), STDERR_FILENO);
    if (const auto* refusal = std::get_if<Refusal>(&ended)) return *refusal;
    switch (std::get<int>(ended)) {
        case 0:
            return backup;
        case 2:
            return Refusal{ExitCode::Usage, "not restored, because of the configuration"};
        case 3:
            return Refusal{ExitCode::Conflict, "not restored, because of the data directory"};
        default:
            return Refusal{ExitCode::Failure, "not restored"};
    }
}

}  // namespace quorate::ctl
