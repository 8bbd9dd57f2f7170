#pragma once
// Output helpers for `deploy`. Progress goes to standard error, so that standard output contains
// only the URL.

#include "cli/context.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::cli {

void print_progress(const Context& context, std::string_view line);

/// Formats a size, such as "140 KiB" or "18 MiB".
std::string format_rounded_size(std::int64_t bytes);
/// Formats a duration, such as "1.3 s" or "21 s".
std::string format_elapsed_seconds(Duration time);
/// Formats a date in UTC, such as "22 March".
std::string format_day_and_month(WallTime time);
/// Returns the last `count` lines of a program's output, without terminal control sequences.
std::string last_lines(std::string_view text, std::size_t count);

struct JobFile {
    /// The file name to use in messages.
    std::string name;
    std::string text;

    /// Returns the location, such as "shop.nomad.hcl, line 8", of the first line that sets `key`
    /// (or opens that block) and contains `with`. Returns only the file name if no line matches.
    std::string location_of(std::string_view key, std::string_view with = "") const;
};

/// With -output, the job file can be printed without a cluster or a token, and then has none of the
/// cluster's settings. A server's own failure remains an error.
template <class T>
Result<T> unless_printing(const Context& context, Result<T> read) {
    const bool is_dispensable =
        !read && context.on("output") && read.error().code != ErrorCode::Aborted;
    return is_dispensable ? Result<T>(T{}) : std::move(read);
}

}  // namespace nl::cli
