#include "sched/explain.h"

#include "base/rng.h"
#include "model/allocation/instance_data.h"
#include "sched/assign/assign.h"
#include "sched/assign/devices.h"
#include "sched/feasible/candidates.h"
#include "sched/feasible/feasible.h"
#include "sched/feasible/operators.h"
#include "sched/feasible/quota_use.h"
#include "sched/place/submitter_items.h"
#include "state/queries/sticky_disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include "model/node_problems.h"

namespace nl::sched {
namespace {

/// What would have to change on a node, and how much of it (1 for what is there or is not).
struct Step {
    Step(std::string what, double how_much = 1.0)  // NOLINT(google-explicit-constructor)
        : text(std::move(what)), size(how_much) {}
    Step(const char* what) : text(what) {}  // NOLINT(google-explicit-constructor)

    std::string text;
    double size{1.0};
};

/// What a node answers to a condition: nothing if it meets it.
using Answer = std::optional<Step>;

struct Condition {
    ExplainedCondition shown;
    std::function<Answer(const model::Node&, state::Slot)> ask;
};

std::string plural(std::int64_t n, std::string_view one, std::string_view many) {
    return fmt::format("{} {}", n, n == 1 ? one : many);
}

std::string text_of(const model::Constraint& c) {
    std::string text = fmt::format("{} {} {}", c.l_target, c.operand, c.r_target);
    while (text.ends_with(' ')) {
        text.pop_back();
    }
    while (text.starts_with(' ')) {
        text.erase(text.begin());
    }
    return text;
}

/// Whether the job says how many allocations it wants; others are on every node.
bool is_counted(const model::Job& job) {
    return job.type == "service" || job.type == "batch";
}

bool is_older(const state::AllocView& alloc, const model::Job& job) {
    return alloc.job().version != job.version || alloc.job().create_index != job.create_index;
}

/// A specification that asks for one thing only, and the rules that judge it.
class Single {
public:
    Single(
        const model::Job& whole,
        const state::Snapshot& snapshot,
        RegexCache& regexes,
        const std::function<void(model::Job&, model::TaskGroup&)>& fill
    ) {
        job_.id = whole.id;
        job_.namespace_ = whole.namespace_;
        fill(job_, group_);
        rules_ = std::make_unique<Feasibility>(job_, group_, snapshot, regexes);
    }
    bool allows(const model::Node& node) {
        return rules_->check_class(node) == nullptr && rules_->check_node(node) == nullptr;
    }

private:
    model::Job job_;
    model::TaskGroup group_;
    std::unique_ptr<Feasibility> rules_;
};

class Explainer {
public:
    Explainer(const state::Snapshot& snapshot, const model::Job& job, const model::TaskGroup& group)
        : snapshot_(snapshot), job_(job), group_(group) {
        for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
            if (!alloc.terminal()) {
                live_.push_back(alloc);
            }
        }
        find_replaced();
        about_nodes();
        about_constraints();
        about_needs();
        about_sticky_disks();
        about_plan();
        about_quota();
        about_resources();
    }

    ExplainedGroup run(std::int64_t queued) {
        ExplainedGroup out;
        out.group = group_.name;
        out.version = job_.version;
        out.replaces = older_;
        out.is_canary = is_canary_;
        out.queued = queued;
        NearestNodes by_failures;
        for (const model::Node& node : snapshot_.nodes()) {
            ++out.nodes_total;
            const state::Slot slot = snapshot_.node_slot(node.id);
            std::vector<std::size_t> failed;
            std::vector<std::string> steps;
            double size = 0;
            for (std::size_t i = 0; i < conditions_.size(); ++i) {
                if (Answer answer = conditions_[i].ask(node, slot)) {
                    ++conditions_[i].shown.nodes_removed;
                    failed.push_back(i);
                    steps.push_back(std::move(answer->text));
                    size += answer->size;
                }
            }
            if (failed.empty()) {
                ++out.nodes_fitting;
                continue;
            }
            if (failed.size() == 1) {
                ++conditions_[failed[0]].shown.nodes_removed_alone;
            }
            if (failed.size() > kConditionsPerChange) {
                continue;
            }
            Near& near = by_failures[failed];
            if (!near.steps.empty() && size == near.size) {
                ++near.nodes;
            } else if (near.steps.empty() || size < near.size) {
                near.nodes = 1;
                near.size = size;
                near.steps = std::move(steps);
                near.example = node.name;
            }
        }
        if (waits_in_queue()) {
            out.nodes_withheld = std::exchange(out.nodes_fitting, 0);
        }
        for (const Condition& condition : conditions_) {
            if (condition.shown.nodes_removed > 0) {
                out.conditions.push_back(condition.shown);
            }
        }
        std::ranges::stable_sort(out.conditions, [](const auto& a, const auto& b) {
            return a.nodes_removed > b.nodes_removed;
        });
        propose_changes(by_failures, out);
        return out;
    }

private:
    using Ask = std::function<Answer(const model::Node&, state::Slot)>;

    /// Of the nodes that fail the same conditions: how many are nearest, and one of them.
    struct Near {
        std::int64_t nodes{0};
        double size{0};
        std::vector<std::string> steps;
        std::string example;
    };
    using NearestNodes = std::map<std::vector<std::size_t>, Near>;

    /// The queue places a batch job as soon as it may, so room that it leaves is not the job's.
    /// A gang may also lack the room for its other members.
    bool waits_in_queue() const {
        return job_.type == "batch" && !job_.gang &&
               std::ranges::any_of(
                   snapshot_.evals_of_job(job_.namespace_, job_.id),
                   [](const model::Evaluation& eval) {
                       return eval.status == model::EvalStatus::Blocked;
                   }
               );
    }

    /// The smallest changes that would make a node fit.
    static void propose_changes(NearestNodes& by_failures, ExplainedGroup& out) {
        std::vector<Near> changes;
        for (auto& [failed, near] : by_failures) {
            changes.push_back(std::move(near));
        }
        std::ranges::stable_sort(changes, [](const Near& a, const Near& b) {
            return a.steps.size() != b.steps.size() ? a.steps.size() < b.steps.size()
                   : a.size != b.size               ? a.size < b.size
                                                    : a.nodes > b.nodes;
        });
        for (Near& near : changes) {
            // Two steps are no alternative where one is enough.
            if (out.changes.size() < kChangesShown &&
                (out.changes.empty() || near.steps.size() == out.changes[0].steps.size())) {
                out.changes.push_back({std::move(near.steps), near.nodes, near.example});
            }
        }
    }

    /// An update stops an older allocation for each that it places, unless that is a canary.
    void find_replaced() {
        std::int64_t own = 0;
        for (const state::AllocView alloc : live_) {
            own += alloc.task_group() == group_.name ? 1 : 0;
        }
        const model::Deployment* deployment = snapshot_.latest_deployment(job_.namespace_, job_.id);
        const auto find = [&]() -> const model::DeploymentState* {
            if (deployment == nullptr || deployment->job_version != job_.version) {
                return nullptr;
            }
            const auto at = deployment->task_groups.find(group_.name);
            return at == deployment->task_groups.end() ? nullptr : &at->second;
        };
        if (is_counted(job_) && own < group_.count) {
            return;
        }
        const model::DeploymentState* state = find();
        is_canary_ = state != nullptr && state->desired_canaries > 0 && !state->promoted;
        for (const state::AllocView alloc : live_) {
            if (alloc.task_group() == group_.name && is_older(alloc, job_)) {
                older_ = alloc.job().version;
                if (!is_canary_) {
                    replaced_.emplace(alloc.node_id(), alloc);
                }
            }
        }
    }
    /// What would go from the node for a new one; null if nothing would.
    const state::AllocView* replaced_on(const Uuid& node) const {
        const auto at = replaced_.find(node);
        return at == replaced_.end() ? nullptr : &at->second;
    }
    bool would_go(const state::AllocView& alloc) const {
        const state::AllocView* replaced = replaced_on(alloc.node_id());
        return replaced != nullptr && replaced->id() == alloc.id();
    }

    void add(std::string kind, std::string name, Ask ask) {
        conditions_.push_back({{std::move(kind), std::move(name), 0, 0}, std::move(ask)});
    }

    void about_nodes() {
        add("pool",
            fmt::format("the node pool \"{}\"", pool()),
            [this](const model::Node& node, state::Slot) -> Answer {
                if (in_pool(job_, node.node_pool)) {
                    return std::nullopt;
                }
                return fmt::format(
                    "let the job use the node pool \"{}\"",
                    node.node_pool.empty() ? std::string(kDefaultPool) : node.node_pool
                );
            });
        add("datacenter",
            fmt::format("the datacenters {}", fmt::join(job_.datacenters, ", ")),
            [this](const model::Node& node, state::Slot) -> Answer {
                if (in_datacenters(job_, node.datacenter)) {
                    return std::nullopt;
                }
                return fmt::format("add \"{}\" to the job's datacenters", node.datacenter);
            });
        add("node",
            "being down, draining or ineligible",
            [](const model::Node& node, state::Slot) -> Answer {
                if (node.status != model::NodeStatus::Ready) {
                    return std::string("bring back nodes that are ") +
                           std::string(model::to_string(node.status));
                }
                if (node.drain_strategy) {
                    return "cancel the drain of the draining nodes";
                }
                if (node.scheduling_eligibility != model::NodeEligibility::Eligible) {
                    return "make ineligible nodes eligible again";
                }
                return std::nullopt;
            });
        add("disk-full", "a nearly full disk", [](const model::Node& node, state::Slot) -> Answer {
            if (model::has_full_disk(node.attributes)) {
                return "free disk space there";
            }
            return std::nullopt;
        });
        add("health-check",
            "a failing health check",
            [this](const model::Node& node, state::Slot) -> Answer {
                if (job_.type == "batch" && model::refuses_batch_work(node.attributes)) {
                    return "repair what the node's health check reports";
                }
                return std::nullopt;
            });
    }

    std::string pool() const {
        return job_.node_pool.empty() ? std::string(kDefaultPool) : job_.node_pool;
    }

    void judge(
        std::string kind,
        std::string name,
        std::string step,
        const std::function<void(model::Job&, model::TaskGroup&)>& fill
    ) {
        auto single = std::make_shared<Single>(job_, snapshot_, regexes_, fill);
        add(std::move(kind),
            std::move(name),
            [single, step = std::move(step)](const model::Node& node, state::Slot) -> Answer {
                return single->allows(node) ? Answer{} : Answer{step};
            });
    }

    void about_constraints() {
        std::set<std::string> seen;
        const auto each = [&](const std::vector<model::Constraint>& constraints) {
            for (const model::Constraint& c : constraints) {
                const std::string text = text_of(c);
                if (c.operand.starts_with("distinct") || !seen.insert(text).second) {
                    continue;
                }
                // A task's vault block brings this one, so its author cannot drop it.
                const bool is_implied = c.l_target.starts_with("${attr.vault.");
                judge(
                    "constraint",
                    fmt::format("the constraint \"{}\"", text),
                    is_implied ? "configure Vault on a node (the vault block of its configuration)"
                               : fmt::format("drop the constraint \"{}\"", text),
                    [&](model::Job&, model::TaskGroup& group) { group.constraints = {c}; }
                );
            }
        };
        each(job_.constraints);
        each(group_.constraints);
        for (const model::Task& task : group_.tasks) {
            each(task.constraints);
        }
    }

    bool has_device(const model::Node& node, const model::RequestedDevice& request) {
        return node.node_resources &&
               std::ranges::any_of(node.node_resources->devices, [&](const auto& device) {
                   return device_matches(device, request, regexes_);
               });
    }
    bool has_devices(const model::Node& node) {
        return std::ranges::all_of(group_.tasks, [&](const model::Task& task) {
            return !task.resources ||
                   std::ranges::all_of(task.resources->devices, [&](const auto& request) {
                       return has_device(node, request);
                   });
        });
    }

    void about_needs() {
        std::set<std::string> drivers;
        for (const model::Task& task : group_.tasks) {
            if (drivers.insert(task.driver).second) {
                judge(
                    "driver",
                    fmt::format("the driver \"{}\"", task.driver),
                    fmt::format("install the driver \"{}\" there, or make it healthy", task.driver),
                    [&](model::Job&, model::TaskGroup& group) {
                        model::Task only;
                        only.driver = task.driver;
                        group.tasks.push_back(std::move(only));
                    }
                );
            }
            if (!task.resources) {
                continue;
            }
            for (const auto& request : task.resources->devices) {
                add("device",
                    fmt::format("the device \"{}\"", request.name),
                    [this, &request](const model::Node& node, state::Slot) -> Answer {
                        return has_device(node, request)
                                   ? Answer{}
                                   : Answer{fmt::format(
                                         "provide the device \"{}\" there", request.name
                                     )};
                    });
            }
        }
        for (const auto& [name, request] : group_.volumes) {
            if (request.per_alloc) {
                continue;
            }
            judge(
                "volume",
                fmt::format("the {} volume \"{}\"", request.type, request.source),
                fmt::format("provide the volume \"{}\" there", request.source),
                [&](model::Job&, model::TaskGroup& group) { group.volumes[name] = request; }
            );
            about_volume_use(request);
        }
        if (!group_.networks.empty()) {
            judge(
                "network",
                "the group's network mode and host networks",
                "provide the group's networks there (bridge mode needs root and nftables or iptables, and cni/NAME needs its CNI configuration)",
                [&](model::Job&, model::TaskGroup& group) { group.networks = group_.networks; }
            );
        }
    }

    void about_volume_use(const model::VolumeRequest& request) {
        const std::string& source = request.source;
        if (model::stores_instance_data(job_, group_, request)) {
            add("plan",
                fmt::format("the group's claim to the volume \"{}\"", source),
                [this, &source](const model::Node& node, state::Slot) -> Answer {
                    const std::string* why = rules_.check_claim(node, source);
                    return why == nullptr
                               ? Answer{}
                               : Answer{Step(
                                     *why + ": give up that data with \"volume claim delete\"", 2.0
                                 )};
                });
        }
        if (model::is_only_writer(request)) {
            add("plan",
                fmt::format("the single writer of the volume \"{}\"", source),
                [this](const model::Node& node, state::Slot) -> Answer {
                    const bool taken = std::ranges::any_of(live_, [&](const auto& alloc) {
                        return alloc.node_id() == node.id && !would_go(alloc) &&
                               alloc.task_group() == group_.name;
                    });
                    return taken ? Answer{"set count = 1 and canary = 0"} : Answer{};
                });
        }
    }

    void about_sticky_disks() {
        if (!is_counted(job_) || !model::has_sticky_disk(group_) || is_canary_) {
            return;
        }
        std::set<Uuid> homes;
        std::set<std::string> names;
        for (std::uint32_t index = 0; index < group_.count; ++index) {
            const auto* disk = state::disk_to_continue(snapshot_, {job_, group_, index}, false);
            const auto owner = disk != nullptr ? snapshot_.alloc(disk->owner) : std::nullopt;
            if (disk != nullptr && (!owner || owner->terminal() || is_older(*owner, job_)) &&
                rules_.is_pinned_by_disk(*disk, index)) {
                homes.insert(disk->node_id);
                names.insert(disk->node_name);
            }
        }
        if (!homes.empty()) {
            add("plan",
                fmt::format("the sticky disk on {}", fmt::join(names, ", ")),
                [homes](const model::Node& node, state::Slot) -> Answer {
                    return homes.contains(node.id)
                               ? Answer{}
                               : Answer{"set migrate = true in ephemeral_disk"};
                });
        }
    }

    void about_plan() {
        const auto each = [&](const std::vector<model::Constraint>& constraints, bool of_job) {
            for (const model::Constraint& c : constraints) {
                if (c.operand == "distinct_hosts" && c.r_target != "false") {
                    add("plan",
                        "distinct_hosts",
                        [this, of_job](const model::Node& node, state::Slot) -> Answer {
                            const bool taken = std::ranges::any_of(live_, [&](const auto& alloc) {
                                return alloc.node_id() == node.id && !would_go(alloc) &&
                                       (of_job || alloc.task_group() == group_.name);
                            });
                            return taken ? Answer{"add nodes, or drop distinct_hosts"} : Answer{};
                        });
                } else if (c.operand == "distinct_property") {
                    about_property(c, of_job);
                }
            }
        };
        each(job_.constraints, true);
        each(group_.constraints, false);
        for (const model::Task& task : group_.tasks) {
            each(task.constraints, false);
        }
    }

    void about_property(const model::Constraint& c, bool of_job) {
        std::map<std::string, std::int64_t> used;
        for (const state::AllocView& alloc : live_) {
            const model::Node* node = snapshot_.node(alloc.node_id());
            std::string scratch;
            if (node != nullptr && (of_job || alloc.task_group() == group_.name)) {
                if (const auto value = resolve_target(c.l_target, *node, scratch)) {
                    ++used[std::string(*value)];
                }
            }
        }
        const std::int64_t limit = c.r_target.empty() ? 1 : std::atoll(c.r_target.c_str());
        add("plan",
            fmt::format("distinct_property {}", c.l_target),
            [this, c, limit, used](const model::Node& node, state::Slot) -> Answer {
                std::string scratch;
                const auto value = resolve_target(c.l_target, node, scratch);
                if (!value) {
                    return fmt::format("set {} on nodes that lack it", c.l_target);
                }
                const auto at = used.find(std::string(*value));
                const std::int64_t goes = replaced_on(node.id) != nullptr ? 1 : 0;
                return at != used.end() && at->second - goes >= std::max<std::int64_t>(limit, 1)
                           ? Answer{fmt::format(
                                 "raise the limit of distinct_property {} above {}",
                                 c.l_target,
                                 limit
                             )}
                           : Answer{};
            });
    }

    void about_quota() {
        QuotaUse quota(snapshot_, job_.namespace_, job_.region);
        if (!quota) {
            return;
        }
        state::HeldResources more{
            .sum = state::sum_of(group_), .millicores = millicores_asked(group_)
        };
        for (const model::Task& task : group_.tasks) {
            if (task.resources) {
                for (const auto& request : task.resources->devices) {
                    const model::DeviceShare share = model::device_share(request.name);
                    more.devices[std::string(share.name)] +=
                        share.percent * std::max<std::int64_t>(request.count, 1);
                }
            }
        }
        if (!replaced_.empty()) {
            quota.add(quota.amounts(replaced_.begin()->second), -1);
        }
        const std::string& name = quota.name();
        if (const auto why = quota.exceeded(quota.amounts(more, secrets_of(group_), nullptr))) {
            add("quota",
                fmt::format("the quota \"{}\": {}", name, *why),
                [step = fmt::format("raise the quota \"{}\", or stop something under it", name)](
                    const model::Node&, state::Slot
                ) -> Answer { return step; });
        }
    }

    struct Amount {
        std::string_view name;
        std::string_view unit;
        std::int64_t state::ResourceSum::* of_sum;
        using Column = std::int64_t (*)(const state::NodeChunk&, std::uint32_t);
        Column of_node;
        Column used;
    };

    void about_amount(const Amount& amount) {
        const std::int64_t asked = state::sum_of(group_).*amount.of_sum;
        if (asked <= 0) {
            return;
        }
        add("resource",
            fmt::format("{} {} of {}", asked, amount.unit, amount.name),
            [this, amount, asked](const model::Node& node, state::Slot slot) -> Answer {
                const state::NodeChunk& chunk = snapshot_.columns().chunk_of(slot);
                const std::uint32_t place = state::Columns::place_of(slot);
                const std::int64_t of_node = amount.of_node(chunk, place);
                const state::AllocView* goes = replaced_on(node.id);
                const std::int64_t free = of_node - amount.used(chunk, place) +
                                          (goes == nullptr ? 0 : goes->takes().*amount.of_sum);
                if (free >= asked) {
                    return std::nullopt;
                }
                const std::int64_t some = std::max<std::int64_t>(free, 0);
                if (some == 0 && of_node >= asked) {
                    return Step(fmt::format("free {} {} of {}", asked, amount.unit, amount.name), 1.0);
                }
                return Step(
                    fmt::format(
                        "request {} {} less {} ({} instead of {}), or {}",
                        asked - some,
                        amount.unit,
                        amount.name,
                        some,
                        asked,
                        of_node < asked ? "add a larger node" : "free that amount"
                    ),
                    static_cast<double>(asked - some) / static_cast<double>(asked)
                );
            });
    }

    void about_resources() {
        about_amount(
            {"cpu",
             "MHz",
             &state::ResourceSum::cpu,
             [](const state::NodeChunk& c, std::uint32_t i) { return std::int64_t{c.cpu[i]}; },
             [](const state::NodeChunk& c, std::uint32_t i) { return std::int64_t{c.cpu_used[i]}; }}
        );
        about_amount(
            {"memory",
             "MB",
             &state::ResourceSum::memory_mb,
             [](const state::NodeChunk& c, std::uint32_t i) { return std::int64_t{c.memory[i]}; },
             [](const state::NodeChunk& c, std::uint32_t i) {
                 return std::int64_t{c.memory_used[i]};
             }}
        );
        about_amount(
            {"disk",
             "MB",
             &state::ResourceSum::disk_mb,
             [](const state::NodeChunk& c, std::uint32_t i) { return std::int64_t{c.disk[i]}; },
             [](const state::NodeChunk& c, std::uint32_t i) { return std::int64_t{c.disk_used[i]}; }
            }
        );
        add("resource",
            "the per-node allocation limit",
            [this](const model::Node& node, state::Slot slot) -> Answer {
                const state::NodeChunk& c = snapshot_.columns().chunk_of(slot);
                const std::uint32_t i = state::Columns::place_of(slot);
                const std::int32_t goes = replaced_on(node.id) != nullptr ? 1 : 0;
                return c.max_allocs[i] > 0 && c.live_allocs[i] - goes >= c.max_allocs[i]
                           ? Answer{"raise the node's allocation limit"}
                           : Answer{};
            });
        if (!needs_assignment(group_)) {
            return;
        }
        add("resource",
            "the available ports, cores and devices",
            [this](const model::Node& node, state::Slot) -> Answer {
                if (!has_devices(node)) {
                    // That is said already.
                    return std::nullopt;
                }
                NodeUse use(node, gives_item_cores(node));
                for (const state::AllocView alloc : snapshot_.allocs_of_node(node.id)) {
                    if (alloc.holds_resources() && !would_go(alloc) &&
                        alloc.own_resources() != nullptr) {
                        use.add(*alloc.own_resources());
                    }
                }
                Rng rng(1);
                const auto assigned =
                    use.assign(group_, state::group_resources(group_), regexes_, rng);
                return assigned
                           ? Answer{}
                           : Answer{fmt::format("free the exhausted resource there ({})", assigned.error())
                             };
            });
    }

    const state::Snapshot& snapshot_;
    const model::Job& job_;
    const model::TaskGroup& group_;
    RegexCache regexes_;
    Feasibility rules_{job_, group_, snapshot_, regexes_};
    std::vector<state::AllocView> live_;
    /// By node: one of an older version, which goes if a new one comes there.
    std::map<Uuid, state::AllocView> replaced_;
    std::optional<std::uint64_t> older_;
    bool is_canary_{false};
    std::vector<Condition> conditions_;
};

}  // namespace

namespace {

/// "2 nodes lack the driver "docker"": as a person would say it for each kind of condition.
std::string ruled_out(const ExplainedCondition& c) {
    const bool one = c.nodes_removed == 1;
    const std::string nodes = plural(c.nodes_removed, "node", "nodes");
    if (c.kind == "disk-full") {
        return fmt::format("{} {} {}", nodes, one ? "has" : "have", c.name);
    }
    if (c.kind == "node") {
        return fmt::format("{} {} down, draining or ineligible", nodes, one ? "is" : "are");
    }
    if (c.kind == "driver" || c.kind == "device" || c.kind == "volume") {
        return fmt::format("{} {} {}", nodes, one ? "lacks" : "lack", c.name);
    }
    if (c.kind == "resource" && c.name.front() >= '0' && c.name.front() <= '9') {
        return fmt::format("{} {} less than {} free", nodes, one ? "has" : "have", c.name);
    }
    return fmt::format("{} {} ruled out by {}", nodes, one ? "is" : "are", c.name);
}

}  // namespace

std::vector<std::string> ExplainedGroup::sentences() const {
    std::vector<std::string> out;
    if (nodes_total == 0) {
        out.push_back(fmt::format("Group \"{}\" is waiting because the cluster has no nodes.", group));
        return out;
    }
    out.push_back(fmt::format(
        "{} has {}{}; {} of {} can run one now.",
        replaces ? fmt::format("Version {} of group \"{}\"", version, group)
                 : fmt::format("Group \"{}\"", group),
        plural(queued, "unplaced allocation", "unplaced allocations"),
        !replaces   ? ""
        : is_canary ? fmt::format(" for a canary alongside version {}", *replaces)
                    : fmt::format(", and version {} runs until then", *replaces),
        plural(nodes_fitting, "node", "nodes"),
        nodes_total
    ));
    for (const ExplainedCondition& c : conditions) {
        std::string alone;
        if (c.nodes_removed_alone > 0 && c.nodes_removed_alone < c.nodes_removed) {
            alone = fmt::format(" (the only reason for {})", c.nodes_removed_alone);
        } else if (c.nodes_removed_alone == c.nodes_removed && conditions.size() > 1) {
            alone = " (the only reason)";
        }
        out.push_back(ruled_out(c) + alone + ".");
    }
    if (nodes_withheld > 0) {
        out.push_back(fmt::format(
            "{} room, but the queue keeps it for a job that is ahead, or the job is paused. To see "
            "which: nomad-lite queue jobs",
            plural(nodes_withheld, "node has", "nodes have")
        ));
        return out;
    }
    if (nodes_fitting > 0) {
        out.push_back("It can be placed as soon as it is evaluated again.");
        return out;
    }
    for (std::size_t i = 0; i < changes.size(); ++i) {
        out.push_back(fmt::format(
            "{}: {}. Then {} would take {} (for instance {}).",
            i == 0 ? "The smallest change" : "Or",
            fmt::join(changes[i].steps, "; and "),
            plural(changes[i].nodes, "node", "nodes"),
            queued == 1 ? "it" : "at least one of them",
            changes[i].example_node
        ));
    }
    return out;
}

ExplainedGroup explain_group(
    const state::Snapshot& snapshot,
    const model::Job& job,
    const model::TaskGroup& group,
    std::int64_t queued
) {
    return Explainer(snapshot, job, group).run(queued);
}

std::vector<ExplainedGroup> explain_job(const state::Snapshot& snapshot, const model::Job& job) {
    // The evaluation that waits knows what it could not place; without one nothing waits.
    const model::Evaluation* newest = nullptr;
    const model::Evaluation* open = nullptr;
    for (const model::Evaluation& eval : snapshot.evals_of_job(job.namespace_, job.id)) {
        if (eval.failed_tg_allocs.empty()) {
            continue;
        }
        if (newest == nullptr || eval.modify_index >= newest->modify_index) {
            newest = &eval;
        }
        if (!model::is_terminal(eval.status) &&
            (open == nullptr || eval.modify_index >= open->modify_index)) {
            open = &eval;
        }
    }
    std::vector<ExplainedGroup> out;
    if (job.stop || (newest == nullptr && job.type != "system")) {
        return out;
    }
    for (const model::TaskGroup& group : job.task_groups) {
        std::int64_t live = 0;
        for (const state::AllocView alloc : snapshot.allocs_of_job(job.namespace_, job.id)) {
            const bool done =
                job.type == "batch" && alloc.client_status() == model::AllocClientStatus::Complete;
            live += (done || !alloc.terminal()) && alloc.task_group() == group.name ? 1 : 0;
        }
        // Where as many run as are wanted, an update may wait to replace them.
        const std::int64_t missing = is_counted(job) ? group.count - live : 0;
        const model::Evaluation* eval = missing > 0 ? newest : open;
        if (eval != nullptr && eval->failed_tg_allocs.contains(group.name)) {
            const model::AllocMetric& failed = eval->failed_tg_allocs.find(group.name)->second;
            const std::int64_t queued = missing > 0 ? missing : failed.coalesced_failures + 1;
            out.push_back(explain_group(snapshot, job, group, queued));
        } else if (job.type == "system" && live == 0 && group.count > 0) {
            // Nodes that a system job does not fit are no failure to the scheduler, even all of
            // them.
            if (ExplainedGroup nowhere = explain_group(snapshot, job, group, 1);
                nowhere.nodes_fitting == 0) {
                out.push_back(std::move(nowhere));
            }
        }
    }
    return out;
}

}  // namespace nl::sched
