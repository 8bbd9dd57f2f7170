#pragma once
// `ui` for the members of a team.

#include "cli/context.h"

#include <string>

namespace nl::cli {

/// Returns true if the command's requests go through a team's socket.
bool is_team_member(const Api& api);

/// Prints the address of `page`, such as "/ui/", with a one-time code for -authenticate. It never
/// starts a browser, because other members could read that process's arguments.
Result<int> show_page_to_member(Context& context, Api& api, const std::string& page);

}  // namespace nl::cli
