#pragma once
// The line under a command's answer that names its place on the page, as Nomad prints it, and the
// -ui flag that opens it. Standard error only: scripts read standard output.

#include "cli/context.h"

#include <string>
#include <string_view>

namespace nl::cli {

/// "/jobs/web@default", each part percent-encoded.
std::string job_page(std::string_view job, std::string_view namespace_);

/// "==> View this job in the Web UI: http://…". Says nothing and returns false where the agent's ui
/// block or NOMAD_CLI_SHOW_HINTS turns such lines off, or the agent does not answer.
bool show_page_link(Context& context, Api& api, std::string_view path, std::string_view what);
/// The same with an empty line after it, for what is followed on.
void show_page_link_above(Context& context, Api& api, std::string_view path, std::string_view what);

/// The hidden -ui flag.
FlagSpec page_flag();

}  // namespace nl::cli
