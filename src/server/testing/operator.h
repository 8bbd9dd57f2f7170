#pragma once
// Operator actions on a test cluster, using the commands that the HTTP API proposes. Jobs are in
// the default namespace.

#include "server/gc.h"
#include "server/nodes/node_evals.h"
#include "server/testing/cluster.h"
#include "server/updates/rollback.h"
#include "state/commands/alloc.h"
#include "state/commands/deployment.h"
#include "state/queries/items.h"

#include <memory>
#include <string>
#include <utility>

namespace nl::server::testing {

class Operator {
public:
    explicit Operator(Cluster& cluster) : cluster_(cluster) {}

    /// Returns false if no deployment of the job has healthy canaries to promote.
    bool promote(const std::string& id) {
        const state::Snapshot snapshot = cluster_.snapshot();
        const model::Deployment* d = snapshot.latest_deployment("default", id);
        return d != nullptr && cluster_.command(state::commands::DeploymentPromote{
                                   .deployment_id = d->id, .eval = evaluation(id)
                               });
    }

    /// Returns false if the job has no active deployment.
    bool fail_deployment(const std::string& id) {
        const state::Snapshot snapshot = cluster_.snapshot();
        const model::Deployment* d = snapshot.latest_deployment("default", id);
        if (d == nullptr) {
            return false;
        }
        Rollback rollback = plan_rollback(
            snapshot, *d, "Deployment marked as failed", d->task_groups.begin()->second.auto_revert
        );
        state::commands::DeploymentStatusSet command{
            .update = {d->id, model::DeploymentStatus::Failed, rollback.description},
            .eval = evaluation(id)
        };
        if (rollback.job != nullptr) {
            command.rollback = state::commands::JobRegister{.job = std::move(rollback.job)};
        }
        return cluster_.command(command).has_value();
    }

    /// Sets the count of the job's first group.
    void scale(const std::string& id, std::int64_t count) {
        auto job = std::make_shared<model::Job>(*cluster_.snapshot().job("default", id));
        job->task_groups[0].count = count;
        static_cast<void>(cluster_.command(state::commands::JobScale{
            .namespace_ = "default",
            .job_id = id,
            .group = job->task_groups[0].name,
            .event = {.count = count},
            .registration = state::commands::JobRegister{.job = job, .eval = evaluation(id)}
        }));
    }

    void stop(const std::string& id) {
        static_cast<void>(cluster_.command(state::commands::JobDeregister{
            .namespace_ = "default", .job_id = id, .eval = evaluation(id)
        }));
    }

    void evaluate(const std::string& id) {
        static_cast<void>(cluster_.command(state::commands::EvalUpsert{.evals = {evaluation(id)}}));
    }

    /// Runs `job eval -force-reschedule`. Returns false if nothing has failed.
    bool force_reschedule(const std::string& id) {
        const state::Snapshot snapshot = cluster_.snapshot();
        state::commands::AllocDesiredTransition command;
        for (const state::AllocView alloc : snapshot.allocs_of_job("default", id)) {
            if (state::is_retryable(alloc) && alloc.details().next_allocation.is_nil()) {
                command.items.push_back({alloc.id(), state::retry_transition(alloc)});
            }
        }
        command.evals = {evaluation(id)};
        return cluster_.command(command) && !command.items.empty();
    }

    void drain(const Uuid& node, Duration deadline) {
        static_cast<void>(cluster_.command(state::commands::NodeDrain{
            .node_id = node,
            .strategy =
                model::DrainStrategy{
                    .deadline = deadline,
                    .force_deadline = cluster_.wall + deadline,
                    .started_at = cluster_.wall
                }
        }));
    }

    /// Ends a drain and makes the node eligible again.
    void undrain(const Uuid& node) {
        static_cast<void>(
            cluster_.command(state::commands::NodeDrain{.node_id = node, .mark_eligible = true})
        );
        const state::Snapshot snapshot = cluster_.snapshot();
        if (const model::Node* row = snapshot.node(node)) {
            static_cast<void>(cluster_.command(state::commands::EvalUpsert{
                .evals = node_evaluations(snapshot, *row, "node-update", cluster_.wall, rng_)
            }));
        }
    }

    /// Runs `system gc`.
    void collect_garbage() {
        for (const auto& command : Gc({}).collect(cluster_.snapshot(), cluster_.wall, true)) {
            static_cast<void>(cluster_.commit(command));
        }
    }

private:
    model::Evaluation evaluation(const std::string& id) {
        return job_evaluation(
            *cluster_.snapshot().job("default", id), "job-register", cluster_.wall, rng_
        );
    }

    Cluster& cluster_;
    Rng rng_{991};
};

}  // namespace nl::server::testing
