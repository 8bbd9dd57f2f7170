#pragma once
// The agent as a service of systemd, or of OpenRC where that is what the machine has. Tasks run on
// whatever is done to the service.

#include "cli/install/machine.h"

#include <string>

namespace nl::cli {

/// The files of packaging/, in which @CMAKE_INSTALL_PREFIX@ stands for "/usr" or "/usr/local".
extern const char* const kSystemdUnit;
extern const char* const kOpenRcScript;

class SystemService {
public:
    explicit SystemService(const Machine& machine);

    /// Whether the agent may be started with flags of the administrator's. A package's unit alone
    /// has none.
    bool may_have_flags() const;
    /// Whether a service manager runs that can be asked; not in a container or a chroot.
    bool has_manager() const;
    bool is_running() const;
    /// HashiCorp's Nomad has the ports.
    bool nomad_is_running() const;
    /// The command that shows what the agent has logged.
    std::string log_command() const;

    /// `user` is "" for root. True if the service is another one now.
    Result<bool> install(const std::string& user) const;
    /// It starts with the machine.
    Result<void> enable() const;
    /// Also one that is stopped.
    Result<void> restart() const;
    Result<void> stop() const;
    /// After stop(). What a package owns stays.
    Result<void> uninstall() const;

private:
    Result<bool> install_unit(const std::string& user) const;
    std::string filled(std::string text) const;

    const Machine* machine_;
    bool is_openrc_;
};

}  // namespace nl::cli
