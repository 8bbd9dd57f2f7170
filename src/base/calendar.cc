#include "base/calendar.h"

#include <array>
#include <chrono>

namespace nl::calendar {
namespace {

namespace chrono = std::chrono;

constexpr std::array<std::string_view, 12> kMonthNames{
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December"
};
constexpr std::array<std::string_view, 7> kWeekdayNames{
    "Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"
};

chrono::year_month month_of(std::int64_t year, int month) {
    return chrono::year(static_cast<int>(year)) / chrono::January + chrono::months(month - 1);
}

chrono::sys_days day_of(const CivilTime& date) {
    return chrono::sys_days(month_of(date.year, date.month) / 1) + chrono::days(date.day - 1);
}

}  // namespace

CivilTime from_seconds(std::int64_t seconds) {
    const chrono::sys_seconds time{chrono::seconds(seconds)};
    const chrono::sys_days day = chrono::floor<chrono::days>(time);
    const chrono::year_month_day date(day);
    const auto rest = static_cast<int>((time - day).count());
    return {
        .year = static_cast<int>(date.year()),
        .month = static_cast<int>(static_cast<unsigned>(date.month())),
        .day = static_cast<int>(static_cast<unsigned>(date.day())),
        .hour = rest / 3'600,
        .minute = rest / 60 % 60,
        .second = rest % 60
    };
}

std::int64_t to_seconds(const CivilTime& time) {
    const chrono::sys_seconds at = day_of(time) + chrono::hours(time.hour) +
                                   chrono::minutes(time.minute) + chrono::seconds(time.second);
    return at.time_since_epoch().count();
}

int days_in_month(std::int64_t year, int month) {
    return static_cast<int>(static_cast<unsigned>((month_of(year, month) / chrono::last).day()));
}

int weekday(const CivilTime& date) {
    return static_cast<int>(chrono::weekday(day_of(date)).c_encoding());
}

std::string_view month_name(int month) {
    return kMonthNames[static_cast<std::size_t>(month - 1)];
}

std::string_view weekday_name(int weekday) {
    return kWeekdayNames[static_cast<std::size_t>(weekday)];
}

}  // namespace nl::calendar
