// Job files that ask for unbounded time, memory or stack get an error, and large ones still parse.

#include "jobspec/jobspec.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::jobspec {
namespace {

using testing::HasSubstr;

/// Concatenates `pattern` for each i below `count`; {0} is i and {1} is i + 1.
std::string numbered(std::string_view pattern, int count) {
    std::string out;
    for (int i = 0; i < count; ++i) {
        out += fmt::format(fmt::runtime(pattern), i, i + 1);
    }
    return out;
}

/// Returns the job's `meta.a`, or the error.
std::string outcome_of_file(const std::string& source) {
    const auto parsed = parse({.source = source, .entropy = [](std::span<std::uint8_t>) {}});
    if (!parsed) {
        return parsed.error().message;
    }
    return parsed->job.meta.contains("a") ? parsed->job.meta.at("a") : "no meta";
}

std::string outcome(const std::string& locals, const std::string& expression) {
    return outcome_of_file(
        "locals {\n" + locals + "\n}\njob \"j\" {\nmeta {\na = " + expression + "\n}\n}\n"
    );
}

/// Defines `local.s`, which is 2^`doublings` times `text`.
std::string long_text(const std::string& text, int doublings) {
    return "s0 = \"" + text + "\"\n" +
           numbered("s{1} = \"${{local.s{0}}}${{local.s{0}}}\"\n", doublings) +
           fmt::format("s = local.s{}\n", doublings);
}

std::string in_config(const std::string& text) {
    return "job \"j\" {\ntask \"t\" {\ndriver = \"d\"\nconfig {\n" + text + "\n}\n}\n}\n";
}

TEST(JobLimits, ValuesThatDouble) {
    for (const char* step :
         {"l{1} = [local.l{0}, local.l{0}]\n",
          "l{1} = {{a = local.l{0}, b = local.l{0}}}\n",
          "l{1} = concat(local.l{0}, local.l{0})\n",
          "l{1} = true ? null : [local.l{0}, local.l{0}]\n",
          "l{1} = jsonencode([local.l{0}, local.l{0}])\n"}) {
        EXPECT_THAT(outcome("l0 = [1]\n" + numbered(step, 60), "1"), HasSubstr("too large"))
            << step;
    }
    EXPECT_THAT(outcome(long_text("x", 60), "1"), HasSubstr("too large"));
    EXPECT_THAT(
        outcome("l0 = 1e100\n" + numbered("l{1} = local.l{0} * local.l{0}\n", 40), "local.l40"),
        HasSubstr("out of range")
    );
    const std::string aliases = "a0: &a0 [1]\\n" + numbered("a{1}: &a{1} [*a{0}, *a{0}]\\n", 60);
    EXPECT_THAT(outcome("", "yamldecode(\"" + aliases + "\")"), HasSubstr("expands to more"));
}

TEST(JobLimits, FunctionsThatMultiplyTheirArguments) {
    const std::string lines = long_text("x\\n", 17);
    for (const char* call :
         {"join(local.s, split(\"\", local.s))",
          "indent(10000, local.s)",
          "replace(local.s, \"x\", local.s)",
          "regex_replace(local.s, \"x\", local.s)",
          "format(replace(local.s, \"x\", \"%[1]s\"), local.s)",
          "formatlist(\"%s%s\", split(\"\", local.s), local.s)",
          "csvdecode(\"${replace(local.s, \"\\n\", \"\")}\\n${local.s}\")",
          "setproduct([for i in split(\"x\", local.s) : [1]]...)"}) {
        EXPECT_THAT(
            outcome(lines, fmt::format("length([{}])", call)),
            testing::AnyOf(HasSubstr("too large"), HasSubstr("would have more than"))
        ) << call;
    }
}

TEST(JobLimits, AnExhaustedBudgetIsNeverSwallowed) {
    const std::string text = long_text("x", 23);
    const std::string loop = "[for i in range(1000) : \"${local.s}${i}\" == \"\"]";
    for (const std::string& expression :
         {"can(" + loop + ")", "try(" + loop + ", 1)", "true ? 1 : length(" + loop + ")"}) {
        EXPECT_THAT(outcome(text, expression), HasSubstr("more than 5000000 steps")) << expression;
    }
}

TEST(JobLimits, BlocksThatTasksInheritAreCharged) {
    const std::string text = "locals {\n" + long_text("x", 22) + "}\n";
    const std::string tasks = numbered("task \"t{0}\" {{\nimage = \"i\"\n}}\n", 1000);
    const auto job = [&](const std::string& in_job, const std::string& in_group) {
        return text + "job \"j\" {\n" + in_job + "group \"g\" {\n" + in_group + tasks + "}\n}\n";
    };
    const std::string vault = "vault {\nrole = local.s\n}\n";
    const std::string secret = "secret \"s\" {\nprovider = \"nomad\"\npath = local.s\n}\n";
    const std::string ports = "network {\n" + numbered("port \"p{0}\" {{}}\n", 6000) + "}\n";
    for (const std::string& source :
         {job(vault, ""), job("", vault), job(secret, ""), job("", ports)}) {
        EXPECT_THAT(outcome_of_file(source), HasSubstr("more than 5000000 steps"));
    }
    EXPECT_EQ(outcome_of_file(job("vault {\nrole = \"r\"\n}\n", "")), "no meta");
}

TEST(JobLimits, DynamicBlocksAndMatricesAreCharged) {
    const std::string text = "locals {\n" + long_text("x", 23) + "}\n";
    EXPECT_THAT(
        outcome_of_file(
            text +
            in_config("dynamic \"a\" {\nfor_each = range(1000)\ncontent {\nb = local.s\n}\n}")
        ),
        HasSubstr("more than 5000000 steps")
    );
    EXPECT_THAT(
        outcome_of_file(
            text + "job \"j\" {\ngroup \"g\" {\neach = {a = [local.s], b = range(1000)}\n}\n}\n"
        ),
        HasSubstr("more than 5000000 steps")
    );
}

TEST(JobLimits, LongChainsNeedNoStack) {
    EXPECT_EQ(outcome(numbered("l{0} = local.l{1}\n", 40'000) + "l40000 = 7", "local.l0"), "7");
    EXPECT_THAT(
        outcome(numbered("l{0} = [local.l{1}]\n", 5000) + "l5000 = 7", "1"),
        HasSubstr("nested at most 512")
    );
    const std::string sums = numbered("(", 50) + "0" + numbered(numbered("+1", 4000) + ")", 50);
    EXPECT_EQ(outcome("l = " + sums, "local.l"), "200000");
    const std::string indexes =
        numbered("(", 200) + "x" + numbered(numbered("[x]", 200) + ")", 200);
    EXPECT_THAT(outcome("", indexes), HasSubstr("Nesting too deep"));
    EXPECT_THAT(outcome("a = local.b\nb = local[\"a\"]", "1"), HasSubstr("Circular reference"));
}

TEST(JobLimits, FreeFormValuesFitIntoJson) {
    const auto blocks = [](int n) {
        return in_config(numbered("a {{\n", n) + numbered("}}\n", n));
    };
    const auto lists = [](int n) {
        return in_config("a = " + numbered("[", n) + numbered("]", n));
    };
    EXPECT_EQ(outcome_of_file(blocks(99)), "no meta");
    EXPECT_EQ(outcome_of_file(lists(199)), "no meta");
    for (const std::string& file :
         {blocks(100), blocks(400), lists(200), in_config("a" + numbered(" l", 100'000) + " {}")}) {
        EXPECT_THAT(outcome_of_file(file), HasSubstr("\"a\" is nested more than 48 levels"));
    }
}

TEST(JobLimits, LargeFilesParse) {
    const std::string names =
        "n = flatten([for a in range(60) : [for b in range(1000) : \"${a}-${b}\"]])\n"
        "m = {for n in local.n : n => 1}";
    EXPECT_EQ(outcome(names, "length(distinct(local.n))"), "60000");
    EXPECT_EQ(outcome(names, "length(setintersection(local.n, local.n))"), "60000");
    EXPECT_EQ(outcome(names, "length([for n in local.n : lookup(local.m, n, 0)])"), "60000");
    EXPECT_EQ(outcome(names, "length(distinct([for n in local.n : {(n) = 1}]))"), "60000");
    EXPECT_EQ(
        outcome_of_file(
            numbered("variable \"v{0}\" {{\ndefault = {0}\n}}\n", 40'000) +
            "job \"j\" {\nmeta {\na = var.v39999\n}\n}\n"
        ),
        "39999"
    );
    // Combining marks in the wrong order.
    EXPECT_EQ(outcome(long_text("\\u0301\\u0316", 16), "strlen(local.s)"), "1");
}

}  // namespace
}  // namespace nl::jobspec
