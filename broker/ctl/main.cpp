// `quoratectl`, the administration tool.

#include <cstdio>
#include <cstdlib>
#include <string>
#include <variant>
#include <vector>

#include "broker/ctl/command_line.h"
#include "broker/ctl/run.h"

#ifndef QUORATE_VERSION
#define QUORATE_VERSION "0.1.0"
#endif

int main(int argc, char** argv) {
    using namespace quorate::ctl;
    // Between two calls only this poll lets a channel reconnect; gRPC's default is 5 s.
    ::setenv("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "100", /*overwrite=*/0);
    const std::vector<std::string> arguments(argv + 1, argv + argc);
    const std::string path = contexts_path();
    const auto contexts = read_contexts(path);
    if (!contexts.ok()) {
        std::fprintf(stderr, "quoratectl: %s\n", contexts.error().message.c_str());
        return static_cast<int>(ExitCode::Failure);
    }
    const auto parsed = parse_command_line(arguments, QUORATE_VERSION, *contexts);
    if (const auto* exit_now = std::get_if<ExitNow>(&parsed)) {
        std::fputs(exit_now->out.c_str(), stdout);
        std::fputs(exit_now->err.c_str(), stderr);
        return static_cast<int>(exit_now->code);
    }
    return run(std::get<Request>(parsed), *contexts, path);
}
