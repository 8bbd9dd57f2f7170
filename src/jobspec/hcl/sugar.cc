// Syntactic sugar in job files: inherited vault and secret blocks, the `run` and `image`
// shorthands, tasks declared directly in the job, and `in_order`.

#include "jobspec/hcl/special_rules.h"
#include "jobspec/step_graph.h"

#include <algorithm>

namespace nl::jobspec {
namespace {

using hcl::BodyBlock;
using model::JobSpec;
using model::TaskGroupSpec;
using model::TaskSpec;

/// The decoding target of a group block.
struct GroupTarget {
    TaskGroupSpec noun;
    Sugar sugar;
    /// Whether tasks run sequentially, and the source range of each task's `after`.
    bool in_order{false};
    std::vector<hcl::Range> tasks{};
};

/// The decoding target of a task block, including shorthands, which are expanded immediately.
struct WrittenTask {
    TaskSpec noun{};
    std::string run{};
    std::string image{};
    hcl::Range place{};
    /// For a task declared directly in the job, the implicit group that receives its group
    /// arguments.
    TaskGroupSpec* group{nullptr};
};

/// Arguments that make a group a workflow step.
constexpr std::string_view kStepArguments[] = {
    "after", "type", "when", "each", "max_parallel", "max_failed", "output", "reuse"
};

/// Marks a configuration generated from `image` until the group's ports are known. No driver has an
/// option with this name.
constexpr std::string_view kShortImage = "image only";

/// Expands `run` and `image` into the driver configuration.
void write_out(WrittenTask& from, Decoder& d) {
    if (from.run.empty() && from.image.empty()) {
        return;
    }
    TaskSpec& task = from.noun;
    const auto refuse = [&](std::string detail) {
        d.error("Invalid task shorthand", std::move(detail), from.place);
    };
    for (const std::string_view reference : {"${from.", "${each."}) {
        if (from.run.find(reference) != std::string::npos) {
            refuse(fmt::format(
                "The shell would execute the value of {}...}} as code. Use the value's environment "
                "variable instead, in double quotes.",
                reference
            ));
            return;
        }
    }
    if (task.config.contains("command") || task.config.contains("image") ||
        task.config.contains("entrypoint")) {
        refuse(
            "The run and image arguments cannot be combined with command, image or entrypoint in "
            "the config block."
        );
        return;
    }
    if (task.driver.empty()) {
        task.driver = from.image.empty() ? "exec" : "docker";
    }
    if (!from.image.empty()) {
        task.config.insert_or_assign("image", from.image);
        task.config.insert_or_assign(std::string(kShortImage), true);
    }
    if (!from.run.empty() && from.image.empty()) {
        task.config.insert_or_assign("command", "/bin/sh");
        task.config.insert_or_assign("args", Value::List{"-ec", from.run});
    } else if (!from.run.empty()) {
        task.config.insert_or_assign("entrypoint", Value::List{"/bin/sh", "-ec", from.run});
    }
}

/// A task that uses the `image` shorthand publishes all of its group's ports.
void publish_ports(TaskGroupSpec& group, Decoder& d, const hcl::Range& range) {
    Value::List labels;
    std::size_t bytes = 0;
    for (const auto& network : group.networks) {
        for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
            for (const auto& port : *ports) {
                labels.emplace_back(port.label);
                bytes += hcl::kNodeWeight + port.label.size();
            }
        }
    }
    for (TaskSpec& task : group.tasks) {
        if (const auto at = task.config.find(kShortImage); at != task.config.end()) {
            task.config.erase(at);
            if (!labels.empty() && !task.config.contains("ports") && d.charge(bytes, range)) {
                task.config.insert_or_assign("ports", labels);
            }
        }
    }
}

/// Expands `in_order` and validates the dependencies of the group's tasks.
void order_tasks(GroupTarget& group, std::string_view job_type, Decoder& d) {
    TaskSpec* before = nullptr;
    for (TaskSpec& task : group.noun.tasks) {
        if (!group.in_order || (task.lifecycle && !task.lifecycle->hook.empty())) {
            continue;
        }
        if (task.after.empty() && before != nullptr) {
            task.after.push_back({before->name, ""});
        }
        before = &task;
    }
    const auto waits = [](const TaskSpec& task) { return !task.after.empty(); };
    if (std::ranges::none_of(group.noun.tasks, waits)) {
        return;
    }
    const std::string_view type =
        group.noun.type.empty() ? job_type : std::string_view(group.noun.type);
    const auto named = named_tasks(group.noun, type == "batch" || type == "sysbatch");
    for (const DependencyError& problem : find_dependency_errors(named, Among::Tasks)) {
        d.error("Invalid dependency", problem.text, group.tasks.at(problem.step));
    }
}

/// Adds the task to `to`. `at` is its index among its siblings.
void read_task(
    const BlockRule& rule, const BodyBlock& b, std::size_t at, TaskGroupSpec& to, Decoder& d
) {
    const Decoder::Inside inside(d, "Tasks", at);
    WrittenTask written{.place = b.header_range, .group = &to};
    TaskSpec& task = written.noun;
    task.name = b.labels.at(0);
    d.read(*rule.inside, &written, b.body);
    write_out(written, d);
    if (task.identity && task.identities.empty()) {
        d.note_empty("Identities", false);
    }
    to.tasks.push_back(std::move(task));
}

void read_grouped_task(const BlockRule& rule, void* owner, const BodyBlock& b, Decoder& d) {
    auto& group = *static_cast<GroupTarget*>(owner);
    // Save the source range of the group's `after`, so that the task does not overwrite it.
    std::optional<hcl::Range> own = d.leave_after();
    read_task(rule, b, group.noun.tasks.size(), group.noun, d);
    group.tasks.push_back(d.take_after(b.header_range));
    d.put_after(std::move(own));
}

void read_job_level_task(const BlockRule& rule, void* owner, const BodyBlock& b, Decoder& d) {
    std::vector<TaskGroupSpec>& groups = static_cast<JobTarget*>(owner)->tasks;
    TaskGroupSpec& group = groups.emplace_back();
    group.name = b.labels.at(0);
    read_task(rule, b, groups.size() - 1, group, d);
    d.note_step(true, b.header_range);
    publish_ports(group, d, b.header_range);
}

void read_group(const BlockRule& rule, void* owner, const BodyBlock& b, Decoder& d) {
    auto& job = *static_cast<JobSpec*>(owner);
    const Decoder::Inside inside(d, "TaskGroups", job.task_groups.size());
    GroupTarget group;
    group.noun.name = b.labels.at(0);
    d.read(*rule.inside, &group, b.body);
    d.note_step(false, b.header_range);
    order_tasks(group, job.type.value_or("service"), d);
    publish_ports(group.noun, d, b.header_range);
    push_down(group.sugar, group.noun, d, b.header_range);
    job.task_groups.push_back(std::move(group.noun));
}

void read_shared_vault(const BlockRule& rule, void* owner, const BodyBlock& b, Decoder& d) {
    const Decoder::Inside inside(d, Place{.field = "Vault"});
    d.read(*rule.inside, &static_cast<Sugar*>(owner)->vault.emplace(), b.body);
}

void read_shared_secret(const BlockRule& rule, void* owner, const BodyBlock& b, Decoder& d) {
    model::Secret& secret = static_cast<Sugar*>(owner)->secrets.emplace_back();
    secret.name = b.labels.at(0);
    d.read(*rule.inside, &secret, b.body);
}

template <class Target, auto Member>
void* part_of(void* target) {
    return &(static_cast<Target*>(target)->*Member);
}

/// Adapts a struct's rules to a target that contains the struct.
void move_into(Rules& rules, Part part) {
    for (ArgumentRule& rule : rules.arguments) {
        rule.part = part;
    }
    for (BlockRule& rule : rules.blocks) {
        rule.part = part;
    }
}

/// Adds the task blocks that may also appear in a job or group.
void add_shared_blocks(Rules& to, const Rules& task, Part sugar) {
    for (BlockRule rule : task.blocks) {
        if (rule.type == "vault" || rule.type == "secret") {
            rule.read = rule.type == "vault" ? read_shared_vault : read_shared_secret;
            rule.field = nullptr;
            rule.part = sugar;
            to.blocks.push_back(std::move(rule));
        }
    }
}

/// Returns the rules for a task declared directly in the job. Its `after` applies to its implicit
/// group.
Rules job_level_task_rules(Rules group) {
    Rules rules = *group.block("task").inside;
    std::erase_if(rules.arguments, [](const ArgumentRule& rule) { return rule.name == "after"; });
    move_into(group, [](void* task) -> void* { return static_cast<WrittenTask*>(task)->group; });
    for (const std::string_view word : kStepArguments) {
        rules.arguments.push_back(group.argument(word));
    }
    // A step also needs the group's reschedule block.
    rules.blocks.push_back(group.block("reschedule"));
    return rules;
}

}  // namespace

void add_task_sugar(Rules& rules) {
    move_into(rules, part_of<WrittenTask, &WrittenTask::noun>);
    rules.arguments.push_back(member_argument<WrittenTask, &WrittenTask::run>("run"));
    rules.arguments.push_back(member_argument<WrittenTask, &WrittenTask::image>("image"));
}

void add_group_sugar(Rules& rules) {
    move_into(rules, part_of<GroupTarget, &GroupTarget::noun>);
    rules.read = read_group;
    rules.arguments.push_back(member_argument<GroupTarget, &GroupTarget::in_order>("in_order"));
    BlockRule& task = rules.block("task");
    task.read = read_grouped_task;
    task.part = nullptr;
    add_shared_blocks(rules, *task.inside, part_of<GroupTarget, &GroupTarget::sugar>);
}

void add_job_sugar(Rules& rules, RuleBook& book) {
    move_into(rules, part_of<JobTarget, &JobTarget::noun>);
    rules.arguments.push_back(member_argument<JobTarget, &JobTarget::in_order>("in_order"));
    const Rules& task = book.keep(job_level_task_rules(*rules.block("group").inside));
    rules.blocks.push_back(
        {.type = "task",
         .read = read_job_level_task,
         .labels = {"name"},
         .times = Times::Many,
         .inside = &task}
    );
    add_shared_blocks(rules, task, part_of<JobTarget, &JobTarget::sugar>);
}

void push_down(const Sugar& sugar, TaskGroupSpec& group, Decoder& d, const hcl::Range& range) {
    if (group.tasks.empty() || !d.charge(0, range)) {
        return;
    }
    std::size_t bytes = sugar.vault ? encode(*sugar.vault).size() : 0;
    for (const model::Secret& secret : sugar.secrets) {
        bytes += sizeof(secret) + encode(secret).size();
    }
    if (!d.charge(bytes * group.tasks.size(), range)) {
        return;
    }
    for (TaskSpec& task : group.tasks) {
        if (sugar.vault && !task.vault) {
            task.vault = sugar.vault;
        }
        task.secrets.insert(task.secrets.end(), sugar.secrets.begin(), sugar.secrets.end());
    }
}

}  // namespace nl::jobspec
