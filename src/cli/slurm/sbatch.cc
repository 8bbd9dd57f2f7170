// sbatch, salloc, and srun outside a job, which all submit a job.

#include "base/letters.h"
#include "base/strings.h"
#include "cli/requests/decode.h"
#include "cli/requests/wait.h"
#include "cli/slurm/cluster_view.h"
#include "cli/slurm/command_path.h"
#include "cli/slurm/dependencies.h"
#include "cli/slurm/slurm_commands.h"
#include "cli/submit/here_placement.h"
#include "cli/submit/item_session.h"
#include "cli/submit/item_watcher.h"
#include "cli/submit/submitter_environment.h"
#include "io/program_lookup.h"
#include "model/answers/item_responses.h"
#include "model/runs/item_template.h"
#include "model/runs/submission_numbers.h"
#include "model/runs/submitted.h"
#include "slurm/file_pattern.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

/// The options that squeue, sacct and scontrol show later.
constexpr std::array kRecordedOptions{
    "job-name",
    "account",
    "qos",
    "comment",
    "wckey",
    "dependency",
    "output",
    "error",
    "ntasks",
    "cpus-per-task",
    "no-requeue",
    "signal",
    "command",
    "sbatch",
    "srun"
};

Result<std::string> absolute_directory(const std::string& path) {
    std::error_code error;
    const std::filesystem::path out = std::filesystem::canonical(path, error);
    if (error || !std::filesystem::is_directory(out, error)) {
        return failure(
            "cannot use the directory \"{}\": {}", path, error ? error.message() : "it is a file"
        );
    }
    return out.string();
}

std::string output_template(const slurm::Request& request, std::string_view option) {
    slurm::PatternValues known{
        {'u', own_user_name()},
        {'x', request.options.text("job-name")},
        {'n', "0"},
        {'t', "0"},
        {'s', "batch"}
    };
    if (!request.array) {
        known['a'] = slurm::kNoArrayIndex;
    }
    const slurm::PatternValues names{
        {'A', "job"}, {'j', "item"}, {'J', "item"}, {'N', "node"}, {'a', ""}
    };
    std::string out;
    for (const auto& part : slurm::parse_file_pattern(request.options.text(option), known)) {
        const std::string width = part.width > 0 ? fmt::format(":{}", part.width) : "";
        out += part.letter == '\0' ? model::literal_template(part.text)
                                   : "{" + names.at(part.letter) + width + "}";
    }
    return out;
}

Result<void> set_slurm_variables(
    const slurm::Request& request, const slurm::Placement& placement, HereOptions& here
) {
    StringMap& fixed = here.environment;
    for (auto& [name, value] : slurm::request_variables(request, placement)) {
        fixed[name] = std::move(value);
    }
    utsname machine{};
    ::uname(&machine);
    NL_TRY(fixed["SLURM_SUBMIT_DIR"], absolute_directory("."));
    fixed["SLURM_SUBMIT_HOST"] = machine.nodename;
    fixed["SLURM_JOB_USER"] = own_user_name();
    fixed["SLURM_JOB_UID"] = std::to_string(::geteuid());
    fixed["SLURM_JOB_GID"] = std::to_string(::getegid());
    fixed.try_emplace("TMPDIR", "/tmp");
    if (request.options.has("chdir")) {
        fixed["PWD"] = here.directory;
    }
    StringMap& varying = here.item_variables;
    varying["SLURM_JOB_ID"] = varying["SLURM_JOBID"] = "{item}";
    varying["SLURM_JOB_NODELIST"] = varying["SLURM_NODELIST"] = varying["SLURMD_NODENAME"] =
        "{node}";
    varying["SLURM_RESTART_COUNT"] = "{restarts}";
    if (request.array) {
        varying["SLURM_ARRAY_JOB_ID"] = "{job}";
        varying["SLURM_ARRAY_TASK_ID"] = "{}";
    }
    return {};
}

struct SlurmPlacement {
    slurm::Placement job{};
    HerePlacement nodes{};
};

/// Places the job among the nodes that can use its directory and environment.
Result<SlurmPlacement> place_slurm_job(
    const Context& context, Api& api, const slurm::Request& request, HereOptions& here
) {
    NL_TRY(slurm::Cluster cluster, read_slurm_cluster(api));
    here.nodes = slurm::named_nodes(request, cluster);
    here.excluded_nodes = slurm::unselected_nodes(request, cluster);
    std::ranges::copy(request.excluded_nodes, std::back_inserter(here.excluded_nodes));
    here.node_pool = slurm::choose_partition(request, cluster);
    // Without any node, place_here() has the better explanation.
    if (!cluster.nodes.empty()) {
        NL_TRY_VOID(slurm::place(request, here.node_pool, cluster));
    }
    HereOptions probe = here;
    probe.limits.cpus = 1;
    NL_TRY(HerePlacement usable, place_here(context, api, probe));
    for (slurm::Node& node : cluster.nodes) {
        node.is_usable = std::ranges::count(usable.node_ids, node.id) > 0;
    }
    Result<slurm::Placement> placed = slurm::place(request, here.node_pool, cluster);
    if (!placed && !usable.pinning.empty()) {
        return failure("only another node can hold the job, but {}", usable.pinning);
    }
    NL_TRY(slurm::Placement job, std::move(placed));
    return SlurmPlacement{std::move(job), std::move(usable)};
}

void set_slurm_limits(
    const slurm::Request& request, const slurm::Placement& placement, HereOptions& here
) {
    // The default is also one core, but it shares cores if services leave none free.
    if (placement.cpus > 1) {
        here.limits.cpus = placement.cpus;
    }
    // Slurm takes any size, but no task can have less than this.
    constexpr std::int64_t kJobMemoryMbMin = 10;
    if (placement.memory_mb) {
        here.limits.memory_mb = std::max(*placement.memory_mb, kJobMemoryMbMin);
    }
    if (placement.gpu_count() > 0) {
        here.limits.gpus = placement.gpu_count();
    }
    if (request.time_limit > 0) {
        here.limits.time = seconds(request.time_limit);
    }
    if (request.array) {
        here.limits.max_parallel = request.array->limit;
        for (const std::int64_t index : request.array->indexes) {
            here.inputs.push_back(std::to_string(index));
        }
    }
    if (const auto& warning = request.warning) {
        const char* const target = warning->is_for_script ? ":command" : ":steps";
        here.warning = {
            warning->name + (here.has_session ? "" : target), seconds(warning->seconds_before)
        };
    }
}

Value device_request(const slurm::GpuRequest& gpus) {
    Value::Map out{
        {"Name", gpus.models.size() == 1 ? gpus.models[0] : "gpu"}, {"Count", gpus.count}
    };
    if (gpus.models.size() > 1) {
        std::vector<std::string> variants;
        for (const std::string& model : gpus.models) {
            variants.emplace_back(strings::split(model, "/", 3).back());
        }
        out["Constraints"] = Value::List{Value(Value::Map{
            {"LTarget", "${device.model}"},
            {"Operand", "set_contains_any"},
            {"RTarget", join(variants, ",")}
        })};
    }
    return out;
}

void request_gpu_models(Value& job, const std::vector<slurm::GpuRequest>& gpus) {
    Value* place = &job;
    for (const char* field : {"TaskGroups", "Tasks", "Resources"}) {
        place = &place->as_map()->at(field);
        place = place->as_list() != nullptr ? &place->as_list()->front() : place;
    }
    Value::List devices;
    std::ranges::transform(gpus, std::back_inserter(devices), device_request);
    place->as_map()->insert_or_assign("Devices", std::move(devices));
}

void warn_as_slurm(const Context& context, const std::string& text) {
    if (!text.empty()) {
        context.ui().warn(fmt::format("{}: warning: {}", context.argument(0), text));
    }
}

/// Completes `here`, which has the command, and prints its warnings.
Result<HereRequest> prepare_slurm_job(
    const Context& context, Api& api, const slurm::Request& request, HereOptions here
) {
    const slurm::Options& options = request.options;
    NL_TRY(here.directory, absolute_directory(options.text("chdir", ".")));
    here.environment.merge(slurm::exported_variables(options, current_environment(context)));
    here.is_literal = here.is_quiet = true;
    NL_TRY(const SlurmPlacement placed, place_slurm_job(context, api, request, here));
    const slurm::Placement& placement = placed.job;
    // The job may never call one of the commands, so their absence does not refuse it.
    if (const Result<void> linked =
            options.has("test-only")
                ? Result<void>()
                : put_slurm_commands_on_path(here.environment, placed.nodes.proof);
        !linked) {
        warn_as_slurm(
            context, "the job may not find srun and the other commands: " + linked.error().message
        );
    }
    set_slurm_limits(request, placement, here);
    NL_TRY_VOID(set_slurm_variables(request, placement, here));
    NL_TRY(HereRequest out, prepare_here_job(context, api, here));
    if (!placement.gpus.empty()) {
        request_gpu_models(out.job, placement.gpus);
    }
    Value::Map& job = *out.job.as_map();
    NL_TRY(job["After"], slurm_dependencies(api, request));
    // sacct also shows the jobs of srun.
    job["Retain"] = Value::Map{{"Age", kSubmissionRetention.ns}};
    for (const char* name : kRecordedOptions) {
        if (options.has(name)) {
            job["Meta"].as_map()->emplace(
                fmt::format("{}{}", model::kLabelMetaPrefix, name), options.text(name)
            );
        }
    }
    if (placement.partition_name != placement.partition) {
        job["Meta"].as_map()->emplace(
            fmt::format("{}partition", model::kLabelMetaPrefix), placement.partition_name
        );
    }
    out.request["Hold"] = options.has("hold");
    warn_as_slurm(context, placement.warning);
    // A job that is held or waits for another does not need room now.
    if (!options.has("hold") && request.dependencies.empty()) {
        warn_as_slurm(context, out.warning.empty() ? "" : "node " + out.warning);
    }
    return out;
}

/// As in Slurm, a name that is not in the current directory is also sought in PATH.
slurm::Options with_located_script(const Context& context, slurm::Options given) {
    if (given.has("wrap") || given.arguments.empty() || given.arguments[0].contains('/') ||
        context.env().file_exists(given.arguments[0])) {
        return given;
    }
    const std::string found =
        io::find_program(given.arguments[0], context.env().variable("PATH").value_or(""));
    given.arguments[0] = found.empty() ? given.arguments[0] : found;
    return given;
}

Result<std::string> read_batch_script(const Context& context, const slurm::Options& given) {
    if (given.has("wrap")) {
        if (!given.arguments.empty()) {
            return failure("--wrap takes the whole command as one argument: put it in quotes");
        }
        return slurm::wrapped_script(given.text("wrap"));
    }
    const bool is_piped = given.arguments.empty() || given.arguments[0] == "/dev/stdin";
    return context.env().read_file(is_piped ? "-" : given.arguments[0]);
}

/// The first argument names the job, unless an option does.
void record_command(slurm::Options& options, const char* submitter) {
    const std::string program = options.arguments.empty() ? submitter : options.arguments[0];
    options.values.try_emplace(
        "job-name", options.has("wrap") ? "wrap" : strings::split(program, "/").back()
    );
    options.set(submitter, "true");
    if (!options.arguments.empty()) {
        // Scripts find their own directory in this path.
        std::error_code error;
        const bool is_script = std::string_view(submitter) == "sbatch";
        options.set(
            "command", is_script ? std::filesystem::absolute(program, error).string() : program
        );
    }
}

Result<int> wait_for_slurm_job(
    const Context& context, Api& api, const std::string& id, std::int64_t number
) {
    for (Wait wait(context.env(), &api, {.subject = fmt::format("job {}", number)});
         wait.next_round();) {
        NL_TRY(
            const model::JobItems counts,
            decode_response<model::JobItems>(wait.watch({"job", id, "items"}, {{"summary", "true"}})
            )
        );
        if (counts.have_ended()) {
            if (counts.total > 1 && counts.succeeded == counts.total) {
                return 0;
            }
            break;
        }
        if (counts.total > 1) {
            wait.pace(array_refresh_pause(counts));
        }
    }
    NL_TRY(
        const std::vector<slurm::Job> jobs, read_slurm_jobs(api, {.jobs = {{.number = number}}})
    );
    if (jobs.empty()) {
        return failure("job {} was removed before its result was read", number);
    }
    return slurm::exit_code_of(jobs.front());
}

/// Several tasks, labels and files need another srun inside the job.
Result<void> set_session_command(const slurm::Request& request, HereOptions& here) {
    const slurm::Options& options = request.options;
    for (const char* name :
         {"label", "input", "output", "error", "kill-on-bad-exit", "overcommit"}) {
        if (options.has(name)) {
            const std::string value = options.text(name);
            here.command.push_back(fmt::format("--{}{}{}", name, value.empty() ? "" : "=", value));
        }
    }
    if (options.has("pty") && !here.command.empty()) {
        return failure("--pty cannot be combined with {}", here.command.front());
    }
    const bool may_get_more_gpus = options.has("exclusive") && request.gpus > 0;
    const bool divides_job = request.tasks > 1 || options.has("gpu-bind") || may_get_more_gpus;
    if ((divides_job && !options.has("pty")) || !here.command.empty()) {
        NL_TRY(const std::string self, own_program_path());
        here.wrapped_program = options.arguments[0];
        here.command.insert(here.command.begin(), {self, "slurm", "srun"});
        if (options.has("mpi")) {
            here.command.push_back("--mpi=" + options.text("mpi"));
        }
        here.command.emplace_back("--");
    } else {
        here.environment["SLURM_STEP_ID"] = here.environment["SLURM_STEPID"] = "0";
    }
    here.environment["SLURM_NTASKS"] = here.environment["SLURM_NPROCS"] =
        std::to_string(request.tasks);
    here.command.insert(here.command.end(), options.arguments.begin(), options.arguments.end());
    return {};
}

}  // namespace

Result<int> run_sbatch(Context& context, const slurm::Options& typed) {
    const slurm::Options given = with_located_script(context, typed);
    HereOptions here;
    NL_TRY(here.script, read_batch_script(context, given));
    NL_TRY(
        slurm::Options merged,
        slurm::sbatch_options(given, current_environment(context), here.script)
    );
    record_command(merged, "sbatch");
    if (merged.text("output").empty()) {
        merged.set("output", merged.has("array") ? "slurm-%A_%a.out" : "slurm-%j.out");
    }
    NL_TRY(const slurm::Request request, slurm::read_request(std::move(merged)));
    const slurm::Options& options = request.options;
    if (!given.arguments.empty()) {
        here.command.assign(given.arguments.begin() + 1, given.arguments.end());
    }
    here.files = {
        .in = output_template(request, "input"),
        .out = output_template(request, "output"),
        .err = output_template(request, options.text("error").empty() ? "output" : "error"),
        .mode = lower_case(options.text("open-mode", "truncate"))
    };
    here.runs_once = options.has("no-requeue");
    const std::string wrapped(strings::trim(options.text("wrap")));
    here.wrapped_program = wrapped.substr(0, wrapped.find_first_of(" \t\n;"));
    NL_TRY(Api* const api, context.api());
    io::UniqueFd singletons = lock_singletons(context, request);
    NL_TRY(HereRequest prepared, prepare_slurm_job(context, *api, request, std::move(here)));
    if (options.has("test-only")) {
        context.ui().warn("sbatch: A node can hold the job. Nothing was submitted.");
        return 0;
    }
    const std::string id = Doc(prepared.job)["ID"].text();
    NL_TRY_OR(
        const model::JobRegisterResponse reply,
        register_here_job(*api, std::move(prepared)),
        "cannot submit the job"
    );
    singletons.reset();
    warn_as_slurm(context, reply.warnings);
    const std::int64_t number = reply.number;
    if (options.has("parsable") || !options.has("quiet")) {
        context.line("{}{}", options.has("parsable") ? "" : "Submitted batch job ", number);
    }
    return options.has("wait") ? wait_for_slurm_job(context, *api, id, number) : 0;
}

Result<int> run_srun(Context& context, const slurm::Options& given) {
    if (given.arguments.empty()) {
        return failure("name a program to run, as in srun --pty bash");
    }
    slurm::Options options = given;
    if (context.env().variable("SLURM_MPI_TYPE") == "none") {
        options.values.try_emplace("mpi", "none");
    }
    if (context.env().variable("SLURM_JOB_ID")) {
        return run_slurm_step(context, options);
    }
    record_command(options, "srun");
    NL_TRY(const slurm::Request request, slurm::read_request(std::move(options)));
    HereOptions here{.waits = true, .has_session = true};
    here.runs_once = true;
    here.outlasts_session = !given.has("pty");
    NL_TRY_VOID(set_session_command(request, here));
    NL_TRY(Api* const api, context.api());
    NL_TRY(HereRequest prepared, prepare_slurm_job(context, *api, request, std::move(here)));
    return run_item_session(context, *api, std::move(prepared), given.has("pty"));
}

Result<int> run_salloc(Context& context, const slurm::Options& given) {
    NL_TRY(slurm::Options options, slurm::salloc_options(given, current_environment(context)));
    if (options.arguments.empty()) {
        const std::string shell = context.env().variable("SHELL").value_or("");
        options.arguments = {shell.empty() ? "/bin/sh" : shell};
        options.values.try_emplace("job-name", "interactive");
    }
    // Like a job of srun, it has no script, and cannot be requeued.
    record_command(options, "srun");
    NL_TRY(const slurm::Request request, slurm::read_request(std::move(options)));
    HereOptions here{.command = request.options.arguments, .waits = true, .has_session = true};
    const Environment& env = context.env();
    const bool wants_terminal = env.in_is_terminal && env.out_is_terminal;
    here.runs_once = true;
    here.outlasts_session = !wants_terminal;
    NL_TRY(Api* const api, context.api());
    NL_TRY(HereRequest prepared, prepare_slurm_job(context, *api, request, std::move(here)));
    std::int64_t granted = 0;
    const auto announce = [&](const char* action) {
        if (granted > 0 && !given.has("quiet")) {
            env.err(fmt::format("salloc: {} job allocation {}\n", action, granted));
        }
    };
    const Result<int> code = run_item_session(
        context,
        *api,
        std::move(prepared),
        wants_terminal,
        [&](std::int64_t number) {
            granted = number;
            announce("Granted");
        }
    );
    announce("Relinquishing");
    return code;
}

}  // namespace nl::cli
