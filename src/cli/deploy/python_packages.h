#pragma once
// Source: the Python Packaging User Guide, "Recording installed projects".

#include <string>

namespace nl::cli {

/// Returns true if `path`, relative to `directory`, is an unchanged file of an installed Python
/// package. A package that was built from a local directory is the user's own, and does not count.
bool is_in_python_package(const std::string& directory, const std::string& path);

}  // namespace nl::cli
