#pragma once
// How a command reaches a server: what flags and variables say of the address, TLS, token, region
// and namespace. Used by Context for its API and by sessions, which need a connection of their own.

#include "cli/context.h"
#include "cli/requests/api.h"

namespace nl::cli {

struct Connection {
    HttpOptions http;
    ApiSettings api;
};
/// `address`, unless it is empty, goes before flags and variables.
Connection connection_of(const Context& context, const std::string& address = {});

/// Returns true for `job submit -here`, for which no token is of use.
bool submits_here(const Context& context);

}  // namespace nl::cli
