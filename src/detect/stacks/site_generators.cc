// Static site generators outside of Node: MkDocs, Hugo and Jekyll.

#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

namespace nl::detect {

DetectedStack detect_site_generator(const SourceTree& tree, const std::string& command) {
    if (!command.empty()) {
        return std::nullopt;
    }
    if (const std::string config = tree.first_of({"mkdocs.yml", "mkdocs.yaml"}); !config.empty()) {
        StackPlan plan = python_environment(
            tree, tree.text(config).contains("material") ? "mkdocs-material" : "mkdocs"
        );
        plan.title = "MkDocs";
        plan.values["build"] =
            tree.has("docs/requirements.txt") ? "RUN pip install -r docs/requirements.txt\n" : "";
        plan.values["build"] += "RUN mkdocs build --site-dir site";
        plan.site_output = "site";
        return plan;
    }
    if (!tree.first_of({"hugo.toml", "hugo.yaml", "hugo.json", "config/_default"}).empty() ||
        !tree.find(tree.first_of({"config.toml", "config.yaml"}), "(?i)^(baseURL)").empty()) {
        return StackPlan{
            .title = "Hugo",
            .base = "hugo",
            .values = {{"packages", tree.has("go.mod") ? " golang-go" : ""}},
            .site_output = "public",
            .ignored = "public\n"
        };
    }
    if (tree.has("_config.yml") || tree.text("index.html").starts_with("---\n")) {
        StackPlan plan = ruby_environment(tree);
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
            plan.values["install"] =
                "RUN bundle init && bundle add " + gems + "\nCOPY --chown=app . .";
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
