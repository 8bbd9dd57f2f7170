#include "release/carried_over.h"

#include "release/environments.h"
#include "release/job_parts.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace nl::release {
namespace {

std::string without_digest(const std::string& image) {
    return image.substr(0, image.find('@'));
}

/// Counts the group's fixed ports and writable mounts.
std::int64_t count_exclusive_resources(const model::TaskGroup& group) {
    std::int64_t count =
        group.networks.empty() ? 0 : std::ssize(group.networks.front().reserved_ports);
    for (const model::Task& task : group.tasks) {
        count += std::ranges::count_if(mounts_of(group, task), &TaskMount::is_writable);
    }
    return count;
}

bool keeps_count(
    const model::TaskGroup& group, const model::TaskGroup& running, const CarryFacts& facts
) {
    const bool is_within_limits = !group.scaling || (group.scaling->min <= running.count &&
                                                     running.count <= group.scaling->max);
    // The user may have stopped this one service in order to repair its data.
    if (running.count == 0) {
        return is_within_limits && !facts.registered->stop;
    }
    // As after `docker compose down`, a stopped project starts as its file describes it. A service
    // was not scaled with a port or a mount that it gains now.
    const bool starts_afresh =
        facts.is_compose && (facts.registered->stop ||
                             count_exclusive_resources(group) > count_exclusive_resources(running));
    return is_within_limits && !starts_afresh && !facts.counted_groups.contains(group.name) &&
           !facts.formerly_counted_groups.contains(group.name);
}

void carry_count(
    const model::Job& job, const model::TaskGroup& group, const CarryFacts& facts, CarriedOver& out
) {
    const model::TaskGroup* running = find_group(facts.registered, group.name);
    if (running == nullptr || !facts.scaled_groups.contains(group.name)) {
        return;
    }
    if (facts.counted_groups.contains(group.name) && group.count == running->count) {
        out.taken_over_counts.insert(group.name);
    } else if (keeps_count(group, *running, facts)) {
        out.counts[group.name] = running->count;
        if (running->count == 0) {
            out.notes.push_back(fmt::format(
                "{0} keeps its count of 0. To start it: nomad-lite job scale {1} {0} {2}",
                group.name,
                job.id,
                group.count
            ));
        }
    }
}

/// Returns why the task does not get its image from the promoted version; empty if it does.
std::string obstacle_to_promotion(
    const model::Task& task, const Project& project, const model::Job& promoted
) {
    const model::Task* theirs = find_task(&promoted, task.name);
    if (theirs == nullptr || image_of(*theirs).empty()) {
        return fmt::format("{} does not run {}", promoted.id, task.name);
    }
    const Environment& source = project.environment(split_environment_job(promoted.id).environment);
    const std::string image = without_digest(image_of(*theirs));
    // A mail catcher, or the rehearsal of a database's upgrade, is meant to differ.
    const bool is_their_own = std::ranges::contains(source.own_images, task.name) ||
                              repository_of(image) != repository_of(image_of(task));
    return is_their_own
               ? fmt::format("{} has an image of its own for {}, {}", promoted.id, task.name, image)
               : "";
}

void carry_image(
    const model::Task& task,
    const Project& project,
    const Environment& own,
    const CarryFacts& facts,
    CarriedOver& out
) {
    const std::string named = without_digest(image_of(task));
    if (named.empty() || facts.built_tasks.contains(task.name)) {
        return;
    }
    if (facts.promoted != nullptr) {
        const std::string obstacle = obstacle_to_promotion(task, project, *facts.promoted);
        if (obstacle.empty()) {
            out.promoted_images.insert(task.name);
            if (without_digest(image_of(*find_task(facts.promoted, task.name))) != named) {
                out.promoted_over[task.name] = named;
            }
            return;
        }
        out.notes.push_back(obstacle + ", so that service keeps its own image.");
    }
    const model::Task* running = find_task(facts.registered, task.name);
    const auto promotion = own.promoted_over.find(task.name);
    if (running != nullptr && promotion != own.promoted_over.end() && promotion->second == named &&
        without_digest(image_of(*running)) != named) {
        out.kept_images.insert(task.name);
        out.promoted_over.insert(*promotion);
        out.notes.push_back(fmt::format(
            "{} keeps {}, which -from has promoted, until the project names another image than {}.",
            task.name,
            without_digest(image_of(*running)),
            named
        ));
    }
}

}  // namespace

std::string repository_of(std::string_view image) {
    image = image.substr(0, image.find('@'));
    image = image.substr(0, image.find(':', image.rfind('/') + 1));
    for (const std::string_view prefix : {"docker.io/", "library/"}) {
        image.remove_prefix(image.starts_with(prefix) ? prefix.size() : 0);
    }
    return std::string(image);
}

Result<CarriedOver> carry_over(
    const model::Job& job, const Project& project, const CarryFacts& facts
) {
    const Environment& own = project.environment(split_environment_job(job.id).environment);
    CarriedOver out;
    for (const model::TaskGroup& group : job.task_groups) {
        carry_count(job, group, facts, out);
        for (const model::Task& task : group.tasks) {
            carry_image(task, project, own, facts, out);
        }
    }
    if (facts.promoted != nullptr && out.promoted_images.empty() && facts.built_tasks.empty()) {
        return fail(
            ErrorCode::Conflict, "-from finds no image to promote. {}", fmt::join(out.notes, " ")
        );
    }
    return out;
}

}  // namespace nl::release
