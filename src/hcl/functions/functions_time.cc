#include "base/calendar.h"
#include "base/saturate.h"
#include "hcl/internal/function_groups.h"

#include <algorithm>
#include <utility>

namespace nl::hcl::internal {
namespace {

/// A time as it is written: of any year, with the offset that formats show.
struct Stamp : CivilTime {
    int offset_minutes{0};
};

/// The local date and time so much later.
CivilTime later(const CivilTime& time, Duration span) {
    constexpr std::int64_t kNano = 1'000'000'000;
    const std::int64_t nanos = time.nanosecond + span.ns % kNano;
    const std::int64_t carry = nanos < 0 ? -1 : nanos / kNano;
    return calendar::from_seconds(calendar::to_seconds(time) + span.ns / kNano + carry);
}

/// Reads RFC 3339 from the front; each part says what is wrong with it in Terraform's words.
class StampReader {
public:
    explicit StampReader(std::string_view text) : rest_(text) {}

    std::expected<Stamp, std::string> read() {
        if (read_date() && read_time() && read_fraction() && read_offset()) {
            return out_;
        }
        return std::unexpected(std::move(why_));
    }

private:
    bool read_date() {
        const auto year = number(4, 0, 9'999);
        if (!year) {
            return unusable("year");
        }
        const auto month = take('-') ? number(2, 1, 12) : std::nullopt;
        if (!month) {
            return unusable("month");
        }
        const auto day = take('-') ? number(2, 1, 31) : std::nullopt;
        if (!day) {
            return unusable("day of month");
        }
        out_.year = *year;
        out_.month = *month;
        out_.day = *day;
        return true;
    }

    bool read_time() {
        if (!take('T')) {
            return refuse("missing required time introducer 'T'");
        }
        return read_part("hour", 23, out_.hour) &&
               (take(':') ? read_part("minute", 59, out_.minute) : unusable("minute")) &&
               (take(':') ? read_part("second", 59, out_.second) : unusable("second"));
    }

    bool read_part(std::string_view name, int most, int& out) {
        const auto value = number(2, 0, 99);
        if (!value) {
            return unusable(name);
        }
        out = *value;
        return out <= most ||
               refuse(fmt::format("{} must be between 0 and {} inclusive", name, most));
    }

    bool read_fraction() {
        if (!take('.')) {
            return true;
        }
        const std::size_t digits = std::min(rest_.find_first_not_of("0123456789"), rest_.size());
        std::int64_t unit = 100'000'000;
        for (const char c : rest_.substr(0, digits)) {
            out_.nanosecond += (c - '0') * unit;
            unit /= 10;
        }
        rest_.remove_prefix(digits);
        return digits > 0 || unusable("fraction of a second");
    }

    bool read_offset() {
        if (rest_.empty()) {
            return refuse("end of string before UTC offset");
        }
        if (out_.day > calendar::days_in_month(out_.year, out_.month)) {
            return refuse("day out of range");
        }
        if (!take('Z')) {
            const bool minus = take('-');
            const auto hours = minus || take('+') ? number(2, 0, 24) : std::nullopt;
            const auto minutes = hours && take(':') ? number(2, 0, 59) : std::nullopt;
            if (!minutes) {
                return unusable("UTC offset");
            }
            out_.offset_minutes = (*hours * 60 + *minutes) * (minus ? -1 : 1);
        }
        return rest_.empty() || refuse("extra characters after UTC offset");
    }

    std::optional<int> number(std::size_t length, int low, int high) {
        if (rest_.size() < length) {
            return std::nullopt;
        }
        int n = 0;
        for (const char c : rest_.substr(0, length)) {
            if (c < '0' || c > '9') {
                return std::nullopt;
            }
            n = n * 10 + (c - '0');
        }
        if (n < low || n > high) {
            return std::nullopt;
        }
        rest_.remove_prefix(length);
        return n;
    }
    bool take(char c) {
        const bool found = rest_.starts_with(c);
        rest_.remove_prefix(found ? 1 : 0);
        return found;
    }
    bool refuse(std::string why) {
        why_ = std::move(why);
        return false;
    }
    bool unusable(std::string_view what) {
        return refuse(fmt::format("cannot use \"{}\" as {}", rest_, what));
    }

    std::string_view rest_;
    Stamp out_;
    std::string why_;
};

std::string offset_text(int minutes, std::string_view separator) {
    const int size = minutes < 0 ? -minutes : minutes;
    return fmt::format("{}{:02}{}{:02}", minutes < 0 ? '-' : '+', size / 60, separator, size % 60);
}

/// What is wrong with letters that are no field.
std::string_view rule_of(char letter) {
    switch (letter) {
        case 'Y':
            return "year must either be \"YY\" or \"YYYY\"";
        case 'M':
            return "month must be \"M\", \"MM\", \"MMM\", or \"MMMM\"";
        case 'D':
            return "day of month must either be \"D\" or \"DD\"";
        case 'E':
            return "day of week must either be \"EEE\" or \"EEEE\"";
        case 'h':
            return "24-hour must either be \"h\" or \"hh\"";
        case 'H':
            return "12-hour must either be \"H\" or \"HH\"";
        case 'A':
            return "must be \"AA\"";
        case 'a':
            return "must be \"aa\"";
        case 'm':
            return "minute must either be \"m\" or \"mm\"";
        case 's':
            return "second must either be \"s\" or \"ss\"";
        case 'Z':
            return "timezone must be Z, ZZZZ, or ZZZZZ";
        default:
            return "";
    }
}

std::optional<std::string> field(std::string_view verb, const Stamp& c) {
    const int hour12 = c.hour % 12 == 0 ? 12 : c.hour % 12;
    const std::pair<char, int> numbers[] = {
        {'M', c.month}, {'D', c.day}, {'h', c.hour}, {'H', hour12}, {'m', c.minute}, {'s', c.second}
    };
    // A verb is one letter, once or several times: twice asks for two digits.
    for (const auto& [letter, value] : numbers) {
        if (verb[0] == letter && verb.size() <= 2) {
            return verb.size() == 2 ? fmt::format("{:02}", value) : std::to_string(value);
        }
    }
    if (verb == "YYYY") {
        return fmt::format("{:04}", c.year);
    }
    if (verb == "YY") {
        return fmt::format("{:02}", c.year % 100);
    }
    if (verb == "MMM" || verb == "MMMM" || verb == "EEE" || verb == "EEEE") {
        const std::string_view name = verb[0] == 'M' ? calendar::month_name(c.month)
                                                     : calendar::weekday_name(calendar::weekday(c));
        return std::string(verb.size() == 3 ? name.substr(0, 3) : name);
    }
    if (verb == "AA") {
        return c.hour < 12 ? "AM" : "PM";
    }
    if (verb == "aa") {
        return c.hour < 12 ? "am" : "pm";
    }
    if (verb == "ZZZZZ") {
        return offset_text(c.offset_minutes, ":");
    }
    if (verb == "ZZZZ") {
        return offset_text(c.offset_minutes, "");
    }
    if (verb == "ZZZ") {
        return c.offset_minutes == 0 ? "UTC" : offset_text(c.offset_minutes, "");
    }
    if (verb == "Z") {
        return c.offset_minutes == 0 ? "Z" : offset_text(c.offset_minutes, ":");
    }
    return std::nullopt;
}

FunctionResult format_date(Arguments a, FunctionEnvironment&) {
    const auto stamp = StampReader(a[1].as_string()).read();
    if (!stamp) {
        return wrong(fmt::format("not a valid RFC3339 timestamp: {}", stamp.error()), 1);
    }
    const std::string_view format = a[0].as_string();
    const auto letter = [](char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
    std::string out;
    for (std::size_t i = 0; i < format.size();) {
        if (format.substr(i, 2) == "''") {
            out += '\'';
            i += 2;
            continue;
        }
        if (format[i] == '\'') {
            std::size_t end = i + 1;
            while (end < format.size() && (format[end] != '\'' || format.substr(end, 2) == "''")) {
                end += format[end] == '\'' ? 2U : 1U;
                out += format[end - 1];
            }
            if (end >= format.size()) {
                return wrong("unterminated literal '", 0);
            }
            i = end + 1;
            continue;
        }
        if (!letter(format[i])) {
            out += format[i++];
            continue;
        }
        std::size_t end = i;
        while (end < format.size() && format[end] == format[i]) {
            ++end;
        }
        const std::string_view verb = format.substr(i, end - i);
        const auto text = field(verb, *stamp);
        if (!text) {
            const std::string_view rule = rule_of(verb[0]);
            return wrong(
                fmt::format(
                    "invalid date format verb \"{}\"{}{}", verb, rule.empty() ? "" : ": ", rule
                ),
                0
            );
        }
        out += *text;
        i = end;
    }
    return Value::string(out);
}

FunctionResult add_time(Arguments a, FunctionEnvironment&) {
    const auto stamp = StampReader(a[0].as_string()).read();
    if (!stamp) {
        return wrong(fmt::format("not a valid RFC3339 timestamp: {}", stamp.error()));
    }
    const auto duration = parse_unclamped_duration(a[1].as_string());
    if (!duration) {
        return wrong(duration.error().message);
    }
    const Stamp c{later(*stamp, *duration), stamp->offset_minutes};
    return Value::string(fmt::format(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{}",
        c.year,
        c.month,
        c.day,
        c.hour,
        c.minute,
        c.second,
        c.offset_minutes == 0 ? "Z" : offset_text(c.offset_minutes, ":")
    ));
}

}  // namespace

void add_time_functions(FunctionTable& table) {
    table["formatdate"] = {
        .parameters =
            {{.name = "format", .type = Kind::String}, {.name = "time", .type = Kind::String}},
        .call = format_date
    };
    table["timeadd"] = {
        .parameters =
            {{.name = "timestamp", .type = Kind::String}, {.name = "duration", .type = Kind::String}
            },
        .call = add_time
    };
}

}  // namespace nl::hcl::internal
