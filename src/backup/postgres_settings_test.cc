#include "backup/postgres_settings.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

TEST(PostgresSettings, ACopyGetsTheArgumentsThatKeepItConfined) {
    const auto arguments = parse_start_file(
        R"(/bin/postgres "-h" "" "-N" "7" "--Wal-Level=logical" "-cjit=off" "-c" "archive_command=cp a b" "-c" "hot_standby=on" "-c")"
    );
    const StringMap expected{{"max_connections", "7"}, {"wal_level", "logical"}, {"jit", "off"}};
    EXPECT_EQ(settings_for_copy(arguments), expected);
    EXPECT_EQ(settings_for_copy({"-c", "jit=off", "-c", "a.b=${SECRET}"}).size(), 1U);
    EXPECT_TRUE(settings_for_copy({"sh", "-c", "A=b postgres"}).empty());
    EXPECT_TRUE(settings_for_copy(parse_start_file("")).empty());
}

TEST(PostgresSettings, OnlyTheUsersChangesAreNamed) {
    EXPECT_EQ(
        changed_settings(
            "# a = b\nsame = '1'\nadded = '1'\nchanged = '1'\nmax_slot_wal_keep_size = '64'\n",
            "same = '1'\nchanged = '2'\nreset = '1'\nhot_standby = 'off' # nomad-lite recovery\n"
        ),
        (std::vector<std::string>{"added", "changed", "reset"})
    );
}

}  // namespace
}  // namespace nl::backup
