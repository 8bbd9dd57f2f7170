#pragma once
// The token of an invitation: "ROLE.END.ID.MAC". It says itself what it is for and when it ends,
// under a keyed digest that only the servers of one cluster can make, so that they can tell a
// foreign or expired one from a used one without keeping anything of either. Source: RFC 2104.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

#include <string>
#include <string_view>

namespace nl::api {

struct Invitation {
    /// Else a node is invited.
    bool server = false;
    /// Whole seconds.
    WallTime ends;
    /// Random, without dots.
    std::string id;
};

/// `authority_key` is the secret that all servers share.
std::string invitation_token(const Invitation& invitation, BytesView authority_key);
/// What a token says, unchecked. Errors: InvalidArgument.
Result<Invitation> read_invitation(std::string_view token);
/// Errors: InvalidArgument; PermissionDenied for one that is foreign, changed or expired.
Result<Invitation> check_invitation(std::string_view token, BytesView authority_key, WallTime now);

}  // namespace nl::api
