#pragma once
// Runs a command of the scenarios and the fuzz target against a fixed cluster, without any I/O.

#include "base/failure.h"
#include "base/strings.h"
#include "slurm/file_pattern.h"
#include "slurm/reports.h"
#include "slurm/step.h"
#include "slurm/update.h"

#include <algorithm>

namespace nl::slurm::testing {

/// It is 2027-01-15T09:00:00 in a zone one hour east of UTC.
inline constexpr std::int64_t kNow = 1'800'000'000;

inline Cluster example_cluster() {
    const std::string a100 = "nvidia/gpu/NVIDIA A100-SXM4-40GB";
    const std::string a1000 = "nvidia/gpu/RTX A1000";
    std::vector<Node> nodes{
        {.name = "node1",
         .partition = "main",
         .is_local = true,
         .cpus = 8,
         .memory_mb = 16000,
         .used_cpus = 3},
        {.name = "node2", .partition = "main", .cpus = 4, .memory_mb = 8000, .used_cpus = 1},
        {.name = "node3", .partition = "main", .is_up = false, .cpus = 4, .memory_mb = 8000},
        {.name = "gpu1",
         .partition = "gpu",
         .cpus = 16,
         .memory_mb = 64000,
         .gpus = {{a100, 2}, {a1000, 1}},
         .used_gpus = {{a1000, 1}},
         .exclusive_gpus = {{a100, 2}}},
    };
    return {std::move(nodes), {"lab"}, {"physics"}};
}

inline Job example_job(std::int64_t number, StringMap labels, std::vector<Item> items) {
    for (std::size_t i = 0; i < items.size(); ++i) {
        items[i].position = static_cast<std::int64_t>(i);
        items[i].number = number + items[i].position;
    }
    return {
        .id = "job-1",
        .number = number,
        .user = "one",
        .uid = "4711",
        .partition = "main",
        .directory = "/home/one",
        .labels = {std::move(labels)},
        .submit_time = kNow - 4000,
        .cpus = 2,
        .memory_mb = 2048,
        .time_limit = 7200,
        .is_array = items.size() > 1,
        .array_limit = 1,
        .reason = "JobArrayTaskLimit",
        .items = std::move(items)
    };
}

inline std::vector<Job> example_jobs() {
    const Item failed{
        .state = State::Failed,
        .start = kNow - 3900,
        .end = kNow - 3800,
        .exit_code = 3,
        .peak_memory_bytes = 3'334'144,
        .cpu_time_ms = 62'345,
        .node = "node1"
    };
    const Item done{
        .index = 1,
        .state = State::Completed,
        .start = kNow - 200,
        .end = kNow - 70,
        .node = "node1"
    };
    const Item running{.index = 2, .state = State::Running, .start = kNow - 65, .node = "node1"};
    return {
        example_job(5, {{"job-name", "a long name"}, {"account", "lab"}}, {failed}),
        example_job(
            6,
            {{"job-name", "fit"}, {"output", "logs/%x-%A_%3a.out"}},
            {done, running, {.index = 3}, {.index = 4}, {.index = 9}}
        ),
        {.id = "train-3fa9c2d1",
         .number = 11,
         .user = "two",
         .partition = "main",
         .cpus = 1,
         .is_foreign = true,
         .items = {{.number = 11, .state = State::Running, .start = kNow - 90'000, .node = "node2"}}
        },
    };
}

inline std::string describe_variables(const StringMap& variables) {
    std::string out;
    for (const auto& [name, value] : variables) {
        out += fmt::format("{}={}\n", name, value);
    }
    return out;
}

inline std::string describe_request(const Request& request, const Placement& placement) {
    std::string out = fmt::format("partition={} cpus={}", placement.partition, placement.cpus);
    out += placement.memory_mb ? " memory=" + format_memory(*placement.memory_mb) : "";
    for (const GpuRequest& one : placement.gpus) {
        out += fmt::format(" gpus={}:{}", fmt::join(one.models, "|"), one.count);
    }
    out += request.time_limit > 0 ? " time=" + short_duration(request.time_limit) : "";
    out += request.array ? " array=" + format_array(*request.array) : "";
    for (const Dependency& one : request.dependencies) {
        out += fmt::format(
            " after-{}={}",
            std::array{"success", "end", "failure", "namesakes"}.at(
                static_cast<std::size_t>(one.kind)
            ),
            one.job
        );
    }
    if (const auto& signal = request.warning) {
        out += fmt::format(
            " {}@{}:{}",
            signal->name,
            signal->seconds_before,
            signal->is_for_script ? "script" : "steps"
        );
    }
    for (const char* name : {"job-name", "output"}) {
        const std::string value =
            expand_file_pattern(request.options.text(name), {{'j', "12"}, {'x', "fit"}});
        out += request.options.has(name) ? fmt::format(" {}=<{}>", name, value) : "";
    }
    for (const std::string& argument : request.options.arguments) {
        out += " <" + argument + ">";
    }
    return out + "\n" + (placement.warning.empty() ? "" : "warning: " + placement.warning + "\n");
}

/// With `--test-only`, it prints the job's variables instead of its resources.
inline Result<std::string> run_sbatch(
    const Options& given, const StringMap& variables, std::string_view script
) {
    NL_TRY(Options options, sbatch_options(given, variables, script));
    NL_TRY(const Request request, read_request(std::move(options)));
    const Cluster cluster = example_cluster();
    NL_TRY(const Placement placement, place(request, choose_partition(request, cluster), cluster));
    if (given.has("test-only")) {
        return describe_variables(exported_variables(request.options, variables)) +
               describe_variables(request_variables(request, placement));
    }
    return describe_request(request, placement);
}

/// For a step with GPUs, it prints those of each task instead of the variables.
inline std::string describe_step(const Step& step) {
    if (!step.gpus) {
        return describe_variables(step.variables);
    }
    constexpr std::int64_t kTasksShownMax = 16;
    std::vector<std::int64_t> held;
    for (std::int64_t card = 0; card < *step.gpus; ++card) {
        held.push_back(card);
    }
    std::string out = step.has_own_gpus ? "own" : "shared";
    for (std::int64_t task = 0; task < std::min(step.request.tasks, kTasksShownMax); ++task) {
        out += " <" + task_gpu_variables(step, held, task).at("CUDA_VISIBLE_DEVICES") + ">";
    }
    return out + "\n";
}

inline std::string describe_update(const Update& update) {
    return update.jobs.empty()
               ? fmt::format(
                     "{} {} <{}>\n",
                     update.drains ? "drain" : "resume",
                     fmt::join(update.nodes, " "),
                     update.reason
                 )
               : fmt::format(
                     "job {} sign={} time={}\n", update.jobs[0].number, update.sign, update.time
                 );
}

/// `words` are variables, then a command and its arguments. scontrol shows the jobs that it names.
inline Result<std::string> run_command(
    std::span<const std::string> words, std::string_view script
) {
    StringMap variables;
    for (; !words.empty() && words[0].contains('='); words = words.subspan(1)) {
        const auto parts = strings::split(words[0], "=", 2);
        variables[std::string(parts[0])] = parts[1];
    }
    if (words.empty() || std::ranges::count(kCommands, words[0]) == 0) {
        return failure("unknown command");
    }
    NL_TRY(Options options, parse_options(words[0], words.subspan(1)));
    const LocalClock clock{kNow, [](std::int64_t) { return 3600; }};
    const std::vector<Job> jobs = example_jobs();
    if (words[0] == "srun" && variables.contains("SLURM_JOB_ID")) {
        NL_TRY(const Step step, read_step(options, variables));
        return describe_step(step);
    }
    if (words[0] == "sbatch" || words[0] == "srun" || words[0] == "salloc") {
        return run_sbatch(options, variables, script);
    }
    if (words[0] == "sinfo") {
        return print_sinfo(options, example_cluster(), clock);
    }
    if (words[0] == "scontrol" && !options.arguments.empty() && options.arguments[0] == "update") {
        NL_TRY(const Update update, parse_update(std::span(options.arguments).subspan(1)));
        return describe_update(update);
    }
    NL_TRY_VOID(check_cluster_option(options));
    if (words[0] == "squeue") {
        NL_TRY(const JobFilter filter, squeue_filter(options, "one", clock));
        return print_squeue(options, filter, jobs, clock);
    }
    if (words[0] == "sacct") {
        NL_TRY(const JobFilter filter, sacct_filter(options, "one", clock));
        return print_sacct(options, filter, {jobs[0], jobs[1]}, clock);
    }
    options.set("jobs", fmt::format("{}", fmt::join(options.arguments, ",")));
    NL_TRY(const JobFilter filter, read_filter(options, "one"));
    std::string out;
    for (const JobRow& row : select_rows(jobs, filter, clock, true)) {
        out += words[0] == "scancel" ? row.id() + "\n"
               : words[0] == "seff"  ? print_seff(row)
                                     : show_job(row, options.has("oneliner"));
    }
    return out;
}

/// The first line of `input` is the command, in which ~ is a space inside a word. The other lines
/// are the script after its interpreter line.
inline std::string run_transcript(std::string_view input) {
    const auto lines = strings::split(input, "\n", 2);
    std::vector<std::string> words;
    for (const std::string_view word : strings::split(lines[0], " ")) {
        words.push_back(strings::replace_all(word, "~", " "));
    }
    const auto result =
        run_command(words, fmt::format("#!/bin/sh\n{}", lines.size() > 1 ? lines[1] : ""));
    return result ? *result : "error: " + result.error().message + "\n";
}

}  // namespace nl::slurm::testing
