#pragma once
// How a node comes to know every service of its region. The instances are divided into
// kCatalogueParts parts by their keys, and both sides keep a digest of each part. The node sends
// its digests; the server answers with some of the parts that differ, whole, and says whether
// there are more, in which case the node asks again. So a node that was away for a moment gets
// little, and no answer is large. From its first request on the node is told every change too.
// Both may repeat what the node knows already; a repetition changes nothing.
//
// Carried by protocol/node_watches.h (NodeMore::catalogue, ServerMore::catalogue). The server's
// side is server/nodes/catalogue_feed.h, the node's is client/services/service_catalogue.h. Servers
// that do not know these fields skip them, and the node goes on without a catalogue.

#include "base/bytes.h"
#include "base/codec.h"
#include "base/fields.h"
#include "model/service_registration.h"

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace nl::protocol {

inline constexpr std::size_t kCatalogueParts = 256;
/// An answer stops growing when its parts are this long together; it has one part at least.
inline constexpr std::size_t kCatalogueAnswerBytes = 64U << 10;

using CatalogueDigests = std::array<std::uint64_t, kCatalogueParts>;

/// An instance's key among all: no namespace has a slash in its name.
std::string catalogue_key(const std::string& namespace_, const std::string& id);
std::size_t catalogue_part(const std::string& key);
/// One instance's share of its part's digest, which is the sum of all, modulo 2^64. Every write of
/// an instance gives it a new ModifyIndex.
std::uint64_t catalogue_digest(const std::string& key, const model::ServiceRegistration& row);

struct CatalogueRequest {
    /// What the node has: one for each part; empty for nothing.
    std::vector<std::uint64_t> digests;
    NL_FIELDS(CatalogueRequest, (1, digests))
};

/// All instances of a part. What else the node knows of it is gone.
struct CataloguePart {
    std::uint64_t part{};
    std::vector<model::ServiceRegistration> services;
    NL_FIELDS(CataloguePart, (1, part), (2, services))
};

struct CatalogueNews {
    std::vector<model::ServiceRegistration> changed;
    /// Keys.
    std::vector<std::string> gone;
    NL_FIELDS(CatalogueNews, (1, changed), (2, gone))
};

/// Either an answer to a request or news. Its contents are made once for all nodes, and so they
/// travel in their binary form.
struct CatalogueUpdate {
    /// Each a CataloguePart.
    std::vector<Bytes> parts;
    /// A CatalogueNews, or empty.
    Bytes news;
    /// It answers a request, and after it the node knows all.
    bool complete{};
    /// It answers a request, and other parts differ too.
    bool more{};
    NL_FIELDS(CatalogueUpdate, (1, parts), (2, news), (3, complete), (4, more))
};

}  // namespace nl::protocol
