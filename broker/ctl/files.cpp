#include "broker/ctl/files.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/ctl/replies.h"
#include "broker/ctl/text.h"
#include "proto/base/text.h"
#include "proto/base/text_file.h"
#include "proto/mqtt/utf8.h"

namespace quorate::ctl {

std::string input_name(const std::string& path) {
    return path.empty() || path == "-" ? "standard input" : path;
}

Refusal file_error(const std::string& path, ExitCode code) {
    return {code, path + ": " + std::strerror(errno)};
}

InputFile open_input(const std::string& path) {
    if (path != "-") return {std::fopen(path.c_str(), "re"), &std::fclose};
    if (::isatty(STDIN_FILENO) != 0) remark("reading standard input; end it with Ctrl-D");
    return {::fdopen(::dup(STDIN_FILENO), "r"), &std::fclose};
}

Answer<std::string> read_input(const std::string& path, std::size_t bytes_max) {
    const std::string name = input_name(path);
    const InputFile in = open_input(path.empty() ? "-" : path);
    if (!in) return file_error(name, ExitCode::Usage);
    const Refusal too_large{ExitCode::Usage,
                            name + " is larger than the limit of " + human_bytes(bytes_max)};
    struct stat about {};
    if (::fstat(::fileno(in.get()), &about) == 0 && S_ISREG(about.st_mode) &&
        std::cmp_greater(about.st_size - ::ftello(in.get()), bytes_max))
        return too_large;
    std::string out;
    std::array<char, 16 << 10> piece{};
    while (const std::size_t size = std::fread(piece.data(), 1, piece.size(), in.get())) {
        if (out.append(piece.data(), size).size() > bytes_max) return too_large;
    }
    if (std::ferror(in.get()) != 0) return file_error(name, ExitCode::Usage);
    return out;
}

Answer<std::string> read_text_input(const std::string& path, std::size_t bytes_max) {
    const Answer<std::string> bytes = read_input(path, bytes_max);
    if (const auto* refusal = std::get_if<Refusal>(&bytes)) return *refusal;
    Result<std::string> text = decode_text(std::get<std::string>(bytes), input_name(path));
    if (!text) return Refusal{ExitCode::Usage, text.error().message};
    return std::move(*text);
}

Result<std::string> utf8_text(std::string_view bytes, std::string_view name) {
    Result<std::string> text = decode_text(bytes, name);
    if (!text) return text;
    std::string_view rest = *text;
    for (std::size_t number = 1; !rest.empty(); ++number) {
        if (!mqtt::valid_utf8_payload(take_line(rest)))
            return TextLine{name, number, {}}.error("invalid UTF-8; save the file as UTF-8");
    }
    return text;
}

Answer<std::string> read_secret_input(const std::string& path, std::size_t bytes_max) {
    const InputFile in = open_input(path);
    if (!in) return file_error(input_name(path), ExitCode::Usage);
    Result<std::string> line = read_secret_line(*in, input_name(path), bytes_max);
    if (!line) return Refusal{ExitCode::Usage, line.error().message};
    return std::move(*line);
}

Answer<std::string> rereadable(const std::string& path) {
    if (path != "-") return path;
    const char* directory = std::getenv("TMPDIR");
    std::string name = std::string(directory != nullptr ? directory : P_tmpdir) + "/quorate-XXXXXX";
    const InputFile in = open_input(path);
    const int copy = ::mkstemp(name.data());
    if (copy < 0 || ::unlink(name.c_str()) != 0 || !in) return file_error(name);
    std::array<char, 16 << 10> piece{};
    while (const std::size_t size = std::fread(piece.data(), 1, piece.size(), in.get())) {
        if (!write_all(copy, {piece.data(), size})) return file_error(name);
    }
    if (std::ferror(in.get()) != 0) return file_error("standard input");
    if (::lseek(copy, 0, SEEK_CUR) == 0) return Refusal{ExitCode::Usage, "standard input is empty"};
    return "/proc/self/fd/" + std::to_string(copy);
}

Answer<std::string> output_path(const Request& request, const std::string& name) {
    const std::string& path = request.file;
    if (path == "-") {
        if (!request.quiet && !request.output.terminal) return path;
        return Refusal{
            ExitCode::Usage,
            "writing to - needs a pipe or a redirection, and cannot be used with --quiet"};
    }
    std::error_code ignored;
    if (std::filesystem::is_directory(path, ignored)) return path + "/" + name;
    if (std::filesystem::exists(path, ignored))
        return Refusal{ExitCode::Usage, path + " already exists; remove it or choose another name"};
    const std::string parent = std::filesystem::path(path).parent_path();
    if (parent.empty() || std::filesystem::is_directory(parent, ignored)) return path;
    return Refusal{ExitCode::Usage, "the directory " + parent + " does not exist"};
}

std::optional<Refusal> check_writable(const std::string& path, bool replaces) {
    std::error_code unknown;
    if (!replaces && std::filesystem::exists(std::filesystem::symlink_status(path, unknown)))
        return Refusal{ExitCode::Failure, path + ": " + std::strerror(EEXIST)};
    const std::filesystem::path directory =
        std::filesystem::weakly_canonical(std::filesystem::absolute(path, unknown), unknown)
            .parent_path();
    if (::access(directory.c_str(), W_OK | X_OK) != 0) return file_error(path);
    return std::nullopt;
}

UniqueFd lock_directory_of(const std::string& path) {
    std::error_code unknown;
    const std::string directory = std::filesystem::canonical(path, unknown).parent_path();
    UniqueFd lock(::open(directory.c_str(), O_RDONLY | O_CLOEXEC));
    ::flock(lock.get(), LOCK_EX);
    return lock;
}

std::optional<Refusal> replace_content(const std::string& path, std::string_view content) {
    std::error_code unknown;
    const std::filesystem::path target = std::filesystem::canonical(path, unknown);
    struct stat before {};
    if (::stat(target.c_str(), &before) != 0) return file_error(path);
    // It is hidden, so that `apply` passes over one that a crash has left.
    std::string temporary = target.parent_path() / ".quorate-XXXXXX";
    const UniqueFd out(::mkstemp(temporary.data()));
    if (!out) return file_error(target.parent_path());
    if (::fchown(out.get(), before.st_uid, before.st_gid) != 0)
        remark("warning: cannot keep the owner and group of " + path);
    if (write_all(out.get(), content) && ::fchmod(out.get(), before.st_mode & 0777U) == 0 &&
        ::fsync(out.get()) == 0 && std::rename(temporary.c_str(), target.c_str()) == 0)
        return std::nullopt;
    const Refusal failure = file_error(path);
    ::unlink(temporary.c_str());
    return failure;
}

}  // namespace quorate::ctl
