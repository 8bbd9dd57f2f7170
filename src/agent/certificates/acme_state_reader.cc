#include "agent/certificates/acme_state_reader.h"

#include "agent/state_access/workload_access.h"
#include "api/cluster/wanted_sites.h"
#include "state/queries/job_switches.h"

#include <utility>

namespace nl::agent {
namespace {

acme::Claims claimed_hosts(const state::Snapshot& snapshot) {
    acme::Claims out;
    for (const model::ServiceRegistration& service : snapshot.services()) {
        for (const std::string& tag : service.tags) {
            const auto route = routing::read_tag(tag).value_or(std::nullopt);
            if (!route || route->host.empty()) {
                continue;
            }
            acme::Claim& claim = out[route->host][service.namespace_];
            claim.is_served = claim.is_served || !service.unhealthy;
            if (claim.is_preview) {
                const auto job = snapshot.job(service.namespace_, service.job_id);
                claim.is_preview = job != nullptr && job->ttl.value_or(Duration{}) > Duration{};
            }
        }
    }
    // A maintenance page needs its certificate even while the job is stopped.
    for (const auto& job : state::jobs_in_maintenance(snapshot)) {
        for (const routing::Route& route : api::site_routes(snapshot, *job)) {
            if (!route.host.empty()) {
                acme::Claim& claim = out[route.host][job->namespace_];
                claim = {true, claim.is_preview && job->ttl.value_or(Duration{}) > Duration{}};
            }
        }
    }
    return out;
}

std::vector<acme::Publisher> publishing_nodes(const state::Snapshot& snapshot) {
    std::vector<acme::Publisher> out;
    for (const model::Node& node : snapshot.nodes()) {
        if (auto publisher = acme::read_publisher(node.attributes)) {
            publisher->is_down = node.status == model::NodeStatus::Down;
            out.push_back(std::move(*publisher));
        }
    }
    return out;
}

}  // namespace

Result<void> AcmeStateReader::read(const state::Snapshot& snapshot, bool with_services) {
    bool has_changed = false;
    const auto is_new = [&](Index& seen, state::TableId table) {
        const Index index = snapshot.table_index(table);
        return std::exchange(seen, index) != index;
    };
    Result<void> out;
    if (is_new(variables_, state::TableId::Variables)) {
        out = read_variables(snapshot, has_changed);
        variables_ = out ? variables_ : Index{};
    }
    std::string maintenance = with_services ? api::maintenance_revision(snapshot) : maintenance_;
    if (with_services &&
        (is_new(services_, state::TableId::Services) || maintenance != maintenance_)) {
        maintenance_ = std::move(maintenance);
        acme_state_.set_claims(claimed_hosts(snapshot));
        has_changed = true;
    }
    if (with_services && is_new(nodes_, state::TableId::Nodes)) {
        acme_state_.set_publishers(publishing_nodes(snapshot));
        has_changed = true;
    }
    if (has_changed) {
        acme_state_.settle();
    }
    return out;
}

Result<void> AcmeStateReader::read_variables(const state::Snapshot& snapshot, bool& has_changed) {
    std::vector<std::string> gone;
    for (const auto& [path, index] : acme_state_.indexes()) {
        if (snapshot.variable(acme::kVariablesNamespace, path) == nullptr) {
            gone.push_back(path);
        }
    }
    for (const std::string& path : gone) {
        acme_state_.erase_variable(path);
        has_changed = true;
    }
    for (const std::string_view prefix : {acme::kSettingsPath, acme::kCertificatesPrefix}) {
        for (const state::VariableRow& row :
             snapshot.variables(acme::kVariablesNamespace, prefix)) {
            if (acme_state_.index_of(row.meta.path) == row.meta.modify_index) {
                continue;
            }
            const auto opened = open_variable(*keyring_, snapshot, row);
            if (!opened) {
                return fail(
                    opened.error().code,
                    "failed to read variable {}: {}",
                    row.meta.path,
                    opened.error().message
                );
            }
            acme_state_.set_variable(row.meta.path, row.meta.modify_index, opened->items);
            has_changed = true;
        }
    }
    return {};
}

}  // namespace nl::agent
