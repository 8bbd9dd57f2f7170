#pragma once
// Has a node fetch a new version's images before a deployment stops the old allocation, so that a
// mistyped tag costs no downtime. It takes such replacements out of the scheduler's plan, and has
// the job evaluated again when the images are there, or else fails the deployment. Whatever it
// cannot find out, it leaves to the task's start. Owned by server::Leader; rebuilt from a snapshot.

#include "base/rng.h"
#include "base/time.h"
#include "model/allocation/plan.h"
#include "server/nodes/node_streams.h"
#include "state/command.h"
#include "state/snapshot.h"

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

namespace nl::server {

class ImageFetches {
public:
    /// `keep_versions` is for the rollback of a deployment that fails.
    explicit ImageFetches(std::uint32_t keep_versions) : keep_versions_(keep_versions) {}

    void rebuild(const state::Snapshot& snapshot, Instant now);
    /// Takes the replacements out of the plan that have to wait for an image.
    void hold_back(model::Plan& plan, const state::Snapshot& snapshot, Instant now);

    struct Output {
        std::vector<state::Command> propose;
        /// Each must end in call_finished().
        std::vector<CallOpen> calls;
    };
    Output tick(const state::Snapshot& snapshot, Instant now, WallTime wall, Rng& rng);
    Instant next_deadline() const { return due_; }

    static bool owns_call(std::uint64_t call) { return call >> kCallBits == 1; }
    void call_output(const CallOutput& output);
    void call_finished(const CallFinished& finished, Instant now);

private:
    /// The API's calls are below this range, and those of restarts above it.
    static constexpr unsigned kCallBits = 61;

    /// The deployment, the image and the node.
    using Key = std::tuple<Uuid, std::string, Uuid>;
    struct Fetch {
        /// After this time, the replacement goes on without the image.
        Instant deadline;
        Instant due;
        /// The call in flight or 0, and its answer.
        std::uint64_t call{};
        Bytes answer{};
        /// The number of the current pull; 0 until the node has said that it lacks the image.
        int attempt{};
        std::string error{};
        bool is_done{};
    };

    bool is_fetched_anywhere(const Uuid& deployment, const std::string& image) const;

    std::uint32_t keep_versions_;
    std::map<Key, Fetch> fetches_;
    /// The deployments whose jobs need an evaluation.
    std::set<Uuid> to_evaluate_;
    std::uint64_t next_call_{std::uint64_t{1} << kCallBits};
    Instant due_ = Instant::max();
};

}  // namespace nl::server
