#include "install/logind.h"

namespace nl::install {
namespace {

constexpr const char* kLogindDirectory = "/etc/systemd/logind.conf.d";
constexpr const char* kLogindDropIn = "/etc/systemd/logind.conf.d/nomad-lite.conf";

}  // namespace

Result<void> keep_ipc_after_logout(const Machine& machine, bool keeps) {
    if (keeps == machine.has(kLogindDropIn)) {
        return {};
    }
    if (keeps) {
        NL_TRY_VOID(machine.create_directory(kLogindDirectory));
        NL_TRY_VOID(machine.put(
            kLogindDropIn,
            "# Written by `nomad-lite install -users`. Jobs continue after their user logs out.\n"
            "[Login]\nRemoveIPC=no\n"
        ));
        machine.report(
            "Set RemoveIPC=no for systemd-logind, so that a logout does not delete the semaphores "
            "and shared memory of a member's jobs"
        );
    } else {
        NL_TRY_VOID(machine.remove(kLogindDropIn));
        NL_TRY_VOID(machine.remove(kLogindDirectory));
    }
    // SIGHUP makes logind read its settings. Restarting it could end graphical sessions.
    if (machine.has("/run/systemd/seats") && machine.has_tool("systemctl") &&
        !machine.run({"systemctl", "kill", "--signal=HUP", "systemd-logind.service"})) {
        machine.report("systemd-logind applies that change when it next starts");
    }
    return {};
}

}  // namespace nl::install
