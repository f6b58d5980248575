#include "broker/ctl/programs.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/ctl/files.h"
#include "broker/ctl/progress.h"

namespace quorate::ctl {
namespace {

// Copies a child's output to standard error until it ends, and keeps the progress line below it.
void relay_output(int from, Progress& progress) {
    std::array<char, 4096> piece{};
    for (pollfd ready{from, POLLIN, 0};; progress.tick()) {
        if (::poll(&ready, 1, 200) <= 0) continue;
        const ssize_t size = ::read(from, piece.data(), piece.size());
        if (size <= 0) return;
        clear_progress();
        std::fwrite(piece.data(), 1, static_cast<std::size_t>(size), stderr);
    }
}

}  // namespace

Answer<ExitCode> program_outcome(const Answer<int>& program) {
    if (const auto* refusal = std::get_if<Refusal>(&program)) return *refusal;
    if (std::get<int>(program) == 0) return ExitCode::Ok;
    return std::get<int>(program) == 2 ? ExitCode::Usage : ExitCode::Failure;
}

Answer<int> run_beside(const char* name, std::vector<std::string> arguments, Progress* progress) {
    std::error_code unknown;
    std::string program =
        std::filesystem::read_symlink("/proc/self/exe", unknown).replace_filename(name);
    if (unknown) return Refusal{ExitCode::Failure, "/proc/self/exe: " + unknown.message()};
    std::vector<char*> words{program.data()};
    for (std::string& each : arguments)
        words.push_back(each.data());
    words.push_back(nullptr);
    std::array<int, 2> ends{};
    if (progress != nullptr && ::pipe2(ends.data(), O_CLOEXEC) != 0) return file_error(program);
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    if (progress != nullptr) {
        ::posix_spawn_file_actions_adddup2(&files, ends[1], STDOUT_FILENO);
        ::posix_spawn_file_actions_adddup2(&files, ends[1], STDERR_FILENO);
    }
    pid_t child = 0;
    const int error =
        ::posix_spawn(&child, program.c_str(), &files, nullptr, words.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    if (progress != nullptr) {
        ::close(ends[1]);
        relay_output(ends[0], *progress);
        ::close(ends[0]);
    }
    if (error != 0)
        return Refusal{ExitCode::Failure, "cannot run " + program + ": " + std::strerror(error)};
    int status = 0;
    if (::waitpid(child, &status, 0) != child) return file_error(program);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

}  // namespace quorate::ctl
