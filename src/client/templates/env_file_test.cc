#include "client/templates/env_file.h"

#include "base/testing/source_dir.h"
#include "expr/template/template_functions.h"

#include <gtest/gtest.h>

#include <fstream>

namespace nl::client {
namespace {

/// Each line: a file, and what hashicorp/go-envparse 0.1 reads from it; null for an error.
TEST(EnvFile, IsReadAsGoEnvparseReadsIt) {
    std::ifstream lines(source_dir() + "/src/client/testdata/env_files.jsonl");
    int seen = 0;
    for (std::string line; std::getline(lines, line); ++seen) {
        const auto both = expr::parse_json(line);
        ASSERT_TRUE(both && both->as_list() != nullptr) << line;
        const auto read = parse_env_file(*both->as_list()->at(0).as_string());
        const expr::Dyn& wanted = both->as_list()->at(1);
        ASSERT_EQ(read.has_value(), !wanted.is_nil()) << line;
        if (read) {
            expr::Dyn got = expr::make_map({read->begin(), read->end()});
            EXPECT_EQ(expr::to_json(got, false, false), expr::to_json(wanted, false, false))
                << line;
        }
    }
    EXPECT_GT(seen, 30);
}

TEST(EnvFile, SaysWhichLineIsWrong) {
    EXPECT_EQ(parse_env_file("A=1\n\nB").error().message, "error on line 3: missing =");
}

}  // namespace
}  // namespace nl::client
