#include "slurm/step.h"

#include "base/failure.h"
#include "base/letters.h"

#include <algorithm>
#include <tuple>

namespace nl::slurm {
namespace {

constexpr std::int64_t kJobCardsMax = 4096;

std::string text_of_variable(const StringMap& own, const char* name) {
    return own.contains(name) ? own.at(name) : "";
}

std::int64_t number_of_variable(const StringMap& own, const char* name) {
    return parse_number(text_of_variable(own, name)).value_or(0);
}

/// Only read_step() sets this variable.
bool is_inside_step(const StringMap& own) {
    return own.contains("SLURM_STEP_NUM_TASKS");
}

bool asks_for_gpus(const Options& options) {
    constexpr std::array kNames{"gres", "gpus", "gpus-per-node", "gpus-per-task", "ntasks-per-gpu"};
    return std::ranges::any_of(kNames, [&](const char* name) { return options.has(name); });
}

void inherit_job_options(Options& options, const StringMap& own) {
    const auto inherit = [&](const char* option, const char* variable) {
        if (const std::string value = text_of_variable(own, variable); !value.empty()) {
            options.values.try_emplace(option, value);
        }
    };
    // A terminal serves one task.
    if (options.has("pty")) {
        options.set("ntasks", "1");
    }
    if (number_of_variable(own, "SLURM_NTASKS") > 0 && !options.has("ntasks-per-node")) {
        inherit("ntasks", "SLURM_NTASKS");
    }
    if (!options.has("cpus-per-gpu")) {
        inherit("cpus-per-task", "SRUN_CPUS_PER_TASK");
    }
    inherit("overcommit", "SLURM_OVERCOMMIT");
    inherit("overlap", "SLURM_OVERLAP");
    // A task's cards were divided already.
    if (is_inside_step(own)) {
        return;
    }
    if (!asks_for_gpus(options)) {
        inherit("gpus-per-task", "SLURM_GPUS_PER_TASK");
        inherit("ntasks-per-gpu", "SLURM_NTASKS_PER_GPU");
    } else if (options.has("ntasks-per-gpu") && !options.has("ntasks")) {
        inherit("gpus", "SLURM_GPUS_ON_NODE");
    }
    inherit("gpu-bind", "SLURM_GPU_BIND");
}

std::vector<std::string> cards_of_job(const StringMap& own) {
    const std::int64_t count =
        std::min(number_of_variable(own, "SLURM_GPUS_ON_NODE"), kJobCardsMax);
    // The script may have changed the first list.
    for (const char* name : {"CUDA_VISIBLE_DEVICES", "NVIDIA_VISIBLE_DEVICES"}) {
        std::vector<std::string> listed = split_list(text_of_variable(own, name));
        if (std::ssize(listed) == count || (count > 0 && !listed.empty() && is_inside_step(own))) {
            return listed;
        }
    }
    std::vector<std::string> out;
    for (std::int64_t card = 0; card < count; ++card) {
        out.push_back(std::to_string(card));
    }
    return out;
}

Result<void> check_step_fits(const Step& step, const StringMap& own) {
    const Request& request = step.request;
    const std::int64_t memory_mb = number_of_variable(own, "SLURM_MEM_PER_NODE");
    // A job without GPUs has no variable for them, but every job has one for its cores.
    const std::tuple<std::int64_t, std::int64_t, bool, const char*> amounts[] = {
        {request.cpus, step.job_cpus, step.job_cpus > 0, "cores"},
        {request.gpus, std::ssize(step.job_cards), step.job_cpus > 0, "GPUs"},
        {request.memory_mb.value_or(0), memory_mb, memory_mb > 0, "MiB of memory"}
    };
    for (const auto& [wanted, available, is_known, unit] : amounts) {
        if (is_known && wanted > available) {
            return failure("the step asks for {} {}, but its job has {}", wanted, unit, available);
        }
    }
    const std::vector<std::int64_t>& map = request.binding.map;
    if (!map.empty() && std::ranges::max(map) >= step.gpus.value_or(0)) {
        return failure(
            "--gpu-bind names GPU {}, but the step has {}, counted from 0",
            std::ranges::max(map),
            step.gpus.value_or(0)
        );
    }
    const std::string input = request.options.text("input");
    if (request.tasks > 1 && lower_case(input) == "all") {
        return failure("--input=all is not supported for several tasks: name a file or one task");
    }
    if (parse_number(input) >= request.tasks) {
        return failure("--input={} is not one of the step's {} tasks", input, request.tasks);
    }
    return {};
}

}  // namespace

Result<Step> read_step(Options options, const StringMap& own) {
    for (const char* name : {"dependency", "hold", "signal"}) {
        if (options.has(name)) {
            return failure("--{} is not supported inside a job", name);
        }
    }
    inherit_job_options(options, own);
    Step out{
        .variables = exported_variables(options, own),
        .job_cpus = number_of_variable(own, "SLURM_CPUS_ON_NODE"),
        .job_cards = cards_of_job(own)
    };
    NL_TRY(out.request, read_request(std::move(options)));
    const Request& request = out.request;
    const Options& given = request.options;
    const std::int64_t wanted =
        asks_for_gpus(given) ? request.gpus : number_of_variable(own, "SLURM_REQUESTED_GPUS");
    // A step that shares its cards reserves none, so the script can choose them.
    const bool shares_cards = given.has("overlap") || !asks_for_gpus(given);
    if (auto chosen = split_list(text_of_variable(own, "CUDA_VISIBLE_DEVICES"));
        shares_cards && wanted > 0 && std::ssize(chosen) >= wanted &&
        chosen.size() < out.job_cards.size()) {
        out.job_cards = std::move(chosen);
    }
    if (asks_for_gpus(given) || wanted > 0) {
        out.gpus = std::min<std::int64_t>(wanted, std::ssize(out.job_cards));
    } else if (!out.job_cards.empty() && given.has("gpu-bind")) {
        out.gpus = std::ssize(out.job_cards);
    }
    NL_TRY_VOID(check_step_fits(out, own));
    const bool may_wait = !given.has("overlap");
    out.has_own_cores =
        may_wait && out.job_cpus > 0 && (given.has("exclusive") || given.has("exact"));
    // A step inside a step would wait forever for the cards that its own parent holds.
    out.has_own_gpus = may_wait && request.gpus > 0 && !is_inside_step(own);
    const std::string tasks = std::to_string(request.tasks);
    out.variables["SLURM_STEP_NUM_TASKS"] = out.variables["SLURM_STEP_TASKS_PER_NODE"] = tasks;
    if (!given.has("preserve-env")) {
        out.variables["SLURM_NTASKS"] = out.variables["SLURM_NPROCS"] = tasks;
    }
    out.variables["SLURM_STEP_NUM_NODES"] = "1";
    out.variables["SLURM_STEP_NODELIST"] = text_of_variable(own, "SLURMD_NODENAME");
    if (given.has("cpus-per-task")) {
        out.variables["SLURM_CPUS_PER_TASK"] = given.text("cpus-per-task");
    }
    return out;
}

StringMap task_gpu_variables(
    const Step& step, const std::vector<std::int64_t>& held, std::int64_t task
) {
    if (!step.gpus) {
        return {};
    }
    const GpuBinding& binding = step.request.binding;
    const std::int64_t total = std::ssize(held);
    std::int64_t first = 0;
    std::int64_t count = total;
    if (binding.per_task > 0) {
        first = task * binding.per_task;
        count = binding.per_task;
    } else if (binding.tasks_per_gpu > 0) {
        first = task / binding.tasks_per_gpu;
        count = 1;
    } else if (!binding.map.empty()) {
        first = binding.map.at(static_cast<std::size_t>(task) % binding.map.size());
        count = 1;
    }
    std::vector<std::string> cards;
    for (std::int64_t i = 0; i < std::min(count, total); ++i) {
        const std::int64_t card = held.at(static_cast<std::size_t>((first + i) % total));
        cards.push_back(step.job_cards.at(static_cast<std::size_t>(card)));
    }
    return {
        {"CUDA_VISIBLE_DEVICES", fmt::format("{}", fmt::join(cards, ","))},
        {"SLURM_GPUS_ON_NODE", std::to_string(total)},
        {"SLURM_STEP_GPUS", fmt::format("{}", fmt::join(held, ","))}
    };
}

}  // namespace nl::slurm
