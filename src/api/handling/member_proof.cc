#include "api/handling/member_proof.h"

#include "api/status.h"
#include "base/letters.h"
#include "base/strings.h"
#include "crypto/hash.h"
#include "model/runs/submitter.h"
#include "state/queries/trusted_nodes.h"

#include <algorithm>
#include <charconv>

namespace nl::api {

std::string member_proof(const TeamMember& member, const Uuid& node_secret) {
    const std::string claim =
        fmt::format("{}{}:{}:{}", kMemberProofPrefix, member.node, member.uid, member.name);
    return claim + ":" + hex_encode(crypto::hmac_sha256(node_secret.str(), claim));
}

Result<TeamMember> verify_member_proof(std::string_view proof, const state::Snapshot& state) {
    constexpr std::size_t kProofParts = 5;
    auto parts = strings::split(proof, ":", kProofParts);
    parts.resize(kProofParts);
    TeamMember member{
        .name = std::string(parts[3]), .node = Uuid::parse(parts[1]).value_or(Uuid{})
    };
    std::from_chars(parts[2].begin(), parts[2].end(), member.uid);
    const model::Node* node = state.node(member.node);
    if (node == nullptr || member.uid <= 0 || !is_portable_name(member.name) ||
        !crypto::equal_secrets(proof, member_proof(member, node->secret_id))) {
        return fail(ErrorCode::PermissionDenied, "{}", kPermissionDenied);
    }
    if (!state::is_trusted_node(state, node->id)) {
        return fail(
            ErrorCode::PermissionDenied,
            "node {0} is not trusted with members' jobs: ask an administrator to run `nomad-lite "
            "user trust {0}`",
            node->name
        );
    }
    if (const model::Namespace* ns = state.namespace_(model::member_namespace(member.name))) {
        const std::string known = StringMap(ns->meta)[model::kMemberUidMeta];
        if (known != std::to_string(member.uid)) {
            return fail(
                ErrorCode::PermissionDenied,
                "user {} has UID {} on node {}, but UID {} in the cluster: correct the account, or "
                "have an administrator purge its jobs and delete the namespace {}",
                member.name,
                member.uid,
                node->name,
                known,
                ns->name
            );
        }
    }
    return member;
}

bool is_portable_name(std::string_view name) {
    constexpr std::size_t kPortableNameMax = 128;
    constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyz0123456789-_.@";
    return !name.empty() && name.size() <= kPortableNameMax &&
           std::ranges::all_of(name, [&](char c) { return kAllowed.contains(lower_case(c)); });
}

}  // namespace nl::api
