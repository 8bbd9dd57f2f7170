#pragma once
// What the leader knows of a publishing node: the node says it in its attributes. Pure.

#include "base/time.h"
#include "base/value.h"
#include "routing/table.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>

namespace nl::acme {

struct PublisherFacts {
    routing::Routes::Allowed allow{};
    /// Where it listens, unless that is every address of its machine.
    std::set<std::string> addresses{};
    /// The names of its certificates in files, and when these end.
    Map<WallTime> files{};
};
/// None for what is empty.
StringMap attributes_of(const PublisherFacts& facts);

struct Publisher {
    std::set<std::int64_t> http_ports{};
    std::set<std::int64_t> https_ports{};
    /// With the node's own address where it named none.
    PublisherFacts facts{};
    bool is_down{false};
};
/// Nothing for a node that answers neither HTTP nor HTTPS.
std::optional<Publisher> read_publisher(const StringMap& attributes);

}  // namespace nl::acme
