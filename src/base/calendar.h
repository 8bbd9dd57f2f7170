#pragma once
// The Gregorian calendar, for the years -32767 to 32767: far more than a WallTime reaches. Months
// are 1 to 12, weekdays 0 (Sunday) to 6, names English.

#include "base/time.h"

#include <cstdint>
#include <string_view>

namespace nl::calendar {

/// Of seconds since the Unix epoch.
CivilTime from_seconds(std::int64_t seconds);
/// Seconds since the Unix epoch. A day beyond the month's last one counts on into the next month.
std::int64_t to_seconds(const CivilTime& time);

int days_in_month(std::int64_t year, int month);
int weekday(const CivilTime& date);
std::string_view month_name(int month);
std::string_view weekday_name(int weekday);

}  // namespace nl::calendar
