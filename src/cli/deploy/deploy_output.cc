#include "cli/deploy/deploy_output.h"

#include "base/calendar.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"

#include <algorithm>

namespace nl::cli {

void print_progress(const Context& context, std::string_view line) {
    context.env().err(std::string(line) + "\n");
}

std::string format_rounded_size(std::int64_t bytes) {
    constexpr std::int64_t kKiB = 1024;
    const std::int64_t kib = (bytes + kKiB - 1) / kKiB;
    if (kib < kKiB) {
        return fmt::format("{} KiB", kib);
    }
    const double mib = static_cast<double>(kib) / kKiB;
    return mib < kKiB ? fmt::format("{:.0f} MiB", mib) : fmt::format("{:.1f} GiB", mib / kKiB);
}

std::string format_elapsed_seconds(Duration time) {
    return fmt::format("{:.{}f} s", time.seconds(), time < seconds(10) ? 1 : 0);
}

std::string format_day_and_month(WallTime time) {
    const CivilTime day = to_civil(time);
    return fmt::format("{} {}", day.day, calendar::month_name(day.month));
}

std::string last_lines(std::string_view text, std::size_t count) {
    // Ruby, Java and Node print an error above its stack trace, which would push it out of view.
    constexpr int kStackFramesShown = 3;
    std::vector<std::string_view> lines;
    int frames = 0;
    for (const std::string_view line : strings::split(strings::trim_right(text), "\n")) {
        frames = expr::contains_match(line, R"((\t|  )at \S|:\d+:in [`'])") ? frames + 1 : 0;
        if (frames <= kStackFramesShown + 1) {
            lines.push_back(frames <= kStackFramesShown ? line : "    ...");
        }
    }
    const auto kept = static_cast<std::ptrdiff_t>(std::min(count, lines.size()));
    const std::string joined = fmt::format("{}", fmt::join(lines.end() - kept, lines.end(), "\n"));
    std::string out;
    for (std::size_t at = 0; at < joined.size(); ++at) {
        const char c = joined[at];
        if (joined.compare(at, 2, "\x1b[") == 0) {
            // Skip an ANSI escape sequence.
            at = std::min(joined.find_first_not_of("0123456789;?", at + 2), joined.size());
        } else if ((static_cast<unsigned char>(c) >= ' ' && c != '\x7f') || c == '\n' ||
                   c == '\t') {
            out += c;
        }
    }
    return out;
}

std::string JobFile::location_of(std::string_view key, std::string_view with) const {
    std::size_t number = 0;
    for (const std::string_view written : strings::split(text, "\n")) {
        ++number;
        const std::string_view line = strings::trim_left(written, " \t#");
        if (line.starts_with(key) && line.contains(with) &&
            line.find_first_of("=\"{", key.size()) == line.find_first_not_of(' ', key.size())) {
            return fmt::format("{}, line {}", name, number);
        }
    }
    return name;
}

}  // namespace nl::cli
