// Preparing a pass: which candidates the group may run on, and what their scores are made of.

#include "sched/place/placer_pass.h"

#include "base/check.h"
#include "model/runs/submission.h"
#include "sched/assign/devices.h"
#include "sched/feasible/operators.h"
#include "sched/place/submitter_items.h"
#include "sched/reconcile/update_kind.h"
#include "sched/place/items_per_core.h"

#include <algorithm>
#include <cmath>
#include "model/job/time_limit.h"
#include "model/node_problems.h"
#include "model/volume_backup.h"
#include "sched/turn.h"

namespace nl::sched {

namespace {

/// Makes one free core outweigh the other parts of a node's score.
constexpr double kFreeCoreWeight = 2;

/// What each value of the attribute is to have of `count`, by its number.
void share_out(
    const model::Spread& block,
    std::int64_t count,
    const Map<std::uint32_t>& numbers,
    SpreadAttribute& out
) {
    const auto all = static_cast<double>(count);
    out.desired.assign(out.used.size(), 0);
    out.unnamed.assign(out.used.size(), 1);
    out.rest = all;
    for (const auto& target : block.spread_target) {
        const double share = static_cast<double>(target.percent) / 100.0 * all;
        out.rest -= share;
        if (const auto at = numbers.find(target.value); at != numbers.end()) {
            out.desired[at->second] = share;
            out.unnamed[at->second] = 0;
        }
    }
}

}  // namespace

Placer::Pass& Placer::pass(const model::Job& job, std::string_view group) {
    Group& counts = group_of(group);
    for (Pass* pass : counts.passes) {
        if (pass->job.version == job.version) {
            activate(*pass);
            return *pass;
        }
    }
    const model::TaskGroup* found = find_group(job, group);
    NL_ASSERT(found != nullptr);
    Pass& made = *passes_.emplace_back(make_pass(job, *found));
    made.changes_seen = changes_.size();
    counts.passes.push_back(&made);
    activate(made);
    return made;
}

Spread Placer::make_spread(const model::Job& job, const model::TaskGroup& group, Pass& pass) {
    std::vector<const model::Spread*> blocks;
    std::int64_t weights = 0;
    for (const auto* list : {&job.spreads, &group.spreads}) {
        for (const model::Spread& s : *list) {
            blocks.push_back(&s);
            weights += s.weight;
        }
    }
    const std::uint32_t n = candidates_.size();
    // The block that `job submit` writes has the nodes of the submission's time.
    static const model::Spread kByNode{.attribute = "${node.unique.id}"};
    const bool follows_cores =
        n > 1 && runs_one_item_per_core(snapshot_, job) && !has_affinities(job, group) &&
        std::ranges::all_of(blocks, [](const auto* block) { return block->attribute == kByNode.attribute; });
    if (follows_cores) {
        blocks = {&kByNode};
    }
    std::vector<SpreadAttribute> attributes;
    for (const model::Spread* block : blocks) {
        SpreadAttribute a;
        a.weight_share =
            weights > 0 ? static_cast<double>(block->weight) / static_cast<double>(weights) : 0.0;
        a.even = block->spread_target.empty();
        Map<std::uint32_t> numbers;
        const auto number = [&](std::string_view value) {
            const auto [at, fresh] =
                numbers.try_emplace(std::string(value), static_cast<std::uint32_t>(a.used.size()));
            if (fresh) {
                a.used.push_back(0);
            }
            return at->second;
        };
        std::string scratch;
        const auto number_on = [&](std::uint32_t position) {
            const auto value =
                resolve_target(block->attribute, candidates_.node(position), scratch);
            return value ? number(*value) : kNoValue;
        };
        a.value_of_node.resize(n);
        if (is_unique_target(block->attribute)) {
            for (std::uint32_t i = 0; i < n; ++i) {
                a.value_of_node[i] = number_on(i);
            }
        } else {
            std::vector<std::uint32_t> of_class(candidates_.class_count());
            for (std::uint32_t c = 0; c < of_class.size(); ++c) {
                of_class[c] = number_on(candidates_.example_of(c));
            }
            for (std::uint32_t i = 0; i < n; ++i) {
                a.value_of_node[i] = of_class[candidates_.class_of(i)];
            }
        }
        for (const auto& [node, sign] : pass.counts.moves) {
            if (const auto value = resolve_target(block->attribute, *node, scratch)) {
                a.used[number(*value)] += sign;
            }
        }
        if (follows_cores) {
            a.even = false;
            a.desired.assign(a.used.size(), 0);
            a.unnamed.assign(a.used.size(), 0);
            for (std::uint32_t i = 0; i < n; ++i) {
                // The half makes the score positive exactly while a core is free.
                const double desired = static_cast<double>(core_count(candidates_.node(i))) + 0.5;
                a.desired.at(a.value_of_node[i]) = desired;
                a.weight_share = std::max(a.weight_share, desired * kFreeCoreWeight);
            }
        } else if (!a.even) {
            share_out(*block, group.count, numbers, a);
            std::vector<std::uint8_t> is_open(a.used.size());
            for (std::uint32_t i = 0; i < n; ++i) {
                const std::uint32_t value = a.value_of_node[i];
                if (value != kNoValue && pass.feasible[i] != 0 && a.unnamed[value] != 0) {
                    is_open[value] = 1;
                }
            }
            a.sharers = std::ranges::count(is_open, 1);
        }
        attributes.push_back(std::move(a));
        pass.spread_values.emplace_back(block->attribute, std::move(numbers));
    }
    return Spread(std::move(attributes), n);
}

void Placer::find_feasible(Pass& pass) {
    const std::uint32_t n = candidates_.size();
    const std::uint32_t classes = candidates_.class_count();
    pass.class_why.resize(classes);
    const bool is_backup = !pass.group.tasks.empty() && pass.group.tasks.front().driver == model::kBackupDriver;
    const bool ignores_faults = in_.turn != nullptr && in_.turn->is_eventual;
    std::vector<std::uint8_t> class_ok(classes);
    for (std::uint32_t c = 0; c < classes; ++c) {
        const model::Node& example = candidates_.node(candidates_.example_of(c));
        const std::string* outside = pass.feasibility.check_scope(example);
        pass.class_why[c] = outside != nullptr ? outside : pass.feasibility.check_class(example);
        // This is not a feasibility rule, because those also stop running allocations.
        if (pass.class_why[c] == nullptr && !is_backup && model::has_full_disk(example.attributes)) {
            static const std::string kReason = model::kDiskFullPhrase;
            pass.class_why[c] = &kReason;
        }
        if (pass.class_why[c] == nullptr && !is_backup && job_.type == "batch" && !ignores_faults &&
            model::refuses_batch_work(example.attributes)) {
            static const std::string kReason = model::kHealthCheckPhrase;
            pass.class_why[c] = &kReason;
        }
        class_ok[c] = pass.class_why[c] == nullptr ? 1 : 0;
    }
    pass.feasible.resize(n);
    for (std::uint32_t i = 0; i < n; ++i) {
        pass.feasible[i] = class_ok[candidates_.class_of(i)];
    }
    // A service moves when the drain begins, and keeping it away could leave it without a node.
    if (!is_backup && job_.type == "batch" && !ignores_faults) {
        static const std::string kReason(kPlannedDrainConstraint);
        const auto limit = model::declared_limit(pass.job, pass.group);
        for (std::uint32_t i = 0; i < n; ++i) {
            const auto& drain = candidates_.node(i).planned_drain;
            if (drain && pass.feasible[i] != 0 && (!limit || *limit > drain->started_at - in_.now)) {
                pass.feasible[i] = 0;
                pass.unique_why[i] = &kReason;
            }
        }
    }
    if (!pass.feasibility.looks_at_nodes()) {
        return;
    }
    for (std::uint32_t i = 0; i < n; ++i) {
        if (pass.feasible[i] == 0) {
            continue;
        }
        if (const std::string* why = pass.feasibility.check_node(candidates_.node(i))) {
            pass.feasible[i] = 0;
            pass.unique_why[i] = why;
        }
    }
}

const std::string* Placer::why_not(const Pass& pass, std::uint32_t position) const {
    if (pass.feasible[position] != 0) {
        return nullptr;
    }
    const auto at = pass.unique_why.find(position);
    return at != pass.unique_why.end() ? at->second
                                       : pass.class_why[candidates_.class_of(position)];
}

std::vector<double> Placer::affinities(const Pass& pass) {
    std::vector<double> out;
    if (!has_affinities(pass.job, pass.group)) {
        return out;
    }
    const std::uint32_t n = candidates_.size();
    out.resize(n);
    const auto of = [&](std::uint32_t position) {
        return node_affinity(pass.job, pass.group, candidates_.node(position), regexes_);
    };
    if (has_unique_affinities(pass.job, pass.group)) {
        for (std::uint32_t i = 0; i < n; ++i) {
            out[i] = pass.feasible[i] != 0 ? of(i) : 0.0;
        }
        return out;
    }
    std::vector<double> of_class(candidates_.class_count());
    for (std::uint32_t c = 0; c < of_class.size(); ++c) {
        of_class[c] = pass.class_why[c] == nullptr ? of(candidates_.example_of(c)) : 0.0;
    }
    for (std::uint32_t i = 0; i < n; ++i) {
        out[i] = of_class[candidates_.class_of(i)];
    }
    return out;
}

void Placer::score_devices(Pass& pass, std::uint32_t position) {
    pass.devices[position] = best_device_affinity(pass.group, candidates_.node(position), regexes_);
}

void Placer::score_packing(Pass& pass, std::uint32_t position) {
    // Keeps the fit's order where the devices see no difference.
    constexpr double kTie = 1e-6;
    const NodeColumns& c = candidates_.columns;
    const std::int64_t extra = pass.extra_cpu.empty() ? 0 : pass.extra_cpu[position];
    const double fit = fit_score(
                           algorithm_,
                           c.cpu[position],
                           c.memory[position],
                           c.cpu_used[position] + pass.ask.cpu + extra,
                           c.memory_used[position] + pass.ask.memory_mb
                       ) /
                       kMaxFit;
    pass.fits[position] = fit;
    const model::Node& node = candidates_.node(position);
    if (!node.node_resources || node.node_resources->devices.empty()) {
        return;
    }
    std::vector<FreeInstance> free;
    const auto& devices = node.node_resources->devices;
    const bool touched = touched_.contains(position);
    const state::DeviceUse* known = touched ? nullptr : state::device_use(snapshot_, node.id);
    for (std::uint32_t d = 0; d < devices.size(); ++d) {
        for (const model::NodeDevice& instance : devices[d].instances) {
            std::int64_t left = instance.healthy ? model::kWholeDevicePercent : 0;
            if (touched) {
                left = use_of(position).free_of(devices[d], instance);
            } else if (known != nullptr && instance.healthy) {
                left -= known->of(state::device_hash(
                    devices[d].vendor, devices[d].type, devices[d].name, instance.id
                ));
            }
            free.push_back({d, static_cast<std::int32_t>(std::max<std::int64_t>(left, 0))});
        }
    }
    const auto gain = packing_.gain(
        pass.group,
        node,
        candidates_.class_of(position),
        free,
        c.cpu[position] - c.cpu_used[position],
        c.memory[position] - c.memory_used[position]
    );
    if (!gain) {
        pass.fits[position] = kNoFit;
        pass.refused[position] = {"devices: no instances available", true};
        return;
    }
    pass.fits[position] = pass.asks_for_devices
                              ? (1.0 / (1.0 + std::exp(-*gain)) + kTie * fit) / (1.0 + kTie)
                              : fit / (1.0 + std::max(0.0, -*gain));
}

std::unique_ptr<Placer::Pass> Placer::make_pass(
    const model::Job& job, const model::TaskGroup& group
) {
    auto pass = std::make_unique<Pass>(
        job, group, group_of(group.name), Feasibility(job, group, snapshot_, regexes_)
    );
    find_feasible(*pass);
    avoid_faulty_nodes(*pass);
    pass->spread.emplace(make_spread(job, group, *pass));
    pass->assigns = needs_assignment(group);
    if (pass->assigns) {
        pass->base = state::group_resources(group);
    }
    pass->ask = state::sum_of(group);
    pass->asks_for_devices = std::ranges::any_of(group.tasks, [](const model::Task& task) {
        return task.resources && !task.resources->devices.empty();
    });
    const std::uint32_t n = candidates_.size();
    pass->millicores = millicores_asked(group);
    if (const std::int64_t cores = cores_asked(group); cores > 0) {
        pass->extra_cpu.assign(n, 0);
        const bool is_item = model::runs_as_submitter(group);
        for (std::uint32_t i = 0; i < n; ++i) {
            if (pass->feasible[i] != 0 && !(is_item && gives_item_cores(candidates_.node(i)))) {
                pass->extra_cpu[i] =
                    static_cast<std::int32_t>(cpu_per_core(candidates_.node(i)) * cores);
            }
        }
    }
    pass->ranks_devices = ranks_devices(group);
    if (pass->ranks_devices) {
        pass->devices.assign(n, 0.0);
        for (std::uint32_t i = 0; i < n; ++i) {
            if (pass->feasible[i] != 0) {
                score_devices(*pass, i);
            }
        }
    }
    if (algorithm_ == Algorithm::Binpack && !packing_.idle()) {
        pass->fits.assign(n, 0.0);
        for (std::uint32_t i = 0; i < n; ++i) {
            if (pass->feasible[i] != 0) {
                score_packing(*pass, i);
            }
        }
    }
    pass->ranker.emplace(
        RankInput{
            .nodes = candidates_.columns,
            .ask = {pass->ask.cpu, pass->ask.memory_mb, pass->ask.disk_mb},
            .extra_cpu = pass->extra_cpu,
            .algorithm = algorithm_,
            .feasible = pass->feasible,
            .collisions = pass->counts.collisions,
            .desired_count = std::max<std::int64_t>(group.count, 1),
            .affinity = affinities(*pass),
            .devices = pass->devices,
            .spread = *pass->spread,
            .fits = pass->fits.empty() ? nullptr : &pass->fits,
        },
        rng_
    );
    return pass;
}

}  // namespace nl::sched
