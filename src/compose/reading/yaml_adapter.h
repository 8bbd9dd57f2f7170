#pragma once
// YAML text to trees of Node, with anchors and merge keys ("<<") resolved. The one user of libyaml
// in this module.

#include "base/error.h"
#include "compose/reading/node.h"

#include <string_view>
#include <vector>

namespace nl::compose {

/// The documents of a file. `name` is the file's in messages, `file` its number in places. Errors:
/// InvalidArgument, `name:line: ...`.
Result<std::vector<Node>> read_yaml(
    std::string_view text, std::uint32_t file, std::string_view name
);

}  // namespace nl::compose
