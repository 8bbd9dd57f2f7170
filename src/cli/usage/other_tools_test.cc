#include "cli/usage/other_tools.h"

#include "base/strings.h"
#include "cli/command.h"
#include "cli/usage/usage_errors.h"

#include <gtest/gtest.h>

#include <set>

namespace nl::cli {
namespace {

/// Checks the command and the flags that follow each "nomad-lite" in the advice.
void expect_valid_commands(const Registry& registry, std::string_view advice) {
    for (const std::string_view line : strings::split(advice, "\n")) {
        const auto calls = strings::split(line, "nomad-lite ");
        for (std::size_t call = 1; call < calls.size(); ++call) {
            std::string path;
            const Command* command = nullptr;
            for (const std::string_view part : strings::split(calls[call], " ")) {
                const std::string word(strings::trim_right(part, ",."));
                const std::string longer = path.empty() ? word : path + " " + word;
                if (registry.find(longer) != nullptr || registry.is_group(longer)) {
                    path = longer;
                    command = registry.find(path);
                    continue;
                }
                if (word == "-help") {
                    return;
                }
                ASSERT_NE(command, nullptr) << line;
                const std::string flag = flag_name(word);
                const auto specs = command->flags + general_flags(command->family);
                EXPECT_TRUE(flag.empty() || find_flag(specs, flag) != nullptr) << line;
                if (word == "--" || (command->runs_a_program && word == "SERVICE")) {
                    break;
                }
            }
            EXPECT_NE(command, nullptr) << line;
        }
    }
}

TEST(OtherTools, AdviceIsShortAndNamesCommandsAndFlagsThatExist) {
    const Registry registry = make_registry();
    for (const OtherToolWord& row : other_tool_words()) {
        EXPECT_LE(strings::split(row.advice, "\n").size(), kUsageErrorLinesMax / 2) << row.words;
        expect_valid_commands(registry, row.advice);
    }
}

TEST(OtherTools, EachWordHasOneRowForACommandThatExists) {
    const Registry registry = make_registry();
    std::set<std::pair<std::string_view, std::string_view>> seen;
    for (const OtherToolWord& row : other_tool_words()) {
        for (const std::string_view command : strings::split(row.commands, "|")) {
            EXPECT_TRUE(command.empty() || command == "*" || registry.find(command) != nullptr)
                << command;
            for (const std::string_view word : strings::split(row.words, "|")) {
                EXPECT_TRUE(seen.emplace(command, word).second) << command << ": " << word;
            }
        }
    }
}

}  // namespace
}  // namespace nl::cli
