#include "api/jobs/job_intake.h"

#include "api/access/acl.h"
#include "api/handling/access.h"
#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/images/stored_images.h"
#include "api/jobs/canary_volumes.h"
#include "api/jobs/change_mode_default.h"
#include "api/jobs/job_cycles.h"
#include "api/jobs/nomad_clients.h"
#include "api/jobs/ownership.h"
#include "api/jobs/submitter_jobs.h"
#include "api/jobs/team_time_limit.h"
#include "api/jobs/vault_use.h"
#include "api/jobs/version_values.h"
#include "api/regions/elsewhere.h"
#include "api/status.h"
#include "api/volumes/job_volumes.h"
#include "base/value_access.h"
#include "jobspec/canonicalize.h"
#include "jobspec/driver_options.h"
#include "jobspec/publish_options.h"
#include "jobspec/region_copy.h"
#include "jobspec/size_limits.h"
#include "jobspec/validate/ignored.h"
#include "jobspec/validate/validate.h"
#include "model/runs/external_dependency.h"
#include "model/runs/steps.h"
#include "model/runs/submission.h"
#include "model/runs/submitter.h"
#include "overlay/jobs.h"
#include "server/backups/backup_jobs.h"
#include "server/updates/rollouts.h"
#include "state/commands/job.h"
#include "state/queries/network.h"
#include "wire/free_form.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace nl::api {
namespace {

std::string first_of(std::initializer_list<std::string> texts) {
    for (const auto& text : texts) {
        if (!text.empty()) {
            return text;
        }
    }
    return "";
}

/// An empty list of enabled ones enables all; disabled ones are disabled in any case.
bool enables(
    const std::vector<std::string>& enabled,
    const std::vector<std::string>& disabled,
    const std::string& name
) {
    return (enabled.empty() || std::ranges::find(enabled, name) != enabled.end()) &&
           std::ranges::find(disabled, name) == disabled.end();
}

std::string not_allowed(
    std::string_view what, const std::vector<std::string>& names, const std::string& ns
) {
    if (names.empty()) {
        return "";
    }
    if (names.size() == 1) {
        return fmt::format(
            "used {} \"{}\" is not allowed in namespace \"{}\"", what, names.front(), ns
        );
    }
    return fmt::format(
        "used {}s [\"{}\"] are not allowed in namespace \"{}\"", what, fmt::join(names, "\" \""), ns
    );
}

/// Why the namespace's capabilities do not allow the job; "" if they do.
std::string refused_by_namespace(const model::Job& job, const model::Namespace& ns) {
    if (std::string vault = vault_cluster_error(job, ns); !vault.empty() || !ns.capabilities) {
        return vault;
    }
    const model::NamespaceCapabilities& able = *ns.capabilities;
    std::vector<std::string> drivers;
    std::vector<std::string> modes;
    for (const auto& group : job.task_groups) {
        for (const auto& task : group.tasks) {
            // Outside a team, that driver runs a command as the agent's user.
            const bool is_raw =
                model::is_submitter_task(task) && !model::is_member_namespace(ns.name);
            const std::string driver = is_raw ? "raw_exec" : task.driver;
            if (!enables(able.enabled_task_drivers, able.disabled_task_drivers, driver)) {
                drivers.push_back(driver);
            }
        }
        for (const auto& network : group.networks) {
            const std::string mode = network.mode.empty() ? "host" : network.mode;
            if (!enables(able.enabled_network_modes, able.disabled_network_modes, mode)) {
                modes.push_back(mode);
            }
        }
    }
    std::string text = not_allowed("task driver", drivers, ns.name);
    return text.empty() ? not_allowed("group network mode", modes, ns.name) : text;
}

/// Whether tasks in the pool may use more memory than they reserve.
bool oversubscribes(const std::string& pool_name, const Context& context) {
    if (!context.state) {
        return false;  // A client without a server, which only reads job files.
    }
    const model::NodePool* pool = context.state.node_pool(pool_name);
    if (pool != nullptr && pool->scheduler_configuration &&
        pool->scheduler_configuration->memory_oversubscription_enabled) {
        return *pool->scheduler_configuration->memory_oversubscription_enabled;
    }
    return context.state.scheduler_config().memory_oversubscription_enabled;
}

/// Whether the servers' configuration has a `consul` block.
bool has_consul(const AgentView& agent) {
    const Value* consuls = member(agent.config, "Consuls");
    return consuls != nullptr && consuls->as_list() != nullptr && !consuls->as_list()->empty();
}

std::ptrdiff_t count_network_groups(const model::Job& job) {
    return std::ranges::count_if(job.task_groups, overlay::requires_network);
}

jobspec::AdmitOptions admit_options(const Context& context) {
    return {
        .consul = has_consul(*context.agent),
        .vault_identities = vault_use(*context.agent).identities,
        .private_network = context.state && state::has_private_network(context.state)
    };
}

/// The answer to a job that names one namespace in a request for another, if it does. "default" in
/// a job is what canonicalizing one without a namespace gives, and no choice.
std::optional<Response> other_namespace(
    const Request& request,
    const JobRequest& body,
    const model::JobSpec& spec,
    const Context& context
) {
    const std::string asked = first_of({text_param(request, "namespace"), body.namespace_});
    const std::string own = spec.namespace_.value_or("");
    if (asked.empty() || own.empty() || own == asked || own == "default") {
        return {};
    }
    const policy::Acl& acl = *caller_of(context).acl;
    if (!acl.allows_namespace(asked) || !acl.allows_namespace(own)) {
        return denied();
    }
    return text_response(
        400,
        fmt::format(
            "mismatched request namespace: the request specifies \"{}\", but the job specifies "
            "\"{}\"",
            asked,
            own
        )
    );
}

/// What speaks against the job. `thorough` also refuses what Nomad would take and nobody can mean,
/// such as a service's port that no network has.
jobspec::Findings validated(const model::Job& job, const Context& context, bool thorough) {
    const ServerLimits& limits = context.agent->limits;
    std::vector<std::string> vaults = vault_use(*context.agent).clusters;
    const bool vault = std::erase(vaults, "default") > 0;
    return jobspec::validate(
        job,
        {.priority_max = limits.job_priority_max,
         .count_max = limits.job_count_max,
         .memory_oversubscription = oversubscribes(job.node_pool, context),
         .vault = vault,
         .other_vaults = std::move(vaults),
         .drivers = &jobspec::driver_options(),
         .thorough = thorough,
         .zones = context.agent->zones.get(),
         .scaling_sources = limits.scaling_sources ? &*limits.scaling_sources : nullptr}
    );
}

}  // namespace

std::string errors_text(const std::vector<std::string>& errors) {
    return jobspec::errors_text(errors);
}

std::expected<Intake, Response> take_job(
    const Request& request, const JobRequest& body, const Context& context, IntakeFor purpose
) {
    if (body.job.as_map() == nullptr) {
        return std::unexpected(text_response(400, "Job must be specified"));
    }
    Value completed;
    std::vector<std::string> client_warnings;
    if (context.state && purpose == IntakeFor::Registration && is_from_nomad_library(request) &&
        !request.path.ends_with("/jobs/parse")) {
        const std::string ns = first_of(
            {text_param(request, "namespace"),
             body.namespace_,
             text_at(body.job, {"Namespace"}),
             "default"}
        );
        if (const auto stored = context.state.job(ns, text_at(body.job, {"ID"}))) {
            completed = body.job;
            client_warnings = keep_dropped_fields(completed, *stored);
        }
    }
    auto spec = wire::from_value<model::JobSpec>(completed.is_null() ? body.job : completed);
    if (!spec) {
        // Go names the whole way to a field, and the job is one of the request's own.
        constexpr std::string_view kOfJob = "Go struct field Job.";
        Error error = std::move(spec.error());
        // Only formats text: this completes the path in it.
        if (const auto at = error.message.find(kOfJob); at != std::string::npos) {
            error.message.insert(at + kOfJob.size(), "Job.");
        }
        return std::unexpected(error_response(error));
    }
    if (purpose == IntakeFor::Registration && !spec->id) {
        return std::unexpected(text_response(400, "Job ID hasn't been provided"));
    }
    spec->region = first_of(
        {text_param(request, "region"),
         body.region,
         spec->region.value_or(""),
         context.agent->region}
    );
    // "global" is what canonicalizing a job without a region gives, and no choice.
    if (*spec->region == "global") {
        spec->region = context.agent->region;
    }
    if (*spec->region != context.agent->region) {
        return std::unexpected(error_response(500, unknown_region()));
    }
    const std::string own = spec->namespace_.value_or("");
    if (purpose == IntakeFor::Check) {
        // Clients send their own namespace along, whatever the job's is.
        spec->namespace_ = first_of({own, text_param(request, "namespace"), "default"});
    } else {
        if (auto refused = other_namespace(request, body, *spec, context)) {
            return std::unexpected(std::move(*refused));
        }
        spec->namespace_ =
            first_of({text_param(request, "namespace"), body.namespace_, own, "default"});
    }
    if (const auto size = jobspec::check_size_limits(*spec); !size) {
        return std::unexpected(error_response(size.error()));
    }
    const ServerLimits& limits = context.agent->limits;
    if (spec->priority.value_or(0) == 0) {
        spec->priority = limits.job_priority_default;
    }
    // Only a launch gives a job a parent: its tasks have that one's identity and variables.
    const auto old =
        context.state ? context.state.job(*spec->namespace_, spec->id.value_or("")) : nullptr;
    spec->parent_id = old != nullptr ? old->parent_id : "";
    // The exception is a one-off task. Its submitter could also replace the parent job, so it
    // gains no access.
    if (const std::string parent = text_param(request, "parent"); !parent.empty()) {
        if (old != nullptr || spec->type != "batch" || spec->periodic || spec->parameterized_job ||
            !spec->id.value_or("").starts_with(parent + "/run-")) {
            return std::unexpected(text_response(
                400, "parent requires a new, plain batch job whose ID starts with PARENT/run-"
            ));
        }
        spec->parent_id = parent;
    }
    // Without a state this agent only reads job files: it is a client, or knows no cluster yet.
    if (context.state) {
        if (const auto* ns = context.state.namespace_(*spec->namespace_); ns != nullptr) {
            choose_vaults(*spec, *ns);
        }
        choose_change_modes(*spec, context);
    }
    Intake out;
    out.job = jobspec::to_job(*spec, admit_options(context));
    if (context.state) {
        default_to_team_time_limit(out.job, old.get(), context.state);
    }
    const std::vector<std::string> image_problems =
        context.state ? admit_images(out.job, context, purpose == IntakeFor::Registration)
                      : std::vector<std::string>();
    if (jobspec::is_multiregion_job(out.job)) {
        auto copy = jobspec::region_copy(out.job, context.agent->region);
        if (copy) {
            std::swap(out.job, *copy);
            copy->region = "global";
            out.everywhere = std::make_shared<const model::Job>(std::move(*copy));
        } else if (purpose == IntakeFor::Registration) {
            return std::unexpected(error_response(500, copy.error()));
        }
    }
    const bool system = out.job.type == "system";
    if (system && std::ranges::any_of(out.job.task_groups, [](const auto& group) {
            return group.scaling.has_value();
        })) {
        return std::unexpected(
            text_response(400, "Task groups with job type system do not support scaling blocks")
        );
    }
    const bool thorough = purpose == IntakeFor::Registration ||
                          bool_param(request, "thorough").value_or(false).value_or(false);
    if (const auto nesting = thorough ? wire::check_free_form(*spec) : Result<void>(); !nesting) {
        return std::unexpected(error_response(nesting.error()));
    }
    jobspec::Findings found = validated(out.job, context, thorough);
    if (thorough) {
        std::ranges::move(jobspec::ignored_settings(*spec), std::back_inserter(found.warnings));
    }
    std::ranges::move(client_warnings, std::back_inserter(found.warnings));
    out.errors = std::move(found.errors);
    if (context.state && count_network_groups(out.job) > 0 &&
        !state::has_private_network(context.state)) {
        out.errors.emplace_back("allow requires the private network; run `network enable` first");
    }
    out.errors.append_range(image_problems);
    if (context.state && thorough) {
        out.errors.append_range(
            canary_volume_errors(context.state, out.job, !body.submission.is_null())
        );
    }
    out.warnings = jobspec::warnings_text(found.warnings);
    out.warning_list = std::move(found.warnings);
    return out;
}

void keep_stored_form(model::Job& job, const model::Job* old, const Context& context) {
    using state::commands::spec_changed;
    inherit_value_set(job, old, context);
    // A job that was stored before the private network was enabled must lose its proxy tasks.
    if (old != nullptr && spec_changed(*old, job) &&
        count_network_groups(*old) == count_network_groups(job) &&
        !spec_changed(jobspec::to_job(jobspec::to_spec(*old), admit_options(context)), job)) {
        job = *old;
    }
}

namespace {

/// What a job waits for in other namespaces tells about them.
Result<void> check_other_jobs(const model::Job& job, const Context& context) {
    std::vector<const std::vector<model::Dependency>*> places{&job.after};
    if (job.periodic) {
        places.push_back(&job.periodic->after);
    }
    for (const model::TaskGroup& group : job.task_groups) {
        places.push_back(&group.after);
    }
    const policy::CapabilitySet reads = policy::bit(policy::Capability::ReadJob);
    for (const auto* after : places) {
        for (const model::Dependency& dependency : *after) {
            const auto work = model::parse_external_dependency(dependency.name);
            if (work && !work->namespace_.empty() &&
                !may(context, std::string(work->namespace_), reads)) {
                return std::unexpected(missing_capability(reads, std::string(work->namespace_)));
            }
        }
    }
    return {};
}

}  // namespace

Result<void> check_job_access(
    const model::Job& job, policy::CapabilitySet any_of, const Context& context
) {
    if (!may(context, job.namespace_, any_of)) {
        return std::unexpected(missing_capability(any_of, job.namespace_));
    }
    NL_TRY_VOID(check_other_jobs(job, context));
    const policy::Acl& acl = *caller_of(context).acl;
    for (const auto& group : job.task_groups) {
        for (const auto& [name, volume] : group.volumes) {
            const auto mount = volume.read_only ? policy::HostVolumeMount::ReadOnly
                                                : policy::HostVolumeMount::ReadWrite;
            if (volume.type == "host" && !acl.allows_host_volume(volume.source, mount) &&
                !is_volume_of_job(job, volume, context)) {
                return fail(
                    ErrorCode::PermissionDenied,
                    "{}. This request requires a policy with host_volume \"{}\" {{ policy = \"{}\" "
                    "}}",
                    kPermissionDenied,
                    volume.source,
                    volume.read_only ? "read" : "write"
                );
            }
            const policy::CapabilitySet mounts = policy::bit(policy::Capability::CsiMountVolume);
            if (volume.type == "csi" && !may(context, job.namespace_, mounts)) {
                return std::unexpected(missing_capability(mounts, job.namespace_));
            }
            if (volume.type == "csi" && !acl.allows_plugin(policy::Level::Read)) {
                return fail(
                    ErrorCode::PermissionDenied,
                    "{}. This request requires a policy with plugin {{ policy = \"read\" }}",
                    kPermissionDenied
                );
            }
        }
        const policy::CapabilitySet plugins = policy::bit(policy::Capability::CsiRegisterPlugin);
        const auto is_plugin = [](const auto& task) { return task.csi_plugin_config.has_value(); };
        if (std::ranges::any_of(group.tasks, is_plugin) && !may(context, job.namespace_, plugins)) {
            return std::unexpected(missing_capability(plugins, job.namespace_));
        }
    }
    return check_ownership(job, context);
}

Result<void> check_registration(
    const model::Job& job, const model::Job* old, const Context& context
) {
    const auto refuse = [](std::string text) {
        return std::unexpected(Error{ErrorCode::Internal, std::move(text)});
    };
    NL_TRY_VOID(check_submitter_job(job, context));
    NL_TRY_VOID(check_team_time_limit(job, old, context.state));
    NL_TRY_VOID(check_created_volumes(job));
    const model::Namespace* ns = context.state.namespace_(job.namespace_);
    std::vector<std::string> problems;
    if (ns == nullptr) {
        problems.push_back(
            fmt::format("job \"{}\" is in nonexistent namespace \"{}\"", job.id, job.namespace_)
        );
    } else if (auto text = refused_by_namespace(job, *ns); !text.empty()) {
        problems.push_back(std::move(text));
    }
    if (context.state.node_pool(job.node_pool) == nullptr) {
        problems.push_back(
            fmt::format("job \"{}\" is in nonexistent node pool \"{}\"", job.id, job.node_pool)
        );
    }
    if (auto text = dependency_cycle(job, context.state); !text.empty()) {
        problems.push_back(std::move(text));
    }
    if (server::is_backup_job(job)) {
        // Its task would be given the keys of the store and of all backups.
        problems.push_back(fmt::format(
            "the driver \"{}\" is reserved for jobs created by `volume backup` and `volume "
            "restore`",
            model::kBackupDriver
        ));
    }
    if (!problems.empty()) {
        return refuse(problems_text(problems));
    }
    if (old == nullptr) {
        return job.dispatched ? Result<void>(refuse("job can't be submitted with 'Dispatched' set"))
                              : Result<void>();
    }
    if (old->type != job.type) {
        return refuse(
            fmt::format("cannot update job from type \"{}\" to \"{}\"", old->type, job.type)
        );
    }
    if (old->periodic && !job.periodic) {
        return refuse("cannot update periodic job to being non-periodic");
    }
    if (!old->periodic && job.periodic) {
        return refuse("cannot update non-periodic job to being periodic");
    }
    if (old->parameterized_job && !job.parameterized_job) {
        return refuse("cannot update parameterized job to being non-parameterized");
    }
    if (!old->parameterized_job && job.parameterized_job) {
        return refuse("cannot update non-parameterized job to being parameterized");
    }
    if (old->dispatched != job.dispatched) {
        return refuse("field 'Dispatched' is read-only");
    }
    return {};
}

Result<void> check_stored_job(
    const model::Job& job,
    const model::Job& current,
    policy::CapabilitySet any_of,
    const Context& context
) {
    // A version that was accepted once may come back, whatever has been refused as a mistake since.
    if (const jobspec::Findings found = validated(job, context, false); !found.errors.empty()) {
        return std::unexpected(Error{ErrorCode::Internal, errors_text(found.errors)});
    }
    NL_TRY_VOID(check_job_access(job, any_of, context));
    return check_registration(job, &current, context);
}

}  // namespace nl::api
