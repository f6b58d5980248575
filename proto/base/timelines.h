// Which start of a lone node issued the numbers of a connector's queue or of a history.
//
// A node that returns to a snapshot issues numbers again, and cannot tell that from a restart. So
// each start has a random token, which is part of every name that somebody outside remembers.
//
// Pure. Thread: any; a value. Errors: a reader fails on bytes that are no such list. Spec: G16.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/bytes.h"

namespace quorate {

// `name` begins with a cluster ID in 16 hex digits. They are XORed with the token, so names keep
// their form, token 0 keeps those of a cluster and of release 0.4.0, and a restore changes all.
[[nodiscard]] std::string on_timeline(std::string_view name, uint64_t token);

class Timelines {
  public:
    static constexpr std::size_t kMax = 1024;  // part of the stored format

    struct Span {
        uint64_t token = 0;
        uint64_t last = UINT64_MAX;  // of its numbers; the present one has no end
    };

    // Numbers from `next` on get the token, and those below `kept` need no name any more.
    // False: there is no room, and the last timeline goes on.
    [[nodiscard]] bool begin(uint64_t token, uint64_t next, uint64_t kept);

    [[nodiscard]] bool empty() const { return starts_.empty(); }
    // 0 for the numbers before the first timeline.
    [[nodiscard]] uint64_t token_of(uint64_t number) const;
    // The timeline of `number` and all later ones.
    [[nodiscard]] std::vector<Span> spans_from(uint64_t number) const;
    // Whether `number` on the timeline with this name is the message that it is here.
    [[nodiscard]] bool knows(std::string_view cluster, std::string_view name,
                             uint64_t number) const;

    // Both require: the list is not empty.
    void write(RecordWriter& out) const;
    [[nodiscard]] static Timelines read(RecordReader& in);

  private:
    struct Start {
        uint64_t token = 0;
        uint64_t first = 0;
    };

    std::vector<Start> starts_;  // by `first`
};

}  // namespace quorate
