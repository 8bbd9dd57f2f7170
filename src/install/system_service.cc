#include "install/system_service.h"

#include "base/strings.h"
#include "drivers/processes/run_program.h"
#include "install/stop_tasks.h"
#include "io/files.h"

#include <fmt/ranges.h>

namespace nl::install {
namespace {

constexpr const char* kUnitName = "nomad-lite.service";
constexpr const char* kLocalUnit = "/etc/systemd/system/nomad-lite.service";
constexpr const char* kTasksUnitName = "nomad-lite-tasks.service";
constexpr const char* kLocalTasksUnit = "/etc/systemd/system/nomad-lite-tasks.service";
constexpr const char* kUnitEnabled =
    "/etc/systemd/system/multi-user.target.wants/nomad-lite.service";
constexpr const char* kUnitAdditions = "/etc/systemd/system/nomad-lite.service.d";
constexpr const char* kUnitUser = "/etc/systemd/system/nomad-lite.service.d/nomad-lite-user.conf";
constexpr const char* kLocalUnitAlias = "/etc/systemd/system/nomad.service";
constexpr const char* kPackagedUnitAlias = "/usr/lib/systemd/system/nomad.service";
constexpr const char* kInitScript = "/etc/init.d/nomad-lite";
constexpr const char* kInitEnabled = "/etc/runlevels/default/nomad-lite";

void replace_all_in(std::string& text, std::string_view what, const std::string& by) {
    for (std::size_t at = text.find(what); at != text.npos; at = text.find(what, at + by.size())) {
        text.replace(at, what.size(), by);
    }
}

/// Returns true if a nomad.service unit exists that is not an alias of this service.
bool has_nomad_unit(const Machine& machine) {
    for (const char* path :
         {kLocalUnitAlias, kPackagedUnitAlias, "/lib/systemd/system/nomad.service"}) {
        if (machine.has(path) && machine.target_of(path) != kUnitName) {
            return true;
        }
    }
    return false;
}

Result<void> remove_unit_alias(const Machine& machine, const char* path) {
    return machine.target_of(path) == kUnitName ? machine.remove(path) : Result<void>();
}

}  // namespace

SystemService::SystemService(const Machine& machine)
    : machine_(&machine),
      is_openrc_(
          !machine.has("/run/systemd/system") && !find_system_tool(machine, "openrc-run").empty()
      ) {}

bool SystemService::may_have_flags() const {
    return machine_->has(kLocalUnit) || machine_->has(kInitScript) ||
           machine_->has(kUnitAdditions) || machine_->has("/etc/systemd/system/nomad.service.d") ||
           is_running();
}

bool SystemService::has_manager() const {
    return machine_->is_real() &&
           machine_->has(is_openrc_ ? "/run/openrc/softlevel" : "/run/systemd/system");
}

bool SystemService::is_running() const {
    if (!has_manager()) {
        return false;
    }
    return is_openrc_ ? machine_->has("/run/openrc/started/nomad-lite")
                      : machine_->run({"systemctl", "is-active", "--quiet", kUnitName}).has_value();
}

bool SystemService::nomad_is_running() const {
    if (!has_manager()) {
        return false;
    }
    return is_openrc_ ? machine_->has("/run/openrc/started/nomad")
                      : has_nomad_unit(*machine_) &&
                            machine_->run({"systemctl", "is-active", "--quiet", "nomad.service"});
}

std::string SystemService::log_command() const {
    return is_openrc_ ? "tail /var/log/nomad-lite.log" : "journalctl -u nomad-lite";
}

std::string SystemService::filled(std::string text) const {
    replace_all_in(text, "@CMAKE_INSTALL_PREFIX@/bin/nomad-lite", machine_->program());
    replace_all_in(text, kConfigDirectory, machine_->at(kConfigDirectory));
    return text;
}

Result<bool> SystemService::install(const std::string& user) const {
    if (!is_openrc_) {
        return install_unit(user);
    }
    std::string script = filled(kOpenRcScript);
    replace_all_in(script, "@USER@", user.empty() ? "root" : user);
    return machine_->put(kInitScript, script, 0755);
}

Result<bool> SystemService::install_unit(const std::string& user) const {
    const Machine& machine = *machine_;
    bool is_new = false;
    if (!machine.is_packaged()) {
        NL_TRY(is_new, machine.put(kLocalUnit, filled(kSystemdUnit)));
        NL_TRY(const bool is_other, machine.put(kLocalTasksUnit, filled(kSystemdTasksUnit)));
        is_new = is_new || is_other;
    } else if (const auto own = io::read_file(machine.at(kLocalUnit));
               own && own->contains(kLocalProgram)) {
        // This unit belongs to the manual installation that the package replaces. Any other unit is
        // the administrator's.
        NL_TRY_VOID(remove_unit_alias(machine, kLocalUnitAlias));
        NL_TRY_VOID(machine.remove(kLocalUnit));
        NL_TRY_VOID(machine.remove(kLocalTasksUnit));
        NL_TRY_VOID(machine.has(kUnitEnabled) ? enable() : Result<void>());
    }
    if (!has_nomad_unit(machine)) {
        NL_TRY_VOID(
            machine.link(machine.is_packaged() ? kPackagedUnitAlias : kLocalUnitAlias, kUnitName)
        );
    }
    if (user.empty()) {
        is_new = is_new || machine.has(kUnitUser);
        NL_TRY_VOID(machine.remove(kUnitUser));
    } else {
        NL_TRY(const bool is_other, machine.put(kUnitUser, "[Service]\nUser=" + user + "\n"));
        is_new = is_new || is_other;
    }
    if (has_manager()) {
        NL_TRY_VOID(machine.run({"systemctl", "daemon-reload"}));
    }
    return is_new;
}

// Creates the symlinks of `systemctl enable` or `rc-update add` directly, so that no manager is
// needed.
Result<void> SystemService::enable() const {
    if (is_openrc_) {
        return machine_->link(kInitEnabled, machine_->at(kInitScript));
    }
    return machine_->link(
        kUnitEnabled, machine_->at(machine_->has(kLocalUnit) ? kLocalUnit : kPackagedUnit)
    );
}

Result<void> SystemService::restart() const {
    // systemd refuses to start a unit that has just failed too often.
    if (!is_openrc_ && machine_->run({"systemctl", "is-failed", "--quiet", kUnitName})) {
        static_cast<void>(machine_->run({"systemctl", "reset-failed", kUnitName}));
    }
    return is_openrc_ ? machine_->run({"rc-service", "--quiet", "nomad-lite", "restart"})
                      : machine_->run({"systemctl", "restart", kUnitName});
}

Result<void> SystemService::stop() const {
    // Also stop a crash-looping service, which does not count as running.
    if (!has_manager() ||
        !(is_openrc_ ? machine_->has(kInitScript)
                     : machine_->has(kLocalUnit) || machine_->has(kPackagedUnit))) {
        return {};
    }
    const bool was_running = is_running();
    NL_TRY_VOID(
        is_openrc_ ? machine_->run({"rc-service", "--quiet", "nomad-lite", "stop"})
                   : machine_->run({"systemctl", "stop", kUnitName})
    );
    if (was_running) {
        machine_->report("Stopped the agent");
    }
    return {};
}

Result<void> SystemService::remove_tasks_unit() const {
    // Its command stops no task while the machine keeps running. It may not have been started.
    if (has_manager() && !is_openrc_) {
        static_cast<void>(drivers::run_program(
            {find_system_tool(*machine_, "systemctl"), "--quiet", "stop", kTasksUnitName},
            seconds(30),
            "",
            {},
            true
        ));
    }
    return machine_->remove(kLocalTasksUnit);
}

Result<void> SystemService::uninstall() const {
    const Machine& machine = *machine_;
    NL_TRY_VOID(remove_tasks_unit());
    for (const char* path : {kInitEnabled, kInitScript, kUnitEnabled, kUnitUser, kUnitAdditions}) {
        NL_TRY_VOID(machine.remove(path));
    }
    NL_TRY_VOID(
        remove_unit_alias(machine, machine.is_packaged() ? kPackagedUnitAlias : kLocalUnitAlias)
    );
    NL_TRY_VOID(machine.is_packaged() ? Result<void>() : machine.remove(kLocalUnit));
    return has_manager() && !is_openrc_ ? machine.run({"systemctl", "daemon-reload"})
                                        : Result<void>();
}

}  // namespace nl::install
