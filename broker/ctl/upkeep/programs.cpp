#include "broker/ctl/upkeep/programs.h"

#include <cerrno>
#include <cstring>
#include <filesystem>

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "broker/ctl/operate/broker_stream.h"

namespace quorate::ctl {
namespace {

Answer<ExitCode> ended(const Answer<int>& program) {
    if (const auto* refusal = std::get_if<Refusal>(&program)) return *refusal;
    if (std::get<int>(program) == 0) return ExitCode::Ok;
    return std::get<int>(program) == 2 ? ExitCode::Usage : ExitCode::Failure;
}

}  // namespace

Answer<int> run_beside(const char* name, std::vector<std::string> arguments, int out) {
    std::error_code unknown;
    std::string program =
        std::filesystem::read_symlink("/proc/self/exe", unknown).replace_filename(name);
    if (unknown) return Refusal{ExitCode::Failure, "/proc/self/exe: " + unknown.message()};
    std::vector<char*> words{program.data()};
    for (std::string& each : arguments)
        words.push_back(each.data());
    words.push_back(nullptr);
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_adddup2(&files, out, STDOUT_FILENO);
    pid_t child = 0;
    const int error =
        ::posix_spawn(&child, program.c_str(), &files, nullptr, words.data(), environ);
    ::posix_spawn_file_actions_destroy(&files);
    if (error != 0) return Refusal{ExitCode::Failure, program + ": " + std::strerror(error)};
    int status = 0;
    if (::waitpid(child, &status, 0) != child)
        return Refusal{ExitCode::Failure, program + ": " + std::strerror(errno)};
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

Answer<ExitCode> validate_config(const Request& request) {
    std::vector<std::string> arguments{"--check-config", "--config=" + request.config_file};
    for (const std::string& each : request.words)
        arguments.push_back("--set=" + each);
    return ended(run_beside("quorate", std::move(arguments), STDOUT_FILENO));
}

Answer<ExitCode> bench(const Request& request) {
    constexpr std::string_view kScheme = "tcp://";
    const std::string& url = request.mqtt.broker;
    if (!url.starts_with(kScheme))
        return Refusal{ExitCode::Usage, "--broker: expected tcp://HOST:PORT"};
    // The load generator has no exit code for that.
    const Status there =
        BrokerStream().open(request.mqtt, std::chrono::steady_clock::now() + request.timeout);
    if (!there.ok()) {
        const bool wrong = there.error().code == ErrorCode::InvalidArgument;
        return Refusal{wrong ? ExitCode::Usage : ExitCode::Unavailable,
                       url + ": " + there.error().message};
    }
    const bool connects = request.verb == Verb::BenchConnect;
    const char* messages = request.verb == Verb::BenchPublish ? "fanin" : "fanout";
    std::vector<std::string> arguments{connects ? "conns" : messages,
                                       "--host=" + url.substr(kScheme.size()),
                                       "--qos=" + std::to_string(request.mqtt.qos)};
    if (request.clients.limit != 0)
        arguments.push_back("--clients=" + std::to_string(request.clients.limit));
    if (request.seconds != 0)
        arguments.push_back((connects ? "--hold=" : "--seconds=") +
                            std::to_string(request.seconds));
    if (request.output == OutputForm::Json) arguments.emplace_back("--json");
    for (const std::string& each : request.words)
        arguments.push_back("--" + each);
    return ended(run_beside("quorate-bench", std::move(arguments), STDOUT_FILENO));
}

}  // namespace quorate::ctl
