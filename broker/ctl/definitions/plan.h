// Compares the files of `apply` with the cluster, and has the cluster stage them and switch once.
//
// Thread: main. Errors: a Refusal; `aborted` if the caller is to begin again.
#pragma once

#include "broker/ctl/definitions/kind.h"

namespace quorate::ctl {

// Without --force, a conflict is no error here, but nothing is switched.
[[nodiscard]] Outcome carry_out(Plan& plan);

// The lines that go and come, in order. A line that has moved does both.
[[nodiscard]] std::string line_diff(std::string_view before, std::string_view after);

struct BatchLimits {
    std::size_t count;
    std::size_t bytes;  // the definition that crosses it is the last
};
[[nodiscard]] std::span<Definition> first_batch(const DefinitionKind& kind,
                                                std::span<Definition> all, BatchLimits limits);

}  // namespace quorate::ctl
