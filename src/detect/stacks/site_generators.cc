// Static site generators outside of Node: MkDocs, Hugo and Jekyll.

#include "detect/stacks/python_project.h"
#include "expr/capture_adapter.h"

namespace nl::detect {
namespace {

/// Hugo has no version file, so projects name the version in their hosting's settings.
std::string hugo_version(const SourceTree& tree) {
    const Value netlify = tree.toml("netlify.toml").value_or(Value());
    std::string named = first_nonempty(
        {pinned_tool_version(tree, {"hugo", "hugo-extended"}),
         text_at(netlify, {"context", "production", "environment", "HUGO_VERSION"}),
         text_at(netlify, {"build", "environment", "HUGO_VERSION"})}
    );
    for (const std::string& name : tree.list(".github/workflows")) {
        named = first_nonempty(
            {named,
             tree.find(
                 ".github/workflows/" + name, R"((?i)^\s*hugo[_-]version:\s*["']?v?(\d[\d.]+))"
             )}
        );
    }
    const std::vector<long> numbers = version_numbers(named);
    return numbers.size() < 2
               ? "0.162.1"
               : fmt::format(
                     "{}.{}.{}", numbers[0], numbers[1], numbers.size() > 2 ? numbers[2] : 0
                 );
}

}  // namespace

DetectedStack detect_site_generator(const SourceTree& tree, const std::string& command) {
    if (!command.empty()) {
        return std::nullopt;
    }
    if (const std::string config = tree.first_of({"mkdocs.yml", "mkdocs.yaml"}); !config.empty()) {
        NL_TRY(const PythonProject project, read_python_project(tree));
        StackPlan plan = python_environment(
            tree, project, tree.text(config).contains("material") ? "mkdocs-material" : "mkdocs"
        );
        plan.title = "MkDocs";
        plan.values["build"] =
            tree.has("docs/requirements.txt") ? "RUN pip install -r docs/requirements.txt\n" : "";
        plan.values["build"] +=
            "# The second attempt installs the plugins and extensions that the configuration "
            "names.\n"
            "RUN mkdocs build --site-dir site || (pip install $(mkdocs get-deps) && mkdocs build "
            "--site-dir site)";
        plan.site_output = "site";
        return plan;
    }
    if (!tree.first_of({"hugo.toml", "hugo.yaml", "hugo.json", "config/_default"}).empty() ||
        !tree.find(tree.first_of({"config.toml", "config.yaml"}), "(?i)^(baseURL)").empty()) {
        const std::string version = hugo_version(tree);
        const bool has_new_name = version_numbers(version) >= std::vector<long>{0, 103};
        return StackPlan{
            .title = "Hugo " + version,
            .base = "hugo",
            .values =
                {{"packages", tree.has("go.mod") ? " golang-go" : ""},
                 {"version", version},
                 {"platform", has_new_name ? "linux-$(dpkg --print-architecture)" : "Linux-64bit"}},
            .site_output = "public",
            .ignored = "public\n"
        };
    }
    if (tree.has("_config.yml") || tree.text("index.html").starts_with("---\n")) {
        // Liquid loads base64 and bigdecimal, which Ruby 3.4 provides only if a gem requires them.
        StackPlan plan = ruby_environment(tree, "3.3");
        plan.title = "Jekyll";
        if (!tree.has("Gemfile")) {
            // A site for GitHub Pages names its theme and plugins only in its configuration.
            std::string gems = "jekyll minima";
            for (const std::string& gem : expr::all_captures(
                     tree.find("_config.yml", R"(^(theme:[^#\n]*))") + "\n" +
                         tree.find("_config.yml", R"(^(?:plugins|gems):(.*(?:\n[ #-].*)*))"),
                     R"(#.*|\b(jekyll-[\w-]+|jemoji))"
                 )) {
                gems += gem.empty() ? "" : " " + gem;
            }
            plan.values["install"] = "RUN bundle init && bundle add " + gems + "\nCOPY . .";
        }
        plan.values["environment"] = "JEKYLL_ENV=production";
        plan.values["build"] =
            "RUN bundle exec jekyll build --baseurl '' --destination _site && rm -f "
            "_site/Dockerfile";
        plan.site_output = "_site";
        return plan;
    }
    return std::nullopt;
}

}  // namespace nl::detect
