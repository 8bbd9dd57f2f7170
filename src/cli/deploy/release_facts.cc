#include "cli/deploy/release_facts.h"

#include "cli/deploy/docker_resolver.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/job_adjustments.h"
#include "cli/deploy/provenance.h"
#include "drivers/engine/container_data.h"
#include "drivers/engine/options/create.h"
#include "model/anonymous_volumes.h"
#include "model/deploy_marks.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::size_t kMountedFilesCheckedMax = 100'000;

/// Returns null for a job that the servers reject, which registering it will report.
Result<Value> dry_run(Api& api, const Value& job) {
    return or_empty_if_rejected(api.read_with_body(
        {"job", Doc(job)["ID"].text(), "plan"}, Value::Map{{"Job", job}, {"Diff", true}}
    ));
}

/// Uses the change times, which a copy cannot preserve, and which show deletions in a directory.
bool has_changed_since(const std::string& path, std::int64_t unix_ns) {
    const auto is_newer = [unix_ns](const std::filesystem::path& file) {
        struct stat status{};
        return ::stat(file.c_str(), &status) == 0 &&
               seconds(status.st_ctim.tv_sec).ns + status.st_ctim.tv_nsec > unix_ns;
    };
    std::error_code error;
    std::filesystem::recursive_directory_iterator at(
        path, std::filesystem::directory_options::skip_permission_denied, error
    );
    for (std::size_t count = 0;
         !error && at != std::filesystem::end(at) && count < kMountedFilesCheckedMax;
         at.increment(error), ++count) {
        if (at->path().filename() == ".git") {
            at.disable_recursion_pending();
        } else if (is_newer(at->path())) {
            return true;
        }
    }
    return is_newer(path);
}

bool has_changed_mounts(const ReleaseCandidate& candidate, Doc old_task, bool of_data) {
    const compose::Import& project = candidate.project.result;
    const std::int64_t last_run =
        parse_integer(old_task["Meta"][model::kReleasedAtMeta].text())
            .value_or(read_time(candidate.registered["SubmitTime"]).unix_ns);
    return std::ranges::any_of(project.node_paths, [&](const compose::NodePath& mount) {
        const auto writes_there = [&](const compose::NodePath& other) {
            return other.is_writable && (drivers::is_path_within(other.path, mount.path) ||
                                         drivers::is_path_within(mount.path, other.path));
        };
        // What the services write themselves must not restart all of them.
        const bool is_data =
            !project.has_separate_groups && std::ranges::any_of(project.node_paths, writes_there);
        return mount.service == old_task["Name"].text() && !mount.local.empty() &&
               is_data == of_data && has_changed_since(mount.path, last_run);
    });
}

Doc registered_task(Doc registered, const std::string& name) {
    for (const Doc task : tasks_of_job(registered)) {
        if (task["Name"].text() == name) {
            return task;
        }
    }
    return {};
}

bool is_group_replaced(Doc diff, const std::string& group) {
    const Doc updates = find_by_name(diff["TaskGroups"], group)["Updates"];
    return updates["create/destroy update"].integer() + updates["canary"].integer() > 0;
}

bool gets_new_container(Doc diff, const std::string& group, const std::string& task) {
    const Doc changes = find_by_name(diff["TaskGroups"], group);
    return find_by_name(changes["Tasks"], task)["Annotations"].at(0).text() ==
               "forces create/destroy update" ||
           find_by_name(changes["Objects"], "Network")["Type"].text_or("None") != "None";
}

release::ServiceFacts describe_service(
    const ReleaseCandidate& candidate, Doc group, const std::string& task, Doc diff
) {
    const compose::Import& project = candidate.project.result;
    release::ServiceFacts out{.task = task, .group = group["Name"].text()};
    out.is_changed = gets_new_container(diff, out.group, task);
    out.is_group_replaced = is_group_replaced(diff, out.group);
    out.runs_to_completion = project.finite_services.contains(task) &&
                             (group["Type"].text() == "batch" || !project.has_separate_groups);
    if (out.runs_to_completion) {
        const Doc old_task = registered_task(candidate.registered, task);
        out.has_changed_files = has_changed_mounts(candidate, old_task, false);
        out.has_changed_data = has_changed_mounts(candidate, old_task, true);
    }
    if (project.restarts_with.contains(task)) {
        out.restarts_with = project.restarts_with.at(task);
    }
    out.has_fixed_port =
        group["Count"].integer() <= 1 && !group["Networks"].at(0)["ReservedPorts"].list().empty();
    return out;
}

Result<std::string> find_data_node(Api& api, Doc job, const StringMap& nodes) {
    Value::List volumes;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc constraint : group["Constraints"].list()) {
            if (constraint["LTarget"].text() == "${node.unique.name}" &&
                constraint["Operand"].text() == "=") {
                return constraint["RTarget"].text();
            }
        }
        for (const auto& [label, volume] : group["Volumes"].map()) {
            if (const auto node = nodes.find(group["Name"].text()); node != nodes.end()) {
                return node->second;
            }
            volumes.emplace_back(Doc(volume)["Source"].text());
        }
    }
    NL_TRY(const Value answers, ask_engines(api, job["ID"].text(), {{"Volumes", volumes}}));
    std::string with_containers;
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        if (!node["Volumes"].map().empty()) {
            return node["NodeName"].text();
        }
        if (!node["Containers"].list().empty()) {
            with_containers = node["NodeName"].text();
        }
    }
    return with_containers;
}

std::vector<release::AnonymousVolumeFacts> anonymous_volumes_of(Doc job) {
    std::vector<release::AnonymousVolumeFacts> out;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            for (const Doc mount : task["VolumeMounts"].list()) {
                if (const std::string label = mount["Volume"].text();
                    label.starts_with(model::kAnonymousVolumeLabel)) {
                    out.push_back(
                        {group["Volumes"][label]["Source"].text(),
                         task["Name"].text(),
                         mount["Destination"].text()}
                    );
                }
            }
        }
    }
    return out;
}

std::string pinned_image(Doc task) {
    const Value labels = driver_map_option(task, "labels");
    return Doc(labels)[drivers::kImageIdLabel].text_or(task["Config"]["image"].text());
}

Result<std::vector<release::AnonymousVolumeFacts>> describe_anonymous_volumes(
    Api& api, const ReleaseCandidate& candidate
) {
    using Volume = release::AnonymousVolumeFacts;
    std::vector<Volume> out = anonymous_volumes_of(candidate.job);
    for (Volume& old : anonymous_volumes_of(candidate.registered)) {
        const Doc task = registered_task(candidate.job, old.task);
        const auto same = std::ranges::find_if(out, [&](const Volume& one) {
            return one.name == old.name && one.task == old.task;
        });
        if (same != out.end()) {
            same->state = Volume::State::Kept;
            same->has_new_image =
                pinned_image(task) != pinned_image(registered_task(candidate.registered, old.task));
        } else if (!task.is_null() && !mounts_path({task}, old.path) &&
                   std::ranges::count(out, old.name, &Volume::name) == 0) {
            old.state = Volume::State::NoLongerDeclared;
            const auto& settings = candidate.project.result.settings;
            old.has_replicas = settings.contains(old.task) && settings.at(old.task).has_replicas;
            NL_TRY(old.has_files, volume_has_files(api, candidate.job["ID"].text(), old.name));
            NL_TRY(const Value all, api.find_if_allowed({"volumes"}, {{"type", "host"}}));
            old.id = find_by_name(all, old.name)["ID"].text();
            out.push_back(std::move(old));
        }
    }
    return out;
}

/// Returns the job's steps or services as groups that wait for nothing, so that a dry run places
/// them all.
Value::List unordered_groups(Doc job, bool steps) {
    Value::List out;
    for (const Doc group : job["TaskGroups"].list()) {
        if ((group["Type"].text() == "batch") == steps) {
            Value::Map copy = group.map();
            copy.erase("After");
            copy.erase("Type");
            out.emplace_back(std::move(copy));
        }
    }
    return out;
}

/// Returns the placement metrics of those of the groups that do not fit.
Result<Value::Map> unplaced_groups(Api& api, Value job, Value::List groups) {
    (*job.as_map())["TaskGroups"] = std::move(groups);
    NL_TRY(const Value plan, dry_run(api, job));
    return Doc(plan)["FailedTGAllocs"].map();
}

Result<std::set<std::string>> find_crowded_services(Api& api, const Value& job) {
    release::Adjustments alternative;
    for (const Doc group : Doc(job)["TaskGroups"].list()) {
        if (group["Update"]["Canary"].integer() > 0) {
            alternative.stops_first.insert(group["Name"].text());
        }
    }
    if (alternative.stops_first.empty()) {
        return std::set<std::string>();
    }
    NL_TRY(const Value::Map unplaced, unplaced_groups(api, job, unordered_groups(job, false)));
    if (unplaced.empty()) {
        return std::set<std::string>();
    }
    NL_TRY(
        const Value::Map remaining,
        unplaced_groups(api, job, unordered_groups(with_adjustments(job, alternative), false))
    );
    return remaining.empty() ? alternative.stops_first : std::set<std::string>();
}

Result<std::set<std::string>> find_crowded_steps(Api& api, const Value& job, Doc registered) {
    std::set<std::string> out;
    Value::List groups = unordered_groups(job, true);
    if (groups.empty()) {
        return out;
    }
    std::ranges::move(unordered_groups(registered, false), std::back_inserter(groups));
    NL_TRY(const Value::Map unplaced, unplaced_groups(api, job, std::move(groups)));
    for (const auto& [name, metric] : unplaced) {
        if (find_by_name(Doc(job)["TaskGroups"], name)["Type"].text() == "batch" &&
            Doc(metric)["DimensionExhausted"]["memory"].integer() > 0) {
            out.insert(name);
        }
    }
    return out;
}

void describe_resolver(const ReleaseCandidate& candidate, release::Facts& out) {
    for (const std::string& file : files_naming_resolver(candidate.directory)) {
        out.resolver_source = file;
        if (uses_project_file(candidate.directory, candidate.project, candidate.job, file)) {
            out.is_resolver_source_used = true;
            return;
        }
    }
    if (const std::string task = task_naming_resolver(candidate.job); !task.empty()) {
        out.resolver_source = "the Compose file's service " + task;
        out.is_resolver_source_used = true;
    }
}

}  // namespace

Result<std::optional<bool>> volume_has_files(
    Api& api, const std::string& job, const std::string& volume
) {
    NL_TRY(
        const Value answers,
        ask_engines(
            api,
            job,
            {{"Volumes", Value::List(1, Value(volume))},
             {"Files", Value::Map{{volume, Value::List()}}}}
        )
    );
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        if (const Doc entries = node["Files"][volume]["Entries"]; !entries.is_null()) {
            // The volume's own directory is an entry.
            return std::optional(entries.integer() > 1);
        }
    }
    const bool is_deleted = !answers.is_null() && Doc(answers)["HostVolumes"].list().empty();
    return is_deleted ? std::optional(false) : std::nullopt;
}

Result<bool> devices_fit(Api& api, const Value& job) {
    const auto has_device = [](Doc group) {
        return std::ranges::any_of(group["Tasks"].list(), [](Doc task) {
            return !task["Resources"]["Devices"].list().empty();
        });
    };
    Value::List groups = unordered_groups(job, false);
    std::ranges::copy_if(unordered_groups(job, true), std::back_inserter(groups), has_device);
    for (Value& group : groups) {
        // A dry run places only the first batch of an update.
        if (!Doc(group)["Update"].is_null()) {
            Value::Map& update = member_object(group, "Update");
            update["MaxParallel"] = std::max<std::int64_t>(Doc(group)["Count"].integer(), 1);
            update["Canary"] = std::int64_t{0};
            update["AutoPromote"] = false;
        }
    }
    Value trial = job;
    (*trial.as_map())["TaskGroups"] = groups;
    NL_TRY(const Value plan, dry_run(api, trial));
    return !plan.is_null() && std::ranges::none_of(groups, [&](Doc group) {
        return has_device(group) && !Doc(plan)["FailedTGAllocs"][group["Name"].text()].is_null();
    });
}

Result<StringMap> nodes_of_groups(Api& api, const std::string& job) {
    NL_TRY(const Value allocs, api.get_newest_first({"job", job, "allocations"}));
    StringMap out;
    for (const Doc alloc : Doc(allocs).list()) {
        out.try_emplace(alloc["TaskGroup"].text(), alloc["NodeName"].text());
    }
    return out;
}

Result<release::Facts> gather_release_facts(
    Api& api, const ReleaseCandidate& candidate, WallTime now
) {
    release::Facts out{
        .job = candidate.job["ID"].text(),
        .mark = std::to_string(now.unix_ns),
        .registered = read_adjustments(candidate.registered),
        .has_separate_groups = candidate.project.result.has_separate_groups
    };
    if (candidate.is_edited) {
        out.registered.stops_first.clear();
    } else {
        if (candidate.project.lacks_docker_resolver) {
            describe_resolver(candidate, out);
        }
        NL_TRY(out.volumes, describe_anonymous_volumes(api, candidate));
    }
    Value plan;
    StringMap nodes;
    if (!candidate.registered.is_null()) {
        NL_TRY(plan, dry_run(api, with_adjustments(candidate.job.value(), out.registered)));
        NL_TRY(nodes, nodes_of_groups(api, out.job));
    }
    out.is_changed = Doc(plan)["Diff"]["Type"].text() != "None";
    bool needs_data_node = false;
    for (const Doc group : candidate.job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            release::ServiceFacts service =
                describe_service(candidate, group, task["Name"].text(), Doc(plan)["Diff"]);
            service.node = nodes.contains(service.group) ? nodes.at(service.group) : "";
            needs_data_node = needs_data_node || (service.has_fixed_port && service.node.empty());
            out.services.push_back(std::move(service));
        }
    }
    if (needs_data_node) {
        NL_TRY(out.data_node, find_data_node(api, candidate.job, nodes));
    }
    return out;
}

Result<release::Facts> gather_changes(Api& api, Doc job, Doc registered) {
    NL_TRY(const Value plan, registered.is_null() ? Value() : dry_run(api, job.value()));
    const Doc diff = Doc(plan)["Diff"];
    release::Facts out{.is_changed = diff["Type"].text() != "None"};
    for (const Doc group : job["TaskGroups"].list()) {
        const std::string name = group["Name"].text();
        out.services.push_back(
            {.group = name, .is_group_replaced = diff.is_null() || is_group_replaced(diff, name)}
        );
    }
    return out;
}

Result<release::RoomFacts> gather_room_facts(
    Api& api, const ReleaseCandidate& candidate, const release::Adjustments& adjustments
) {
    release::RoomFacts out;
    if (candidate.registered.is_null() || candidate.registered["Stop"].flag()) {
        return out;
    }
    const Value job = with_adjustments(candidate.job.value(), adjustments);
    if (!candidate.is_edited) {
        NL_TRY(out.crowded_services, find_crowded_services(api, job));
    }
    NL_TRY(out.crowded_steps, find_crowded_steps(api, job, candidate.registered));
    return out;
}

}  // namespace nl::cli
