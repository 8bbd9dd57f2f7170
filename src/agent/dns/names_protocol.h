#pragma once
// Messages between an agent and its DNS process (name_server.h). Each message sets one member. A
// process from a different build hands over on setup (names_handover.h), so all fields must keep
// their numbers.

#include "base/codec.h"
#include "base/fields.h"
#include "model/service_registration.h"
#include "overlay/directory.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::agent {

/// The agent's first message. A DNS server with a different setup exits.
struct NamesSetup {
    /// Identifies the executable, which must match on both sides.
    std::string program;
    std::string region;
    std::vector<std::string> domains;
    std::vector<std::string> addresses;
    std::int64_t port{};
    /// The subnet of the container bridge, for example "172.26.64.0/20". Empty if containers do not
    /// use this DNS server.
    std::string bridge_subnet;
    bool forward{};
    std::vector<std::string> recursors;
    Duration ttl;
    Duration max_stale;
    bool all_namespaces{};
    /// Always true. A running DNS process of 0.7.0 hands over only to a program that sets it.
    bool takes_over{};
    NL_FIELDS(
        NamesSetup,
        (1, program),
        (2, region),
        (3, domains),
        (4, addresses),
        (5, port),
        (6, bridge_subnet),
        (7, forward),
        (8, recursors),
        (9, ttl),
        (10, max_stale),
        (11, all_namespaces),
        (12, takes_over)
    )
};

struct NamesService {
    std::string namespace_;
    std::string name;
    std::uint64_t registered{};
    std::vector<model::ServiceRegistration> healthy;
    NL_FIELDS(NamesService, (1, namespace_), (2, name), (3, registered), (4, healthy))
};

/// Mirrors the catalog's sync state. If both flags are set, all services have been sent.
struct NamesCondition {
    bool complete{};
    bool connected{};
    NL_FIELDS(NamesCondition, (1, complete), (2, connected))
};

/// Maps a source address to its allocation's namespace. An empty namespace removes the mapping.
struct NamesAlloc {
    std::string address;
    std::string namespace_;
    NL_FIELDS(NamesAlloc, (1, address), (2, namespace_))
};

/// A cross-region service lookup and its result.
struct NamesForeign {
    std::string region;
    std::string namespace_;
    std::string service;
    /// The error message, if the lookup failed.
    std::string problem;
    std::vector<model::ServiceRegistration> healthy;
    NL_FIELDS(NamesForeign, (1, region), (2, namespace_), (3, service), (4, problem), (5, healthy))
};

/// Changes to the private network's directory.
struct NamesNetwork {
    /// The address to listen on inside the router, or empty if there is no router.
    std::string address;
    /// The entries replace all earlier ones.
    bool replace{};
    std::vector<overlay::Entry> entries;
    NL_FIELDS(NamesNetwork, (1, address), (2, replace), (3, entries))
};

struct ToNames {
    Box<NamesSetup> setup;
    Box<NamesService> service;
    Box<NamesCondition> condition;
    Box<NamesAlloc> alloc;
    Box<NamesForeign> foreign;
    /// Asks the process to exit.
    bool end{};
    Box<NamesNetwork> network;
    NL_FIELDS(
        ToNames,
        (1, setup),
        (2, service),
        (3, condition),
        (4, alloc),
        (5, foreign),
        (6, end),
        (7, network)
    )
};

/// Reports the result of opening the listeners.
struct NamesReady {
    /// The resolver address for containers, or empty if unavailable.
    std::string bridge_server;
    /// Warnings for the agent's log.
    std::vector<std::string> warnings;
    /// The first of NamesSetup::addresses that is unavailable, and the reason.
    std::string listen_error;
    NL_FIELDS(NamesReady, (1, bridge_server), (2, warnings), (3, listen_error))
};

struct NamesCounts {
    /// The number of DNS queries per outcome, in the order of kNameResults.
    std::vector<std::uint64_t> results;
    std::uint64_t services{};
    NL_FIELDS(NamesCounts, (1, results), (2, services))
};

struct FromNames {
    Box<NamesReady> ready;
    /// Subscribes to the service catalog.
    bool follow{};
    Box<NamesForeign> foreign;
    Box<NamesCounts> counts;
    NL_FIELDS(FromNames, (1, ready), (2, follow), (3, foreign), (4, counts))
};

}  // namespace nl::agent
