#pragma once
// Presents a connected socket as a program beside a task, so that an exec session can carry it.

#include "client/driver.h"
#include "io/unique_fd.h"

namespace nl::drivers {

/// Relays a TCP connection, whose directions end separately. It reports the end of the output by a
/// write to standard error, and a broken connection by the exit code 1.
std::unique_ptr<client::ExecProcess> relay_connection(
    io::UniqueFd socket, client::ExecHandlers handlers
);

/// Starts this binary with those arguments, and relays its standard input and output. Its exit
/// code is not reported. Errors: Unavailable.
Result<std::unique_ptr<client::ExecProcess>> relay_own_program(
    const std::vector<std::string>& arguments, client::ExecHandlers handlers
);

}  // namespace nl::drivers
