#pragma once
// The last step of a shutdown for the tasks that neither the agent nor an engine has stopped. It
// sends the signals that systemd would send after it has taken the network down
// (docs/adr/0275-shutdowns.md).

namespace nl::install {

/// The hidden command that nomad-lite-tasks.service runs.
inline constexpr const char* kStopTasksCommand = "stop-tasks-at-shutdown";

/// Does nothing unless the machine is shutting down.
void stop_tasks_at_shutdown();

}  // namespace nl::install
