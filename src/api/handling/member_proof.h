#pragma once
// How a node tells the servers which member of a team has sent a request through its socket. The
// agent puts the proof in place of a token. The member never sees it.

#include "base/error.h"
#include "base/uuid.h"
#include "state/snapshot.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::api {

struct TeamMember {
    std::string name{};
    std::int64_t uid{};
    /// The node on which the member is logged in.
    Uuid node{};
};

inline constexpr std::string_view kMemberProofPrefix = "member:";

std::string member_proof(const TeamMember& member, const Uuid& node_secret);

/// Errors: PermissionDenied if the proof is forged, the node is not trusted, or the cluster knows
/// the member under another UID.
Result<TeamMember> verify_member_proof(std::string_view proof, const state::Snapshot& state);

/// Returns true if the text has only letters, digits and `-_.@`, and at most 128 of them.
bool is_portable_name(std::string_view name);

}  // namespace nl::api
