#include "slurm/values.h"

#include "base/calendar.h"
#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"

#include <algorithm>
#include <array>
#include <set>

namespace nl::slurm {
namespace {

constexpr std::string_view kDigits = "0123456789";
constexpr std::size_t kDigitsMax = 15;
constexpr std::int64_t kMinute = 60;
constexpr std::int64_t kHour = 60 * kMinute;
constexpr std::int64_t kDay = 24 * kHour;
/// Longer times would overflow as nanoseconds.
constexpr std::int64_t kSecondsMax = 36'500 * kDay;
constexpr std::int64_t kMegabytesMax = std::int64_t{1} << 40;
constexpr std::size_t kHostsMax = 10'000;
constexpr std::size_t kReferencedItemsMax = kArrayItemsMax;
constexpr std::int64_t kWarningSecondsMax = 65'535;

/// In the order of their numbers on Linux, from 1.
constexpr std::string_view kSignalNames =
    "HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM STKFLT CHLD CONT STOP "
    "TSTP TTIN TTOU URG XCPU XFSZ VTALRM PROF WINCH IO PWR SYS";

/// Returns an empty list unless every part is a number.
std::vector<std::int64_t> numbers_between(std::string_view text, std::string_view separator) {
    std::vector<std::int64_t> out;
    for (const std::string_view part : strings::split(text, separator)) {
        const auto number = parse_number(part);
        if (!number || *number > kSecondsMax) {
            return {};
        }
        out.push_back(*number);
    }
    return out;
}

std::pair<std::optional<std::int64_t>, std::string> number_and_unit(std::string_view text) {
    const std::size_t digits = std::min(text.find_first_not_of(kDigits), text.size());
    return {parse_number(text.substr(0, digits)), lower_case(text.substr(digits))};
}

std::vector<std::string_view> split_outside_brackets(std::string_view text) {
    std::vector<std::string_view> out;
    std::size_t start = 0;
    bool is_inside = false;
    for (std::size_t i = 0; i <= text.size(); ++i) {
        if (i < text.size() && (text[i] != ',' || is_inside)) {
            is_inside = text[i] == '[' || (is_inside && text[i] != ']');
            continue;
        }
        if (i > start) {
            out.push_back(text.substr(start, i - start));
        }
        start = i + 1;
    }
    return out;
}

Result<void> add_indexes(std::string_view text, std::set<std::int64_t>& indexes) {
    const auto parts = strings::split(text, ":", 2);
    const std::vector<std::int64_t> bounds = numbers_between(parts[0], "-");
    const std::int64_t step = parts.size() == 2 ? parse_number(parts[1]).value_or(0) : 1;
    if (bounds.empty() || bounds.size() > 2 || bounds.front() > bounds.back() || step < 1) {
        return failure("\"{}\" is not an index or an ascending range such as 1-9:2", text);
    }
    if (bounds.back() > kArrayIndexMax) {
        return failure("the highest index of an array is {}", kArrayIndexMax);
    }
    for (std::int64_t index = bounds.front(); index <= bounds.back(); index += step) {
        indexes.insert(index);
        if (indexes.size() > kArrayItemsMax) {
            return failure("an array can have at most {} items", kArrayItemsMax);
        }
    }
    return {};
}

Result<JobReference> parse_job_reference(std::string_view text) {
    const auto with_step = strings::split(text, ".", 2);
    const auto parts = strings::split(with_step[0], "_", 2);
    JobReference out{.number = parse_number(parts[0]).value_or(0)};
    if (out.number == 0) {
        return failure("\"{}\" is not a job's number", text);
    }
    out.step = with_step.size() == 2 ? with_step[1] : "";
    if (parts.size() == 2 && parts[1] != "*") {
        NL_TRY(ArrayRange range, parse_array(strings::trim(parts[1], "[]")));
        out.indexes = std::move(range.indexes);
    }
    return out;
}

Result<Dependency::Kind> parse_dependency_kind(std::string_view name) {
    if (name == "afterok") {
        return Dependency::Kind::Success;
    }
    if (name == "afterany") {
        return Dependency::Kind::AnyEnd;
    }
    if (name == "afternotok") {
        return Dependency::Kind::Failure;
    }
    return failure("\"{}\" is not supported: use afterok, afterany, afternotok or singleton", name);
}

Result<void> add_hosts(std::string_view host, std::vector<std::string>& hosts) {
    const std::size_t open = host.find('[');
    const std::size_t close = host.find(']');
    if (open == close) {
        hosts.emplace_back(host);
        return {};
    }
    if (close < open || close == std::string_view::npos || host.substr(close).contains('[')) {
        return failure("\"{}\" is not a list of nodes such as gpu[1-3]", host);
    }
    for (const auto range : strings::split(host.substr(open + 1, close - open - 1), ",")) {
        const std::vector<std::int64_t> bounds = numbers_between(range, "-");
        if (bounds.empty() || bounds.size() > 2 || bounds.front() > bounds.back()) {
            return failure("\"{}\" is not an ascending range of nodes", range);
        }
        const std::size_t width = std::min(range.find('-'), range.size());
        for (std::int64_t number = bounds.front(); number <= bounds.back(); ++number) {
            if (hosts.size() >= kHostsMax) {
                return failure("a list can have at most {} nodes", kHostsMax);
            }
            hosts.push_back(fmt::format(
                "{}{:0{}}{}", host.substr(0, open), number, width, host.substr(close + 1)
            ));
        }
    }
    return {};
}

/// Reads the part after "now", such as -2hours.
std::optional<std::int64_t> parse_time_offset(std::string_view text) {
    if (text.empty()) {
        return 0;
    }
    const auto [count, unit] = number_and_unit(text.substr(1));
    if (!count || *count > kSecondsMax || (text[0] != '+' && text[0] != '-')) {
        return std::nullopt;
    }
    constexpr std::array<std::pair<std::string_view, std::int64_t>, 5> kUnits{
        {{"seconds", 1}, {"minutes", kMinute}, {"hours", kHour}, {"days", kDay}, {"weeks", 7 * kDay}
        }
    };
    for (const auto& [name, length] : kUnits) {
        if (name.starts_with(unit) && *count * length <= kSecondsMax) {
            return *count * length * (text[0] == '-' ? -1 : 1);
        }
    }
    return std::nullopt;
}

/// Returns the year, the month and the day of YYYY-MM-DD, MM/DD[/YY], MM.DD[.YY] or MMDD[YY].
std::vector<std::int64_t> numbers_of_date(std::string_view text, std::int64_t this_year) {
    constexpr std::int64_t kCentury = 2000;
    if (text.contains('-')) {
        return numbers_between(text, "-");
    }
    std::string separated = strings::replace_all(text, ".", "/");
    if (parse_number(text) && (text.size() == 4 || text.size() == 6)) {
        for (std::size_t at = text.size() - 2; at > 0; at -= 2) {
            separated.insert(at, "/");
        }
    }
    const std::vector<std::int64_t> parts = numbers_between(separated, "/");
    if (parts.size() < 2 || parts.size() > 3) {
        return {};
    }
    const std::int64_t year = parts.size() == 2 ? this_year : parts[2];
    return {year < 100 ? year + kCentury : year, parts[0], parts[1]};
}

std::optional<std::int64_t> parse_date(std::string_view text, std::int64_t today) {
    if (text == "today" || text == "tomorrow") {
        return text == "today" ? today : today + kDay;
    }
    const auto parts = numbers_of_date(text, calendar::from_seconds(today).year);
    if (parts.size() != 3 || parts[0] < 1970 || parts[0] > 2200 || parts[1] < 1 || parts[1] > 12) {
        return std::nullopt;
    }
    const int month = static_cast<int>(parts[1]);
    if (parts[2] < 1 || parts[2] > calendar::days_in_month(parts[0], month)) {
        return std::nullopt;
    }
    return calendar::to_seconds(
        {.year = parts[0], .month = month, .day = static_cast<int>(parts[2])}
    );
}

std::optional<std::int64_t> parse_time_of_day(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, std::int64_t>, 4> kNamedHours{
        {{"midnight", 0}, {"noon", 12}, {"fika", 15}, {"teatime", 16}}
    };
    for (const auto& [name, hour] : kNamedHours) {
        if (text == name) {
            return hour * kHour;
        }
    }
    const bool is_afternoon = text.ends_with("pm");
    const bool has_half = is_afternoon || text.ends_with("am");
    std::vector<std::int64_t> parts =
        numbers_between(strings::trim(text.substr(0, text.size() - (has_half ? 2 : 0))), ":");
    if (parts.size() < 2 || parts.size() > 3) {
        return std::nullopt;
    }
    parts.resize(3);
    if (parts[0] > (has_half ? 12 : 23) || parts[1] > 59 || parts[2] > 59) {
        return std::nullopt;
    }
    const std::int64_t hours = has_half ? parts[0] % 12 + (is_afternoon ? 12 : 0) : parts[0];
    return hours * kHour + parts[1] * kMinute + parts[2];
}

/// Reads a date, a time of day, or both with a T, a hyphen or a space between them.
std::optional<std::int64_t> parse_local_time(std::string_view text, std::int64_t today) {
    if (const auto time = parse_time_of_day(text)) {
        return today + *time;
    }
    const std::size_t gap = text.find_last_of("t- ", text.find(':'));
    if (!text.contains(':') || gap == std::string_view::npos) {
        return parse_date(text, today);
    }
    const auto day = parse_date(text.substr(0, gap), today);
    const auto time = parse_time_of_day(text.substr(gap + 1));
    return day && time ? std::optional(*day + *time) : std::nullopt;
}

}  // namespace

std::optional<std::int64_t> parse_number(std::string_view text) {
    if (text.empty() || text.size() > kDigitsMax || !strings::trim(text, kDigits).empty()) {
        return std::nullopt;
    }
    std::int64_t out = 0;
    for (const char digit : text) {
        out = out * 10 + (digit - '0');
    }
    return out;
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> out;
    for (const std::string_view part : strings::split(text, ",")) {
        if (!strings::trim(part).empty()) {
            out.emplace_back(strings::trim(part));
        }
    }
    return out;
}

Result<std::int64_t> parse_time_limit(std::string_view text) {
    if (const std::string word = lower_case(text);
        word == "infinite" || word == "unlimited" || word == "-1") {
        return 0;
    }
    const auto halves = strings::split(text, "-", 2);
    const bool has_days = halves.size() == 2;
    const std::optional<std::int64_t> days = has_days ? parse_number(halves[0]) : 0;
    const bool has_only_days = has_days && halves[1].empty();
    std::vector<std::int64_t> parts = numbers_between(has_only_days ? "0" : halves.back(), ":");
    if (!days || *days > kSecondsMax || parts.empty() || parts.size() > 3) {
        return failure("\"{}\" is not a time such as 90 (minutes), 1:30:00 or 2-12 (days)", text);
    }
    // Without days, the first of one or two numbers is the minutes.
    if (!has_days && parts.size() < 3) {
        parts.insert(parts.begin(), 0);
    }
    parts.resize(3);
    const std::int64_t total = *days * kDay + parts[0] * kHour + parts[1] * kMinute + parts[2];
    if (total > kSecondsMax) {
        return failure("\"{}\" is longer than {} days", text, kSecondsMax / kDay);
    }
    return (total + kMinute - 1) / kMinute * kMinute;
}

std::string short_duration(std::int64_t seconds) {
    if (seconds >= kDay) {
        return long_duration(seconds);
    }
    if (seconds >= kHour) {
        return fmt::format("{}:{:02}:{:02}", seconds / kHour, seconds / kMinute % 60, seconds % 60);
    }
    return fmt::format("{}:{:02}", seconds / kMinute, seconds % 60);
}

std::string long_duration(std::int64_t seconds) {
    const std::string rest = fmt::format(
        "{:02}:{:02}:{:02}", seconds / kHour % 24, seconds / kMinute % 60, seconds % 60
    );
    return seconds >= kDay ? fmt::format("{}-{}", seconds / kDay, rest) : rest;
}

std::string cpu_duration(std::int64_t milliseconds) {
    const std::int64_t whole = milliseconds / 1000;
    return milliseconds == 0 || whole >= kHour
               ? long_duration(whole)
               : fmt::format("{:02}:{:02}.{:03}", whole / kMinute, whole % 60, milliseconds % 1000);
}

Result<std::int64_t> parse_memory(std::string_view text) {
    const auto [count, unit] = number_and_unit(text.substr(text.starts_with('+') ? 1 : 0));
    const std::size_t power = unit.empty() ? 1 : std::string_view("kmgt").find(unit[0]);
    if (!count || power == std::string_view::npos || (unit.size() > 1 && unit.substr(1) != "b")) {
        return failure("\"{}\" is not a size such as 500 (MiB) or 4G, without a fraction", text);
    }
    if (power == 0) {
        return (*count + 1023) / 1024;
    }
    const std::int64_t factor = std::int64_t{1} << (10 * (power - 1));
    if (*count > kMegabytesMax / factor) {
        return failure("\"{}\" is more memory than a node can have", text);
    }
    return *count * factor;
}

std::string format_memory(std::int64_t megabytes) {
    std::string_view units = "MGT";
    for (; megabytes > 0 && megabytes % 1024 == 0 && units.size() > 1; megabytes /= 1024) {
        units.remove_prefix(1);
    }
    return fmt::format("{}{}", megabytes, units[0]);
}

std::int64_t ArrayRange::step() const {
    const std::int64_t first = indexes.size() > 1 ? indexes[1] - indexes[0] : 1;
    const auto differs = [&](std::int64_t a, std::int64_t b) { return b - a != first; };
    return std::ranges::adjacent_find(indexes, differs) == indexes.end() ? first : 1;
}

Result<ArrayRange> parse_array(std::string_view text) {
    const auto parts = strings::split(text, "%", 2);
    const std::optional<std::int64_t> limit = parts.size() == 2 ? parse_number(parts[1]) : 0;
    if (!limit) {
        return failure("\"{}\" after the % is not a number of items", parts[1]);
    }
    std::set<std::int64_t> indexes;
    for (const std::string_view range : strings::split(strings::trim(parts[0], "[]"), ",")) {
        NL_TRY_VOID(add_indexes(range, indexes));
    }
    return ArrayRange{
        {indexes.begin(), indexes.end()}, std::min(*limit, std::int64_t{kArrayItemsMax})
    };
}

std::string format_array(const ArrayRange& range) {
    const std::vector<std::int64_t>& indexes = range.indexes;
    std::string out;
    for (std::size_t first = 0, last = 0; first < indexes.size(); first = ++last) {
        while (last + 1 < indexes.size() && indexes[last + 1] == indexes[last] + 1) {
            ++last;
        }
        out += fmt::format("{}{}", first > 0 ? "," : "", indexes[first]);
        out += last > first ? fmt::format("-{}", indexes[last]) : "";
    }
    return range.limit > 0 ? fmt::format("{}%{}", out, range.limit) : out;
}

Result<std::vector<JobReference>> parse_job_references(std::string_view text) {
    std::vector<JobReference> out;
    std::size_t items = 0;
    for (const std::string_view part : split_outside_brackets(text)) {
        NL_TRY(JobReference reference, parse_job_reference(part));
        items += reference.indexes.size();
        if (items > kReferencedItemsMax) {
            return failure("a list of jobs can name at most {} items", kReferencedItemsMax);
        }
        out.push_back(std::move(reference));
    }
    if (out.empty()) {
        return failure("the list of jobs is empty");
    }
    return out;
}

Result<std::vector<Dependency>> parse_dependencies(std::string_view text) {
    if (text.contains('?')) {
        return failure("alternatives with \"?\" are not supported");
    }
    std::vector<Dependency> out;
    for (const std::string& condition : split_list(text)) {
        const auto parts = strings::split(condition, ":");
        if (lower_case(condition) == "singleton") {
            out.push_back({Dependency::Kind::Singleton, 0});
            continue;
        }
        if (const auto job = parse_number(condition)) {
            out.push_back({Dependency::Kind::AnyEnd, *job});
            continue;
        }
        NL_TRY(const Dependency::Kind kind, parse_dependency_kind(parts[0]));
        for (std::size_t i = 1; i < std::max<std::size_t>(parts.size(), 2); ++i) {
            const auto job = i < parts.size() ? parse_number(parts[i]) : std::nullopt;
            if (!job) {
                return failure(
                    "\"{}\" needs the numbers of whole jobs, as in afterok:12", condition
                );
            }
            out.push_back({kind, *job});
        }
    }
    return out;
}

Result<std::string> parse_signal(std::string_view text) {
    const std::string name = upper_case(text);
    std::int64_t number = 0;
    for (const std::string_view known : strings::split(kSignalNames, " ")) {
        const std::string full = fmt::format("SIG{}", known);
        if (parse_number(name) == ++number || name == known || name == full) {
            return full;
        }
    }
    return failure("\"{}\" is not a signal such as USR1 or 10", text);
}

Result<WarningSignal> parse_warning_signal(std::string_view text) {
    const bool is_for_script = lower_case(text).starts_with("b:");
    const auto parts = strings::split(text.substr(is_for_script ? 2 : 0), "@", 2);
    NL_TRY(std::string name, parse_signal(parts[0]));
    const std::optional<std::int64_t> before = parts.size() == 2 ? parse_number(parts[1]) : kMinute;
    if (!before || *before > kWarningSecondsMax) {
        return failure("\"{}\" is not a number of seconds up to {}", parts[1], kWarningSecondsMax);
    }
    return WarningSignal{std::move(name), *before, is_for_script};
}

Result<std::vector<std::string>> expand_host_list(std::string_view text) {
    std::vector<std::string> out;
    for (const std::string_view host : split_outside_brackets(text)) {
        NL_TRY_VOID(add_hosts(host, out));
    }
    return out;
}

std::string LocalClock::format(std::int64_t time, std::string_view unknown) const {
    if (time == 0) {
        return std::string(unknown);
    }
    const CivilTime at = calendar::from_seconds(time + utc_offset(time));
    return fmt::format(
        "{}-{:02}-{:02}T{:02}:{:02}:{:02}", at.year, at.month, at.day, at.hour, at.minute, at.second
    );
}

Result<std::int64_t> LocalClock::parse(std::string_view text) const {
    const std::string word = lower_case(text);
    if (const auto offset =
            word.starts_with("now") ? parse_time_offset(text.substr(3)) : std::nullopt) {
        return now + *offset;
    }
    const auto local = parse_local_time(word, (now + utc_offset(now)) / kDay * kDay);
    if (!local) {
        return failure("\"{}\" is not a time such as now-2hours or 2027-01-31T14:30", text);
    }
    return *local - utc_offset(*local - utc_offset(*local));
}

}  // namespace nl::slurm
