#pragma once
// A read-only view of an application's directory. Detection reads files only through it, so it
// performs no I/O of its own.

#include "base/error.h"
#include "base/value_access.h"

#include <functional>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

namespace nl::detect {

/// Paths are relative to the application's directory, which is "".
struct SourceTree {
    /// Returns a file's text. Errors: NotFound, TooLarge, and others if it cannot be read.
    std::function<Result<std::string>(const std::string&)> read;
    /// Returns the sorted names in a directory; empty if the path is not a directory.
    std::function<std::vector<std::string>(const std::string&)> list;
    std::function<bool(const std::string&)> has;
    /// Returns true for an executable ELF file.
    std::function<bool(const std::string&)> is_binary;

    /// Returns a file's text with Unix line endings and without a byte order mark; empty if it
    /// cannot be read.
    std::string text(const std::string& path) const;
    /// Returns null if the file is missing or invalid.
    Value json(const std::string& path) const;
    /// Returns null if the file is missing. Errors: InvalidArgument, naming the file and the line.
    Result<Value> toml(const std::string& path) const;
    /// Returns the first of `paths` that exists; empty if none does.
    std::string first_of(std::initializer_list<const char*> paths) const;
    /// Returns the first capture of a regular expression in a file; see expr::first_capture().
    std::string find(const std::string& path, std::string_view pattern) const;
};

/// Returns the part of `path` up to and including its last slash.
std::string directory_of(const std::string& path);
/// Returns the top directory and those one and two levels below it, except for tests, examples and
/// dependencies. Each is empty or ends in "/", and needs no quoting.
std::vector<std::string> source_directories(const SourceTree& tree);

/// Returns the text of the source files in those directories, without tests, up to a size limit.
/// `extensions` is a regular expression such as "py|js".
std::string source_text(const SourceTree& tree, std::string_view extensions);

/// Returns the members of an object in a parsed file; empty if it is missing or not an object.
const Value::Map& members_at(const Value& root, ValuePath path);

/// Returns the first string that is not empty.
std::string first_nonempty(std::initializer_list<std::string> candidates);

}  // namespace nl::detect
