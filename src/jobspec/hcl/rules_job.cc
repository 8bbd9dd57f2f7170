#include "jobspec/hcl/decoder.h"
#include "jobspec/hcl/sugar.h"
#include "jobspec/step_graph.h"

#include <algorithm>
#include <iterator>

namespace nl::jobspec {
namespace {

using hcl::BodyBlock;
using model::JobSpec;
using model::TaskGroupSpec;
using model::TaskSpec;

const Rules& update_rules() {
    using model::UpdateStrategySpec;
    static const Rules kRules{
        .arguments =
            {
                arg("stagger", &UpdateStrategySpec::stagger),
                arg("max_parallel", &UpdateStrategySpec::max_parallel),
                arg("health_check", &UpdateStrategySpec::health_check),
                arg("min_healthy_time", &UpdateStrategySpec::min_healthy_time),
                arg("healthy_deadline", &UpdateStrategySpec::healthy_deadline),
                arg("progress_deadline", &UpdateStrategySpec::progress_deadline),
                arg("auto_revert", &UpdateStrategySpec::auto_revert),
                arg("auto_promote", &UpdateStrategySpec::auto_promote),
                arg("canary", &UpdateStrategySpec::canary),
            }
    };
    return kRules;
}

const Rules& migrate_rules() {
    using model::MigrateStrategySpec;
    static const Rules kRules{
        .arguments =
            {
                arg("max_parallel", &MigrateStrategySpec::max_parallel),
                arg("health_check", &MigrateStrategySpec::health_check),
                arg("min_healthy_time", &MigrateStrategySpec::min_healthy_time),
                arg("healthy_deadline", &MigrateStrategySpec::healthy_deadline),
                arg("rebalance", &MigrateStrategySpec::rebalance),
            }
    };
    return kRules;
}

const Rules& reschedule_rules() {
    using model::ReschedulePolicySpec;
    static const Rules kRules{
        .arguments =
            {
                arg("attempts", &ReschedulePolicySpec::attempts),
                arg("interval", &ReschedulePolicySpec::interval),
                arg("delay", &ReschedulePolicySpec::delay),
                arg("delay_function", &ReschedulePolicySpec::delay_function),
                arg("max_delay", &ReschedulePolicySpec::max_delay),
                arg("unlimited", &ReschedulePolicySpec::unlimited),
            }
    };
    return kRules;
}

const Rules& disconnect_rules() {
    using model::DisconnectStrategySpec;
    static const Rules kRules{
        .arguments =
            {
                arg("lost_after", &DisconnectStrategySpec::lost_after),
                arg("stop_on_client_after", &DisconnectStrategySpec::stop_on_client_after),
                arg("replace", &DisconnectStrategySpec::replace),
                arg("reconcile", &DisconnectStrategySpec::reconcile),
            }
    };
    return kRules;
}

const Rules& ephemeral_disk_rules() {
    using model::EphemeralDiskSpec;
    static const Rules kRules{
        .arguments =
            {
                arg("size", &EphemeralDiskSpec::size_mb),
                arg("sticky", &EphemeralDiskSpec::sticky),
                arg("migrate", &EphemeralDiskSpec::migrate),
            }
    };
    return kRules;
}

const Rules& mount_options_rules() {
    using model::CSIMountOptions;
    static const Rules kRules{
        .arguments =
            {arg("fs_type", &CSIMountOptions::fs_type),
             arg("mount_flags", &CSIMountOptions::mount_flags)}
    };
    return kRules;
}

const Rules& volume_rules() {
    using model::VolumeRequest;
    static const Rules kRules{
        .arguments =
            {arg("type", &VolumeRequest::type),
             arg("source", &VolumeRequest::source),
             arg("read_only", &VolumeRequest::read_only),
             arg("sticky", &VolumeRequest::sticky),
             arg("access_mode", &VolumeRequest::access_mode),
             arg("attachment_mode", &VolumeRequest::attachment_mode),
             arg("per_alloc", &VolumeRequest::per_alloc)},
        .blocks = {block("mount_options", &VolumeRequest::mount_options, &mount_options_rules)}
    };
    return kRules;
}

/// As the task's, but the upper bound must be given.
const Rules& group_scaling_rules() {
    static const Rules kRules = [] {
        Rules rules = scaling_rules();
        for (ArgumentRule& rule : rules.arguments) {
            rule.required = rule.name == "max";
            if (rule.name == "type") {
                rule.set = [](void* t, const hcl::BodyAttribute& a, Decoder& d) {
                    auto& type = static_cast<model::ScalingPolicySpec*>(t)->type;
                    if (d.assign(a, type) && type != "horizontal") {
                        d.error(
                            "Invalid group scaling type",
                            fmt::format("task group scaling policy had invalid type: \"{}\"", type),
                            a.expression() != nullptr ? a.expression()->range : a.value_range
                        );
                    }
                };
            }
        }
        return rules;
    }();
    return kRules;
}

/// A group or job with what is pushed down to its tasks.
template <class T>
struct WithSugar {
    T noun;
    Sugar sugar;
    /// Its tasks come one after another; and where each says what it comes after.
    bool in_order{false};
    std::vector<hcl::Range> tasks{};
};
using GroupTarget = WithSugar<TaskGroupSpec>;

/// A task with the short forms of what it runs, which are written out at once.
struct WrittenTask {
    TaskSpec noun{};
    std::string run{};
    std::string image{};
    hcl::Range place{};
};

const Rules& grouped_task_rules();

/// Marks a configuration that was made of `image` until its group's ports are known; no driver has
/// an option of this name.
constexpr std::string_view kShortImage = "image only";

/// `run` and `image` as the driver's configuration.
void write_out(WrittenTask& from, Decoder& d) {
    if (from.run.empty() && from.image.empty()) {
        return;
    }
    TaskSpec& task = from.noun;
    const auto refuse = [&](std::string detail) {
        d.error("Unsuitable short form", std::move(detail), from.place);
    };
    for (const std::string_view reference : {"${from.", "${each."}) {
        if (from.run.find(reference) != std::string::npos) {
            refuse(fmt::format(
                "A shell would execute what {}...}} stands for. Use the environment variable of "
                "that value instead, in double quotes.",
                reference
            ));
            return;
        }
    }
    if (task.config.contains("command") || task.config.contains("image") ||
        task.config.contains("entrypoint")) {
        refuse("Write either run and image, or what the driver's config block says of them.");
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

/// A container that is named by its image alone publishes the ports of its group.
void publish_ports(TaskGroupSpec& group) {
    Value::List labels;
    for (const auto& network : group.networks) {
        for (const auto* ports : {&network.reserved_ports, &network.dynamic_ports}) {
            for (const auto& port : *ports) {
                labels.emplace_back(port.label);
            }
        }
    }
    for (TaskSpec& task : group.tasks) {
        if (const auto at = task.config.find(kShortImage); at != task.config.end()) {
            task.config.erase(at);
            if (!labels.empty() && !task.config.contains("ports")) {
                task.config.insert_or_assign("ports", labels);
            }
        }
    }
}

void read_task(std::vector<TaskSpec>& to, const BodyBlock& b, Decoder& d) {
    const Decoder::Inside inside(d, "Tasks", to.size());
    WrittenTask written{.place = b.header_range};
    TaskSpec& task = written.noun;
    task.name = b.labels.at(0);
    d.read(grouped_task_rules(), &written, b.body);
    write_out(written, d);
    if (task.identity && task.identities.empty()) {
        d.note_empty("Identities", false);
    }
    to.push_back(std::move(task));
}

/// What `in_order` says of a group's tasks, and whether what they wait for makes sense.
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
    for (const StepMistake& mistake : find_mistakes(named, Among::Tasks)) {
        d.error("Unsuitable order", mistake.text, group.tasks.at(mistake.step));
    }
}

void read_secret(std::vector<model::Secret>& to, const BodyBlock& b, Decoder& d) {
    model::Secret secret;
    secret.name = b.labels.at(0);
    d.read(secret_rules(), &secret, b.body);
    to.push_back(std::move(secret));
}

const Rules& ui_link_rules() {
    using model::JobUILink;
    static const Rules kRules{
        .arguments = {arg("label", &JobUILink::label), arg("url", &JobUILink::url)}
    };
    return kRules;
}

const Rules& ui_rules() {
    using model::JobUIConfig;
    static const Rules kRules{
        .arguments = {arg("description", &JobUIConfig::description)},
        .blocks = {blocks("link", &JobUIConfig::links, &ui_link_rules)}
    };
    return kRules;
}

/// An `after` that names only what is outside the job.
template <class T>
ArgumentRule after_others(std::vector<model::Dependency> T::* member, bool allow_services) {
    ArgumentRule rule = arg("after", member);
    rule.set = [member, allow_services](void* t, const hcl::BodyAttribute& a, Decoder& d) {
        auto& after = static_cast<T*>(t)->*member;
        if (d.assign(a, after)) {
            for (const model::Dependency& dependency : after) {
                if (std::string text = mistake_outside(dependency, allow_services); !text.empty()) {
                    d.error("Unsuitable order", std::move(text), a.value_range);
                }
            }
        }
        d.leave_after();
    };
    return rule;
}

const Rules& periodic_rules() {
    using model::PeriodicConfigSpec;
    static const Rules kRules{
        .arguments =
            {
                arg("enabled", &PeriodicConfigSpec::enabled),
                arg("cron", &PeriodicConfigSpec::spec),
                arg("crons", &PeriodicConfigSpec::specs),
                arg("prohibit_overlap", &PeriodicConfigSpec::prohibit_overlap),
                arg("time_zone", &PeriodicConfigSpec::time_zone),
                arg("missed", &PeriodicConfigSpec::missed),
                after_others(&PeriodicConfigSpec::after, false),
            }
    };
    return kRules;
}

const Rules& parameterized_rules() {
    using model::ParameterizedJobConfig;
    static const Rules kRules{
        .arguments =
            {
                arg("payload", &ParameterizedJobConfig::payload),
                arg("meta_required", &ParameterizedJobConfig::meta_required),
                arg("meta_optional", &ParameterizedJobConfig::meta_optional),
                arg("max_parallel", &ParameterizedJobConfig::max_parallel),
            }
    };
    return kRules;
}

const Rules& retain_rules() {
    using model::RetainSpec;
    static const Rules kRules{
        .arguments =
            {arg("runs", &RetainSpec::runs),
             arg("age", &RetainSpec::age),
             arg("size", &RetainSpec::size)}
    };
    return kRules;
}

const Rules& strategy_rules() {
    using model::MultiregionStrategySpec;
    static const Rules kRules{
        .arguments =
            {arg("max_parallel", &MultiregionStrategySpec::max_parallel),
             arg("on_failure", &MultiregionStrategySpec::on_failure)}
    };
    return kRules;
}

const Rules& region_rules() {
    using model::MultiregionRegionSpec;
    static const Rules kRules = [] {
        Rules rules{
            .arguments =
                {arg("count", &MultiregionRegionSpec::count),
                 arg("datacenters", &MultiregionRegionSpec::datacenters),
                 arg("node_pool", &MultiregionRegionSpec::node_pool)}
        };
        add_map(rules, "meta", &MultiregionRegionSpec::meta);
        return rules;
    }();
    return kRules;
}

const Rules& failover_rules() {
    using model::MultiregionFailoverSpec;
    static const Rules kRules{
        .arguments =
            {arg("lost_after", &MultiregionFailoverSpec::lost_after),
             arg("stop_after", &MultiregionFailoverSpec::stop_after)}
    };
    return kRules;
}

const Rules& multiregion_rules() {
    using model::MultiregionSpec;
    static const Rules kRules{
        .blocks =
            {block("strategy", &MultiregionSpec::strategy, &strategy_rules),
             block("failover", &MultiregionSpec::failover, &failover_rules),
             labelled(
                 "region",
                 "name",
                 &MultiregionSpec::regions,
                 &model::MultiregionRegionSpec::name,
                 &region_rules
             )}
    };
    return kRules;
}

/// Entries of a table for T as entries for something that holds a T in `noun`.
template <class Outer>
void adapt(Rules& into, const Rules& from) {
    for (const ArgumentRule& rule : from.arguments) {
        into.arguments.push_back(
            {rule.name,
             [set = rule.set](void* t, const hcl::BodyAttribute& a, Decoder& d) {
                 set(&static_cast<Outer*>(t)->noun, a, d);
             },
             rule.required}
        );
    }
    for (const BlockRule& rule : from.blocks) {
        into.blocks.push_back(
            {rule.type,
             rule.labels,
             rule.times,
             [read = rule.read](void* t, const BodyBlock& b, Decoder& d) {
                 read(&static_cast<Outer*>(t)->noun, b, d);
             },
             rule.inside}
        );
    }
}

template <class Outer>
void add_sugar(Rules& rules) {
    rules.blocks.push_back(
        {"vault",
         {},
         Times::Once,
         [](void* t, const BodyBlock& b, Decoder& d) {
             read_vault(static_cast<Outer*>(t)->sugar.vault, b, d);
         },
         &vault_rules}
    );
    rules.blocks.push_back(
        {"secret",
         {"name"},
         Times::Many,
         [](void* t, const BodyBlock& b, Decoder& d) {
             read_secret(static_cast<Outer*>(t)->sugar.secrets, b, d);
         },
         &secret_rules}
    );
}

}  // namespace

/// Words that make a group a step of a workflow.
static std::vector<ArgumentRule> step_words() {
    return {
        arg("after", &TaskGroupSpec::after),
        arg("type", &TaskGroupSpec::type),
        arg("when", &TaskGroupSpec::when),
        arg("each", &TaskGroupSpec::each),
        arg("max_parallel", &TaskGroupSpec::max_parallel),
        arg("max_failed", &TaskGroupSpec::max_failed),
        arg("output", &TaskGroupSpec::output),
        arg("reuse", &TaskGroupSpec::reuse)
    };
}

namespace {

const Rules& written_task_rules() {
    static const Rules kRules = [] {
        Rules rules;
        adapt<WrittenTask>(rules, task_rules());
        rules.arguments.push_back(arg("run", &WrittenTask::run));
        rules.arguments.push_back(arg("image", &WrittenTask::image));
        return rules;
    }();
    return kRules;
}

/// Of a group: its tasks may wait for each other.
const Rules& grouped_task_rules() {
    static const Rules kRules = [] {
        Rules rules = written_task_rules();
        Rules order{.arguments = {arg("after", &TaskSpec::after)}};
        adapt<WrittenTask>(rules, order);
        return rules;
    }();
    return kRules;
}

/// A task of the job itself: a group of its own, whose words it takes.
struct OwnTask {
    WrittenTask noun{};
    TaskGroupSpec group{};
};

const Rules& own_task_rules() {
    static const Rules kRules = [] {
        Rules rules;
        adapt<OwnTask>(rules, written_task_rules());
        for (const ArgumentRule& word : step_words()) {
            rules.arguments.push_back(
                {word.name,
                 [set = word.set](void* t, const hcl::BodyAttribute& a, Decoder& d) {
                     set(&static_cast<OwnTask*>(t)->group, a, d);
                 }}
            );
        }
        // How often the group is tried again elsewhere belongs to a step as much as its order does.
        const BlockRule reschedule =
            block("reschedule", &TaskGroupSpec::reschedule_policy, &reschedule_rules);
        rules.blocks.push_back(
            {reschedule.type,
             {},
             Times::Once,
             [read = reschedule.read](void* t, const BodyBlock& b, Decoder& d) {
                 read(&static_cast<OwnTask*>(t)->group, b, d);
             },
             reschedule.inside}
        );
        return rules;
    }();
    return kRules;
}

void read_own_task(std::vector<TaskGroupSpec>& to, const BodyBlock& b, Decoder& d) {
    const Decoder::Inside inside(d, "Tasks", to.size());
    OwnTask own{.noun = {.place = b.header_range}};
    TaskSpec& task = own.noun.noun;
    task.name = b.labels.at(0);
    d.read(own_task_rules(), &own, b.body);
    write_out(own.noun, d);
    if (task.identity && task.identities.empty()) {
        d.note_empty("Identities", false);
    }
    d.note_step(true, b.header_range);
    own.group.name = task.name;
    own.group.tasks.push_back(std::move(task));
    publish_ports(own.group);
    to.push_back(std::move(own.group));
}

}  // namespace

const Rules& group_rules() {
    static const Rules kRules = [] {
        Rules plain{
            .arguments =
                {arg("count", &TaskGroupSpec::count),
                 arg("shutdown_delay", &TaskGroupSpec::shutdown_delay),
                 arg("max_run_duration", &TaskGroupSpec::max_run_duration),
                 arg("stop_after_client_disconnect", &TaskGroupSpec::stop_after_client_disconnect),
                 arg("max_client_disconnect", &TaskGroupSpec::max_client_disconnect),
                 arg("prevent_reschedule_on_lost", &TaskGroupSpec::prevent_reschedule_on_lost)},
            .blocks =
                {
                    blocks("network", &TaskGroupSpec::networks, &network_rules),
                    blocks("service", &TaskGroupSpec::services, &service_rules),
                    {"volume",
                     {"name"},
                     Times::Many,
                     [](void* t, const BodyBlock& b, Decoder& d) {
                         const Decoder::Inside inside(d, "Volumes", b.labels.at(0));
                         model::VolumeRequest volume;
                         volume.name = b.labels.at(0);
                         d.read(volume_rules(), &volume, b.body);
                         static_cast<TaskGroupSpec*>(t)->volumes.insert_or_assign(
                             b.labels[0], std::move(volume)
                         );
                     },
                     &volume_rules},
                    block("restart", &TaskGroupSpec::restart_policy, &restart_rules),
                    block("reschedule", &TaskGroupSpec::reschedule_policy, &reschedule_rules),
                    block("update", &TaskGroupSpec::update, &update_rules),
                    block("migrate", &TaskGroupSpec::migrate, &migrate_rules),
                    block("disconnect", &TaskGroupSpec::disconnect, &disconnect_rules),
                    block("ephemeral_disk", &TaskGroupSpec::ephemeral_disk, &ephemeral_disk_rules),
                    {"scaling",
                     {},
                     Times::Once,
                     [](void* t, const BodyBlock& b, Decoder& d) {
                         const Decoder::Inside inside(d, "Scaling");
                         model::ScalingPolicySpec policy;
                         policy.type = "horizontal";
                         d.read(group_scaling_rules(), &policy, b.body);
                         static_cast<TaskGroupSpec*>(t)->scaling = std::move(policy);
                     },
                     &group_scaling_rules},
                    block("consul", &TaskGroupSpec::consul, &consul_rules),
                }
        };
        std::ranges::copy(step_words(), std::back_inserter(plain.arguments));
        add_map(plain, "meta", &TaskGroupSpec::meta);
        add_placement<TaskGroupSpec>(plain, true);
        Rules rules;
        rules.blocks.push_back(
            {"task",
             {"name"},
             Times::Many,
             [](void* t, const BodyBlock& b, Decoder& d) {
                 auto& group = *static_cast<GroupTarget*>(t);
                 // The group's own place, which the tasks' must not take.
                 std::optional<hcl::Range> own = d.leave_after();
                 read_task(group.noun.tasks, b, d);
                 group.tasks.push_back(d.take_after(b.header_range));
                 d.put_after(std::move(own));
             },
             &grouped_task_rules}
        );
        adapt<GroupTarget>(rules, plain);
        rules.arguments.push_back(arg("in_order", &GroupTarget::in_order));
        add_sugar<GroupTarget>(rules);
        return rules;
    }();
    return kRules;
}

const Rules& job_rules() {
    static const Rules kRules = [] {
        Rules plain{
            .arguments =
                {arg("id", &JobSpec::id),
                 arg("name", &JobSpec::name),
                 arg("region", &JobSpec::region),
                 arg("namespace", &JobSpec::namespace_),
                 arg("type", &JobSpec::type),
                 arg("priority", &JobSpec::priority),
                 arg("all_at_once", &JobSpec::all_at_once),
                 arg("datacenters", &JobSpec::datacenters),
                 arg("node_pool", &JobSpec::node_pool),
                 arg("ttl", &JobSpec::ttl),
                 arg("max_run_duration", &JobSpec::max_run_duration),
                 arg("scheduler_algorithm", &JobSpec::scheduler_algorithm),
                 arg("on_failure", &JobSpec::on_failure),
                 after_others(&JobSpec::after, true)},
            .blocks =
                {
                    {"group",
                     {"name"},
                     Times::Many,
                     [](void* t, const BodyBlock& b, Decoder& d) {
                         const JobSpec& job = *static_cast<JobSpec*>(t);
                         auto& groups = static_cast<JobSpec*>(t)->task_groups;
                         const Decoder::Inside inside(d, "TaskGroups", groups.size());
                         GroupTarget group;
                         group.noun.name = b.labels.at(0);
                         d.read(group_rules(), &group, b.body);
                         d.note_step(false, b.header_range);
                         order_tasks(group, job.type.value_or("service"), d);
                         publish_ports(group.noun);
                         push_down(group.sugar, group.noun);
                         groups.push_back(std::move(group.noun));
                     },
                     &group_rules},
                    block("update", &JobSpec::update, &update_rules),
                    block("migrate", &JobSpec::migrate, &migrate_rules),
                    block("reschedule", &JobSpec::reschedule, &reschedule_rules),
                    {"periodic",
                     {},
                     Times::Once,
                     [](void* t, const BodyBlock& b, Decoder& d) {
                         const Decoder::Inside inside(d, "Periodic");
                         model::PeriodicConfigSpec periodic;
                         d.read(periodic_rules(), &periodic, b.body);
                         if (periodic.spec || !periodic.specs.empty()) {
                             periodic.spec_type = "cron";
                         }
                         static_cast<JobSpec*>(t)->periodic = std::move(periodic);
                     },
                     &periodic_rules},
                    block("parameterized", &JobSpec::parameterized_job, &parameterized_rules),
                    block("retain", &JobSpec::retain, &retain_rules),
                    block("multiregion", &JobSpec::multiregion, &multiregion_rules),
                    block("ui", &JobSpec::ui, &ui_rules),
                }
        };
        add_map(plain, "meta", &JobSpec::meta);
        add_placement<JobSpec>(plain, true);
        Rules rules;
        adapt<JobTarget>(rules, plain);
        rules.blocks.push_back(
            {"task",
             {"name"},
             Times::Many,
             [](void* t, const BodyBlock& b, Decoder& d) {
                 read_own_task(static_cast<JobTarget*>(t)->tasks, b, d);
             },
             &own_task_rules}
        );
        rules.arguments.push_back(arg("in_order", &JobTarget::in_order));
        add_sugar<JobTarget>(rules);
        return rules;
    }();
    return kRules;
}

void push_down(const Sugar& sugar, TaskGroupSpec& group) {
    for (TaskSpec& task : group.tasks) {
        if (sugar.vault && !task.vault) {
            task.vault = sugar.vault;
        }
        task.secrets.insert(task.secrets.end(), sugar.secrets.begin(), sugar.secrets.end());
    }
}

}  // namespace nl::jobspec
