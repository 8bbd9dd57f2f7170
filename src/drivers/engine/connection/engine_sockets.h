#pragma once
// The sockets of container engines on this node: whoever reaches one has every right there, so a
// job may not mount it. They are told by where they are, not by their names: a link, another mount
// of the same folder or an unusual name changes nothing.

#include <optional>
#include <string>
#include <vector>

namespace nl::drivers {

/// Whole paths without links: `configured` ("unix:///path" or a path) and the usual places.
std::vector<std::string> engine_sockets(const std::string& configured);

/// Whether `real`, a path without links, is one of them.
bool is_engine_socket(const std::string& real, const std::vector<std::string>& sockets);

/// Those that lie below the folder `real`, relative to it.
std::vector<std::string> sockets_below(
    const std::string& real, const std::vector<std::string>& sockets
);

}  // namespace nl::drivers
