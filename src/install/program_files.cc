#include "install/program_files.h"

#include "install/previous_program.h"
#include "io/files.h"

#include <array>
#include <utility>

namespace nl::install {
namespace {

constexpr std::size_t kProgramBytesMax = std::size_t{2} << 30;
constexpr const char* kLocalManPage = "/usr/local/share/man/man1/nomad-lite.1";
constexpr const char* kPackagedManPage = "/usr/share/man/man1/nomad-lite.1.gz";
constexpr const char* kLocalShortName = "/usr/local/bin/nomad";
constexpr const char* kPackagedShortName = "/usr/bin/nomad";
constexpr std::array<std::pair<const char*, const char*>, 3> kLocalCompletions{{
    {"bash", "/usr/local/share/bash-completion/completions/nomad-lite"},
    {"zsh", "/usr/local/share/zsh/site-functions/_nomad-lite"},
    {"fish", "/usr/local/share/fish/vendor_completions.d/nomad-lite.fish"},
}};
constexpr const char* kLocalSharedFiles = "/usr/local/share/nomad-lite";
constexpr const char* kLocalMonitoring = "/usr/local/share/nomad-lite/monitoring";

/// Returns the path and content of each file.
std::array<std::pair<std::string, const char*>, 3> monitoring_files() {
    const std::string directory = kLocalMonitoring;
    return {{
        {directory + "/prometheus.yml", kPrometheusConfig},
        {directory + "/alerts.yml", kPrometheusAlerts},
        {directory + "/grafana-dashboard.json", kGrafanaDashboard},
    }};
}

Result<void> remove_short_name(const Machine& machine, const char* name) {
    return machine.target_of(name) == "nomad-lite" ? machine.remove(name) : Result<void>();
}

Result<void> remove_local_program(const Machine& machine) {
    NL_TRY_VOID(remove_short_name(machine, kLocalShortName));
    for (const auto& [shell, path] : kLocalCompletions) {
        NL_TRY_VOID(machine.remove(path));
    }
    for (const auto& [path, content] : monitoring_files()) {
        NL_TRY_VOID(machine.remove(path));
    }
    NL_TRY_VOID(machine.remove(kLocalMonitoring));
    NL_TRY_VOID(machine.remove(kLocalSharedFiles));
    NL_TRY_VOID(machine.remove(kLocalManPage));
    NL_TRY_VOID(remove_kept_programs(machine));
    return machine.remove(kLocalProgram);
}

Result<void> install_short_name(const Machine& machine) {
    // update-alternatives does not overwrite an existing file, such as the one from HashiCorp's
    // package.
    if (machine.is_packaged() && machine.has_tool("update-alternatives")) {
        std::vector<std::string> args{
            "update-alternatives", "--install", kPackagedShortName, "nomad", kPackagedProgram, "50"
        };
        if (machine.has(kPackagedManPage)) {
            args.insert(
                args.end(),
                {"--slave", "/usr/share/man/man1/nomad.1.gz", "nomad.1.gz", kPackagedManPage}
            );
        }
        if (const auto given = machine.run(std::move(args)); !given) {
            machine.report("Could not install the nomad alias: {}", given.error().message);
        }
        return {};
    }
    const char* name = machine.is_packaged() ? kPackagedShortName : kLocalShortName;
    const std::string taken = find_system_tool(machine, "nomad");
    const bool is_ours = machine.target_of(name) == "nomad-lite" ||
                         (taken == machine.at(kPackagedShortName) &&
                          machine.target_of("/etc/alternatives/nomad") == kPackagedProgram);
    if (taken.empty() || is_ours) {
        return machine.link(name, "nomad-lite");
    }
    machine.report("Left {} unchanged: another program is already installed as nomad", taken);
    return {};
}

}  // namespace

Result<bool> install_program(const Machine& machine, const CommandHelp& help) {
    bool is_new = false;
    if (machine.is_packaged()) {
        // A manually installed copy would shadow the packaged one.
        is_new = machine.has(kLocalProgram);
        NL_TRY_VOID(remove_local_program(machine));
    } else {
        NL_TRY(const Bytes program, io::read_file("/proc/self/exe", kProgramBytesMax));
        NL_TRY(is_new, machine.put(kLocalProgram, program, 0755));
        NL_TRY_VOID(machine.put(kLocalManPage, help.man_page));
        for (const auto& [shell, path] : kLocalCompletions) {
            NL_TRY_VOID(machine.put(path, help.completion_script(shell)));
        }
        for (const auto& [path, content] : monitoring_files()) {
            NL_TRY_VOID(machine.put(path, content));
        }
    }
    NL_TRY_VOID(install_short_name(machine));
    return is_new;
}

Result<void> uninstall_program(const Machine& machine) {
    if (!machine.is_packaged()) {
        return remove_local_program(machine);
    }
    if (machine.has_tool("update-alternatives") && machine.has("/etc/alternatives/nomad")) {
        // This fails if another program owns the name, in which case there is nothing to undo.
        static_cast<void>(machine.run({"update-alternatives", "--remove", "nomad", kPackagedProgram}
        ));
    }
    return remove_short_name(machine, kPackagedShortName);
}

}  // namespace nl::install
