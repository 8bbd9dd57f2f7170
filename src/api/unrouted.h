#pragma once
// What is answered where no row of the table of routes fits, in Nomad's words.

#include "api/request.h"

#include <string_view>

namespace nl::api {

/// Whether the path only begins others, and its slash was left out.
bool lacks_slash(std::string_view path);
/// Sends such a request on, as Go's server does. Nothing below such a path is found without a name,
/// so the query may stay behind.
Response with_slash(const Request& request);

/// No row has the path. Below some paths Nomad looks at the rest itself, and words what it does not
/// know.
Response unknown_path(std::string_view method, std::string_view path);
/// A row has the path, but none the method.
Response wrong_method(std::string_view path);

}  // namespace nl::api
