#pragma once
// The /etc/hosts of containers that join their allocation's network. As in Nomad, the tasks share
// one writable file, so a prestart task can add names for the others.

#include "base/error.h"
#include "client/driver.h"

#include <string>
#include <vector>

namespace nl::drivers {

/// Adds the missing lines for the allocation's address and for `extra_hosts` ("name:address"), and
/// returns the file's path. Thread-safe. Errors: those of reading and writing a file.
Result<std::string> write_allocation_hosts(
    const client::TaskSpec& task, const std::vector<std::string>& extra_hosts
);

}  // namespace nl::drivers
