#pragma once
// Installs the executable, its manual page, shell completions, monitoring files and the `nomad`
// alias.

#include "install/machine.h"

namespace nl::install {

/// The contents of the files in packaging/monitoring.
extern const char* const kPrometheusConfig;
extern const char* const kPrometheusAlerts;
extern const char* const kGrafanaDashboard;

/// The files that are generated from the CLI's commands.
struct CommandHelp {
    std::string man_page;
    std::function<std::string(const std::string& shell)> completion_script;
};

/// Installs the program's files. Returns true if the service's executable changed.
Result<bool> install_program(const Machine& machine, const CommandHelp& help);
/// Removes the program's files, except those owned by a package.
Result<void> uninstall_program(const Machine& machine);

}  // namespace nl::install
