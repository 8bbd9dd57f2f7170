#pragma once

#include <cstdint>

namespace nl::drivers {

/// Returns true if a server could listen on this port of 127.0.0.1 now, with TCP and with UDP.
/// The port also counts as taken if a program has it on ::1, because clients call both `localhost`.
bool is_loopback_port_free(std::int64_t port);

}  // namespace nl::drivers
