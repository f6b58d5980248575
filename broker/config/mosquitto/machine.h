// What reading a mosquitto.conf asks of the machine, so that tests can answer in its place.
//
// Thread: any that may block. Errors: Io or NotFound with the cause.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "proto/base/result.h"

namespace quorate::broker::mosquitto_conf {

using Names = std::vector<std::string>;

struct Machine {
    std::function<Result<std::string>(const std::string& file)> read_file;
    // The entries that are not directories, in any order.
    std::function<Result<Names>(const std::string& directory)> list_directory;
    // These give numeric addresses.
    std::function<Result<Names>(const std::string& host)> resolve;
    std::function<Names(const std::string& interface)> addresses_of;
    std::string working_directory;
    std::string host_name{};

    // 127.0.0.1, and ::1 if the machine has it.
    [[nodiscard]] Names loopback() const;
};

[[nodiscard]] Machine this_machine();

// Whether the user owns `path` or, if that does not exist, the nearest directory above it.
[[nodiscard]] bool belongs_to(const std::string& path, const std::string& user);

// Gives up root for good, for the user and its groups. Does nothing unless the process is root.
[[nodiscard]] Status switch_user(const std::string& name);

}  // namespace quorate::broker::mosquitto_conf
