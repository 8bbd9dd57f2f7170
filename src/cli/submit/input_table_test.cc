#include "cli/submit/input_table.h"

#include "model/runs/item_row.h"

#include <gtest/gtest.h>

#include <utility>

namespace nl::cli {
namespace {

/// Returns the header and the rows, each followed by "/", or the error.
std::string table_as_read(const std::string& text, const std::string& command = "{1}") {
    const Result<InputTable> table = read_input_table(text, "t.csv");
    if (!table) {
        return table.error().message;
    }
    if (const auto checked = check_column_names(*table, std::vector{command}); !checked) {
        return checked.error().message;
    }
    std::string out = model::join_row(table->header.values) + "/";
    for (const TableRow& row : table->rows) {
        out += model::join_row(row.values) + "/";
    }
    return out;
}

TEST(InputTable, ReadingStopsAtTheLimits) {
    std::string rows = "a,b\n";
    for (int row = 0; row < 1'200'000; ++row) {
        rows += "1,2\n";
    }
    EXPECT_TRUE(table_as_read(rows).contains("too large at line 1100002: a job takes 1000000 rows")
    );
    EXPECT_TRUE(
        table_as_read("a" + std::string(100'000, ',') + "b\n1\n").contains("too large at line 1:")
    );
}

TEST(InputTable, SavedFormsGiveTheSameRows) {
    for (const char* text : {
             "a,b\n007,\"1,5\"\nx y,\n",
             "\xEF\xBB\xBF"
             "a,b\r\n007,\"1,5\"\r\nx y,",
             "a,b\r007,\"1,5\"\rx y,\r",
             "a;b\n007;1,5\nx y;\n",
             "a\tb\n007\t1,5\nx y\t\n",
             "a|b\n007|1,5\nx y|\n",
             "sep=;\na;b\n007;1,5\nx y;\n",
             "\"a\";\"b\"\n\"007\";\"1,5\"\n\"x y\";\"\"\n",
             "\n;;;\n;a;b;\n;007;1,5;\n \n;x y;;\n;;;\n",
             "a ,b\n007,\"1,5\"\nx y,\n",
         }) {
        EXPECT_EQ(table_as_read(text), "a,b/007,\"1,5\"/x y,/") << text;
    }
}

TEST(InputTable, ValuesStayAsTheyAre) {
    EXPECT_EQ(
        table_as_read("a,b\n5\" disk,\"two\r\n\"\"lines\"\"\"\n"),
        "a,b/\"5\"\" disk\",\"two\n\"\"lines\"\"\"/"
    );
    EXPECT_EQ(table_as_read("name\n1e3\na;b\n\"c,d\"\n"), "name/1e3/a;b/c,d/");
    EXPECT_EQ(table_as_read(",a\n0,x\n"), ",a/0,x/");
}

TEST(InputTable, WhatCouldBeMisreadNamesItsLine) {
    const std::pair<const char*, const char*> cases[]{
        {"Results\n\na;b\n1;2\n", "line 3 has 2 values, but the header on line 1 has 1"},
        {"Results,,\na,b,c\n1,2,3\n", "line 2 has 3 values, but the header on line 1 has 1"},
        {"Results, March\na;b\n1;2\n", "line 2 has 1 value,"},
        {"a,b\n\"x\ny\",2\n1\n", "line 4 has 1 value,"},
        {"a;b\n1;2\n\"3;4\n5;6\n", "line 3 opens a quote"},
        {"a,b\n\"1\"x,2\n", "line 2 has text after a closing quote"},
        {"a;b,c\n1;2,5\n", "line 1 can be split at"},
        {"a, b\n1, 2\n", "line 1 has spaces"},
        {"a,a\n1,2\n", "line 1 has two columns named"},
        {"a,,c\n1,2,3\n", "line 1 has no name for column 2"},
        {"a,b\n1,2\na,b\n", "line 3 repeats the header"},
        {"a,b\n\xE9,2\n", "t.csv:2,1: Invalid character encoding"},
        {"a,b\n", "at least one row"},
        {"", "at least one row"},
    };
    for (const auto& [text, error] : cases) {
        EXPECT_TRUE(table_as_read(text).contains(error)) << text << table_as_read(text);
    }
}

TEST(InputTable, DoubtfulRowsRunWithAWarning) {
    for (const char* text : {"a,b\nx,1\nTotal,1\n", "a,b\nx ,1\n"}) {
        const Result<InputTable> table = read_input_table(text, "t.csv");
        ASSERT_TRUE(table.has_value()) << text;
        EXPECT_EQ(table->warnings.size(), 1U) << text;
    }
}

TEST(InputTable, AHeaderThatTheCommandDoesNotNameIsShown) {
    const Result<InputTable> table = read_input_table("\nResults\n\nname\nx\n", "t.csv");
    ASSERT_TRUE(table.has_value());
    EXPECT_EQ(
        check_column_names(*table, std::vector<std::string>{"{1}"})
            .value_or(std::vector<std::string>()),
        std::vector<std::string>{"Line 2 of t.csv is the header, so it does not run: Results"}
    );
    EXPECT_EQ(check_column_names(*table, std::vector<std::string>{"{Results}"})->size(), 0U);
}

TEST(InputTable, AnUnknownNameIsAnErrorOnlyInAPath) {
    const Result<InputTable> table = read_input_table("sample,size\nx,1\n", "t.csv");
    ASSERT_TRUE(table.has_value());
    const auto check = [&](const std::string& word) {
        return check_column_names(*table, std::vector<std::string>{"{size}", word});
    };
    for (const char* word :
         {"out/{name}", "{name}.txt", "seq 3 > {name}", "--out=a/{my name}/b", "cp {name/.} x"}) {
        EXPECT_FALSE(check(word).has_value()) << word;
    }
    for (const char* word :
         {"awk '{print}' > out/{sample}.txt",
          "awk '/x/{print $1}' a.txt",
          "sed -n '/x/{p}'",
          "${HOME}/out",
          "cp a.{txt,csv} out/",
          "ls out/{a..c}",
          "jq {name} a.json"}) {
        EXPECT_EQ(check(word), std::vector<std::string>()) << word;
    }
    EXPECT_FALSE(check_column_names(*table, {}, std::vector<std::string>{"{name}"}).has_value());
}

TEST(InputTable, ARowThatBeginsWithAHashNeedsADecision) {
    const std::string text = "#name,size\nx,1\n# y,2\n\"#z\",3\n";
    EXPECT_TRUE(table_as_read(text).contains("line 3 begins with #"));
    EXPECT_EQ(read_input_table(text, "t.csv", "run")->rows.size(), 3U);
    const Result<InputTable> skipped =
        read_input_table(text + "# a, wide, note\n", "t.csv", "skip");
    ASSERT_EQ(skipped->rows.size(), 2U);
    EXPECT_EQ(skipped->rows.back().values.front(), "#z");
}

TEST(InputTable, TheCommandRevealsATitleThatFits) {
    EXPECT_TRUE(table_as_read("Results,2026\nname,size\nx,1\n", "{name}").contains("but line 2 has")
    );
    EXPECT_TRUE(table_as_read("name size\nx 1\n", "{name}").contains("line 1 is one column"));
    EXPECT_EQ(table_as_read("name,size\nx,1\n", "{name} {x} ${size} {print}"), "name,size/x,1/");
}

}  // namespace
}  // namespace nl::cli
