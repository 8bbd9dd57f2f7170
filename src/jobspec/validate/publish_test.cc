// Tests the validation of `publish` blocks, and the defaults that they imply.

#include "jobspec/canonicalize.h"
#include "jobspec/jobspec.h"
#include "jobspec/validate/validate.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace nl::jobspec {
namespace {

using testing::HasSubstr;

/// A job whose one service has these lines in it.
model::Job with(const std::string& lines) {
    const std::string source = fmt::format(
        R"(
        job "j" {{
          group "g" {{
            network {{
              port "http" {{}}
            }}
            service {{
              name     = "web"
              port     = "http"
              provider = "nomad"
              {}
            }}
            task "t" {{
              driver = "raw_exec"
              config {{
                command = "true"
              }}
            }}
          }}
        }})",
        lines
    );
    const auto parsed = parse({.source = source});
    EXPECT_TRUE(parsed) << parsed.error().message;
    return parsed ? to_job(parsed->job) : model::Job{};
}

std::string refusal(const std::string& lines) {
    return errors_text(validate(with(lines)).errors);
}

TEST(Publish, BlocksAreRead) {
    const model::Job job = with(R"(
        publish {
          hosts      = ["www.example.org", "${meta.site}.example.org"]
          path       = "/shop"
          strip_path = true
        }
        publish {
          port = 5432
        })");
    const model::TaskGroup& group = job.task_groups[0];
    const auto& publish = group.services[0].publish;
    ASSERT_EQ(publish.size(), 2U);
    EXPECT_EQ(publish[0].hosts.size(), 2U);
    EXPECT_EQ(publish[0].path, "/shop");
    EXPECT_TRUE(publish[0].strip_path);
    EXPECT_EQ(publish[1].port, 5432);
    // The delay lets requests finish before the instance stops.
    EXPECT_EQ(group.shutdown_delay, seconds(2));
    EXPECT_FALSE(with("").task_groups[0].shutdown_delay);
}

TEST(Publish, MistakesAreNamed) {
    EXPECT_EQ(refusal("publish {}"), "");
    EXPECT_THAT(refusal("publish { hosts = [\"a b\"] }"), HasSubstr("invalid host \"a b\""));
    EXPECT_THAT(refusal("publish { hosts = [\"\"] }"), HasSubstr("omit hosts"));
    EXPECT_THAT(refusal("publish { path = \"shop\" }"), HasSubstr("path \"shop\" must begin"));
    EXPECT_THAT(refusal("publish { allow_preflight = true }"), HasSubstr("requires basic_auth"));
    EXPECT_THAT(refusal("publish { rewrite_redirects = true }"), HasSubstr("requires strip_path"));
    EXPECT_THAT(refusal("publish { port = 70000 }"), HasSubstr("port 70000 must be from 1 to"));
    EXPECT_THAT(
        refusal("publish {\n port = 5432\n path = \"/\"\n }"),
        HasSubstr("cannot be combined with hosts, path")
    );
}

}  // namespace
}  // namespace nl::jobspec
