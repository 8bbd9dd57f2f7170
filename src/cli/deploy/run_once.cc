#include "cli/deploy/run_once.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/project_selection.h"
#include "cli/deploy/release_facts.h"
#include "cli/deploy/service_additions.h"
#include "cli/deploy/task_input.h"
#include "cli/everyday/target.h"
#include "cli/follow/failure.h"
#include "cli/follow/log_relay.h"
#include "cli/requests/wait.h"
#include "cli/submit/stop_on_interrupt.h"
#include "detect/application.h"
#include "drivers/engine/options/container_network.h"
#include "io/entropy.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <set>
#include <tuple>

namespace nl::cli {
namespace {

constexpr Duration kOneOffPlacementTimeout = seconds(30);
/// Allows time to pull an image.
constexpr Duration kOneOffStartTimeout = seconds(900);
/// Allows time for a leader election.
constexpr Duration kOneOffServerTimeout = seconds(60);
/// A command that has ended by itself also rejects its input, and the servers learn of that later.
constexpr Duration kOneOffExitReportedWithin = seconds(5);

struct GroupTask {
    Doc group;
    Doc task;
};

/// Returns the task called `name`, or by default the first main task.
Result<GroupTask> choose_one_off_task(Doc job, const std::string& name) {
    std::vector<std::string> names;
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            if (task["Driver"].text() == "static") {
                continue;
            }
            if (name.empty() ? task["Lifecycle"].is_null() : task["Name"].text() == name) {
                return GroupTask{group, task};
            }
            names.push_back(task["Name"].text());
        }
    }
    if (names.empty()) {
        return failure("job {} has no task that can run a command", job["ID"].text());
    }
    return failure(
        "job {} has no task \"{}\"; its tasks are {}",
        job["ID"].text(),
        name,
        fmt::join(names, ", ")
    );
}

Value::Map select_fields(Doc object, std::initializer_list<const char*> keys) {
    Value::Map out;
    for (const char* key : keys) {
        if (!object[key].is_null()) {
            out[key] = object[key].value();
        }
    }
    return out;
}

Value::Map one_off_task(Doc source, const std::string& parent, std::vector<std::string> argv) {
    Value::Map task = select_fields(
        source,
        {"Name",
         "Driver",
         "User",
         "Env",
         "Meta",
         "Constraints",
         "Resources",
         "Artifacts",
         "Secrets",
         "Vault",
         "Identity",
         "Identities",
         "VolumeMounts",
         "KillTimeout",
         "LogConfig"}
    );
    Value::Map config = source["Config"].map();
    for (std::string& argument : argv) {
        argument = strings::replace_all(argument, "${", "$${");
    }
    config["command"] = argv.front();
    config["args"] = Value::List(argv.begin() + 1, argv.end());
    config.erase("ports");
    task["Config"] = std::move(config);
    Value::List templates;
    for (const Doc one : source["Templates"].list()) {
        Value::Map copy = one.map();
        copy["EmbeddedTmpl"] = strings::replace_all(
            one["EmbeddedTmpl"].text(),
            "env \"NOMAD_JOB_ID\"",
            "print " + write_json(parent, JsonStyle::Compact)
        );
        // A changed secret must not interrupt a migration.
        copy["ChangeMode"] = "noop";
        copy.erase("ChangeScript");
        copy.erase("ChangeSignal");
        templates.emplace_back(std::move(copy));
    }
    task["Templates"] = std::move(templates);
    return task;
}

/// Returns the names of the host volumes and Docker volumes that a group writes to.
std::set<std::string> local_volume_names(Doc group) {
    std::set<std::string> out;
    for (const auto& [label, volume] : group["Volumes"].map()) {
        if (Doc(volume)["Type"].text() == "host" && !Doc(volume)["ReadOnly"].flag()) {
            out.insert(Doc(volume)["Source"].text());
        }
    }
    for (const Doc task : group["Tasks"].list()) {
        const Doc mounts = task["Config"]["mount"];
        // A single block is either a map or a list, depending on the client that submitted it.
        for (const Doc mount : mounts.map().empty() ? mounts.list() : Value::List{mounts.value()}) {
            if (mount["type"].text() == "volume" && !mount["source"].text().empty()) {
                out.insert(mount["source"].text());
            }
        }
    }
    return out;
}

/// Returns the node of the job's claim to one of `volumes`; empty if the token can see none.
Result<std::string> claimed_volume_node(
    Api& api, const std::string& job, const std::string& group, const std::set<std::string>& volumes
) {
    NL_TRY(
        const Value claims,
        api.find_if_allowed({"volumes", "claims"}, {{"job_id", job}, {"task_group", group}})
    );
    for (const Doc claim : Doc(claims).list()) {
        if (volumes.contains(claim["VolumeName"].text())) {
            if (claim["VolumeID"].text().empty()) {
                return claim["NodeID"].text();
            }
            NL_TRY(
                const Value volume,
                api.find_if_allowed({"volume", "host", claim["VolumeID"].text()})
            );
            if (!volume.is_null()) {
                return Doc(volume)["NodeID"].text();
            }
        }
    }
    return "";
}

/// Returns the ID of the node with the group's data; empty if there is none yet. Other nodes may
/// have volumes of the same name, and the scheduler keeps only the job itself away from them.
Result<std::string> node_with_group_data(Api& api, const std::string& job, Doc group) {
    const std::set<std::string> volumes = local_volume_names(group);
    if (volumes.empty()) {
        return "";
    }
    const std::string name = group["Name"].text();
    // A claim follows a volume that was moved while the job was stopped.
    NL_TRY(std::string node, claimed_volume_node(api, job, name, volumes));
    if (!node.empty()) {
        return node;
    }
    NL_TRY(const Value allocs, api.get({"job", job, "allocations"}, {{"all", "true"}}));
    const auto rank = [&](Doc alloc) {
        const bool has_started =
            std::ranges::any_of(alloc["TaskStates"].map(), [](const auto& task) {
                return !Doc(task.second)["StartedAt"].text_or("0001").starts_with("0001");
            });
        return std::tuple(
            has_started && alloc["TaskGroup"].text() == name,
            alloc["Name"].text().ends_with("[0]"),
            alloc["CreateIndex"].integer()
        );
    };
    const Value::List& all = Doc(allocs).list();
    const auto last = std::ranges::max_element(all, {}, rank);
    if (last == all.end() || !std::get<0>(rank(*last))) {
        return "";
    }
    // A new version may use other volumes than that allocation did.
    NL_TRY(const Value alloc, api.get({"allocation", Doc(*last)["ID"].text()}));
    for (const Doc old : Doc(alloc)["Job"]["TaskGroups"].list()) {
        if (old["Name"].text() == name &&
            std::ranges::find_first_of(volumes, local_volume_names(old)) != volumes.end()) {
            return Doc(alloc)["NodeID"].text();
        }
    }
    return "";
}

/// The job has no services, so it receives no requests, and it is never retried.
Value::Map one_off_job(
    Doc parent,
    const GroupTask& source,
    const std::string& id,
    const std::string& node,
    const std::string& network_name,
    const std::vector<std::string>& argv
) {
    Value::Map group = select_fields(source.group, {"Name", "Meta"});
    Value::List constraints = source.group["Constraints"].list();
    if (!node.empty()) {
        constraints.emplace_back(
            Value::Map{{"LTarget", "${node.unique.id}"}, {"Operand", "="}, {"RTarget", node}}
        );
    }
    group["Constraints"] = std::move(constraints);
    Value::Map volumes = source.group["Volumes"].map();
    for (auto& [label, volume] : volumes) {
        // This mode lets the instances of one job share a volume, and the command counts as one.
        if (Doc(volume)["Create"].flag() &&
            Doc(volume)["AccessMode"].text() == "single-node-writer") {
            (*volume.as_map())["AccessMode"] = "single-node-multi-writer";
        }
    }
    group["Volumes"] = std::move(volumes);
    Value task = one_off_task(source.task, parent["ID"].text(), argv);
    if (!network_name.empty()) {
        member_object(task, "Config")["network_mode"] = network_name;
        // The command must not receive the calls to its service.
        member_object(task, "Config").erase("network_aliases");
    }
    group["Tasks"] = Value::List(1, task);
    group["RestartPolicy"] = Value::Map{{"Attempts", 0}, {"Mode", "fail"}};
    group["ReschedulePolicy"] = Value::Map{{"Attempts", 0}, {"Unlimited", false}};
    group["EphemeralDisk"] = select_fields(source.group["EphemeralDisk"], {"SizeMB"});
    if (const Doc own = source.group["Networks"].at(0); !own.is_null()) {
        // The labels remain defined for ${NOMAD_PORT_label}, but static ports are in use.
        Value::List ports;
        for (const char* kind : {"DynamicPorts", "ReservedPorts"}) {
            for (const Doc port : own[kind].list()) {
                ports.emplace_back(select_fields(port, {"Label", "To", "HostNetwork"}));
            }
        }
        Value::Map network = select_fields(own, {"Mode", "DNS"});
        network["DynamicPorts"] = std::move(ports);
        group["Networks"] = Value::List{Value(std::move(network))};
    }
    Value::Map job = select_fields(
        parent,
        {"Namespace", "Region", "Datacenters", "NodePool", "Priority", "Meta", "Constraints"}
    );
    job["ID"] = id;
    job["Type"] = "batch";
    job["TaskGroups"] = Value::List{Value(std::move(group))};
    return job;
}

/// Returns true if the job holds GPUs, and no other job has one on the same nodes.
Result<bool> is_only_gpu_user(Api& api, Doc job) {
    const auto holds_gpu = [](Doc alloc) {
        const std::string status = alloc["ClientStatus"].text();
        return (status == "running" || status == "pending") &&
               std::ranges::any_of(
                   alloc["AllocatedResources"]["Tasks"].map(),
                   [](const auto& task) {
                       return std::ranges::any_of(
                           Doc(task.second)["Devices"].list(),
                           [](Doc device) { return device["Type"].text() == "gpu"; }
                       );
                   }
               );
    };
    NL_TRY(const Value own, api.get({"job", job["ID"].text(), "allocations"}));
    std::set<std::string> nodes;
    for (const Doc alloc : Doc(own).list()) {
        if (alloc["DesiredStatus"].text() == "run") {
            nodes.insert(alloc["NodeID"].text());
        }
    }
    bool holds_any = false;
    for (const std::string& node : nodes) {
        NL_TRY(const Value allocs, api.find_if_allowed({"node", node, "allocations"}));
        for (const Doc alloc : Doc(allocs).list()) {
            const bool is_own = alloc["JobID"].text() == job["ID"].text() &&
                                alloc["Namespace"].text() == job["Namespace"].text();
            if (holds_gpu(alloc) && !is_own) {
                return false;
            }
            holds_any = holds_any || holds_gpu(alloc);
        }
    }
    return holds_any;
}

/// Drops a GPU that the one-off `job` has only for `runtime: nvidia`, if its parent holds them all.
/// The command would otherwise wait for its own service to end.
Result<void> drop_unavailable_gpu(
    const Context& context, Api& api, Doc parent, Doc source_task, Value& job
) {
    NL_TRY(const bool is_optional, has_added_gpu(api, parent, source_task));
    if (!is_optional) {
        return {};
    }
    NL_TRY(const bool fits, devices_fit(api, job));
    NL_TRY(const bool is_held_by_parent, fits ? false : is_only_gpu_user(api, parent));
    if (is_held_by_parent) {
        member_object(*mutable_tasks(job).at(0), "Resources").erase("Devices");
        context.ui().warn(fmt::format(
            "The command runs without a GPU, because job {} holds them all.", parent["ID"].text()
        ));
    }
    return {};
}

class OneOffRun {
public:
    /// `output` receives the task's standard output.
    OneOffRun(
        const Context& context,
        Api& api,
        const std::string& prefix,
        std::function<void(std::string_view)> output
    )
        : context_(context),
          api_(api),
          id_(prefix + hex_encode(io::random_bytes(4))),
          output_(std::move(output)) {}

    const std::string& id() const { return id_; }
    /// Call before run().
    void pass_streams(bool with_input) {
        needs_exact_output_ = true;
        has_input_to_send_ = with_input;
    }

    /// Returns the command's exit code.
    Result<int> run(
        Doc parent,
        const GroupTask& source,
        const std::vector<std::string>& argv,
        const StringMap& values = {}
    ) {
        task_ = source.task["Name"].text();
        NL_TRY_OR(
            node_,
            node_with_group_data(api_, parent["ID"].text(), source.group),
            "cannot find the node with the job's volumes"
        );
        NL_TRY(const std::string network, join_tasks_network(parent["ID"].text(), source));
        Value job = one_off_job(parent, source, id_, node_, network, argv);
        NL_TRY_VOID(drop_unavailable_gpu(context_, api_, parent, source.task, job));
        is_output_held_ = needs_exact_output_ && hold_task_output(*mutable_tasks(job).at(0));
        std::optional<StopOnInterrupt> interrupt;
        if (has_input_to_send_) {
            open_task_input(*mutable_tasks(job).at(0));
            interrupt.emplace(true);
        }
        Value::Map request{{"Job", job}};
        if (!values.empty()) {
            request["Values"] = Value::Map(values.begin(), values.end());
        }
        NL_TRY_VOID_OR(
            api_.put({"jobs"}, {{"parent", parent["ID"].text()}}, request),
            "failed to register the job {}",
            id_
        );
        if (interrupt) {
            interrupt->watch(context_, id_);
        }
        Wait wait(context_.env(), &api_, {.subject = "job " + id_, .outage = kOneOffServerTimeout});
        while (true) {
            wait.next_round();
            NL_TRY_OR(
                const Value allocs,
                wait.watch({"job", id_, "allocations"}),
                "the job {} may still be running",
                id_
            );
            NL_TRY(const auto code, poll(Doc(allocs).at(0), wait.elapsed()));
            if (code && *code == 0 && input_failure_ && input_failure_->is_partial) {
                return failure(
                    "the command may have got only a part of its input: {}", input_failure_->reason
                );
            }
            if (code) {
                return *code;
            }
            NL_TRY_VOID(follow_input(Doc(allocs).at(0), source.task));
        }
    }

private:
    /// Blocks while the running command reads its input.
    Result<void> follow_input(Doc alloc, Doc task) {
        if (alloc["ClientStatus"].text() != "running") {
            return {};
        }
        if (std::exchange(has_input_to_send_, false)) {
            input_failure_ = send_task_input(context_, api_, alloc["ID"].text(), task);
            input_ended_at_ = context_.env().now();
        }
        if (input_failure_ && context_.env().now() - input_ended_at_ >= kOneOffExitReportedWithin) {
            return cancel(
                "cannot pass standard input to the command (" + input_failure_->reason +
                "); if it needs none, pass -i=false"
            );
        }
        return {};
    }

    /// Tasks with network_mode "tasks" reach each other only on their allocation's network. Selects
    /// the node of a running one and returns that network's name; empty if there is none.
    Result<std::string> join_tasks_network(const std::string& job, const GroupTask& source) {
        if (source.task["Config"]["network_mode"].text() != "tasks") {
            return "";
        }
        NL_TRY(const Value allocs, api_.find_if_allowed({"job", job, "allocations"}));
        for (const Doc alloc : Doc(allocs).list()) {
            const auto id = Uuid::parse(alloc["ID"].text());
            if (id && alloc["TaskGroup"].text() == source.group["Name"].text() &&
                alloc["ClientStatus"].text() == "running" &&
                alloc["DesiredStatus"].text() == "run" &&
                (node_.empty() || node_ == alloc["NodeID"].text())) {
                node_ = alloc["NodeID"].text();
                return drivers::tasks_network_of(*id);
            }
        }
        return "";
    }

    /// Stops the job, so that the command does not run later without the user's knowledge.
    std::unexpected<Error> cancel(const std::string& why) {
        if (const auto stopped = api_.remove({"job", id_}); !stopped) {
            return failure(
                "{}, and the job {} could not be stopped: {}", why, id_, stopped.error().message
            );
        }
        return failure("{}. More: nomad-lite job status {}", why, id_);
    }

    /// Takes the output from a session if it is held for one, and otherwise from the log.
    Result<void> follow_output(const std::string& alloc, bool is_running) {
        if (std::exchange(is_output_held_, false)) {
            is_log_text_ = true;
            session_ = std::async(std::launch::async, [=, this, ns = api_.settings().namespace_] {
                return receive_task_output(context_, ns, alloc, task_);
            });
        }
        if (session_.valid() && (!is_running || session_.wait_for(std::chrono::seconds(0)) ==
                                                    std::future_status::ready)) {
            NL_TRY(has_whole_output_, session_.get());
        }
        if (!session_.valid() && !has_whole_output_ && !relay_) {
            relay_.emplace(context_, api_.settings(), alloc, task_, [this](std::string_view bytes) {
                // Docker's log replaces each byte that is not UTF-8 with this character.
                is_damaged_ = is_damaged_ || (is_log_text_ && bytes.contains("\uFFFD"));
                output_(bytes);
            });
        }
        return {};
    }

    Result<void> finish_log() {
        const Result<void> copied = relay_->finish();
        if (!copied && !needs_exact_output_) {
            context_.ui().warn("The command's output may be incomplete: " + copied.error().message);
        } else if (!copied) {
            return failure_of(
                copied.error(), "the command has ended, but its output is incomplete"
            );
        }
        return is_damaged_
                   ? failure(
                         "the command has ended, but its output is damaged, because it came from "
                         "Docker's log, which holds only text. Binary output needs a token with "
                         "alloc-exec, and a connection that passes WebSockets"
                     )
                   : Result<void>();
    }

    /// Returns the exit code once the command has finished.
    Result<std::optional<int>> poll(Doc alloc, Duration elapsed) {
        if (alloc.is_null() && elapsed > kOneOffPlacementTimeout) {
            return cancel(
                node_.empty()
                    ? "no node has the free capacity, driver and volumes to run the command"
                    : "the job's data is on node " + node_ + ", which cannot run the command now"
            );
        }
        const Doc state = alloc["TaskStates"][task_];
        const Value::List& events = state["Events"].list();
        const std::string status = alloc["ClientStatus"].text_or("pending");
        if (status == "pending") {
            const std::string last = events.empty() ? "" : event_text(events.back());
            const bool lacks_input =
                !events.empty() && Doc(events.back())["Type"].text() == "Template";
            if (elapsed > (lacks_input ? kOneOffPlacementTimeout : kOneOffStartTimeout)) {
                return cancel("the command did not start (" + last + ")");
            }
            return std::nullopt;
        }
        NL_TRY_VOID(follow_output(alloc["ID"].text(), status == "running"));
        if (status == "running") {
            return std::nullopt;
        }
        // A lost node has no more output, and neither has a task that never started.
        if (relay_ && status != "lost" && !read_time(state["StartedAt"]).is_zero()) {
            NL_TRY_VOID(finish_log());
        }
        const auto exit =
            std::ranges::find(events, "Terminated", [](Doc event) { return event["Type"].text(); });
        if (exit == events.end() || alloc["DesiredStatus"].text() != "run") {
            const auto failed = first_failure(alloc);
            return cancel(
                "the command did not finish (" +
                (failed ? failed->text : "its allocation was stopped or lost") + ")"
            );
        }
        const Doc event(*exit);
        if (event["Details"]["oom_killed"].text() == "true") {
            return failure(
                "the command ran out of memory: raise \"memory\" for task {} in the job file", task_
            );
        }
        return static_cast<int>(
            std::max<std::int64_t>(event["ExitCode"].integer(), status == "complete" ? 0 : 1)
        );
    }

    const Context& context_;
    Api& api_;
    std::string id_;
    std::function<void(std::string_view)> output_;
    std::string task_;
    /// The node on which the command must run; empty if any node will do.
    std::string node_;
    /// False if the output is only progress for people.
    bool needs_exact_output_{};
    bool is_output_held_{};
    std::future<Result<bool>> session_;
    bool has_whole_output_{};
    bool is_log_text_{};
    std::atomic<bool> is_damaged_{};
    std::optional<LogRelay> relay_;
    bool has_input_to_send_{};
    std::optional<InputFailure> input_failure_;
    WallTime input_ended_at_;
};

std::vector<std::string> one_off_argv(const GroupTask& source, const std::string& line) {
    return detect::command_argv(
        line,
        source.task["Driver"].text() == "exec" &&
            source.task["Config"]["work_dir"].text() == "/local"
    );
}

Result<int> run_job_once(Context& context, Api& api) {
    NL_TRY(
        const std::string name,
        TargetResolver(context, api).job_in_environment(context.argument(0), {.changes_job = true})
    );
    NL_TRY_OR(const Value job, api.get({"job", name}), "cannot read the job {}", name);
    NL_TRY(const GroupTask source, choose_one_off_task(job, context.text("task")));
    std::vector<std::string> argv(context.arguments().begin() + 1, context.arguments().end());
    if (argv.size() > 1 && argv.front() == "--") {
        argv.erase(argv.begin());
    }
    if (argv.size() == 1 || argv.front().starts_with("./")) {
        const std::vector<std::string> start = one_off_argv(source, argv.front());
        argv.insert(argv.erase(argv.begin()), start.begin(), start.end());
    }
    OneOffRun run(context, api, name + "/run-", context.env().out);
    print_progress(context, fmt::format("Running as the job {}.", run.id()));
    run.pass_streams(context.flags().given("i") ? context.on("i") : has_standard_input());
    return run.run(job, source, argv);
}

}  // namespace

Result<void> run_release_command(
    const Context& context, Api& api, Doc job, const StringMap& values
) {
    const std::string command = job["Meta"][detect::kReleaseMeta].text();
    if (command.empty()) {
        return {};
    }
    const std::string prefix = job["ID"].text() + "/run-release-";
    NL_TRY(const Value earlier, api.find_if_allowed({"jobs"}, {{"prefix", prefix}}));
    for (const Doc other : Doc(earlier).list()) {
        if (other["Status"].text() != "dead") {
            return failure(
                "the release command of an earlier deployment is still running: wait for it, or "
                "run nomad-lite job stop {}",
                other["ID"].text()
            );
        }
    }
    NL_TRY(const GroupTask source, choose_one_off_task(job, ""));
    print_progress(context, "Running the release command: " + command);
    NL_TRY_OR(
        const int code,
        OneOffRun(context, api, prefix, context.env().err)
            .run(job, source, one_off_argv(source, command), values),
        "the release failed"
    );
    if (code != 0) {
        return failure(
            "the release command failed (exit code {}), so the new version was not deployed", code
        );
    }
    return {};
}

void add_job_run_once_commands(Registry& registry) {
    registry.add("job run-once", "Run one command with a job's image and secrets", run_job_once)
        .usage("[options] <job> <command> [<argument> ...]")
        .arguments(2, kManyArguments, "at least two arguments: <job> <command>")
        .runs_a_program()
        .help(
            "Runs a command in a new allocation that has the image, environment, secrets and "
            "volumes of one\n"
            "of the job's tasks. The job may be stopped or failing. The command's output and exit "
            "code are\n"
            "passed through, and so is its input from a pipe or a file. A single argument may be a "
            "shell command line.\n"
            "If you interrupt a command that has no input, the task continues until you stop its "
            "job."
        )
        .example("job run-once shop python manage.py migrate")
        .example("job run-once -task db shop psql -h db -U postgres < dump.sql")
        .bool_flag(
            "i", "Pass standard input to the command. Defaults to true for a pipe or a file."
        )
        .flag(environment_flag())
        .text_flag("task", "The task to copy. Defaults to the job's first main task.");
}

}  // namespace nl::cli
