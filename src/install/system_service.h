#pragma once
// Manages the agent as a systemd or OpenRC service. Stopping or restarting it stops no task,
// unless the agent is configured to drain at shutdown.

#include "install/machine.h"

#include <string>

namespace nl::install {

/// Templates from packaging/. @CMAKE_INSTALL_PREFIX@ is replaced with "/usr" or "/usr/local".
extern const char* const kSystemdUnit;
extern const char* const kSystemdTasksUnit;
extern const char* const kOpenRcScript;

class SystemService {
public:
    explicit SystemService(const Machine& machine);

    /// Returns true if the administrator may have added agent flags to the service. An unmodified
    /// packaged unit has none.
    bool may_have_flags() const;
    /// Returns true if a service manager is running, which is not the case in a container or
    /// chroot.
    bool has_manager() const;
    bool is_running() const;
    /// Returns true if HashiCorp Nomad's service is running, which uses the same ports.
    bool nomad_is_running() const;
    /// Returns the command that shows the agent's log.
    std::string log_command() const;

    /// Installs the service to run as `user` (empty for root). Returns true if its definition
    /// changed.
    Result<bool> install(const std::string& user) const;
    /// Enables the service at boot.
    Result<void> enable() const;
    /// Restarts the service, or starts it if it is stopped.
    Result<void> restart() const;
    Result<void> stop() const;
    /// Removes the service's files, except those owned by a package. Call stop() first.
    Result<void> uninstall() const;

private:
    Result<bool> install_unit(const std::string& user) const;
    Result<void> remove_tasks_unit() const;
    std::string filled(std::string text) const;

    const Machine* machine_;
    bool is_openrc_;
};

}  // namespace nl::install
