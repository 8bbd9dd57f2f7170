#pragma once
// Reports the agent's state to systemd (Type=notify or notify-reload), if present. Source:
// sd_notify(3).

#include <cstdint>

namespace nl::agent {

enum class ServiceState : std::uint8_t { Ready, Reloading, Stopping };

/// Reads and unsets NOTIFY_SOCKET so that tasks do not inherit it. Call before starting any thread.
void init_service_manager();
void notify_service_manager(ServiceState state);
/// Asks systemd, and returns false if that does not respond within seconds.
bool is_machine_shutting_down();

}  // namespace nl::agent
