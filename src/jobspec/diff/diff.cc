#include "jobspec/diff/diff.h"

#include "base/check.h"
#include "jobspec/diff/diff_parts.h"

#include <algorithm>
#include <charconv>

namespace nl::jobspec {
namespace {

using namespace differences;
using model::Job;
using model::Task;
using model::TaskGroup;

template <class... Lists>
bool changed(const Lists&... lists) {
    const auto differs = [](const auto& d) { return d.type != kNone; };
    return (std::ranges::any_of(lists, differs) || ...);
}

/// The plain fields of a job, group or task that is new, gone or edited. `only_edited` are added
/// where both sides exist.
template <class T>
void own_fields(
    const T* before,
    const T* after,
    Names without,
    void (*only_edited)(const T&, Texts&),
    std::vector<FieldDiff>& out
) {
    Texts old = plain_texts(shape_of<T>(), before, without);
    Texts now = plain_texts(shape_of<T>(), after, without);
    if (before != nullptr && after != nullptr) {
        only_edited(*before, old);
        only_edited(*after, now);
    }
    compare_texts(old, now, DiffContext::OnlyChanges, out);
}

/// Calls with every pair of the same name, null where one side has none; in order of name.
template <class List, class F>
void by_name(const List& before, const List& after, F each) {
    using T = typename List::value_type;
    std::map<std::string_view, std::pair<const T*, const T*>> all;
    for (const T& t : before) {
        all[t.name].first = &t;
    }
    for (const T& t : after) {
        all[t.name].second = &t;
    }
    for (const auto& [name, pair] : all) {
        each(std::string(name), pair.first, pair.second);
    }
}

template <class T>
std::string kind_of(const T* before, const T* after) {
    const bool same =
        before != nullptr && after != nullptr && same_content(shape_of<T>(), before, after);
    return std::string(
        before == nullptr  ? kAdded
        : after == nullptr ? kDeleted
        : same             ? kNone
                           : kEdited
    );
}

Texts secret_texts(const model::Secret& secret) {
    Texts out = texts_of(secret);
    out.merge(flattened(ValueMap{{"Config", Value(secret.config)}}));
    return out;
}

void action_parts(const model::Action& old, const model::Action& now, Parts& out) {
    out.text_set("Args", old.args, now.args);
}

std::string artifact_key(const model::TaskArtifact& artifact) {
    return artifact.relative_dest;
}

int artifact_likeness(const model::TaskArtifact& old, const model::TaskArtifact& now, bool) {
    return old.relative_dest == now.relative_dest ? 1 : 0;
}

std::string text_of_after(const std::vector<model::Dependency>& after) {
    std::string out;
    for (const model::Dependency& dependency : after) {
        out += (out.empty() ? "" : ", ") + dependency.name;
        out += dependency.until.empty() ? "" : " " + dependency.until;
    }
    return out;
}

model::TaskDiff task_diff(
    const std::string& name, const Task* before, const Task* after, DiffContext context
) {
    model::TaskDiff out{.type = kind_of(before, after), .name = name};
    own_fields<Task>(
        before,
        after,
        {"Name"},
        [](const Task& task, Texts& to) { to.emplace("After", text_of_after(task.after)); },
        out.fields
    );
    const Task& old = or_empty(before);
    const Task& now = or_empty(after);
    Parts parts(context, out.objects);
    parts.list(kConstraintForm, old.constraints, now.constraints);
    parts.list(kAffinityForm, old.affinities, now.affinities);
    parts.config("Config", old.config, now.config);
    parts.object(kResourcesForm, old.resources, now.resources);
    parts.plain("LogConfig", old.log_config, now.log_config);
    parts.plain("DispatchPayload", old.dispatch_payload, now.dispatch_payload);
    parts.list(
        {.name = "Artifact",
         .match = Match::Likeness,
         .key = artifact_key,
         .likeness = artifact_likeness},
        old.artifacts,
        now.artifacts
    );
    parts.list(kServiceForm, old.services, now.services);
    parts.object({.name = "Vault"}, old.vault, now.vault);
    parts.list(
        {.name = "Secret", .texts = secret_texts, .match = Match::Key, .key = name_as_key},
        old.secrets,
        now.secrets
    );
    parts.plain("Consul", old.consul, now.consul);
    parts.list(kTemplateForm, old.templates, now.templates);
    parts.object(kIdentityForm, old.identity, now.identity);
    parts.list(kIdentityForm, old.identities, now.identities);
    parts.list({.name = "Action", .parts = action_parts}, old.actions, now.actions);
    parts.list(kVolumeMountForm, old.volume_mounts, now.volume_mounts);
    parts.plain("Schedule", or_empty(old.schedule.get()).cron, or_empty(now.schedule.get()).cron);
    if (before != nullptr && after != nullptr) {
        parts.object({.name = "Lifecycle"}, old.lifecycle, now.lifecycle);
        parts.object({.name = "RestartPolicy"}, old.restart_policy, now.restart_policy);
        parts.object({.name = "CSIPluginConfig"}, old.csi_plugin_config, now.csi_plugin_config);
    }
    return out;
}

Texts disconnect_texts(const model::DisconnectStrategy& disconnect) {
    return texts_of(disconnect, {}, Absent::Shown);
}

model::TaskGroupDiff group_diff(
    const std::string& name, const TaskGroup* before, const TaskGroup* after, DiffContext context
) {
    model::TaskGroupDiff out{.type = kind_of(before, after), .name = name};
    own_fields<TaskGroup>(
        before,
        after,
        {"Name"},
        [](const TaskGroup& group, Texts& to) {
            const auto time = [&](const char* field, const std::optional<Duration>& value) {
                to.emplace(field, value ? std::to_string(value->ns) : "");
            };
            time("ShutdownDelay", group.shutdown_delay);
            time("MaxRunDuration", group.max_run_duration);
            time("StopAfterClientDisconnect", group.stop_after_client_disconnect);
            time("MaxClientDisconnect", group.max_client_disconnect);
            to.emplace("After", text_of_after(group.after));
        },
        out.fields
    );
    const TaskGroup& old = or_empty(before);
    const TaskGroup& now = or_empty(after);
    Parts parts(context, out.objects);
    parts.list(kConstraintForm, old.constraints, now.constraints);
    parts.list(kAffinityForm, old.affinities, now.affinities);
    if (before != nullptr && after != nullptr) {
        parts.list(kSpreadForm, old.spreads, now.spreads);
    }
    parts.plain("RestartPolicy", old.restart_policy, now.restart_policy);
    parts.plain("Migrate", old.migrate, now.migrate);
    parts.plain("ReschedulePolicy", old.reschedule_policy, now.reschedule_policy);
    parts.plain("EphemeralDisk", old.ephemeral_disk, now.ephemeral_disk);
    parts.plain("Consul", old.consul, now.consul);
    parts.plain("Update", old.update, now.update, {"Stagger"});
    parts.object({.name = "Disconnect", .texts = disconnect_texts}, old.disconnect, now.disconnect);
    parts.list(kNetworkForm, old.networks, now.networks);
    parts.object(kScalingForm, old.scaling, now.scaling);
    parts.list(kServiceForm, old.services, now.services);
    add_volumes(old.volumes, now.volumes, parts);
    by_name(old.tasks, now.tasks, [&](const std::string& task, const Task* a, const Task* b) {
        out.tasks.push_back(task_diff(task, a, b, context));
    });
    return out;
}

void periodic_parts(
    const model::PeriodicConfig& old, const model::PeriodicConfig& now, Parts& out
) {
    if (old.specs != now.specs) {
        out.with(DiffContext::WholeObjects).text_set("Specs", old.specs, now.specs);
    }
}

void parameterized_parts(
    const model::ParameterizedJobConfig& old, const model::ParameterizedJobConfig& now, Parts& out
) {
    out.text_set("MetaOptional", old.meta_optional, now.meta_optional);
    out.text_set("MetaRequired", old.meta_required, now.meta_required);
}

void region_parts(
    const model::MultiregionRegion& old, const model::MultiregionRegion& now, Parts& out
) {
    if (old.datacenters != now.datacenters) {
        out.with(DiffContext::WholeObjects)
            .text_set("Datacenters", old.datacenters, now.datacenters);
    }
}

void multiregion_parts(const model::Multiregion& old, const model::Multiregion& now, Parts& out) {
    out.plain("Strategy", old.strategy, now.strategy);
    out.plain("Failover", old.failover, now.failover);
    out.list(
        {.name = "Region", .parts = region_parts, .match = Match::Key, .key = name_as_key},
        old.regions,
        now.regions
    );
    out.sort();
}

void ui_parts(const model::JobUIConfig& old, const model::JobUIConfig& now, Parts& out) {
    out.list({.name = "Link"}, old.links, now.links);
}

std::int64_t number(const std::string& text) {
    std::int64_t n = 0;
    std::from_chars(text.data(), text.data() + text.size(), n);
    return n;
}

/// Whether a running task can take the change of this object.
bool in_place(const ObjectDiff& o) {
    return o.name == "Service" || o.name == "Constraint" || o.name == "Affinity" ||
           o.name == "Spread" || o.name == "RestartPolicy";
}

void annotate_task(model::TaskDiff& task, const model::TaskGroupDiff& group) {
    if (task.type == kNone) {
        return;
    }
    if (group.type == kAdded || group.type == kDeleted) {
        task.annotations.emplace_back(group.type == kAdded ? "forces create" : "forces destroy");
        return;
    }
    bool destructive = task.type != kEdited;
    for (const FieldDiff& f : task.fields) {
        destructive = destructive ||
                      (f.type != kNone && f.name != "KillTimeout" && f.name != "ShutdownDelay");
    }
    for (const ObjectDiff& o : task.objects) {
        destructive = destructive || (o.type != kNone && !in_place(o));
    }
    task.annotations.emplace_back(
        destructive ? "forces create/destroy update" : "forces in-place update"
    );
}

}  // namespace

model::JobDiff diff(const Job* before, const Job* after, DiffContext context) {
    NL_ASSERT(before != nullptr || after != nullptr);
    model::JobDiff out{.id = after != nullptr ? after->id : before->id};
    own_fields<Job>(
        before,
        after,
        {"ID",
         "Status",
         "StatusDescription",
         "Version",
         "Stable",
         "CreateIndex",
         "ModifyIndex",
         "JobModifyIndex",
         "SubmitTime",
         "NomadTokenID",
         "Payload"},
        [](const Job& job, Texts& to) { to.emplace("After", text_of_after(job.after)); },
        out.fields
    );
    const Job& old = or_empty(before);
    const Job& now = or_empty(after);
    Parts parts(context, out.objects);
    if (!same_set(old.datacenters, now.datacenters)) {
        parts.text_set("Datacenters", old.datacenters, now.datacenters);
    }
    parts.list(kConstraintForm, old.constraints, now.constraints);
    parts.list(kAffinityForm, old.affinities, now.affinities);
    if (before != nullptr && after != nullptr) {
        parts.list(kSpreadForm, old.spreads, now.spreads);
    }
    by_name(
        old.task_groups,
        now.task_groups,
        [&](const std::string& name, const TaskGroup* a, const TaskGroup* b) {
            out.task_groups.push_back(group_diff(name, a, b, context));
        }
    );
    parts.object({.name = "Periodic", .parts = periodic_parts}, old.periodic, now.periodic);
    parts.object(
        {.name = "ParameterizedJob", .parts = parameterized_parts},
        old.parameterized_job,
        now.parameterized_job
    );
    parts.object(
        {.name = "Multiregion", .parts = multiregion_parts}, old.multiregion, now.multiregion
    );
    parts.object({.name = "UI", .parts = ui_parts}, old.ui, now.ui);
    out.type = before == nullptr                                   ? kAdded
               : after == nullptr                                  ? kDeleted
               : changed(out.fields, out.objects, out.task_groups) ? kEdited
                                                                   : kNone;
    return out;
}

void annotate(model::JobDiff& diff, const model::PlanAnnotations& annotations) {
    for (model::TaskGroupDiff& group : diff.task_groups) {
        if (const auto found = annotations.desired_tg_updates.find(group.name);
            found != annotations.desired_tg_updates.end()) {
            const model::DesiredUpdates& u = found->second;
            const auto count = [&](const char* what, std::int64_t n) {
                if (n != 0) {
                    group.updates.insert_or_assign(what, n);
                }
            };
            count("ignore", u.ignore);
            count("create", u.place);
            count("migrate", u.migrate);
            count("destroy", u.stop);
            count("in-place update", u.in_place_update);
            count("create/destroy update", u.destructive_update);
            count("canary", u.canary);
        }
        for (FieldDiff& field : group.fields) {
            if (field.name != "Count" || field.type == kNone) {
                continue;
            }
            const std::int64_t old = number(field.old);
            const std::int64_t now = number(field.new_);
            if (now != old) {
                field.annotations.emplace_back(now > old ? "forces create" : "forces destroy");
            }
        }
        for (model::TaskDiff& task : group.tasks) {
            annotate_task(task, group);
        }
    }
}

}  // namespace nl::jobspec
