// Templates that ask for unbounded time, memory or stack fail, and large ones still render.

#include "expr/template/template_functions.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::expr {
namespace {

using testing::HasSubstr;

/// Returns the output or the error.
std::string rendered(const std::string& text) {
    const TemplateFunctions functions = pure_template_functions();
    const auto parsed = Template::parse(text, functions);
    const auto out = parsed ? parsed->execute({}, functions) : std::unexpected(parsed.error());
    return out ? *out : out.error().message;
}

TEST(TemplateLimits, DeepValues) {
    EXPECT_THAT(
        rendered("{{$x := 1}}{{range loop 500000}}{{$x = sprig_list $x}}{{end}}ok"),
        HasSubstr("nested more than 100 levels")
    );
    // A chain that is never walked is harmless, and is freed without recursion.
    const std::string chain =
        "{{$root := sprig_dict}}{{$at := $root}}{{range 200000}}{{$next := sprig_dict}}"
        "{{$_ := sprig_set $at `n` (sprig_list $next)}}{{$at = $next}}{{end}}";
    EXPECT_EQ(rendered(chain + "ok"), "ok");
    EXPECT_THAT(rendered(chain + "{{$root}}"), HasSubstr("nested more than 100 levels"));
    EXPECT_THAT(
        rendered("{{sprig_dict (sprig_repeat 100000 `a/`) 1 | explodeMap}}"),
        HasSubstr("nested more than 100 levels")
    );
}

TEST(TemplateLimits, Cycles) {
    for (const char* text :
         {"{{$d := sprig_dict}}{{sprig_set $d `a` (sprig_list $d)}}",
          "{{$d := sprig_dict}}{{sprig_merge $d (sprig_dict `a` $d)}}",
          "{{scratch.Set `a` scratch}}"}) {
        EXPECT_THAT(rendered(text), HasSubstr("cannot contain itself")) << text;
    }
}

TEST(TemplateLimits, LargeValues) {
    for (const char* text :
         {"{{$x := `a`}}{{range 40}}{{$x = print $x $x}}{{end}}",
          "{{$x := 1}}{{range 60}}{{$x = sprig_dict `a` $x `b` $x}}{{end}}{{toJSON $x}}",
          "{{$x := sprig_list 1}}{{range 60}}{{$x = sprig_concat $x $x}}{{end}}",
          "{{join $s (split `a` $s)}}",
          "{{replaceAll `` $s $s}}",
          "{{sprig_replace `a` $s $s}}",
          "{{regexReplaceAll `a` $s $s}}",
          "{{sprig_wrapWith 1 $s (sprig_replace `a` `b ` $s)}}",
          "{{sprig_indent 1000 $s}}",
          "{{printf (sprig_replace `a` `%[1]s` $s) $s}}"}) {
        EXPECT_THAT(
            rendered(std::string("{{$s := sprig_repeat 100000 \"a\\n\"}}") + text),
            HasSubstr("larger than 64 MiB")
        ) << text;
    }
    EXPECT_THAT(rendered("{{sprig_repeat 4611686018427387904 `abc`}}"), HasSubstr("too long"));
    EXPECT_THAT(
        rendered("{{loop -9000000000000000000 9000000000000000000}}"), HasSubstr("more than")
    );
    EXPECT_THAT(
        rendered("{{sprig_untilStep -9223372036854775807 9223372036854775807 1}}"),
        HasSubstr("more than")
    );
}

TEST(TemplateLimits, MemoryCountsWhileItIsAlive) {
    const std::string text = "{{$s := sprig_repeat 4000 (sprig_repeat 1000 `a`)}}";
    EXPECT_EQ(rendered(text + "{{range 100}}{{$t := print $s .}}{{end}}ok"), "ok");
    EXPECT_THAT(
        rendered(text + "{{range 100}}{{scratch.Set (print .) (print $s .)}}{{end}}"),
        HasSubstr("more than 256 MiB of memory")
    );
}

TEST(TemplateLimits, WorkInFunctionsCounts) {
    EXPECT_THAT(
        rendered("{{$l := loop 1000000}}{{range 1000000}}{{$_ := sprig_list $l}}{{end}}"),
        HasSubstr("more than 20000000 steps")
    );
}

std::size_t steps_of(const std::string& call) {
    const TemplateFunctions functions = pure_template_functions();
    const auto parsed =
        Template::parse("{{$s := sprig_repeat 64000 `a`}}{{$_ := " + call + "}}", functions);
    std::size_t steps = 0;
    EXPECT_TRUE(parsed.value().execute({}, functions, &steps)) << call;
    return steps;
}

TEST(TemplateLimits, ProcessingTextCostsMoreThanCopyingIt) {
    constexpr std::size_t kCopy = 64'000 / kTemplateBytesPerStep;
    const std::size_t setup = steps_of("1");
    for (const char* call : {"print $s", "printf `%s-%v` $s 1", "eq $s `b`"}) {
        EXPECT_LT(steps_of(call) - setup, 2 * kCopy) << call;
    }
    for (const char* call :
         {"urlquery $s", "toJSON (sprig_list $s)", "printf `%q` $s", "contains `b` $s"}) {
        EXPECT_GE(steps_of(call) - setup, kTextProcessingFactor * kCopy) << call;
    }
}

TEST(TemplateLimits, LargeTemplatesRender) {
    std::string variables;
    for (int i = 0; i < 50'000; ++i) {
        variables += fmt::format("{{{{$v{} := $}}}}", i);
    }
    EXPECT_EQ(rendered(variables + "ok"), "ok");
    EXPECT_EQ(rendered("{{loop 100000 | sprig_uniq | len}}"), "100000");
    EXPECT_EQ(
        rendered("{{$d := sprig_dict}}{{range 100000}}{{$_ := sprig_set $d (print .) .}}"
                 "{{$_ = index $d `0`}}{{end}}{{len $d}}"),
        "100000"
    );
    EXPECT_EQ(
        rendered("{{$l := sprig_list}}{{range 5000}}{{$l = sprig_append $l .}}{{end}}{{len $l}}"),
        "5000"
    );
    EXPECT_EQ(
        rendered("{{$s := ``}}{{range 5000}}{{$s = printf `%s%50d` $s .}}{{end}}{{len $s}}"),
        "250000"
    );
}

TEST(TemplateData, ExplodeLosesNoKey) {
    EXPECT_THAT(
        rendered("{{sprig_dict `app/db` `main` `app/db/port` 5432 | explodeMap}}"),
        HasSubstr("key \"app/db\" has a value and also keys below it")
    );
    EXPECT_EQ(
        rendered("{{sprig_dict `db/` `` `db/port` 1 `empty/` `` | explodeMap | toJSON}}"),
        R"({"db":{"port":1},"empty":{}})"
    );
}

TEST(TemplateData, JsonAcceptsWhatGoAccepts) {
    EXPECT_EQ(rendered("{{parseJSON `1000000000000000000000000`}}"), "1e+24");
    EXPECT_EQ(rendered(R"({{parseJSON `["\\ud83d\"1",1e2,true]`}})"), R"([\ud83d"1 100 true])");
}

TEST(TemplateData, UnpairedSurrogatesAreReplaced) {
    EXPECT_EQ(rendered(R"({{parseJSON `"\ud83d\ude00"`}})"), "\xF0\x9F\x98\x80");
    EXPECT_EQ(rendered(R"({{parseJSON `"\ud83d\u0078"`}})"), "\xEF\xBF\xBDx");
    EXPECT_EQ(rendered(R"({{parseJSON `"\ude00"`}})"), "\xEF\xBF\xBD");
}

}  // namespace
}  // namespace nl::expr
