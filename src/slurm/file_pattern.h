#pragma once
// The names of output files, such as logs/%x-%A_%3a.out.

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace nl::slurm {

/// What Slurm puts in the place of %a outside an array.
inline constexpr const char* kNoArrayIndex = "4294967294";

struct PatternPart {
    /// The letter after the %, or 0 for `text`.
    char letter{};
    /// Numbers are padded with zeros to this width.
    std::size_t width{};
    std::string text{};
};

using PatternValues = std::map<char, std::string>;

/// Replaces the letters that are in `known`. Those that Slurm does not define stay text.
std::vector<PatternPart> parse_file_pattern(std::string_view pattern, const PatternValues& known);
/// As above, but letters without a value remain in the name.
std::string expand_file_pattern(std::string_view pattern, const PatternValues& known);

}  // namespace nl::slurm
