#pragma once
// The log as a file (`log_file` of the configuration), turned by size and age, beside standard
// error; and what an agent logged before, from that file or from a systemd unit's journal, for
// `agent/monitor/export`. The process has one log, so this has one file.

#include "agent/config/config.h"
#include "agent/http/api_backend.h"
#include "api/outcome.h"
#include "base/error.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

/// Begins to write the log to the configured file as well; nothing to do without one. Errors:
/// InvalidArgument (a duration that is none), Unavailable (the file cannot be written).
Result<void> log_to_file(const Config& config);
/// The same to the system's log, if enable_syslog asks for it.
Result<void> log_to_syslog(const Config& config);

/// The file that is written now; "" without one.
std::string current_log_file();

/// Reads what `history` names, in pieces, on a thread of its own, as the receiver takes them; the
/// last input is SourceEnded. Null, with that input given, when it cannot begin.
std::shared_ptr<Running> open_log_history(const api::LogHistory& history, SourceHandlers handlers);

/// The log as it is written, or what was written before: the sources that every agent has. Null for
/// another source.
std::shared_ptr<Running> open_own_log(const api::StreamSource& source, SourceHandlers handlers);

}  // namespace nl::agent
