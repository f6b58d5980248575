// The flags that a kind's keys give to its commands `create` and `set`.
//
// Thread: main. Owner: the handlers of those commands. Errors: a Refusal that names the flag.
#pragma once

#include <deque>

#include "broker/ctl/command.h"
#include "broker/ctl/definitions/keys.h"

namespace quorate::ctl {

class KeyFlags {
  public:
    explicit KeyFlags(std::span<const Key> keys);

    // The flags point into this object.
    [[nodiscard]] std::vector<Flag> between(std::vector<Flag> first, const std::vector<Flag>& last);
    // Sets the fields whose flags were given, and says whether there are any.
    [[nodiscard]] Answer<bool> fill(google::protobuf::Message& asked) const;

  private:
    struct Given {
        const Key& key;
        std::string flag;
        std::string text{};
        bool on = false;
        bool off = false;
    };
    std::deque<Given> given_;
};

}  // namespace quorate::ctl
