#include "cli/deploy/service_additions.h"

#include "cli/deploy/engine_query.h"
#include "cli/deploy/job_adjustments.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/release_facts.h"
#include "hcl/syntax/parser.h"
#include "model/deploy_marks.h"
#include "model/job/localhost_ports.h"
#include "release/gpus.h"
#include "release/values.h"

#include <algorithm>

namespace nl::cli {
namespace {

Doc task_of_service(Doc job, const ComposeProject* project, const std::string& service) {
    for (const Doc task : tasks_of_job(job)) {
        if (service_of_task(project, task["Name"].text()) == service) {
            return task;
        }
    }
    return {};
}

/// Returns true if the group's instances are replaced in any case, or none runs.
bool restarts_anyway(Doc group, Doc registered) {
    const Doc running = find_by_name(registered["TaskGroups"], group["Name"].text());
    const auto image_of = [](Doc task) {
        const Value labels = driver_map_option(task, "labels");
        return task["Config"]["image"].text() + Doc(labels)[model::kImageIdLabel].text();
    };
    const auto has_other_image = [&](Doc task) {
        return image_of(task) != image_of(find_by_name(running["Tasks"], task["Name"].text()));
    };
    const auto fixed_ports = [](Doc one) {
        std::set<std::int64_t> out;
        for (const Doc port : one["Networks"].at(0)["ReservedPorts"].list()) {
            out.insert(port["Value"].integer());
        }
        return out;
    };
    return registered["Stop"].flag() || fixed_ports(group) != fixed_ports(running) ||
           std::ranges::any_of(group["Tasks"].list(), has_other_image);
}

/// The mark replaces a group's instances, so one that runs gets it only with another such change.
void add_localhost_marks(Value& job, Doc registered, bool may_add) {
    for (Value* group : member_objects(job, "TaskGroups")) {
        const Doc own(*group);
        const Doc running = find_by_name(registered["TaskGroups"], own["Name"].text());
        const bool has_open_port =
            std::ranges::any_of(own["Networks"].at(0)["ReservedPorts"].list(), [](Doc port) {
                return port["HostNetwork"].text() != "loopback";
            });
        if (!running["Meta"][model::kLocalhostPortsMeta].is_null() ||
            (may_add && has_open_port && restarts_anyway(own, registered))) {
            member_object(*group, "Meta")[model::kLocalhostPortsMeta] = "true";
        }
    }
}

bool reserves_device(Doc task) {
    return !task["Resources"]["Devices"].list().empty();
}

void append_template(Value& task, Value file) {
    Value::List files = Doc(task)["Templates"].list();
    const bool is_taken = std::ranges::any_of(files, [&](Doc other) {
        return other["DestPath"].text() == Doc(file)["DestPath"].text();
    });
    if (!is_taken) {
        files.push_back(std::move(file));
        (*task.as_map())["Templates"] = std::move(files);
    }
}

Value overrides_template(const std::string& job, const StringMap& overrides, bool keeps_running) {
    std::string text = fmt::format(
        "{{{{ if nomadVarExists \"nomad/jobs/{0}\" }}}}{{{{ with nomadVar \"nomad/jobs/{0}\" "
        "}}}}\n",
        job
    );
    for (const auto& [name, item] : overrides) {
        text += fmt::format(
            "{{{{ with .{} }}}}{}={{{{ .Value | toJSON }}}}{{{{ end }}}}\n", item, name
        );
    }
    return Value::Map{
        {"DestPath", release::kOverridesFile},
        {"EmbeddedTmpl", text + "{{ end }}{{ end }}\n"},
        {"Envvars", true},
        {"ChangeMode", keeps_running ? "rollout" : "restart"}
    };
}

Value with_gpus(Value job, const ComposeProject& project, const std::set<std::string>& services) {
    for (Value* task : mutable_tasks(job)) {
        if (services.contains(service_of_task(&project, Doc(*task)["Name"].text()))) {
            const Value device = Value::Map{{"Name", "nvidia/gpu"}, {"Count", std::int64_t{1}}};
            member_object(*task, "Resources")["Devices"] = Value::List(1, device);
        }
    }
    return job;
}

/// Returns the blocks of that type directly inside the `parents`.
std::vector<const hcl::Block*> nested_blocks(
    const std::vector<const hcl::Block*>& parents, std::string_view type
) {
    std::vector<const hcl::Block*> out;
    for (const hcl::Block* parent : parents) {
        for (const hcl::Block& block : parent->body->blocks) {
            if (block.type == type) {
                out.push_back(&block);
            }
        }
    }
    return out;
}

}  // namespace

std::vector<std::string> add_overrides(
    Value& job, const ComposeProject& project, Doc registered, const StringMap& stored
) {
    add_localhost_marks(job, registered, true);
    const std::string id = Doc(job)["ID"].text();
    std::set<std::string> declared;
    for (const compose::Secret& secret : project.result.secrets) {
        declared.insert(secret.item);
    }
    std::set<std::string> notes;
    for (Value* task : mutable_tasks(job)) {
        const std::string service = service_of_task(&project, Doc(*task)["Name"].text());
        if (!project.result.settings.contains(service)) {
            continue;
        }
        const release::OverrideFacts facts{
            project.result.settings.at(service),
            release::environment_of_task(task_of_service(registered, &project, service).value()),
            release::environment_of_task(*task)
        };
        const StringMap overrides = release::plan_overrides(facts, stored, declared);
        for (const auto& [name, item] : overrides) {
            if (!facts.running.overrides.contains(name)) {
                notes.insert(fmt::format(
                    "{} gets {} from var set. To remove it: nomad-lite var unset nomad/jobs/{} {}",
                    service,
                    name,
                    id,
                    item
                ));
            }
        }
        if (!overrides.empty()) {
            append_template(
                *task,
                overrides_template(id, overrides, !project.result.finite_services.contains(service))
            );
        }
    }
    return {notes.begin(), notes.end()};
}

Result<std::vector<std::string>> add_free_gpus(
    Api& api, Value& job, const ComposeProject& project, Doc registered
) {
    release::GpuFacts facts;
    for (const auto& [service, settings] : project.result.settings) {
        const Doc task = task_of_service(job, &project, service);
        if (reserves_device(task)) {
            facts.reserving.insert(service);
        } else if (settings.prefers_gpu && task["Config"]["runtime"].text() == "nvidia") {
            facts.candidates.push_back(
                {service,
                 reserves_device(task_of_service(registered, &project, service)),
                 project.result.finite_services.contains(service)}
            );
        }
    }
    facts.fits = [&](const std::set<std::string>& services) {
        return devices_fit(api, with_gpus(job, project, services));
    };
    NL_TRY(release::GpuPlan plan, release::plan_gpus(std::move(facts)));
    job = with_gpus(std::move(job), project, plan.granted);
    return std::move(plan.warnings);
}

Result<bool> has_added_gpu(Api& api, Doc job, Doc task) {
    if (task["Config"]["runtime"].text() != "nvidia" || !reserves_device(task)) {
        return false;
    }
    NL_TRY(const std::string source, registered_source(api, job));
    hcl::Diagnostics diagnostics;
    const hcl::Body file = hcl::parse_document(source, 0, {}, diagnostics);
    std::vector<const hcl::Block*> top;
    for (const hcl::Block& block : file.blocks) {
        top.push_back(&block);
    }
    auto tasks = nested_blocks(nested_blocks(top, "group"), "task");
    std::erase_if(tasks, [&](const hcl::Block* one) {
        return one->labels != std::vector{task["Name"].text()};
    });
    const auto resources = nested_blocks(tasks, "resources");
    return !tasks.empty() && nested_blocks(tasks, "dynamic").empty() &&
           nested_blocks(resources, "device").empty() &&
           nested_blocks(resources, "dynamic").empty();
}

void keep_service_additions(Value& job, Doc registered) {
    add_localhost_marks(job, registered, false);
    for (Value* task : mutable_tasks(job)) {
        const Doc old = task_of_service(registered, nullptr, Doc(*task)["Name"].text());
        for (const Doc file : old["Templates"].list()) {
            if (file["DestPath"].text() == release::kOverridesFile) {
                append_template(*task, file.value());
            }
        }
        if (Doc(*task)["Config"]["runtime"].text() == "nvidia" && !reserves_device(*task) &&
            reserves_device(old)) {
            member_object(*task, "Resources")["Devices"] = old["Resources"]["Devices"].value();
        }
    }
}

}  // namespace nl::cli
