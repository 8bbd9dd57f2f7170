// Routes that list volumes and read scaling policies.
#include "api/handling/named.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/status.h"
#include "api/volumes/csi_volumes.h"
#include "base/uuid_prefix.h"
#include "model/host_volume.h"
#include "server/volumes/volume_location.h"
#include "wire/json.h"

namespace nl::api {
namespace {

model::HostVolumeStub volume_stub(const model::HostVolume& volume) {
    model::HostVolumeStub out;
    out.id = volume.id;
    out.namespace_ = volume.namespace_;
    out.name = volume.name;
    out.plugin_id = volume.plugin_id;
    out.node_id = volume.node_id;
    out.node_pool = volume.node_pool;
    out.capacity_bytes = volume.capacity_bytes;
    out.state = volume.state;
    out.create_index = volume.create_index;
    out.create_time = volume.create_time;
    out.modify_index = volume.modify_index;
    out.modify_time = volume.modify_time;
    return out;
}

Outcome host_volumes(const Request& request, const Context& context) {
    return read(
        request,
        context,
        [ns = namespace_of(request),
         node = text_param(request, "node_id"),
         pool = text_param(request, "node_pool")](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            std::vector<const model::HostVolume*> rows;
            for (const auto& volume : c.state.host_volumes()) {
                if (visible(c, ns, {policy::ObjectKind::HostVolume, volume.namespace_}) &&
                    (volume.id.starts_with(uuid_text_prefix(options.prefix)) ||
                     volume.name.starts_with(options.prefix)) &&
                    (node.empty() || volume.node_id == node) &&
                    (pool.empty() || volume.node_pool == pool)) {
                    rows.push_back(&volume);
                }
            }
            NL_TRY(
                Look look,
                list_named(
                    rows,
                    options,
                    [](const auto& row) { return row.namespace_ + "." + row.id; },
                    [&c](const model::HostVolume& row) {
                        model::HostVolumeStub stub = volume_stub(row);
                        stub.state = server::shown_volume_state(c.state, row);
                        return stub;
                    }
                )
            );
            look.index = waitable_index(c, TableId::HostVolumes);
            look.keys = {watch_list(TableId::HostVolumes, ns)};
            return look;
        }
    );
}

Outcome volumes(const Request& request, const PathValues&, const Context& context) {
    const std::string type = text_param(request, "type");
    if (type == "host") {
        return host_volumes(request, context);
    }
    if (!type.empty() && type != "csi") {
        return text_response(404, "resource not found");
    }
    // Without a type there is nothing to list.
    return type.empty() ? json_response("[]") : list_csi_volumes(request, context);
}

model::ScalingPolicyListStub policy_stub(const model::ScalingPolicy& row) {
    model::ScalingPolicyListStub stub;
    stub.id = row.id;
    stub.enabled = row.enabled;
    stub.type = row.type;
    stub.target = row.target;
    stub.create_index = row.create_index;
    stub.modify_index = row.modify_index;
    return stub;
}

Outcome policies(const Request& request, const PathValues&, const Context& context) {
    return read(
        request,
        context,
        [ns = namespace_of(request),
         job = text_param(request, "job"),
         type = text_param(request, "type")](
            const Context& c, const ReadOptions& options
        ) -> Result<Look> {
            std::vector<const model::ScalingPolicy*> rows;
            for (const auto& policy : c.state.scaling_policies()) {
                const auto target = [&](std::string_view key) {
                    const auto found = policy.target.find(key);
                    return found == policy.target.end() ? std::string() : found->second;
                };
                const std::string target_ns = target("Namespace");
                if (visible(c, ns, {policy::ObjectKind::ScalingPolicy, target_ns}) &&
                    (job.empty() || target("Job") == job) &&
                    (type.empty() || policy.type == type) &&
                    policy.id.starts_with(uuid_text_prefix(options.prefix))) {
                    rows.push_back(&policy);
                }
            }
            return of_table(
                list_named(
                    rows, options, [](const auto& row) { return row.id; }, policy_stub
                ),
                c,
                TableId::ScalingPolicies
            );
        }
    );
}

Result<Look> policy(const Context& c, const Query& query) {
    return named_look(
        c, TableId::ScalingPolicies, "policy not found", c.state.scaling_policy(query.id)
    );
}

constexpr Route kVolumesRoutes[] = {
    {{kGet,
      "/v1/volumes",
      Where::Server,
      "ns:host-volume-read|ns:csi-list-volume|ns:csi-read-volume|ns:csi-mount-volume|ns:list-jobs",
      "type node_id node_pool plugin_id"},
     "List volumes.",
     volumes,
     {.answer = "[]HostVolumeStub", .timer = "volume.list"}},
    {{kGet,
      "/v1/scaling/policies",
      Where::Server,
      "ns:list-scaling-policies|ns:list-jobs&ns:read-job",
      "job type"},
     "List scaling policies.",
     policies,
     {.answer = "[]ScalingPolicyListStub", .timer = "scaling.list_policies"}},
    {{kGet, "/v1/scaling/policy/{id}", Where::Server, "scaling:read-scaling-policy", ""},
     "Read a scaling policy.",
     reads<policy>,
     {.answer = "ScalingPolicy", .timer = "scaling.get_policy"}},
};

}  // namespace

std::span<const Route> volume_routes() {
    return kVolumesRoutes;
}

}  // namespace nl::api
