#include "api/jobs/ownership.h"

#include "acme/publishers.h"
#include "api/handling/access.h"
#include "api/jobs/site_tags.h"
#include "policy/variable_items.h"
#include "routing/host_owners.h"
#include "server/backups/store_mounts.h"

#include <algorithm>

namespace nl::api {
namespace {

std::set<std::string> all_volumes_with_store(
    const state::Snapshot& state, const std::string& store
) {
    std::set<std::string> out{store};
    for (const model::Node& node : state.nodes()) {
        out.merge(server::volumes_with_store(node, store));
    }
    return out;
}

Result<std::set<std::string>> reserved_volumes(const Context& context) {
    const state::VariableRow* row = context.state.variable("default", "nomad/store");
    if (row == nullptr) {
        return {};
    }
    NL_TRY(
        StringMap store,
        policy::open_items(
            context.keyring.get(), row->key_id, "default", "nomad/store", row->data.bytes
        )
    );
    return store["kind"] == "volume" ? all_volumes_with_store(context.state, store["volume"])
                                     : std::set<std::string>();
}

std::unexpected<Error> store_is_reserved(const std::string& volume) {
    return fail(
        ErrorCode::PermissionDenied,
        "Permission denied. The host volume \"{}\" holds the cluster's backups, so only a "
        "management token may use it; declare another host volume for the job's files",
        volume
    );
}

/// The `allow` blocks then say which namespaces share a name, and the load balancers enforce that.
bool do_nodes_assign_hosts(const state::Snapshot& state) {
    std::set<bool> found;
    for (const model::Node& node : state.nodes()) {
        if (const auto publisher = acme::read_publisher(node.attributes)) {
            found.insert(!publisher->facts.allow.empty());
        }
    }
    return found == std::set{true};
}

Result<void> check_host_names(const model::Job& job, const state::Snapshot& state) {
    const std::vector<routing::Route> routes = routes_with(job, {});
    if (routes.empty() || do_nodes_assign_hosts(state)) {
        return {};
    }
    routing::HostsByNamespace published;
    for (const state::JobRow& row : state.jobs()) {
        // An interpolated name was never checked, so it gives the namespace no right to the name.
        const bool is_own = row.job->namespace_ == job.namespace_;
        const auto tags = is_own ? std::set<std::string>() : registered_tags(state, *row.job);
        for (const routing::Route& route : routes_with(*row.job, tags)) {
            published[row.job->namespace_].insert(route.host);
        }
    }
    for (const routing::Route& route : routes) {
        if (routing::is_foreign_host(published, job.namespace_, route.host)) {
            return fail(
                ErrorCode::PermissionDenied,
                "Permission denied. A job of another namespace publishes {}; choose another host "
                "name, or have an administrator share it by registering this job once with a "
                "management token",
                route.host.empty() ? "without a host name" : route.host
            );
        }
    }
    return {};
}

}  // namespace

Result<void> check_ownership(const model::Job& job, const Context& context) {
    if (may_manage(context)) {
        return {};
    }
    if (std::ranges::any_of(job.task_groups, [](const auto& one) {
            return !one.volumes.empty();
        })) {
        NL_TRY(const std::set<std::string> reserved, reserved_volumes(context));
        if (const std::string name = server::mounted_store_volume(job, reserved); !name.empty()) {
            return store_is_reserved(name);
        }
    }
    return check_host_names(job, context.state);
}

Result<void> check_store_access(const std::string& volume, const Context& context) {
    if (may_manage(context)) {
        return {};
    }
    NL_TRY(const std::set<std::string> reserved, reserved_volumes(context));
    return reserved.contains(volume) ? store_is_reserved(volume) : Result<void>();
}

Result<void> check_new_store(const std::string& volume, const Context& context) {
    const std::set<std::string> reserved = all_volumes_with_store(context.state, volume);
    for (const state::JobRow& row : context.state.jobs()) {
        const model::Job& job = *row.job;
        const model::ACLToken* token = context.state.acl_token(job.nomad_token_id);
        const bool is_trusted =
            job.nomad_token_id.empty() || (token != nullptr && token->type == "management");
        if (!is_trusted && !job.stop && job.parent_id.empty() &&
            !server::mounted_store_volume(job, reserved).empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "the job \"{}\" in the namespace \"{}\" mounts the volume \"{}\", and could delete "
                "the backups; choose another volume, stop the job, or trust it with -force",
                job.id,
                job.namespace_,
                volume
            );
        }
    }
    return {};
}

}  // namespace nl::api
