#pragma once
// Explains a request that failed because a server has not been upgraded yet.

#include "cli/requests/api.h"

#include <string>

namespace nl::cli {

/// If `reply` rejects the route itself and some servers are older than this program, names them and
/// the remedy. Otherwise returns "".
std::string explain_older_servers(Api& api, const HttpReply& reply);

}  // namespace nl::cli
