#include "install/slurm_links.h"

#include "base/failure.h"
#include "base/strings.h"
#include "io/program_lookup.h"
#include "slurm/options.h"

namespace nl::install {
namespace {

/// In /usr/bin, they would conflict with the files of Slurm's package.
std::string slurm_link(std::string_view command) {
    return fmt::format("/usr/local/bin/{}", command);
}

bool links_to_program(const Machine& machine, const std::string& path) {
    return strings::split(machine.target_of(path), "/").back() == "nomad-lite";
}

Result<void> link_slurm_command(const Machine& machine, std::string_view command) {
    return machine.link(
        slurm_link(command), machine.is_packaged() ? machine.program() : "nomad-lite"
    );
}

/// The others work without these two, whose names a lab's own scripts may have.
bool is_optional_command(std::string_view command) {
    return command == "salloc" || command == "seff";
}

bool is_taken_by_other(const Machine& machine, std::string_view command) {
    const std::string path = slurm_link(command);
    return machine.has(path) && !links_to_program(machine, path);
}

}  // namespace

Result<void> check_slurm_names(const Machine& machine, std::string_view search_path) {
    // sudo replaces the members' PATH, so the usual places of a Slurm built from source count too.
    const std::string directories = fmt::format(
        "{}:{}:/opt/slurm/bin:/usr/local/slurm/bin:/snap/bin", io::kSystemProgramPath, search_path
    );
    for (const std::string_view directory : strings::split(directories, ":")) {
        for (const std::string_view command : slurm::kCommands) {
            const std::string path = fmt::format("{}/{}", directory, command);
            if (directory.starts_with('/') && !is_optional_command(command) && machine.has(path) &&
                !links_to_program(machine, path)) {
                return failure(
                    "-slurm would replace or hide {}, so nothing was changed: remove Slurm first, "
                    "or leave out -slurm and run `nomad-lite slurm {}`",
                    machine.at(path),
                    command
                );
            }
        }
    }
    return {};
}

Result<void> install_slurm_links(const Machine& machine) {
    for (const std::string_view command : slurm::kCommands) {
        if (!is_optional_command(command) || !is_taken_by_other(machine, command)) {
            NL_TRY_VOID(link_slurm_command(machine, command));
        }
    }
    return {};
}

Result<void> remove_slurm_links(const Machine& machine) {
    for (const std::string_view command : slurm::kCommands) {
        if (links_to_program(machine, slurm_link(command))) {
            NL_TRY_VOID(machine.remove(slurm_link(command)));
        }
    }
    return {};
}

Result<void> update_slurm_links(const Machine& machine) {
    const bool is_installed = links_to_program(machine, slurm_link("sbatch"));
    for (const std::string_view command : slurm::kCommands) {
        const bool is_missing =
            is_installed && is_optional_command(command) && !machine.has(slurm_link(command));
        if (is_missing || links_to_program(machine, slurm_link(command))) {
            NL_TRY_VOID(link_slurm_command(machine, command));
        }
    }
    return {};
}

}  // namespace nl::install
