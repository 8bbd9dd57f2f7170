#include "cli/slurm/slurm_commands.h"

#include "slurm/request.h"
#include "slurm/support.h"

#include <algorithm>

namespace nl::cli {
namespace {

struct SlurmCommand {
    std::string_view name;
    const char* arguments;
    Result<int> (*run)(Context&, const slurm::Options&);
};

constexpr std::array<SlurmCommand, slurm::kCommands.size()> kSlurmCommands{{
    {"sbatch", " [SCRIPT [ARGUMENT...]]", run_sbatch},
    {"srun", " PROGRAM [ARGUMENT...]", run_srun},
    {"squeue", "", run_squeue},
    {"sacct", "", run_sacct},
    {"scancel", " [JOB...]", run_scancel},
    {"sinfo", "", run_sinfo},
    {"scontrol",
     " show job|node|hostnames|config [WHAT], hold|release|requeue JOB...,\n"
     "       update JobId=JOB TimeLimit=TIME, or update NodeName=NODE State=DRAIN|RESUME "
     "[Reason=TEXT]",
     run_scontrol},
    {"salloc", " [PROGRAM [ARGUMENT...]]", run_salloc},
    {"seff", " JOB", run_seff},
}};

Result<int> run_with_slurm_options(Context& context, const SlurmCommand& command) {
    NL_TRY(
        const slurm::Options options,
        slurm::parse_options(command.name, std::span(context.arguments()).subspan(1))
    );
    if (options.has("help")) {
        context.ui().raw(fmt::format(
            "Usage: {} [OPTION...]{}\n\nThis is nomad-lite's preview of Slurm's command. Accepted "
            "options have no effect,\nand accepted format fields have no value of their own.\n{}",
            command.name,
            command.arguments,
            slurm::describe_options(command.name)
        ));
        return 0;
    }
    if (options.has("version")) {
        // Clients choose their options by the number, which is that of the imitated release.
        context.line("slurm 22.05.8 (nomad-lite)");
        return 0;
    }
    NL_TRY_VOID(slurm::check_cluster_option(options));
    return command.run(context, options);
}

Result<int> run_slurm(Context& context) {
    const std::string name = context.argument(0);
    const auto* const command = std::ranges::find(kSlurmCommands, name, &SlurmCommand::name);
    if (command == kSlurmCommands.end()) {
        return context.usage_error(
            fmt::format("\"{}\" is not one of {}", name, fmt::join(slurm::kCommands, ", "))
        );
    }
    const Result<int> code = run_with_slurm_options(context, *command);
    if (!code && !code.error().message.empty()) {
        return failure("{}: error: {}", name, code.error().message);
    }
    return code;
}

}  // namespace

void add_slurm_commands(Registry& registry) {
    registry.add("slurm", "Run sbatch, squeue or another of Slurm's commands", run_slurm)
        .usage("[options] <command> [<argument>...]")
        .arguments(1, kManyArguments, "one of Slurm's commands")
        .runs_a_program()
        .help(
            "Runs sbatch, srun, salloc, squeue, sacct, seff, scancel, sinfo or scontrol, which are "
            "a preview. "
            "Their jobs run on one node, as those of `job submit -here` do. Each command lists its "
            "options with --help.\n\n"
            "After `install -slurm`, they also work under their own names."
        )
        .example("slurm sbatch --array=1-20 fit.sh")
        .example("slurm squeue --me");
}

}  // namespace nl::cli
