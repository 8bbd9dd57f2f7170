#include "api/jobs/pinned_images.h"

#include "api/status.h"
#include "api/volumes/engine_queries.h"
#include "base/value_access.h"
#include "model/deploy_marks.h"

#include <fmt/format.h>

#include <algorithm>

namespace nl::api {
namespace {

/// The name in the job for each image ID.
using PinnedNames = StringMap;

void add_pinned_names(const model::TaskGroup& group, PinnedNames& out) {
    for (const model::Task& task : group.tasks) {
        for (const Value& labels : list_at(task.config, {"labels"})) {
            if (const std::string id = text_at(labels, {model::kImageIdLabel}); !id.empty()) {
                out[id] = text_at(task.config, {"image"});
            }
        }
    }
}

/// Neither a revert nor a start repeats a migration.
PinnedNames images_to_return_to(const model::Job& job) {
    PinnedNames out;
    for (const model::TaskGroup& group : job.task_groups) {
        if (!job.stop && group.count > 0 && (job.type != "service" || group.type != "batch")) {
            add_pinned_names(group, out);
        }
    }
    return out;
}

PinnedNames all_pinned_names(const model::Job& job) {
    PinnedNames out;
    for (const model::TaskGroup& group : job.task_groups) {
        add_pinned_names(group, out);
    }
    return out;
}

bool has_image(const Value::List& engines, const std::string& id) {
    return std::ranges::any_of(engines, [&](const Value& engine) {
        return value_at(engine, {"Images", id}) != nullptr;
    });
}

/// Returns true if the answers show that the job would not run the image with this ID.
bool is_image_gone(
    const Context& context,
    const Value::List& reached,
    const PinnedNames::value_type& image,
    const PinnedNames& replaced
) {
    std::ptrdiff_t engines = 0;
    for (const model::Node& node : context.state.nodes()) {
        const auto docker = node.drivers.find("docker");
        engines += docker != node.drivers.end() && docker->second.detected ? 1 : 0;
    }
    // Such a node would run the very image that a revert is to replace.
    const auto has_newer_image = [&](const Value& engine) {
        return replaced.contains(text_at(engine, {"Images", image.second, "ID"}));
    };
    return !reached.empty() && !has_image(reached, image.first) &&
           (engines <= std::ssize(reached) || std::ranges::all_of(reached, has_newer_image));
}

Outcome check_images(
    const model::Job& job,
    const PinnedNames& needed,
    const PinnedNames& replaced,
    const Context& context,
    AfterImageCheck next
) {
    if (needed.empty()) {
        return next(context);
    }
    Value::List queried;
    for (const auto& [id, name] : needed) {
        queried.emplace_back(id);
        queried.emplace_back(name);
    }
    const auto judge = [needed, replaced, version = job.version, then = std::move(next)](
                           const Context& now, const Value::List& answers
                       ) -> Outcome {
        Value::List reached = answers;
        std::erase_if(reached, [](const Value& one) {
            return value_at(one, {"Error"}) != nullptr;
        });
        for (const auto& image : needed) {
            if (is_image_gone(now, reached, image, replaced)) {
                return text_response(
                    400,
                    fmt::format(
                        "version {} was deployed with the image {} ({}), but no node has it any "
                        "more. Nothing has changed. Load that image again, or run `deploy`",
                        version,
                        image.second,
                        image.first
                    )
                );
            }
        }
        return then(now);
    };
    const auto has_all = [needed](const Value::List& answers) {
        return std::ranges::all_of(needed, [&](const auto& image) {
            return has_image(answers, image.first);
        });
    };
    return query_engines(context, job.namespace_, job.id, {{"Images", queried}}, judge, has_all);
}

}  // namespace

Outcome check_images_for_revert(
    const model::Job& target,
    const model::Job& current,
    const Context& context,
    AfterImageCheck next
) {
    const PinnedNames replaced = all_pinned_names(current);
    PinnedNames needed = images_to_return_to(target);
    // The images of a running version are there.
    std::erase_if(needed, [&](const auto& image) {
        return !current.stop && replaced.contains(image.first);
    });
    return check_images(target, needed, replaced, context, std::move(next));
}

Outcome check_images_for_start(
    const model::Job& job, const model::Job& stopped, const Context& context, AfterImageCheck next
) {
    // Any other image is a new release, which `deploy` has just looked up.
    const PinnedNames released = all_pinned_names(stopped);
    PinnedNames needed = images_to_return_to(job);
    std::erase_if(needed, [&](const auto& image) { return !released.contains(image.first); });
    return check_images(stopped, needed, {}, context, std::move(next));
}

Outcome check_images_for_more_instances(
    const model::Job& job, const std::string& group, const Context& context, AfterImageCheck next
) {
    // After a failed update, the added instances run the last stable version.
    const model::Deployment* last = context.state.latest_deployment(job.namespace_, job.id);
    const model::Job* stable = nullptr;
    if (!job.stable && last != nullptr && last->status == model::DeploymentStatus::Failed) {
        for (const state::JobVersionRow& row : context.state.job_versions(job.namespace_, job.id)) {
            if (row.job->stable && (stable == nullptr || row.job->version > stable->version)) {
                stable = row.job.get();
            }
        }
    }
    const model::Job& version = stable != nullptr ? *stable : job;
    PinnedNames needed;
    for (const model::TaskGroup& one : version.task_groups) {
        if (one.name == group && !job.stop) {
            add_pinned_names(one, needed);
        }
    }
    return check_images(version, needed, {}, context, std::move(next));
}

}  // namespace nl::api
