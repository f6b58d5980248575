// Issuers that give anybody a token for an audience of their choice, so that a valid token alone
// says nothing about who holds it.
//
// Thread: any; reads the ACL files. Errors: none; others report a file that cannot be used.
#pragma once

#include <vector>

#include "broker/config/checks.h"

namespace quorate::broker {

// Refuses the configuration if any token of such an issuer would get topics that no rule singles
// out, unless allow_public_issuer is set.
void check_public_issuer(const Config& config, std::vector<ConfigProblem>& problems);

// The same for admin.jwt, if the holder of any account could choose the groups in a token.
void check_public_admin_issuer(const JwtConfig& jwt, std::vector<ConfigProblem>& problems);

}  // namespace quorate::broker
