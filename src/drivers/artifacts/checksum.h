#pragma once
// Checksums of artifacts as go-getter writes them: "sha256:<hex>", or the hex alone, whose length
// tells the kind; and files that list the sums of others. Reads files of the node, asks nobody.

#include "base/error.h"

#include <string>

namespace nl::drivers {

/// Compares a file with its sum, "kind:hex" or "hex". Errors: InvalidArgument for another sum or an
/// unknown kind, Unavailable for a file that cannot be opened.
Result<void> check_sum(const std::string& file, const std::string& wanted);

/// The sum, "kind:hex", of the file that lies at `path` of its server, in a list that lies at
/// `list_path`: of a line "<sum>  <name>", "<sum> *<name>" or "SHA256 (<name>) = <sum>", the name
/// alone or relative to the list, or a line with a sum and nothing else. Errors: InvalidArgument if
/// there is none.
Result<std::string> find_sum(
    const std::string& list, const std::string& list_path, const std::string& path
);

}  // namespace nl::drivers
