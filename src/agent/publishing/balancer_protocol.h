#pragma once
// The messages between an agent and its load balancer process (balancer_process.h). Both run the
// same binary, but BalancerState also passes from one release to the next.

#include "api/metrics.h"
#include "balancer/certificates.h"
#include "base/codec.h"
#include "routing/maintenance.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::agent {

struct EncodedRoute {
    /// The route, encoded as a service tag. Its `options=N` refers to EncodedTable::options.
    std::string tag{};
    std::string namespace_{};
    std::string service{};
    std::vector<routing::Target> targets{};
    std::vector<routing::Target> other_versions{};
    std::string job{};
    std::uint64_t version{};
    NL_FIELDS(
        EncodedRoute,
        (1, tag),
        (2, namespace_),
        (3, service),
        (4, targets),
        (5, other_versions),
        (6, job),
        (7, version)
    )
};

struct EncodedTable {
    std::vector<EncodedRoute> routes{};
    std::vector<routing::Options> options{};
    /// The routes of the sites that should run, as service tags.
    std::vector<std::string> wanted{};
    /// The jobs in maintenance mode.
    std::vector<routing::ClosedJob> closed{};
    NL_FIELDS(EncodedTable, (1, routes), (2, options), (3, wanted), (4, closed))
};

EncodedTable encode_table(const routing::Table& table);
std::shared_ptr<const routing::Table> decode_table(const EncodedTable& table);

struct CertificateSet {
    std::vector<balancer::CertificateText> certificates{};
    /// The responses to ACME challenges (balancer/challenges.h).
    std::string thumbprint{};
    StringMap digests{};
    /// In an update, this many of the current certificates stay before and after `certificates`.
    std::uint32_t kept_before{};
    std::uint32_t kept_after{};
    NL_FIELDS(
        CertificateSet,
        (1, certificates),
        (2, thumbprint),
        (3, digests),
        (4, kept_before),
        (5, kept_after)
    )
};

void apply_certificate_update(std::optional<CertificateSet>& current, const CertificateSet& update);

/// Everything that is needed to serve requests. In an update, an absent part is unchanged.
struct BalancerState {
    std::optional<EncodedTable> table{};
    std::optional<CertificateSet> certificates{};
    NL_FIELDS(BalancerState, (1, table), (2, certificates))
};

struct BalancerSetup {
    /// The `client { publish }` block.
    ValueMap settings{};
    Duration bind_timeout{};
    NL_FIELDS(BalancerSetup, (1, settings), (2, bind_timeout))
};

/// A request from the agent to its load balancer process. The agent sends one at a time, and each
/// gets a response.
struct BalancerRequest {
    /// The load balancer's startup settings. Set in the first request and unset in all later ones.
    std::optional<BalancerSetup> setup{};
    BalancerState update{};
    bool wants_metrics{};
    /// Asks the process to finish its in-flight requests and exit.
    bool stop{};
    NL_FIELDS(BalancerRequest, (1, setup), (2, update), (3, wants_metrics), (4, stop))
};

struct EncodedMetric {
    std::string name{};
    StringMap labels{};
    /// One value for a gauge, two for a counter, and more for a sample.
    std::vector<double> values{};
    NL_FIELDS(EncodedMetric, (1, name), (2, labels), (3, values))
};

std::vector<EncodedMetric> encode_metrics(const api::Metrics& metrics);
void decode_metric(const EncodedMetric& metric, api::Metrics& out);

struct BalancerResponse {
    /// The reason why the setup failed.
    std::string error{};
    /// After the setup: the bound addresses, and the state taken over from the previous process.
    std::vector<std::string> addresses{};
    BalancerState inherited{};
    /// The usable ones of the certificates that this request loaded.
    std::vector<balancer::Certificates::Use> certificates{};
    std::vector<EncodedMetric> metrics{};
    std::vector<std::string> warnings{};
    NL_FIELDS(
        BalancerResponse,
        (1, error),
        (2, addresses),
        (3, inherited),
        (4, certificates),
        (5, metrics),
        (6, warnings)
    )
};

}  // namespace nl::agent
