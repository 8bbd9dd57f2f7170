#include "model/runs/output.h"

#include "base/bytes.h"
#include "base/percent_encoding.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace nl::model {
namespace {

constexpr std::string_view kSucceeded = "succeeded";

/// Matches the entire name. Backtracking is limited, so the cost is bounded by the product of the
/// two lengths.
bool fits_as_written(std::string_view pattern, std::string_view name) {
    std::size_t p = 0;
    std::size_t n = 0;
    std::size_t star = std::string_view::npos;
    std::size_t star_at = 0;
    std::size_t deep = std::string_view::npos;
    std::size_t deep_at = 0;
    while (n < name.size()) {
        if (pattern.substr(p).starts_with("**")) {
            deep = p + 2;
            deep_at = n;
            star = std::string_view::npos;
            p = deep;
        } else if (p < pattern.size() && pattern[p] == '*') {
            star = ++p;
            star_at = n;
        } else if (p < pattern.size() &&
                   (pattern[p] == name[n] || (pattern[p] == '?' && name[n] != '/'))) {
            ++p;
            ++n;
        } else if (star != std::string_view::npos && name[star_at] != '/') {
            p = star;
            n = ++star_at;
        } else if (deep != std::string_view::npos) {
            p = deep;
            n = ++deep_at;
            star = std::string_view::npos;
        } else {
            return false;
        }
    }
    while (p < pattern.size() && pattern[p] == '*') {
        ++p;
    }
    return p == pattern.size();
}

/// As in `fileset`, a component that is "**" may also match no directory at all. Each one doubles
/// the cost, so only the first `optional_max` do.
// NOLINTNEXTLINE(misc-no-recursion)
bool fits(
    std::string_view pattern, std::string_view name, std::size_t from = 0, int optional_max = 4
) {
    const std::size_t at = pattern.find("**/", from);
    if (at == std::string_view::npos || optional_max == 0) {
        return fits_as_written(pattern, name);
    }
    const bool is_component = at == 0 || pattern[at - 1] == '/';
    return fits(pattern, name, at + 3, optional_max - 1) ||
           (is_component && fits(std::string(pattern).erase(at, 3), name, at, optional_max - 1));
}

}  // namespace

std::string output_part(std::string_view text) {
    // In a path, "." and ".." would refer to another directory.
    if (text.find_first_not_of('.') == std::string_view::npos) {
        return percent_encode_if(text, [](char) { return true; });
    }
    return percent_encode_if(text, [](char c) { return !is_url_unreserved(c) || c == '~'; });
}

std::string output_text(std::string_view part) {
    return percent_decode_lenient(part);
}

std::string output_run_name(std::string_view id, std::string_view parent, std::uint64_t version) {
    const bool is_child =
        !parent.empty() && id.starts_with(parent) && id.size() > parent.size() + 1;
    return is_child ? std::string(id.substr(parent.size() + 1)) : fmt::format("{}", version);
}

std::string output_run(
    WallTime submitted, std::string_view id, std::string_view parent, std::uint64_t version
) {
    return fmt::format(
        "{:019}.{}",
        std::max<std::int64_t>(0, submitted.unix_ns),
        output_part(output_run_name(id, parent, version))
    );
}

bool output_run_is(std::string_view run, std::string_view name) {
    const std::size_t dot = run.find('.');
    return dot != std::string_view::npos && run.substr(dot + 1) == output_part(name);
}

std::string output_attempt(WallTime ended, std::string_view alloc, bool succeeded) {
    return fmt::format(
        "{:019}-{}-{}",
        std::max<std::int64_t>(0, ended.unix_ns),
        alloc,
        succeeded ? kSucceeded : "failed"
    );
}

bool has_dot_component(std::string_view name) {
    while (!name.empty()) {
        const std::size_t slash = std::min(name.find('/'), name.size());
        const std::string_view part = name.substr(0, slash);
        if (part == "." || part == "..") {
            return true;
        }
        name.remove_prefix(std::min(slash + 1, name.size()));
    }
    return false;
}

std::string output_name(const OutputEntry& entry) {
    return fmt::format(
        "{}/{}/{}/{}/{}", entry.run, output_part(entry.step), entry.copy, entry.attempt, entry.name
    );
}

bool read_output_name(std::string_view name, OutputEntry& to) {
    if (has_dot_component(name)) {
        return false;
    }
    if (const std::size_t slash = name.find('/');
        slash != std::string_view::npos && name.substr(slash + 1) == kOutputRemoval) {
        to.run = name.substr(0, slash);
        to.name = kOutputRemoval;
        return true;
    }
    std::array<std::string*, 4> parts{&to.run, &to.step, &to.copy, &to.attempt};
    for (std::string* part : parts) {
        const std::size_t slash = name.find('/');
        if (slash == std::string_view::npos || slash == 0) {
            return false;
        }
        *part = name.substr(0, slash);
        name.remove_prefix(slash + 1);
    }
    to.step = output_text(to.step);
    to.name = name;
    return !name.empty();
}

std::vector<OutputEntry> readable_outputs(std::vector<OutputEntry> all, bool only_good) {
    std::set<std::string> removed;
    std::map<std::tuple<std::string, std::string, std::string>, std::string> newest;
    for (const OutputEntry& one : all) {
        if (one.step.empty()) {
            removed.insert(one.run);
        } else if (one.name == kOutputSummary && (one.good() || !only_good)) {
            std::string& attempt = newest[{one.run, one.step, one.copy}];
            attempt = std::max(attempt, one.attempt);
        }
    }
    std::erase_if(all, [&](const OutputEntry& one) {
        const auto found = newest.find({one.run, one.step, one.copy});
        return removed.contains(one.run) || found == newest.end() || found->second != one.attempt;
    });
    std::ranges::sort(all, {}, [](const OutputEntry& one) {
        return std::tie(one.run, one.step, one.copy, one.name);
    });
    return all;
}

std::string_view output_short_name(std::string_view file) {
    for (const std::string_view directory : {"alloc/", "local/"}) {
        if (file.starts_with(directory)) {
            return file.substr(directory.size());
        }
    }
    // With several tasks, the form is "task/local/a.csv".
    const std::size_t at = file.find("/local/");
    return at != std::string_view::npos && file.find('/') == at ? file.substr(at + 7) : file;
}

bool output_matches(std::string_view pattern, std::string_view file) {
    while (pattern.ends_with('/')) {
        pattern.remove_suffix(1);
    }
    if (fits(pattern, file)) {
        return true;
    }
    // A directory matches all of its contents.
    for (std::size_t slash = file.find('/'); slash != std::string_view::npos;
         slash = file.find('/', slash + 1)) {
        if (fits(pattern, file.substr(0, slash))) {
            return true;
        }
    }
    return false;
}

}  // namespace nl::model
