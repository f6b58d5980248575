// `ClientIdRule`: which Client Identifiers are a user's, so that nobody can take one that is
// another's before he does. The text of `auth.client_ids`:
//
//   ${username}         one client a user, which is called as he is
//   ${username}:*       as many as he likes, each with his name before the first ":"
//   ${username}[:*]     both of these
//   any                 they are not bound, and ACL rules may trust them all the same
//
// Anonymous clients own no name: they may only leave the choice to the broker.
//
// Thread: any; immutable. Owner: the front-ends' options. Errors: parse() says what was expected.
// Spec: G9; MQTT 5 §3.1.3.1.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/result.h"

namespace quorate::broker {

class ClientIdRule {
  public:
    ClientIdRule() = default;  // any client may use any
    // Empty: the same.
    [[nodiscard]] static Result<ClientIdRule> parse(std::string_view text);

    // `client_id`: empty when the client leaves it to the broker. `user`: as proved; empty: nobody.
    [[nodiscard]] bool fits(std::string_view user, std::string_view client_id) const;
    // What a client is called that left it to the broker. `unique`: what no other client is called.
    [[nodiscard]] std::string make(std::string_view user, std::string unique) const;

  private:
    [[nodiscard]] std::string own(std::string_view user) const;

    std::string before_;  // the user's name
    std::string behind_;
    bool bound_ = false;
    bool many_ = false;  // what follows is the client's to choose
    bool bare_ = false;  // and may be left out, with the separator
};

}  // namespace quorate::broker
