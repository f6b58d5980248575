#include "broker/ctl/programs.h"

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/ctl/files.h"
#include "broker/ctl/progress.h"

namespace quorate::ctl {
namespace {

using OutputSink = std::function<bool(std::string_view)>;

bool to_standard_error(std::string_view text) {
    clear_progress();
    std::fwrite(text.data(), 1, text.size(), stderr);
    return true;
}

// Until both pipes end or `sink` wants no more; keeps the progress line below the child's messages.
void relay_output(int out, int errors, Progress& progress, const OutputSink& sink) {
    std::string piece(std::size_t{64} << 10U, '\0');
    std::array<pollfd, 2> ready{{{out, POLLIN, 0}, {errors, POLLIN, 0}}};
    for (; ready[0].fd >= 0 || ready[1].fd >= 0; progress.tick()) {
        if (::poll(ready.data(), ready.size(), 200) <= 0) continue;
        for (pollfd& each : ready) {
            if (each.revents == 0) continue;
            const ssize_t size = ::read(each.fd, piece.data(), piece.size());
            if (size <= 0) {
                each.fd = -1;
                continue;
            }
            const std::string_view text(piece.data(), static_cast<std::size_t>(size));
            if (!(each.fd == out ? sink(text) : to_standard_error(text))) return;
        }
    }
}

// Without `progress` the program keeps our standard output and standard error.
Answer<int> run_program(const char* name, std::vector<std::string> arguments, Progress* progress,
                        const OutputSink& sink) {
    std::error_code unknown;
    std::string program =
        std::filesystem::read_symlink("/proc/self/exe", unknown).replace_filename(name);
    if (unknown) return Refusal{ExitCode::Failure, "/proc/self/exe: " + unknown.message()};
    std::vector<char*> words{program.data()};
    for (std::string& each : arguments)
        words.push_back(each.data());
    words.push_back(nullptr);
    std::array<int, 2> out{};
    std::array<int, 2> errors{};
    if (progress != nullptr &&
        (::pipe2(out.data(), O_CLOEXEC) != 0 || ::pipe2(errors.data(), O_CLOEXEC) != 0)) {
        return file_error(program);
    }
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    if (progress != nullptr) {
        ::posix_spawn_file_actions_adddup2(&files, out[1], STDOUT_FILENO);
        ::posix_spawn_file_actions_adddup2(&files, errors[1], STDERR_FILENO);
    }
    pid_t child = 0;
    const int error =
        ::posix_spawn(&child, program.c_str(), &files, nullptr, words.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    if (progress != nullptr) {
        ::close(out[1]);
        ::close(errors[1]);
        relay_output(out[0], errors[0], *progress, sink);
        ::close(out[0]);
        ::close(errors[0]);
    }
    if (error != 0)
        return Refusal{ExitCode::Failure, "cannot run " + program + ": " + std::strerror(error)};
    int status = 0;
    if (::waitpid(child, &status, 0) != child) return file_error(program);
    // It has had no chance to say why. With these two, the user knows.
    if (const int number = WIFSIGNALED(status) ? WTERMSIG(status) : 0;
        number != 0 && number != SIGINT && number != SIGPIPE) {
        return Refusal{ExitCode::Failure,
                       program + " was ended by signal " + std::to_string(number) + " (" +
                           ::strsignal(number) + ")" +
                           (number == SIGKILL ? "; it may have run out of memory" : "")};
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

}  // namespace

Answer<ExitCode> program_outcome(const Answer<int>& program) {
    if (const auto* refusal = std::get_if<Refusal>(&program)) return *refusal;
    if (std::get<int>(program) == 0) return ExitCode::Ok;
    return std::get<int>(program) == 2 ? ExitCode::Usage : ExitCode::Failure;
}

Answer<int> run_beside(const char* name, std::vector<std::string> arguments, Progress* progress) {
    return run_program(name, std::move(arguments), progress, to_standard_error);
}

Answer<int> read_beside(const char* name, std::vector<std::string> arguments, Progress& progress,
                        const OutputSink& sink) {
    return run_program(name, std::move(arguments), &progress, sink);
}

}  // namespace quorate::ctl
