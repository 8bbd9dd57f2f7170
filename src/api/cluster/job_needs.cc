#include "api/cluster/job_needs.h"

#include "api/handling/reading.h"
#include "api/routes.h"
#include "api/runs/output_store.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "base/letters.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "jobspec/driver_options.h"
#include "model/allocation/volume_claim.h"
#include "overlay/protected_ports.h"
#include "server/backups/store_mounts.h"
#include "wire/value_json.h"

#include <algorithm>
#include <functional>

namespace nl::api {
namespace {

constexpr std::size_t kJobsPerNeedMax = 5;
constexpr std::size_t kValuesPerNeedMax = 256;

using AddNeed = std::function<void(std::string_view kind, std::string_view value)>;

/// Returns the elements of a list, or the value itself, as a single block is written.
Value::List option_items(const Value& config, std::string_view option) {
    const Value& value = value_or_null_at(config, {option});
    return value.as_list() != nullptr ? *value.as_list()
           : value.is_null()          ? Value::List()
                                      : Value::List(1, value);
}

/// Returns the source of a mount or device, which is a block or has the form "SOURCE:TARGET".
std::string source_of_item(const Value& item, std::string_view key) {
    const std::string* text = item.as_string();
    return text != nullptr ? text->substr(0, text->find(':')) : text_at(item, {key});
}

void add_container_needs(const Value& config, const AddNeed& add) {
    for (const Value& device : option_items(config, "devices")) {
        add(need::kDevice, source_of_item(device, "host_path"));
    }
    for (const std::string& option : text_list_at(config, {"security_opt"})) {
        add(need::kSecurityOption, option);
    }
    for (const std::string& option : text_list_at(config, {"selinux_opts"})) {
        add(need::kSecurityOption, "label=" + option);
    }
    if (const std::string profile = text_at(config, {"apparmor_profile"}); !profile.empty()) {
        add(need::kSecurityOption, "apparmor=" + profile);
    }
    for (const std::string& capability : text_list_at(config, {"cap_add"})) {
        add(need::kCapability, capability);
    }
    const bool* seccomp = value_or_null_at(config, {"seccomp"}).as_bool();
    bool is_privileged = flag_at(config, {"privileged"}) || (seccomp != nullptr && !*seccomp) ||
                         !text_at(config, {"seccomp_profile"}).empty();
    for (const char* mode : {"pid_mode", "ipc_mode", "uts_mode", "userns_mode", "userns"}) {
        const std::string value = text_at(config, {mode});
        is_privileged = is_privileged || value == "host" || value.starts_with("container:") ||
                        value.starts_with("ns:");
    }
    for (const char* option : {"volumes", "mount", "mounts"}) {
        for (const Value& mount : option_items(config, option)) {
            const std::string source = source_of_item(mount, "source");
            is_privileged = is_privileged || source.ends_with(".sock");
            if (source.starts_with('/') || source.starts_with("${") ||
                text_at(mount, {"type"}) == "volume") {
                add(need::kHostPath, "");
            }
        }
    }
    if (!text_at(config, {"volume_driver"}).empty()) {
        add(need::kHostPath, "");
    }
    if (is_privileged) {
        add(need::kPrivileged, "");
    }
}

void add_artifact_needs(const model::Task& task, const AddNeed& add) {
    for (const model::TaskArtifact& artifact : task.artifacts) {
        const std::string& source = artifact.getter_source;
        const auto has = [&](const char* option) {
            return artifact.getter_options.contains(option) ||
                   source.contains(fmt::format("{}=", option));
        };
        if ((source.contains("ssh://") || source.contains("git@")) && !has("sshkey")) {
            add(need::kCredentials, "ssh");
        } else if (source.starts_with("gcs::") || source.contains("googleapis.com/storage")) {
            add(need::kCredentials, "gcs");
        } else if ((source.starts_with("s3:") || source.contains(".amazonaws.com")) &&
                   !has("aws_access_key_id")) {
            add(need::kCredentials, has("aws_profile") ? "aws_profile" : "s3");
        }
    }
}

/// Finds the names that follow `$`, `${` or a template's `env "`.
void add_variable_needs(const model::Task& task, std::string_view text, const AddNeed& add) {
    add(need::kVariable, "");
    for (const std::string_view lead : {"$", "env \"", "env \\\""}) {
        for (std::size_t at = text.find(lead); at != std::string_view::npos;
             at = text.find(lead, at + 1)) {
            const std::string_view rest = strings::trim_left(text.substr(at + lead.size()), "{");
            const auto end = std::ranges::find_if_not(rest, [](char c) {
                return c == '_' || (c >= '0' && c <= '9') ||
                       (lower_case(c) >= 'a' && lower_case(c) <= 'z');
            });
            const std::string name(rest.begin(), end);
            if (!name.starts_with("NOMAD_") &&
                (!task.env.contains(name) || task.env.at(name).contains("${" + name))) {
                add(need::kVariable, name);
            }
        }
    }
}

void add_task_needs(const model::Task& task, const AddNeed& add) {
    const Value config(task.config);
    std::string text = wire::write_json(config);
    for (const auto& [name, value] : task.env) {
        text += " " + value;
    }
    for (const model::Template& one : task.templates) {
        text += " " + one.embedded_tmpl;
    }
    const jobspec::DriverIsolation isolation = jobspec::isolation_of(task.driver);
    if (isolation == jobspec::DriverIsolation::Image) {
        const std::string driver = task.driver == "containerd-driver" ? "containerd" : task.driver;
        add_container_needs(config, [&](std::string_view kind, std::string_view value) {
            // Only the node can interpolate a value.
            if (!value.contains("${")) {
                add(fmt::format("{} {}", kind, driver), value);
            }
        });
    } else if (isolation == jobspec::DriverIsolation::Files) {
        add_variable_needs(task, text, add);
        if (text.contains("/etc/nomad.d")) {
            add(need::kConfigFiles, "");
        }
    }
    if (text.contains("api.sock") || text.contains("NOMAD_UNIX_ADDR")) {
        add(need::kTaskApi, "");
    }
    add_artifact_needs(task, add);
}

void add_volume_needs(
    const model::Job& job,
    const model::TaskGroup& group,
    const model::Node& node,
    const AddNeed& add
) {
    for (const auto& [label, request] : group.volumes) {
        for (const auto& [name, volume] : node.host_volumes) {
            if (request.per_alloc ? !name.starts_with(request.source + "[")
                                  : name != request.source) {
                continue;
            }
            if (volume.id.empty() && model::claims_volume(job, group, request)) {
                add(need::kStaticVolume, name);
            }
            if (group.update && group.update->canary > 0 &&
                model::has_one_writing_version(job, group, request)) {
                add(need::kCanaryVolume, name);
            }
        }
    }
}

Result<Look> get_job_needs(const Context& context, const Query& query) {
    const model::Node* node = node_by_id(context, query.id);
    if (node == nullptr) {
        return fail(ErrorCode::NotFound, "node not found");
    }
    NL_TRY(const OutputStoreConfig config, output_store(context));
    StoreOwners store{config.kind == "volume" ? config.volume : "", {}};
    for (const model::ACLToken& token : context.state.acl_tokens()) {
        if (token.type == "management") {
            store.tokens.insert(token.accessor_id);
        }
    }
    JobNeeds needs;
    for (const state::JobRow& row : context.state.jobs()) {
        if (const model::Job& job = *row.job;
            may_start_again(job.parent_id, job.type, job.status, job.stop)) {
            needs.add(job, node, store);
        }
    }
    // What a node reports is shown to users who may not know the jobs of other namespaces.
    for (auto& [kind, values] : needs.kinds) {
        for (auto& [value, jobs] : values) {
            jobs.clear();
        }
    }
    Look look;
    look.response = {200, {{"Content-Type", "application/octet-stream"}}, encode(needs)};
    look.index = waitable_index(context, state::TableId::Jobs);
    look.keys = {state::watch_table(state::TableId::Jobs)};
    return look;
}

constexpr Route kJobNeedsRoutes[] = {
    {{kGet, "/v1/node/{node}/needs", Where::Server, "own-node", ""},
     "Read what the registered jobs ask of a node, as that node.",
     reads<get_job_needs>},
};

}  // namespace

void JobNeeds::add(const model::Job& job, const model::Node* node, const StoreOwners& store) {
    const auto is_its_datacenter = [&](const std::string& pattern) {
        return strings::glob_matches(pattern, node->datacenter);
    };
    const auto excludes = [&](const auto& owner) {
        return node != nullptr && unmet_constraint(*node, owner.constraints) != nullptr;
    };
    if (node != nullptr &&
        ((job.node_pool != node->node_pool && job.node_pool != "all") ||
         std::ranges::none_of(job.datacenters, is_its_datacenter) || excludes(job))) {
        return;
    }
    const std::string name = job.namespace_ + "/" + job.id;
    const auto record = [&](std::string_view kind, std::string_view value) {
        auto& values = kinds[std::string(kind)];
        if (values.size() < kValuesPerNeedMax || values.contains(std::string(value))) {
            std::vector<std::string>& jobs = values[std::string(value)];
            if (jobs.size() < kJobsPerNeedMax && std::ranges::count(jobs, name) == 0) {
                jobs.push_back(name);
            }
        }
    };
    if (node != nullptr && !store.volume.empty() && !job.nomad_token_id.empty() &&
        !store.tokens.contains(job.nomad_token_id)) {
        const auto reserved = server::volumes_with_store(*node, store.volume);
        if (const std::string volume = server::mounted_store_volume(job, reserved);
            !volume.empty()) {
            record(need::kStore, volume);
        }
    }
    for (const model::TaskGroup& group : job.task_groups) {
        if (!excludes(group) && std::ranges::none_of(group.tasks, excludes)) {
            for (const model::Task& task : group.tasks) {
                add_task_needs(task, record);
            }
            if (!overlay::protected_port_labels(group).empty()) {
                record(need::kProtectedPort, "");
            }
            if (node != nullptr) {
                add_volume_needs(job, group, *node, record);
            }
        }
    }
}

bool may_start_again(
    std::string_view parent, std::string_view type, std::string_view status, bool is_stopped
) {
    return parent.empty() && (type != "batch" || status != "dead" || is_stopped);
}

std::span<const Route> job_needs_routes() {
    return kJobNeedsRoutes;
}

}  // namespace nl::api
