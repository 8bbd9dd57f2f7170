// Finds a better node for a running allocation. Used by sched/rebalance.

#include "base/check.h"
#include "sched/place/placer_pass.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <utility>

namespace nl::sched {
namespace {

/// Maximum number of reasons listed for one move.
constexpr std::size_t kReasonsShown = 2;
/// Score differences below this are not reported as reasons.
constexpr double kNoDifference = 0.01;

struct Reason {
    double gain{0};
    std::string text;
};

int percent_used(const NodeColumns& c, std::uint32_t node, const state::ResourceSum& more) {
    const auto share = [](std::int64_t used, std::int64_t all) {
        return static_cast<double>(used) / static_cast<double>(std::max<std::int64_t>(all, 1));
    };
    const double cpu = share(c.cpu_used[node] + more.cpu, c.cpu[node]);
    const double memory = share(c.memory_used[node] + more.memory_mb, c.memory[node]);
    return static_cast<int>(std::lround(50 * (cpu + memory)));
}

std::string number_word(std::uint32_t count) {
    return count == 0 ? "none" : fmt::format("{}", count);
}

/// Formats the most significant reasons. `to` is the name of the target node.
std::string best_reasons(std::vector<Reason>& reasons, const std::string& to) {
    std::ranges::stable_sort(reasons, [](const Reason& a, const Reason& b) {
        return a.gain > b.gain;
    });
    std::string out;
    for (std::size_t i = 0; i < std::min(kReasonsShown, reasons.size()); ++i) {
        if (reasons[i].gain > kNoDifference) {
            out += (out.empty() ? "" : "; ") + reasons[i].text;
        }
    }
    return out.empty() ? fmt::format("the scheduler would now choose {}", to) : out;
}

PlaceRequest as_request(const ExistingAlloc& alloc) {
    return {
        .group = alloc.group, .name_index = alloc.name_index, .job = alloc.job, .previous = &alloc
    };
}

}  // namespace

/// Uses the node's algorithm, not the job's, so that a node's score does not depend on the job.
Algorithm Placer::algorithm_of(std::uint32_t position) const {
    const model::NodePool* pool = snapshot_.node_pool(candidates_.node(position).node_pool);
    const bool is_own = pool != nullptr && pool->scheduler_configuration &&
                        !pool->scheduler_configuration->scheduler_algorithm.empty();
    const std::string_view name = is_own ? pool->scheduler_configuration->scheduler_algorithm
                                         : snapshot_.scheduler_config().scheduler_algorithm;
    return name == "spread" ? Algorithm::Spread : Algorithm::Binpack;
}

std::string Placer::why_better(const Pass& pass, std::uint32_t here, std::uint32_t there) const {
    const ScoreParts before = pass.ranker->parts_of(here, false);
    const ScoreParts after = pass.ranker->parts_of(there, false);
    const std::string& from = candidates_.node(here).name;
    const std::string& to = candidates_.node(there).name;
    std::vector<Reason> reasons;
    reasons.push_back(
        {after.anti_affinity - before.anti_affinity,
         fmt::format(
             "{} runs {} of the group's {} instances, {} {}",
             from,
             pass.counts.collisions[here] + 1,
             pass.group.count,
             to,
             number_word(pass.counts.collisions[there])
         )}
    );
    for (std::size_t a = 0; a < pass.spread_values.size(); ++a) {
        const std::uint32_t old_value = pass.spread->value(a, here);
        const std::uint32_t new_value = pass.spread->value(a, there);
        if (old_value == new_value || new_value == kNoValue) {
            continue;
        }
        const auto& [attribute, numbers] = pass.spread_values[a];
        const auto name = [&](std::uint32_t wanted) -> std::string {
            for (const auto& [text, number] : numbers) {
                if (number == wanted) {
                    return text;
                }
            }
            return "no value";
        };
        const auto instances = [&](std::uint32_t value) {
            return value == kNoValue ? 0
                                     : static_cast<std::uint32_t>(
                                           std::max<std::int64_t>(pass.spread->used(a, value), 0)
                                       );
        };
        reasons.push_back(
            {after.spread - before.spread,
             fmt::format(
                 "in the spread over {}, \"{}\" has {} instances and \"{}\" has {}",
                 attribute,
                 name(old_value),
                 instances(old_value) + 1,
                 name(new_value),
                 number_word(instances(new_value))
             )}
        );
    }
    reasons.push_back(
        {after.affinity - before.affinity, fmt::format("{} meets the job's affinities better", to)}
    );
    reasons.push_back(
        {after.devices - before.devices, fmt::format("the devices of {} suit it better", to)}
    );
    const int used_here = percent_used(candidates_.columns, here, pass.ask);
    const int used_there = percent_used(candidates_.columns, there, {});
    reasons.push_back(
        {after.binpack - before.binpack,
         algorithm_ == Algorithm::Spread
             ? fmt::format("{} is {}% used, while {} is {}% used", from, used_here, to, used_there)
             : fmt::format(
                   "{} is {}% used and can be packed further, while {} is {}% used",
                   to,
                   used_there,
                   from,
                   used_here
               )}
    );
    return best_reasons(reasons, to);
}

double Placer::worth(
    const Pass& pass, std::uint32_t here, std::uint32_t there, const ClusterSize& cluster
) const {
    const NodeColumns& c = candidates_.columns;
    const auto look = [&](std::uint32_t node) {
        const ScoreParts parts = pass.ranker->parts_of(node, false);
        return Surroundings{
            .algorithm = algorithm_of(node),
            .cpu = c.cpu[node],
            .memory = c.memory[node],
            .cpu_used = c.cpu_used[node],
            .memory_used = c.memory_used[node],
            .rest =
                parts.anti_affinity + parts.affinity + parts.devices + pass.spread->evenness(node)
        };
    };
    return move_gain(look(here), look(there), pass.ask.cpu, pass.ask.memory_mb, cluster);
}

std::optional<Placer::Moved> Placer::move_if_better(
    const ExistingAlloc& alloc,
    const ClusterSize& cluster,
    const std::function<bool(const Uuid&)>& may_take
) {
    const auto here = position_of(alloc.node_id);
    if (!here || released_.contains(alloc.id)) {
        return std::nullopt;
    }
    const PlaceRequest request = as_request(alloc);
    Pass& p = pass(*alloc.job, alloc.group);
    release(alloc);
    try_again_for(p);
    const auto score = p.ranker->score_of(*here);
    std::optional<Choice> found;
    if (score) {
        found = p.ranker->best([&](std::uint32_t position) {
            return position == *here || accept(p, position, request) ? Verdict::Take
                                                                     : Verdict::Never;
        });
    }
    if (found && found->node != *here && found->score > *score + kBetterMin &&
        worth(p, *here, found->node, cluster) >= kMinMoveGain &&
        may_take(candidates_.node(found->node).id)) {
        Moved moved{
            .node = &candidates_.node(found->node),
            .score_before = *score,
            .score_after = found->score,
            .reason = why_better(p, *here, found->node)
        };
        static_cast<void>(commit(p, found->node, found->score));
        return moved;
    }
    p.assigned.reset();
    take_back(alloc);
    return std::nullopt;
}

bool Placer::fits_without_other_jobs(const PlaceRequest& request) {
    Pass& p = pass(*request.job, request.group);
    const NodeColumns& c = candidates_.columns;
    for (std::uint32_t position = 0; position < candidates_.size(); ++position) {
        const bool is_large_enough = p.ask.cpu <= c.cpu[position] &&
                                     p.ask.memory_mb <= c.memory[position] &&
                                     p.ask.disk_mb <= c.disk[position];
        if (p.feasible[position] == 0 || !is_large_enough) {
            continue;
        }
        for (const state::AllocView alloc : snapshot_.allocs_of_node(candidate(position).id)) {
            if (alloc.terminal() || alloc.job_id() != job_.id ||
                alloc.namespace_() != job_.namespace_) {
                assume_ended(alloc.id());
            } else if (alloc.holds_resources()) {
                // The job's own allocations keep their ports and count for its constraints, but
                // what they take of the node's size is only a shortage of capacity.
                candidates_.use(position, alloc.takes(), -1);
            }
        }
        uses_.erase(position);
        changed(position);
        if (p.ranker->score_of(position) && accept(p, position, request)) {
            return true;
        }
    }
    return false;
}

bool Placer::move_to(const ExistingAlloc& alloc, const Uuid& node) {
    const auto there = position_of(node);
    if (!there) {
        return false;
    }
    Pass& p = pass(*alloc.job, alloc.group);
    release(alloc);
    try_again_for(p);
    const auto score = p.ranker->score_of(*there);
    if (!score || !accept(p, *there, as_request(alloc))) {
        take_back(alloc);
        return false;
    }
    static_cast<void>(commit(p, *there, *score));
    return true;
}

}  // namespace nl::sched
