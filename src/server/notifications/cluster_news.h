#pragma once
// What a batch of commands did to the cluster, in lines for the servers' log: jobs, evaluations,
// nodes and deployments, one line for each event and never one for each allocation. Names and ids
// only: nothing of a job's content, and no secret. Pure; cluster_log.cc of agent logs the lines.

#include "base/time.h"
#include "base/uuid.h"
#include "model/enums.h"
#include "state/effects.h"
#include "state/snapshot.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace nl::server {

struct NewsLine {
    /// The log's component: "job", "eval", "node" or "deployment".
    std::string_view component;
    std::string text;
};

class ClusterNews {
public:
    /// Leadership begins: what is in the state already is no news.
    void begin(const state::Snapshot& snapshot);
    /// `snapshot` is the state after the batch. At most `lines_max` lines; how many more there
    /// would have been is added to `left_out`.
    std::vector<NewsLine> tell(
        const std::vector<state::Effects>& effects,
        const state::Snapshot& snapshot,
        std::size_t lines_max,
        std::size_t& left_out
    );

private:
    struct Telling;
    void jobs(const state::Effects& effects, Telling& out) const;
    void evaluations(const state::Effects& effects, Telling& out) const;
    void nodes(const state::Effects& effects, Telling& out) const;
    void deployments(const state::Effects& effects, Telling& out);
    void rollouts(const state::Effects& effects, Telling& out);

    /// Of every deployment in the state: effects do not tell what it was before.
    std::map<Uuid, model::DeploymentStatus> deployments_;
    /// By allocation, the changed files that it did badly with, so that one which crashes again and
    /// again is told once for them.
    std::map<Uuid, WallTime> failed_rollouts_;
};

/// Why an evaluation left something unplaced, for people: `group "web": 2 not placed (3 nodes
/// filtered by "${attr.arch} = arm64", memory exhausted on 1 node)`.
std::string unplaced_text(const model::Evaluation& eval);

}  // namespace nl::server
