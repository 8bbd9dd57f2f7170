#pragma once

#include "install/machine.h"

namespace nl::install {

/// When a user's last session ends, systemd-logind deletes that user's semaphores and shared
/// memory, including those of running jobs. This turns that off, or restores the machine's own
/// setting. No session ends.
Result<void> keep_ipc_after_logout(const Machine& machine, bool keeps);

}  // namespace nl::install
