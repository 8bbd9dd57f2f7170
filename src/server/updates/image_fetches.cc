#include "server/updates/image_fetches.h"

#include "base/value_access.h"
#include "model/deploy_marks.h"
#include "protocol/engine_calls.h"
#include "server/nodes/node_evals.h"
#include "server/updates/rollback.h"
#include "state/commands/deployment.h"
#include "state/commands/eval.h"
#include "state/queries/instances.h"
#include "state/queries/replacements.h"
#include "wire/value_json.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

constexpr Duration kImageFetchPoll = milliseconds(500);
/// A registry may fail for a moment.
constexpr int kImagePullsMax = 3;
constexpr Duration kImagePullRetriedAfter = seconds(3);

/// Returns the images that a node can fetch without the task. `deploy` checks those that it pins.
std::set<std::string> fetchable_images(const model::TaskGroup& group) {
    std::set<std::string> out;
    for (const model::Task& task : group.tasks) {
        const std::string image = text_at(task.config, {"image"});
        const bool is_pinned =
            std::ranges::any_of(list_at(task.config, {"labels"}), [](const Value& labels) {
                return !text_at(labels, {model::kImageIdLabel}).empty();
            });
        if (task.driver == "docker" && !image.empty() && !image.contains("${") && !is_pinned &&
            !image.starts_with(model::kImageHost) && !task.config.contains("auth") &&
            !task.config.contains("load")) {
            out.insert(image);
        }
    }
    return out;
}

state::commands::DeploymentStatusSet deployment_without_image(
    const state::Snapshot& snapshot,
    const model::Deployment& d,
    std::string why,
    std::uint32_t keep_versions
) {
    const bool reverts = std::ranges::any_of(d.task_groups, [](const auto& group) {
        return group.second.auto_revert;
    });
    Rollback rollback = plan_rollback(snapshot, d, "Failed due to a missing image", reverts);
    state::commands::DeploymentStatusSet out{
        .update =
            {d.id, model::DeploymentStatus::Failed, rollback.description + ": " + std::move(why)}
    };
    if (rollback.job != nullptr) {
        out.rollback = state::commands::JobRegister{
            .job = std::move(rollback.job),
            .enforce_index = true,
            .check_index = rollback.check_index,
            .keep_versions = keep_versions
        };
    }
    return out;
}

}  // namespace

void ImageFetches::rebuild(const state::Snapshot& snapshot, Instant now) {
    // The last leader may have held their replacements back.
    for (const model::Deployment& d : snapshot.deployments()) {
        const auto job =
            model::is_active(d.status) ? snapshot.job(d.namespace_, d.job_id) : nullptr;
        if (job != nullptr && std::ranges::any_of(job->task_groups, [](const auto& group) {
                return !fetchable_images(group).empty();
            })) {
            to_evaluate_.insert(d.id);
            due_ = now;
        }
    }
}

bool ImageFetches::is_fetched_anywhere(const Uuid& deployment, const std::string& image) const {
    for (auto at = fetches_.lower_bound({deployment, image, Uuid{}});
         at != fetches_.end() && std::get<0>(at->first) == deployment &&
         std::get<1>(at->first) == image;
         ++at) {
        if (at->second.is_done) {
            return true;
        }
    }
    return false;
}

void ImageFetches::hold_back(model::Plan& plan, const state::Snapshot& snapshot, Instant now) {
    if (plan.deployment_id.is_nil() || plan.job == nullptr || plan.stops.empty() ||
        !plan.preemptions.empty()) {
        return;
    }
    // A system job's placement may not name the allocation that it replaces.
    const bool is_per_node = state::runs_once_per_node(*plan.job);
    std::map<std::pair<std::string, Uuid>, state::AllocView> stopping;
    for (const model::PlannedStop& stop : plan.stops) {
        const auto old = snapshot.alloc(stop.alloc_id);
        if (old && stop.stop && !stop.client_status && !old->terminal() &&
            old->client_status() == model::AllocClientStatus::Running &&
            state::move_request(snapshot, *old).kind == state::MoveKind::None) {
            stopping.emplace(
                std::pair(old->task_group(), is_per_node ? old->node_id() : old->id()), *old
            );
        }
    }
    std::set<std::uint32_t> placements;
    std::set<Uuid> stops;
    bool must_wait = false;
    for (const model::Placement& placement : plan.placements) {
        const model::PlanGroup& placed = plan.groups.at(placement.group);
        const auto old = stopping.find(
            {placed.task_group, is_per_node ? placement.node_id : placement.previous_allocation}
        );
        const auto group =
            std::ranges::find(plan.job->task_groups, placed.task_group, &model::TaskGroup::name);
        const model::Node* node = snapshot.node(placement.node_id);
        if (old == stopping.end() || group == plan.job->task_groups.end() || node == nullptr) {
            continue;
        }
        placements.insert(placement.number);
        stops.insert(old->second.id());
        if (placed.job_version != plan.job->version ||
            !node->attributes.contains(protocol::kServesEngineCalls)) {
            continue;
        }
        const std::set<std::string> present = fetchable_images(old->second.group());
        for (const std::string& image : fetchable_images(*group)) {
            // The next plan may choose yet another node, so it is enough that the image exists.
            if (present.contains(image) || (node->id != old->second.node_id() &&
                                            is_fetched_anywhere(plan.deployment_id, image))) {
                continue;
            }
            const Fetch first{.deadline = now + state::successor_deadline(*group), .due = now};
            const auto fetch =
                fetches_.try_emplace({plan.deployment_id, image, node->id}, first).first;
            must_wait = must_wait || !fetch->second.is_done;
        }
    }
    if (must_wait) {
        // All of them wait, because one may need the room or the port of another.
        std::erase_if(plan.placements, [&](const auto& one) {
            return placements.contains(one.number);
        });
        std::erase_if(plan.stops, [&](const auto& one) { return stops.contains(one.alloc_id); });
        due_ = now;
    }
}

void ImageFetches::call_output(const CallOutput& output) {
    for (auto& [key, fetch] : fetches_) {
        fetch.answer = fetch.call == output.call ? output.data : fetch.answer;
    }
}

void ImageFetches::call_finished(const CallFinished& finished, Instant now) {
    const auto at =
        std::ranges::find(fetches_, finished.call, [](const auto& one) { return one.second.call; });
    if (at == fetches_.end()) {
        return;
    }
    const std::string& image = std::get<1>(at->first);
    Fetch& fetch = at->second;
    const auto answer = wire::parse_json(std::exchange(fetch.answer, {}));
    fetch.call = 0;
    fetch.due = now + kImageFetchPoll;
    if (!finished.result || !answer || value_at(*answer, {"Images", image}) != nullptr) {
        fetch.deadline = fetch.due = now;
    } else if (fetch.attempt == 0) {
        fetch.attempt = 1;
        fetch.due = now;
    } else if (value_at(*answer, {"Pulls", image}) != nullptr) {
        fetch.error = text_at(*answer, {"Pulls", image});
        fetch.deadline = fetch.error.empty() ? now : fetch.deadline;
        fetch.due = ++fetch.attempt > kImagePullsMax || fetch.error.empty()
                        ? now
                        : now + kImagePullRetriedAfter;
    }
    due_ = std::min(due_, fetch.due);
}

ImageFetches::Output ImageFetches::tick(
    const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng
) {
    Output out;
    if (now < due_) {
        return out;
    }
    due_ = Instant::max();
    // A new deployment is not in the state before its first plan is.
    std::erase_if(fetches_, [&](const auto& one) {
        const model::Deployment* d = snapshot.deployment(std::get<0>(one.first));
        return d != nullptr ? !model::is_active(d->status)
                            : now >= one.second.deadline + minutes(1);
    });
    for (auto& [key, fetch] : fetches_) {
        const auto& [id, image, node] = key;
        const model::Deployment* d = snapshot.deployment(id);
        if (fetch.is_done) {
            continue;
        }
        if (d == nullptr || (fetch.call != 0 && now < fetch.deadline)) {
            fetch.due = now + kImageFetchPoll;
        } else if (fetch.attempt > kImagePullsMax && !fetch.error.empty() && now >= fetch.due) {
            const auto job = snapshot.job(d->namespace_, d->job_id);
            auto fails = deployment_without_image(snapshot, *d, fetch.error, keep_versions_);
            if (job != nullptr) {
                fails.eval = job_evaluation(*job, "deployment-watcher", wall, rng);
            }
            out.propose.push_back(state::make_command(fails, wall, rng.next()));
            fetch.due = now + kImagePullRetriedAfter;
        } else if (now >= fetch.deadline) {
            fetch.is_done = true;
            to_evaluate_.insert(id);
            continue;
        } else if (now >= fetch.due) {
            Value::Map query{{"Images", Value::List{image}}};
            if (fetch.attempt > 0) {
                query["Pull"] = Value::List{image};
                query["PullID"] = fmt::format("{}-{}", id, fetch.attempt);
            }
            CallOpen& call = out.calls.emplace_back();
            call.call = fetch.call = next_call_++;
            call.node = node;
            call.request.method = protocol::kEngineCall;
            call.request.path = wire::write_json(Value(std::move(query)));
            fetch.due = now + kImageFetchPoll;
        }
        due_ = std::min(due_, fetch.due);
    }
    for (const Uuid& id : std::exchange(to_evaluate_, {})) {
        const model::Deployment* d = snapshot.deployment(id);
        if (const auto job = d == nullptr ? nullptr : snapshot.job(d->namespace_, d->job_id)) {
            model::Evaluation eval = job_evaluation(*job, "deployment-watcher", wall, rng);
            eval.deployment_id = id;
            out.propose.push_back(
                state::make_command(state::commands::EvalUpsert{{eval}}, wall, rng.next())
            );
        }
    }
    return out;
}

}  // namespace nl::server
