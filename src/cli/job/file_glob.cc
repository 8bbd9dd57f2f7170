#include "cli/job/file_glob.h"

#include "base/strings.h"
#include "io/files.h"

#include <sys/stat.h>

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <utility>

namespace nl::cli {
namespace {

constexpr std::size_t kGlobAlternativesMax = 10'000;
constexpr std::size_t kGlobMatchesMax = 1'000'000;

std::unexpected<Error> malformed_glob(std::string_view problem) {
    return fail(ErrorCode::InvalidArgument, "syntax error in pattern: {}", problem);
}

/// Returns the position after the escape, class or single byte at `at`.
std::size_t after_glob_element(std::string_view pattern, std::size_t at) {
    if (pattern[at] != '[') {
        return at + (pattern[at] == '\\' ? 2 : 1);
    }
    while (at < pattern.size() && pattern[at] != ']') {
        at += pattern[at] == '\\' ? 2U : 1U;
    }
    return at + 1;
}

/// Expands the first group of alternatives. The result is empty if there is none.
Result<std::vector<std::string>> expand_first_group(std::string_view pattern) {
    std::vector<std::string> out;
    std::size_t depth = 0;
    std::size_t open = 0;
    std::size_t start = 0;
    for (std::size_t at = 0; at < pattern.size(); at = after_glob_element(pattern, at)) {
        const char c = pattern[at];
        if (c == '{' && depth++ == 0) {
            open = at;
            start = at + 1;
        } else if (depth == 1 && (c == ',' || c == '}')) {
            out.push_back(
                std::string(pattern.substr(0, open)).append(pattern.substr(start, at - start))
            );
            start = at + 1;
        }
        if (c == '}' && depth > 0 && --depth == 0) {
            for (std::string& one : out) {
                one += pattern.substr(at + 1);
            }
            return out;
        }
    }
    if (depth > 0) {
        return malformed_glob("a \"{\" is not closed");
    }
    return out;
}

/// Removes the first UTF-8 character from the nonempty `text`, or one byte if it is invalid. The
/// results compare in the order of their code points.
std::string_view pop_character(std::string_view& text) {
    const std::string_view first =
        text.substr(0, std::max<std::size_t>(strings::utf8_sequence_length(text), 1));
    text.remove_prefix(first.size());
    return first;
}

Result<std::string_view> pop_unescaped(std::string_view& text) {
    if (text.starts_with('\\')) {
        text.remove_prefix(1);
    }
    if (text.empty()) {
        return malformed_glob("it ends in an escape or a class");
    }
    return pop_character(text);
}

/// Matches one character, or any number of them if it is a star.
struct GlobToken {
    bool is_star{};
    bool is_negated{};
    std::vector<std::pair<std::string_view, std::string_view>> ranges{};

    bool accepts(std::string_view c) const {
        return is_negated != std::ranges::any_of(ranges, [&](const auto& range) {
                   return range.first <= c && c <= range.second;
               });
    }
};

/// Parses a class whose "[" has been removed from `text`.
Result<GlobToken> pop_glob_class(std::string_view& text) {
    GlobToken out{.is_negated = text.starts_with('^')};
    text.remove_prefix(out.is_negated ? 1 : 0);
    while (!text.starts_with(']')) {
        if (text.starts_with('-')) {
            return malformed_glob("a range in a class has no start");
        }
        NL_TRY(const std::string_view low, pop_unescaped(text));
        out.ranges.emplace_back(low, low);
        if (text.starts_with("-]") || text.starts_with("--")) {
            return malformed_glob("a range in a class has no end");
        }
        if (text.starts_with('-')) {
            text.remove_prefix(1);
            NL_TRY(out.ranges.back().second, pop_unescaped(text));
        }
    }
    text.remove_prefix(1);
    if (out.ranges.empty() && !out.is_negated) {
        return malformed_glob("a class is empty");
    }
    return out;
}

/// One path component of a pattern. It refers to the pattern's text.
struct GlobComponent {
    std::string_view text;
    std::vector<GlobToken> tokens{};

    bool is_recursive() const { return text == "**"; }
    bool is_literal() const { return text.find_first_of("*?[\\") == std::string_view::npos; }

    bool matches(std::string_view name) const {
        // After a mismatch, the last star takes one more character.
        std::optional<std::pair<std::size_t, std::string_view>> retry;
        std::size_t at = 0;
        while (at < tokens.size() || !name.empty()) {
            if (at < tokens.size() && tokens[at].is_star) {
                retry.emplace(++at, name);
            } else if (at < tokens.size() && !name.empty() &&
                       tokens[at].accepts(pop_character(name))) {
                ++at;
            } else if (retry && !retry->second.empty()) {
                pop_character(retry->second);
                at = retry->first;
                name = retry->second;
            } else {
                return false;
            }
        }
        return true;
    }
};

Result<GlobComponent> parse_glob_component(std::string_view text) {
    GlobComponent out{.text = text};
    while (!text.empty()) {
        const char c = text.front();
        if (c == '*' || c == '?') {
            text.remove_prefix(1);
            out.tokens.push_back({.is_star = c == '*', .is_negated = true});
        } else if (c == '[') {
            text.remove_prefix(1);
            NL_TRY(out.tokens.emplace_back(), pop_glob_class(text));
        } else {
            NL_TRY(const std::string_view literal, pop_unescaped(text));
            out.tokens.emplace_back().ranges.emplace_back(literal, literal);
        }
    }
    return out;
}

class GlobWalker {
public:
    GlobWalker(std::string directory, std::set<std::string>& found, GlobFilter may_enter)
        : directory_(std::move(directory)), found_(&found), may_enter_(std::move(may_enter)) {}

    /// Adds the paths at or below `path` that match the rest of the pattern.
    // NOLINTNEXTLINE(misc-no-recursion): bounded by the length of a path
    void walk(const std::string& path, std::span<const GlobComponent> rest) {
        struct stat status{};
        if (found_->size() > kGlobMatchesMax || ::stat(on_disk(path).c_str(), &status) != 0) {
            return;
        }
        if (rest.empty()) {
            found_->insert(path);
            return;
        }
        const GlobComponent& first = rest.front();
        if (first.is_literal()) {
            walk(below(path, first.text), rest.subspan(1));
            return;
        }
        const auto visit = std::pair(rest.size(), std::pair(status.st_dev, status.st_ino));
        // A symlink can lead back to a directory that this component is still searching.
        if (!S_ISDIR(status.st_mode) || !searching_.insert(visit).second) {
            return;
        }
        if (first.is_recursive() && rest.size() > 1) {
            walk(path, rest.subspan(1));
        }
        for (const std::string& name :
             io::list_directory(on_disk(path)).value_or(std::vector<std::string>())) {
            const std::string entry = below(path, name);
            if (first.is_recursive() && may_enter(entry)) {
                walk(entry, rest);
            }
            const bool is_match = first.is_recursive() ? rest.size() == 1 : first.matches(name);
            if (is_match && (rest.size() == 1 || may_enter(entry))) {
                walk(entry, rest.subspan(1));
            }
        }
        searching_.erase(visit);
    }

private:
    bool may_enter(const std::string& path) const { return !may_enter_ || may_enter_(path); }
    static std::string below(const std::string& path, std::string_view name) {
        return fmt::format("{}{}{}", path, path.empty() || path == "/" ? "" : "/", name);
    }
    std::string on_disk(const std::string& path) const {
        return path.starts_with('/') ? path : directory_ + "/" + path;
    }

    std::string directory_;
    std::set<std::string>* found_;
    GlobFilter may_enter_;
    std::set<std::pair<std::size_t, std::pair<dev_t, ino_t>>> searching_;
};

}  // namespace

Result<std::vector<std::string>> expand_glob_alternatives(std::string_view pattern) {
    std::vector<std::string> out;
    std::vector<std::string> pending{std::string(pattern)};
    while (!pending.empty()) {
        std::string next = std::move(pending.back());
        pending.pop_back();
        NL_TRY(const std::vector<std::string> expanded, expand_first_group(next));
        pending.insert(pending.end(), expanded.rbegin(), expanded.rend());
        if (expanded.empty()) {
            out.push_back(std::move(next));
        }
        if (out.size() + pending.size() > kGlobAlternativesMax) {
            return fail(
                ErrorCode::TooLarge,
                "the pattern has more than {} alternatives",
                kGlobAlternativesMax
            );
        }
    }
    return out;
}

std::string from_shell_glob(std::string pattern) {
    for (std::size_t at = 0; at < pattern.size(); at = after_glob_element(pattern, at)) {
        if (pattern.compare(at, 2, "[!") == 0) {
            pattern[at + 1] = '^';
        }
    }
    return pattern;
}

Result<std::vector<std::string>> glob_paths(
    const std::string& directory, std::string_view pattern, const GlobFilter& may_enter
) {
    NL_TRY(const auto alternatives, expand_glob_alternatives(strings::clean_path(pattern)));
    std::set<std::string> found;
    for (const std::string& alternative : alternatives) {
        std::vector<GlobComponent> components;
        for (const std::string_view text : strings::split(alternative, "/")) {
            const bool repeats =
                text == "**" && !components.empty() && components.back().is_recursive();
            if (!text.empty() && !repeats) {
                NL_TRY(components.emplace_back(), parse_glob_component(text));
            }
        }
        if (!components.empty()) {
            GlobWalker(directory, found, may_enter)
                .walk(alternative.starts_with('/') ? "/" : "", components);
        }
    }
    if (found.size() > kGlobMatchesMax) {
        return fail(ErrorCode::TooLarge, "more than {} files match the pattern", kGlobMatchesMax);
    }
    return std::vector<std::string>(found.begin(), found.end());
}

}  // namespace nl::cli
