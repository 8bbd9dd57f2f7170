#pragma once
// The responses of /v1/submitter and /v1/submissions.

#include "base/codec.h"
#include "base/value.h"
#include "model/answers/item_responses.h"
#include "model/job/resources.h"
#include "model/runs/team_settings.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace nl::model {

/// A node, as seen by a user whose jobs run as that user.
struct SubmitterNode {
    std::string id{};
    std::string name{};
    std::string hostname{};
    std::string node_pool{};
    bool ready{};
    bool ineligible{};
    /// The caller is on this node's machine.
    bool local{};
    bool trusted{};
    /// These four are the driver's attributes (model/runs/submitter.h).
    std::string group{};
    std::string agent_uid{};
    std::string unenforced{};
    std::string shares{};
    std::int64_t cores{};
    /// Items get ItemCores instead of dedicated cores.
    bool shares_cores{};
    /// The node and the cluster support the options of feature level 12.
    bool has_item_options{};
    /// What the node's services leave to batch work.
    std::int64_t free_cores{};
    std::int64_t free_memory_mb{};
    std::optional<std::int64_t> free_disk_mb{};
    std::int64_t gpus{};
    Map<std::int64_t> gpu_models{};
    bool has_item_rows{};
    /// The node and the cluster support the options of kProofsAttribute.
    bool has_proofs{};
    /// What batch work holds.
    std::optional<std::int64_t> used_millicores{};
    std::int64_t used_memory_mb{};
    /// By model: the GPUs that services or batch work hold, and those that no service holds and
    /// that one job of the caller may have under its quota.
    Map<std::int64_t> used_gpus{};
    Map<std::int64_t> exclusive_gpus{};
    /// Why, by whom and when the node was made ineligible, if its events still tell.
    std::string ineligible_reason{};
    std::string ineligible_by{};
    std::int64_t ineligible_time{};
    /// The names that the node's meta declares for Slurm's commands, separated by commas.
    std::string partitions{};
    std::string features{};

    bool runs_members() const { return trusted && !group.empty(); }
    /// Returns true if the node takes items, and has this much free now.
    bool has_room_for(std::int64_t millicores, std::int64_t memory_mb, std::int64_t cards) const {
        std::int64_t free_cards = gpus;
        for (const auto& entry : used_gpus) {
            free_cards -= entry.second;
        }
        return ready && !ineligible && cards <= free_cards &&
               millicores + used_millicores.value_or(0) <= free_cores * kMillicoresPerCore &&
               memory_mb + used_memory_mb <= free_memory_mb;
    }

    NL_FIELDS(
        SubmitterNode,
        (1, id),
        (2, name),
        (3, hostname),
        (4, node_pool),
        (5, ready),
        (6, ineligible),
        (7, local),
        (8, trusted),
        (9, group),
        (10, agent_uid),
        (11, unenforced),
        (12, shares),
        (13, cores),
        (14, shares_cores),
        (15, has_item_options),
        (16, free_cores),
        (17, free_memory_mb),
        (18, free_disk_mb),
        (19, gpus),
        (20, gpu_models),
        (21, has_item_rows),
        (30, has_proofs),
        (31, used_millicores),
        (32, used_memory_mb),
        (33, used_gpus),
        (34, exclusive_gpus),
        (35, ineligible_reason),
        (36, ineligible_by),
        (37, ineligible_time),
        (38, partitions),
        (39, features)
    )
};

struct SubmitterInfo {
    /// The caller's own namespace, or "" without a team.
    std::string namespace_{};
    std::vector<SubmitterNode> nodes{};
    TeamSettings settings{};

    NL_FIELDS(SubmitterInfo, (1, namespace_), (2, nodes), (3, settings))
};

/// Consecutive waiting items, whose inputs are numbers with a constant distance, or no numbers.
struct WaitingRange {
    std::int64_t first{};
    std::int64_t count{};
    std::int64_t first_input{};
    std::int64_t step{};

    NL_FIELDS(WaitingRange, (1, first), (2, count), (3, first_input), (4, step))
};

/// Times are nanoseconds since the epoch. The resources are those of each item.
struct ListedSubmission {
    std::string id{};
    std::string namespace_{};
    std::string owner{};
    std::int64_t number{};
    StringMap labels{};
    std::int64_t submit_time{};
    /// 0 until it has ended.
    std::int64_t end_time{};
    std::string node_pool{};
    std::string directory{};
    std::int64_t cores{};
    std::int64_t millicores{};
    std::int64_t memory_mb{};
    std::int64_t gpus{};
    Duration time_limit{};
    std::int64_t max_parallel{};
    bool is_array{};
    /// These five are as in JobItems.
    std::string status{};
    std::string reason{};
    bool held{};
    bool waits_for_dependency{};
    std::int64_t total{};
    /// The items that do not wait. Thousands may wait, so those have only an index and an input.
    std::vector<JobItem> items{};
    std::vector<std::int64_t> waiting{};
    std::vector<std::string> waiting_inputs{};
    /// An array with stored inputs has these instead. Its `items` are only the running ones, and
    /// the others are read in pages from its own route.
    bool is_paged{};
    std::vector<WaitingRange> waiting_ranges{};

    NL_FIELDS(
        ListedSubmission,
        (1, id),
        (2, namespace_),
        (3, owner),
        (4, number),
        (5, labels),
        (6, submit_time),
        (7, end_time),
        (8, node_pool),
        (9, directory),
        (10, cores),
        (11, millicores),
        (12, memory_mb),
        (13, gpus),
        (14, time_limit),
        (15, max_parallel),
        (16, is_array),
        (17, status),
        (18, reason),
        (19, held),
        (20, waits_for_dependency),
        (21, total),
        (22, items),
        (23, waiting),
        (24, waiting_inputs),
        (25, is_paged),
        (26, waiting_ranges)
    )
};

}  // namespace nl::model
