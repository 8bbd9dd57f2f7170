#include "release/plan.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::release {
namespace {

Result<void> plan_volume(const std::string& job, const AnonymousVolumeFacts& volume, Plan& plan) {
    using State = AnonymousVolumeFacts::State;
    const bool is_abandoned = volume.state == State::NoLongerDeclared && !volume.has_replicas;
    if (is_abandoned && volume.has_files.value_or(true)) {
        return fail(
            ErrorCode::Conflict,
            "neither the service {0} nor its image declares a volume at {1} any more, but the "
            "volume {2} {3}. To keep them there, add \"{1}\" to the service's volumes. If the new "
            "image keeps its data elsewhere, export the data first. To delete the files, run "
            "nomad-lite job stop {4} and nomad-lite volume delete -type host {5}, and deploy again",
            volume.task,
            volume.path,
            volume.name,
            volume.has_files.has_value() ? "has files" : "may have files",
            job,
            volume.id.empty() ? "VOLUME_ID" : volume.id
        );
    }
    if (volume.state == State::New) {
        plan.notes.push_back(fmt::format(
            "The anonymous volume at {} binds {} to its node. If its files need not last, list "
            "that path under tmpfs.",
            volume.path,
            volume.task
        ));
    } else if (volume.state == State::Kept && volume.has_new_image) {
        plan.notes.push_back(fmt::format(
            "{} keeps the volume {}, which hides any files of the new image at {}. Deleting the "
            "volume of the stopped job renews them.",
            volume.task,
            volume.name,
            volume.path
        ));
    }
    return {};
}

Result<void> plan_resolver(const Facts& facts, Plan& plan) {
    if (facts.is_resolver_source_used) {
        return fail(
            ErrorCode::Conflict,
            "{} names Docker's resolver 127.0.0.11, which answers only if all services form one "
            "group: remove that address, or deploy with -spread=false, which restarts the services "
            "and keeps their volumes",
            facts.resolver_source
        );
    }
    // An image that is built elsewhere may still contain the file.
    plan.notes.push_back(fmt::format(
        "Nothing mounts or builds {}. An image that uses its resolver 127.0.0.11 would need "
        "-spread=false.",
        facts.resolver_source
    ));
    return {};
}

bool has_new_work(const ServiceFacts& service) {
    return service.runs_to_completion && service.has_changed_files;
}

bool starts_again(const Facts& facts, const ServiceFacts& service) {
    // The tasks of one group start together whenever one of them changes.
    if (!facts.has_separate_groups) {
        return has_new_work(service);
    }
    const auto is_changed_dependency = [&](const ServiceFacts& other) {
        return other.is_changed && std::ranges::count(service.restarts_with, other.task) > 0;
    };
    return service.runs_to_completion || std::ranges::any_of(facts.services, is_changed_dependency);
}

}  // namespace

Result<Plan> plan_release(const Facts& facts) {
    Plan plan{
        .is_new_version = facts.is_changed || std::ranges::any_of(facts.services, has_new_work)
    };
    if (!plan.is_new_version) {
        plan.adjustments = facts.registered;
        for (const ServiceFacts& service : facts.services) {
            if (service.has_changed_data) {
                plan.notes.push_back(fmt::format(
                    "{} does not run again, because the services may have changed its writable "
                    "mount themselves. To run it, restart all of them: nomad-lite job restart "
                    "-all-tasks -on-error=fail {}",
                    service.task,
                    facts.job
                ));
            }
        }
        return plan;
    }
    if (!facts.resolver_source.empty() && facts.has_separate_groups) {
        NL_TRY_VOID(plan_resolver(facts, plan));
    }
    for (const AnonymousVolumeFacts& volume : facts.volumes) {
        NL_TRY_VOID(plan_volume(facts.job, volume, plan));
    }
    plan.adjustments.marks = facts.registered.marks;
    for (const ServiceFacts& service : facts.services) {
        if (starts_again(facts, service)) {
            plan.adjustments.marks[service.task] = facts.mark;
        }
        const std::string& node = service.node.empty() ? facts.data_node : service.node;
        if (service.has_fixed_port && !node.empty()) {
            plan.adjustments.preferred_nodes[service.group] = node;
        }
    }
    return plan;
}

void fit_release(const RoomFacts& room, Plan& plan) {
    plan.adjustments.stops_first = room.crowded_services;
    for (const std::string& group : room.crowded_services) {
        plan.notes.push_back(fmt::format(
            "No node has room for a second copy of {}, so the old one stops first, which causes a "
            "short downtime.",
            group
        ));
    }
    plan.adjustments.unreserved = room.crowded_steps;
    for (const std::string& group : room.crowded_steps) {
        plan.notes.push_back(fmt::format(
            "No node has unreserved memory for {}, so it runs without a reservation.", group
        ));
    }
}

}  // namespace nl::release
