#pragma once
// Runs the text scenarios in testdata. Each has lines of facts, and then the whole result:
//
//   case NAME
//   KEYWORD [NAME] WORD...       facts; a word is a flag or KEY=VALUE
//   => RESULT
//   says TEXT                    a part of the notes or of the refusal

#include "base/strings.h"
#include "base/testing/source_dir.h"
#include "base/value.h"

#include <gtest/gtest.h>

#include <fstream>
#include <string>
#include <vector>

namespace nl::release {

struct ScenarioLine {
    std::string keyword{};
    std::string name{};
    StringMap words{};

    explicit ScenarioLine(const std::string& text) {
        const auto parts = strings::split(text, " ");
        keyword = parts.at(0);
        name = parts.size() > 1 ? parts[1] : "";
        for (const std::string_view word : parts) {
            words[std::string(word.substr(0, word.find('=')))] = word.substr(word.find('=') + 1);
        }
    }
    bool has(const char* key) const { return words.contains(key); }
    std::string text(const char* key) const { return has(key) ? words.at(key) : ""; }
    /// Splits the value at its commas.
    std::vector<std::string> list(const char* key) const {
        std::vector<std::string> out;
        if (has(key)) {
            for (const std::string_view part : strings::split(words.at(key), ",")) {
                out.emplace_back(part);
            }
        }
        return out;
    }
};

/// `Scenario` has add(ScenarioLine), run(), which returns the result, and the text `said`.
template <class Scenario>
void run_scenarios(const std::string& file_name, const std::string& module = "release") {
    std::ifstream file(source_dir() + "/src/" + module + "/testdata/" + file_name);
    ASSERT_TRUE(file.is_open());
    Scenario scenario;
    std::string name;
    for (std::string line; std::getline(file, line);) {
        const std::string rest = line.substr(line.find(' ') + 1);
        if (line.starts_with("case ")) {
            scenario = Scenario();
            name = rest;
        } else if (line.starts_with("=> ")) {
            EXPECT_EQ(scenario.run(), rest) << name;
        } else if (line.starts_with("says ")) {
            EXPECT_TRUE(scenario.said.contains(rest)) << name << ": " << scenario.said;
        } else if (!line.empty()) {
            scenario.add(ScenarioLine(line));
        }
    }
}

}  // namespace nl::release
