#pragma once
// What regions tell each other of what they share (server/regions/access_replication.h): a region
// that is not the authoritative one asks for it again and again. The answer holds secrets that no
// client gets to see, so only servers may ask.

#include "api/request.h"
#include "base/codec.h"
#include "server/regions/access_replication.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::api {

inline constexpr std::string_view kGlobalObjectsPath = "/v1/acl/replication";
/// On what a server asks by itself. Listeners take it off what clients send.
inline constexpr std::string_view kOwnRequestHeader = "x-nomad-lite-own-request";

/// What identifies the content of one of the lists, by the number of its field.
struct ListDigest {
    std::uint64_t list{};
    Blob digest{};
    NL_FIELDS(ListDigest, (1, list), (2, digest))
};
struct ListDigests {
    std::vector<ListDigest> lists{};
    NL_FIELDS(ListDigests, (1, lists))
};

struct GlobalAnswer {
    /// Without the lists that the asker has already.
    server::GlobalObjects objects{};
    /// Of all lists that this region tells.
    ListDigests digests{};
    /// Whether it has ACLs; without them it tells nothing of access.
    bool acl_enabled{};
    NL_FIELDS(GlobalAnswer, (1, objects), (2, digests), (3, acl_enabled))
};

/// Asks for what differs from the lists of these digests, once something has changed after `seen`
/// (an X-Nomad-Index; 0: at once) or `wait` is over. `token`: a management token of that region.
Request global_objects_request(
    const ListDigests& known, std::uint64_t seen, Duration wait, const std::string& token
);

}  // namespace nl::api
