#pragma once
// The options of Slurm's commands, from a command line, from variables and from #SBATCH lines.

#include "base/error.h"
#include "base/value.h"

#include <array>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

inline constexpr std::array<std::string_view, 9> kCommands{
    "sbatch", "srun", "squeue", "sacct", "scancel", "sinfo", "scontrol", "salloc", "seff"
};

struct Options {
    /// By their full long names. An option without a value has "".
    StringMap values{};
    std::vector<std::string> arguments{};
    /// The options whose values come from #SBATCH lines, which may be written for another site.
    std::set<std::string, std::less<>> directives{};

    bool has(std::string_view name) const { return values.contains(name); }
    std::string text(std::string_view name, std::string_view otherwise = "") const;
    /// Replaces the option, and removes those that it contradicts.
    void set(std::string_view name, std::string_view value);
};

/// Parses as getopt_long does, so long names can be abbreviated. For sbatch, srun and salloc, the
/// first argument ends the options. `command` must be in kCommands.
Result<Options> parse_options(std::string_view command, std::span<const std::string> words);

/// Returns the options of sbatch: those in `given` override the SBATCH_ variables, which override
/// the script's directives. Also fails if the script cannot run.
Result<Options> sbatch_options(
    const Options& given, const StringMap& variables, std::string_view script
);
/// Returns the options of salloc: those in `given` override the SALLOC_ variables.
Result<Options> salloc_options(const Options& given, const StringMap& variables);

}  // namespace nl::slurm
