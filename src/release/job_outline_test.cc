#include "release/job_outline.h"

#include <gtest/gtest.h>

namespace nl::release {
namespace {

using Names = std::set<std::string>;

TEST(JobOutline, CommentsAndTextsDeclareNothing) {
    const JobFileOutline outline = outline_job_file(R"hcl(
variable image {}
/*
variable "image_old" {}
*/
job "shop" {
  # database_of = "x", file("gone.conf")
  meta { owner = "database_of" }
  task "web" {
    template { data = trimspace(file( "nginx.conf" )) }
    dynamic "template" {
      for_each = fileset("conf \"d\"", "**")
      content { data = file("conf/${template.value}") }
    }
  }
})hcl");
    EXPECT_EQ(outline.variables, Names{"image"});
    EXPECT_EQ(outline.meta_keys, Names{"owner"});
    EXPECT_EQ(outline.embedded_paths, (Names{"nginx.conf", "conf \"d\""}));
}

TEST(JobOutline, MetaMayBeAnObject) {
    const char* text = "job \"db\" {\r\n meta = { database_of = \"shop\", \"a.b\" = 1 }\r\n}\r\n";
    EXPECT_EQ(outline_job_file(text).meta_keys, (Names{"database_of", "a.b"}));
}

// Otherwise a typo in a database's file would make it count as a second application.
TEST(JobOutline, AMistakeDoesNotHideWhatComesBeforeIt) {
    const std::string head = "job \"db\" {\n  meta {\n    database_of = \"shop\"\n  }\n";
    for (const char* rest :
         {"", "group \"db\" {\n}\n", "group \"db {\n}\n}\n", "count = = 1\n}\n", "}\n}\n"}) {
        EXPECT_EQ(outline_job_file(head + rest).meta_keys, Names{"database_of"}) << rest;
    }
}

VariableUse use_of(const char* text, const char* left = "", const char* right = "") {
    const Value file = Value::Map{
        {"EmbeddedTmpl", text}, {"LeftDelim", left}, {"RightDelim", right}, {"Envvars", true}
    };
    return variable_use_of_task(Value::Map{{"Templates", Value::List(1, file)}});
}

TEST(JobOutline, ItemsAreReadOnlyInActions) {
    const VariableUse use = use_of(
        ".TEXT.Value {{/* .COMMENT */}}{{.A}}{{- with .B }}{{ .C.Value | toJSON }}{{ end }}"
        "{{ .Node.Name }}{{ $x.D }}{{ (f).E }}{{ print \".F\" }}"
    );
    EXPECT_EQ(use.items, (Names{"A", "B", "C"}));
    EXPECT_TRUE(use.quotes_values);
    EXPECT_FALSE(use.reads_optional_variable);
    EXPECT_EQ(use_of("{{ .A }} [[ .B ]]", "[[", "]]").items, Names{"B"});
    EXPECT_EQ(use_of("{{ .A ").items, Names{});
}

TEST(JobOutline, AnApplicationsTemplateIsNotOneOfAComposeProject) {
    const VariableUse use = use_of(
        "{{ if nomadVarExists $own }}{{ range $k, $v := nomadVar $own }}{{ $v | toJSON }}{{ end }}"
    );
    EXPECT_FALSE(use.quotes_values);
    EXPECT_TRUE(use.reads_optional_variable);
}

}  // namespace
}  // namespace nl::release
