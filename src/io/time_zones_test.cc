// Launches in the system's time zones, by the table testdata/launches.txt.

#include "io/time_zones.h"

#include "base/testing/source_dir.h"
#include "expr/cron.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>
#include <fstream>
#include <ranges>
#include <sstream>
#include <string>
#include <vector>

namespace nl::io {
namespace {

std::vector<std::string> columns(const std::string& line) {
    std::vector<std::string> out;
    std::size_t at = 0;
    while (at <= line.size()) {
        const std::size_t end = std::min(line.find(" | ", at), line.size());
        out.push_back(line.substr(at, end - at));
        at = end + 3;
    }
    return out;
}

WallTime minute(const std::string& text) {
    // "2026-03-28T01:30Z"
    return *parse_rfc3339(text.substr(0, 16) + ":00Z");
}

TEST(TimeZones, LaunchesAsTheTableSays) {
    const auto zones = system_time_zones();
    std::ifstream in(source_dir() + "/src/io/testdata/launches.txt");
    ASSERT_TRUE(in.is_open());
    std::string line;
    std::size_t cases = 0;
    while (std::getline(in, line)) {
        if (line.empty() || line[0] == '#') {
            continue;
        }
        ++cases;
        const auto field = columns(line);
        ASSERT_EQ(field.size(), 6U) << line;
        const auto zone = expr::is_utc(field[0]) ? nullptr : zones->find(field[0]);
        ASSERT_TRUE(expr::is_utc(field[0]) || zone != nullptr) << field[0];
        const auto cron = expr::Cron::parse(field[1]);
        ASSERT_TRUE(cron.has_value()) << line;
        std::string got;
        for (WallTime at = minute(field[2]);;) {
            const auto next = cron->next(at, zone.get());
            ASSERT_TRUE(next.has_value()) << line;
            if (*next >= minute(field[3])) {
                break;
            }
            at = *next;
            got += (got.empty() ? "" : " ") + to_rfc3339(at).substr(0, 16) + "Z";
        }
        EXPECT_EQ(got, field[4]) << field[0] << ' ' << field[1] << ": " << field[5];
    }
    EXPECT_GE(cases, 40U);
}

TEST(TimeZones, ChangeWhenTheCLibrarySaysSo) {
    const auto offset_at = [](std::time_t at) {
        std::tm local{};
        return ::localtime_r(&at, &local)->tm_gmtoff;
    };
    // Summer time of half an hour, in winter and by the moon; a day left out; none at all.
    for (const char* name :
         {"Europe/Berlin",
          "Europe/Dublin",
          "Australia/Lord_Howe",
          "Africa/Casablanca",
          "Pacific/Apia",
          "America/Nuuk",
          "US/Eastern",
          "Asia/Tokyo"}) {
        const auto zone = system_time_zones()->find(name);
        ASSERT_NE(zone, nullptr) << name;
        EXPECT_TRUE(carried_zone(name).starts_with("TZif")) << name;
        ::setenv("TZ", name, 1);
        ::tzset();
        for (const expr::ZoneChange& change : zone->changes | std::views::drop(1)) {
            EXPECT_EQ(change.offset, offset_at(change.at)) << name << ' ' << change.at;
            EXPECT_EQ(zone->offset_at(change.at - 1), offset_at(change.at - 1)) << name;
        }
        constexpr std::time_t kYear2099 = 4'070'908'800;
        constexpr std::time_t kTwentyDays = 1'728'000;
        for (std::time_t at = 0; at < kYear2099; at += kTwentyDays) {
            ASSERT_EQ(zone->offset_at(at), offset_at(at)) << name << ' ' << at;
        }
    }
    ::unsetenv("TZ");
    ::tzset();
}

TEST(TimeZones, UnknownNamesAreUnknown) {
    const auto zones = system_time_zones();
    for (const char* name :
         {"", "Mars/Olympus", "../../etc/passwd", "/etc/passwd", "Europe", "a b"}) {
        EXPECT_EQ(zones->find(name), nullptr) << name;
    }
}

TEST(TimeZones, OneZoneIsOneObject) {
    const auto zones = system_time_zones();
    EXPECT_EQ(zones->find("Europe/Berlin"), zones->find("Europe/Berlin"));
}

}  // namespace
}  // namespace nl::io
