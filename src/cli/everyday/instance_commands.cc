// `logs` and `exec` take a service's name. In Nomad they are short for `alloc logs` and `alloc
// exec`, so an allocation's ID or -job still selects those commands.
#include "base/shell_quote.h"
#include "cli/deploy/project_selection.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/instance.h"
#include "cli/requests/lookup.h"
#include "cli/requests/submission_lookup.h"
#include "cli/runs/job_logs.h"
#include "cli/submit/read_submission.h"

#include <algorithm>
#include <tuple>

namespace nl::cli {
namespace {

/// Lists show this many characters of an ID. A shorter prefix yields to a service's name.
constexpr std::size_t kListedIdLength = 8;

bool may_be_id_prefix(std::string_view word) {
    return word.size() >= 2 &&
           word.find_first_not_of("0123456789abcdefABCDEF-") == std::string_view::npos;
}

/// Returns true if the command line is one of `alloc logs` or `alloc exec`.
Result<bool> names_allocation(Context& context, TargetResolver& resolver) {
    const std::string word = context.argument(0);
    const bool has_job_flag =
        find_flag(context.command().flags, "job") != nullptr && context.on("job");
    if (has_job_flag || !may_be_id_prefix(word)) {
        return has_job_flag;
    }
    if (word.size() < kListedIdLength && resolver.is_local_service(word)) {
        return false;
    }
    // The lookup changes the namespace of its connection.
    NL_TRY(const auto api, context.open_api());
    const auto found = find_all_by_id(context, *api, IdNoun::Allocation, word);
    if (found) {
        return true;
    }
    const auto job = find_job_entry(*api, word);
    if (!job) {
        // The other command reports the failure in its usual words.
        return true;
    }
    const bool is_in_project = resolver.project() && resolver.project()->has_value();
    if (job->is_null() && (!is_in_project || found.error().code != ErrorCode::NotFound)) {
        return true;
    }
    NL_TRY(const Value kept, api->find_if_allowed({"kept-logs"}, {{"prefix", word}}));
    return !Doc(kept).list().empty();
}

/// Returns the first given flag that the command `path` lacks, or "".
std::string flag_unknown_to(const Context& context, std::string_view path) {
    const std::vector<FlagSpec> known = flags_of_command(context.registry(), path);
    for (const FlagSpec& flag : context.command().flags) {
        if (context.flags().given(flag.name) && find_flag(known, flag.name) == nullptr) {
            return flag.name;
        }
    }
    return "";
}

/// Applies -group, which selects a service too.
Result<void> add_group_flag(const Context& context, CommandTarget& target) {
    const std::string group = context.text("group");
    if (group.empty()) {
        return {};
    }
    if (job_group(target.job, group).is_null()) {
        return unknown_service(target.job, group);
    }
    if (target.services.empty()) {
        target.services = list_services(target.job);
    }
    std::erase_if(target.services, [&](const JobService& one) { return one.group != group; });
    if (target.services.empty()) {
        return failure("Group \"{}\" does not contain that service; leave out -group", group);
    }
    return {};
}

// ---- logs

/// In Compose and kubectl, -tail takes the number of lines. Returns that number, or "".
std::string number_given_to_tail(const Context& context) {
    for (const std::string& word : context.flag_words()) {
        if (is_flag_word(word, "tail") && (word.ends_with("=0") || word.ends_with("=1"))) {
            return word.substr(word.size() - 1);
        }
    }
    const auto& words = context.arguments();
    const auto number = std::ranges::find_if(words, [](const std::string& word) {
        return word.size() < kListedIdLength && parse_integer(word).has_value();
    });
    return context.on("tail") && number != words.end() ? *number : "";
}

int report_tail_number(const Context& context, const std::string& number) {
    return context.usage_error(fmt::format(
        "Flag -tail takes no number. For the last lines: {} logs -n {}", context.program(), number
    ));
}

/// The nodes keep logs for longer than the servers keep a job.
Result<bool> has_only_retained_logs(Api& api, const std::string& job) {
    NL_TRY(const Value entry, find_job_entry(api, job));
    if (job.empty() || !entry.is_null()) {
        return false;
    }
    NL_TRY(const Value kept, api.find_if_allowed({"kept-logs"}, {{"job", job}}));
    return !Doc(kept).list().empty();
}

Result<int> run_logs(Context& context, Api& api) {
    TargetResolver resolver(context, api);
    NL_TRY(const bool is_allocation, names_allocation(context, resolver));
    const std::string tail_number = number_given_to_tail(context);
    if (is_allocation) {
        if (const std::string flag = flag_unknown_to(context, "alloc logs"); !flag.empty()) {
            return context.usage_error(
                fmt::format("Flag -{} is for a job or a service, without -job or an ID", flag)
            );
        }
        NL_TRY(const int code, run_forwarded(context, "alloc logs", {}, context.arguments()));
        return code != 0 && !tail_number.empty() ? report_tail_number(context, tail_number) : code;
    }
    if (!tail_number.empty()) {
        return report_tail_number(context, tail_number);
    }
    if (context.flags().given("c")) {
        return context.usage_error("Flag -c requires an allocation's ID; use -n for lines");
    }
    std::vector<std::string> flags;
    if (context.on("tail") && !context.flags().given("n")) {
        flags.emplace_back("-n=10");
    }
    auto target = resolver.resolve({});
    if (!target && context.flags().given("environment")) {
        return std::unexpected(target.error());
    }
    if (!target) {
        NL_TRY(const bool is_retained, has_only_retained_logs(api, context.argument(0)));
        // `job logs` also takes a submission's name, and an input after it.
        const bool fits_job_logs = !is_retained && context.arguments().size() <= 2 &&
                                   !is_temporary(target.error()) &&
                                   !resolver.is_local_service(context.argument(0));
        NL_TRY(
            const Value submitted,
            fits_job_logs ? find_submission(context, api, context.argument(0)) : Value()
        );
        if (!is_retained && Doc(submitted)["Type"].text() != "batch") {
            return std::unexpected(target.error());
        }
        return run_forwarded(context, "job logs", flags, context.arguments());
    }
    NL_TRY_VOID(add_group_flag(context, *target));
    mention_preview(context, api, *target);
    std::ranges::move(scope_flags(api), std::back_inserter(flags));
    NL_TRY(Context logs, forwarded(context, "job logs", flags, {target->id}));
    return print_service_logs(logs, target->services);
}

// ---- exec

Result<JobService> choose_exec_service(const Context& context, const CommandTarget& target) {
    std::vector<JobService> out =
        target.services.empty() ? list_services(target.job) : target.services;
    if (const std::string task = context.text("task"); !task.empty()) {
        std::erase_if(out, [&](const JobService& one) {
            return !one.has_task(task) || task_of_service(target.job, one, task).is_null();
        });
        for (JobService& one : out) {
            one.tasks = {task};
        }
        if (out.empty()) {
            return unknown_service(target.job, task);
        }
    }
    const auto is_short_lived = [&](const JobService& one) {
        return runs_to_completion(target.job, one);
    };
    if (!std::ranges::all_of(out, is_short_lived)) {
        std::erase_if(out, is_short_lived);
    }
    // The several tasks of a listed service are its replicas, of which any will do.
    if (out.size() == 1 && out.front().tasks.size() > 1 &&
        std::ranges::count(list_services(target.job), out.front().name, &JobService::name) == 0) {
        return failure(
            "Group \"{}\" has several tasks, so name one: {}",
            out.front().group,
            name_list(out.front().tasks)
        );
    }
    if (out.size() != 1) {
        return failure(
            "Name one service of job \"{0}\": {1} {4} {2}SERVICE{5}\nIts services are: {3}",
            target.id,
            context.program(),
            target.is_inferred ? "" : shell_word(target.id) + " ",
            service_names(target.job),
            context.command().path,
            context.command().path == "exec" ? " COMMAND"
            : context.command().path == "cp" ? ":PATH"
                                             : " PORT"
        );
    }
    return out.front();
}

Result<RunningInstance> find_running_instance(
    const Context& context,
    Api& api,
    const CommandTarget& target,
    const JobService& service,
    const std::string& preferred = {}
) {
    NL_TRY_OR(
        const Value allocs,
        api.get({"job", target.id, "allocations"}),
        "Error querying job allocations"
    );
    // An instance that is being stopped, or a canary, may disappear during the session.
    const auto rank = [&](Doc alloc) {
        return std::tuple(
            alloc["DesiredStatus"].text() == "run",
            alloc["ID"].text() == preferred,
            !alloc["DeploymentStatus"]["Canary"].flag(),
            alloc["CreateIndex"].integer()
        );
    };
    Doc best;
    RunningInstance out;
    for (const Doc alloc : Doc(allocs).list()) {
        const auto task = std::ranges::find_if(service.tasks, [&](const std::string& name) {
            return alloc["TaskStates"][name]["State"].text() == "running";
        });
        const bool runs = alloc["TaskGroup"].text() == service.group &&
                          alloc["ClientStatus"].text() == "running" && task != service.tasks.end();
        if (runs && (best.is_null() || rank(best) < rank(alloc))) {
            best = alloc;
            out = {alloc["ID"].text(), *task};
        }
    }
    if (best.is_null()) {
        return failure(
            "No instance of \"{0}\" is running. To see why: {1} job status {2}\n"
            "To run a command in a new instance: {1} job run-once -task {3} {2} COMMAND",
            service.name,
            context.program(),
            shell_word(target.id),
            shell_word(service.tasks.empty() ? service.name : service.tasks.front())
        );
    }
    return out;
}

Result<int> run_exec(Context& context, Api& api) {
    std::vector<std::string> flags;
    if (context.on("T")) {
        if (context.on("t")) {
            return context.usage_error("Flag -T cannot be combined with -t");
        }
        flags.emplace_back("-t=false");
    }
    if (context.text("e").size() > 1 && context.text("e").contains('=')) {
        return context.usage_error(fmt::format(
            "-e requires 'none' or a single character. To set a variable: {} exec SERVICE env "
            "NAME=VALUE COMMAND",
            context.program()
        ));
    }
    TargetResolver resolver(context, api);
    NL_TRY(const bool is_allocation, names_allocation(context, resolver));
    if (is_allocation && context.flags().given("environment")) {
        return context.usage_error(
            "Flag -environment is for a job or a service, without -job or an ID"
        );
    }
    if (is_allocation) {
        return run_forwarded(context, "alloc exec", flags, context.arguments());
    }
    NL_TRY(CommandTarget target, resolver.resolve({.allows_rest = true}));
    // A mistyped service must not be run as the command.
    const bool has_selection =
        !target.services.empty() || context.flags().given("task") || context.flags().given("group");
    if (target.is_inferred && !has_selection && !target.rest.empty()) {
        return resolver.unknown_name(target.rest.front());
    }
    std::vector<std::string> command = target.rest;
    if (!command.empty() && command.front() == "--") {
        command.erase(command.begin());
    } else if (!command.empty() && !flag_name(command.front()).empty()) {
        return context.usage_error(
            fmt::format("Flags such as {} must come before the service", command.front())
        );
    }
    if (command.empty()) {
        command.emplace_back("/bin/sh");
    }
    NL_TRY_VOID(check_compose_project_name(context, target));
    NL_TRY_VOID(add_group_flag(context, target));
    NL_TRY(const JobService service, choose_exec_service(context, target));
    NL_TRY(const auto instance, find_running_instance(context, api, target, service));
    mention_preview(context, api, target);
    std::ranges::move(scope_flags(api), std::back_inserter(flags));
    flags.push_back("-task=" + instance.task);
    command.insert(command.begin(), instance.allocation);
    return run_forwarded(context, "alloc exec", flags, command);
}

std::vector<FlagSpec> logs_flags(const Registry& registry) {
    std::vector<FlagSpec> flags = flags_of_command(registry, "job logs");
    for (FlagSpec& flag : flags_of_command(registry, "alloc logs")) {
        if (flag.name == "c" || flag.name == "both") {
            flag.help += " It is for an allocation's ID.";
        }
        if (find_flag(flags, flag.name) == nullptr) {
            flags.push_back(std::move(flag));
        }
    }
    return flags;
}

}  // namespace

Result<InstanceFinder> InstanceFinder::open(
    const Context& context, Api& api, const std::vector<std::string>& names
) {
    NL_TRY(Context named, forwarded(context, context.command().path, {}, names));
    TargetResolver resolver(named, api);
    InstanceFinder out(context, api);
    NL_TRY(out.is_pinned_, names_allocation(named, resolver));
    if (out.is_pinned_) {
        NL_TRY(const Value alloc, find_allocation(named, api, names.front()));
        NL_TRY(
            out.service_.name,
            choose_task(named, alloc, names.size() > 1 ? names[1] : named.text("task"))
        );
        out.allocation_ = Doc(alloc)["ID"].text();
        return out;
    }
    auto target = resolver.resolve({.enters_task = true});
    if (!target && !names.empty() && !is_temporary(target.error()) &&
        !resolver.is_local_service(names.front())) {
        NL_TRY(const Value submitted, find_submission(named, api, names.front()));
        NL_TRY(const auto environment, given_environment(named));
        // With an environment selected, another job of that name would be production's.
        const bool is_meant =
            environment.value_or("").empty() || read_submission(submitted).is_submitted;
        if (const std::string id = Doc(submitted)["ID"].text(); !id.empty() && is_meant) {
            NL_TRY(Value job, api.get({"job", id}));
            std::vector<JobService> services =
                names.size() > 1 ? find_services(job, names[1]) : list_services(job);
            if (services.empty()) {
                return unknown_service(job, names.back());
            }
            target =
                CommandTarget{.id = id, .job = std::move(job), .services = std::move(services)};
        }
    }
    NL_TRY(out.target_, std::move(target));
    NL_TRY_VOID(check_compose_project_name(named, out.target_));
    NL_TRY(out.service_, choose_exec_service(named, out.target_));
    mention_preview(context, api, out.target_);
    return out;
}

Result<RunningInstance> InstanceFinder::find() {
    if (is_pinned_) {
        return RunningInstance{allocation_, service_.name};
    }
    NL_TRY(
        RunningInstance instance,
        find_running_instance(*context_, *api_, target_, service_, allocation_)
    );
    allocation_ = instance.allocation;
    return instance;
}

Result<std::vector<RunningInstance>> InstanceFinder::find_all() {
    NL_TRY(const RunningInstance first, find());
    std::vector<RunningInstance> out{first};
    NL_TRY(
        const Value allocs, is_pinned_ ? Value() : api_->get({"job", target_.id, "allocations"})
    );
    for (const Doc alloc : Doc(allocs).list()) {
        for (const std::string& task : service_.tasks) {
            const std::string id = alloc["ID"].text();
            if (alloc["TaskGroup"].text() == service_.group &&
                alloc["DesiredStatus"].text() == "run" &&
                alloc["ClientStatus"].text() == "running" &&
                alloc["TaskStates"][task]["State"].text() == "running" &&
                (id != first.allocation || task != first.task)) {
                out.push_back({id, task});
            }
        }
    }
    return out;
}

void add_instance_commands(Registry& registry) {
    const std::vector<FlagSpec> flags = logs_flags(registry);
    registry.add("logs", "Show the output of a service or a job", run_logs)
        .usage("[options] [<job>] [<service>...]")
        .arguments(0, kManyArguments, "any arguments: [<job>] [<service>...]")
        .has_plain_arguments()
        .help(
            "Prints the standard output and standard error of all instances, as `job logs` does. "
            "The job defaults to this directory's project, and may also be a submitted job. With "
            "-f, it continues through new versions and restarts.\n\n"
            "With an allocation's ID or with -job, it is `alloc logs`."
        )
        .example("logs -f web")
        .example("logs -since 1h shop worker")
        .example("logs fit-3fa9c2d1")
        .flags(flags)
        .flag(environment_flag())
        .flag(project_file_flag());

    registry.add("exec", "Run a command or a shell in a service", run_exec)
        .usage("[options] [<job>] [<service>] [<command> [<argument>...]]")
        .arguments(0, kManyArguments, "any arguments: [<job>] [<service>] [<command>]")
        .runs_a_program()
        .help(
            "Runs a command in a running instance of a service, and exits with the command's exit "
            "code. Without a command, it starts /bin/sh. The job defaults to this directory's "
            "project. You can leave out the service if you name a job that has only one.\n\n"
            "With an allocation's ID or with -job, it is `alloc exec`."
        )
        .example("exec web")
        .example("exec -T db psql -U app < dump.sql")
        .example("exec shop worker env")
        .bool_flag("T", "Do not allocate a pseudo-terminal.")
        .flags(flags_of_command(registry, "alloc exec"))
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
