#pragma once
// How `deploy` speaks: progress on standard error, so that standard output is the address alone.

#include "cli/context.h"

#include <cstdint>
#include <string>
#include <string_view>

namespace nl::cli {

void tell_progress(const Context& context, std::string_view line);

/// "140 KiB", "18 MiB".
std::string size_words(std::int64_t bytes);
/// "1.3 s", "21 s".
std::string seconds_words(Duration time);
/// "22 March", in UTC.
std::string day_words(WallTime time);
/// The last `count` lines of what another program wrote, without what would steer a terminal.
std::string last_lines(std::string_view text, std::size_t count);

/// Lower-case letters, digits and single dashes: good for a job, a service, an image and a host.
std::string as_label(std::string_view text, std::size_t most = 63);

struct JobFile {
    /// As messages call it.
    std::string name;
    std::string text;

    /// "shop.nomad.hcl, line 8": the first line that sets that key or opens that block, and has
    /// `with` in it. Only the name if there is none.
    std::string place_of(std::string_view key, std::string_view with = "") const;
};

}  // namespace nl::cli
