#pragma once
// The reference of the job file, block by block. Keys, their types and their defaults come from the
// tables that read job files and from the code that fills in defaults; only the sentences are
// written down (block_words.h).

#include <string>
#include <vector>

namespace nl::jobspec {

struct KeyHelp {
    std::string name;
    /// "number", "duration"...; "" where the field lists do not tell.
    std::string type;
    /// What holds if the key is not written, or "required".
    std::string fallback;
    std::string meaning;
};

/// Texts have code between backticks.
struct BlockHelp {
    std::string name;
    /// The blocks that it may stand in; none for the top of a file.
    std::vector<std::string> places;
    std::string what;
    /// Lines, each with its end.
    std::string example;
    std::vector<KeyHelp> keys;
    /// The blocks that may stand in it.
    std::vector<std::string> blocks;
    /// The usual mistake.
    std::string wrong;
    /// The file of the manual that tells more, or "".
    std::string page;
};

/// Every block of a job file, sorted by name, and then the `config` block of each driver under the
/// driver's name.
std::vector<BlockHelp> block_help();

}  // namespace nl::jobspec
