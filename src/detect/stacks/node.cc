// Node servers, and front ends that a script of package.json builds into a static site.

#include "base/format.h"
#include "base/strings.h"
#include "compose/value_parsers.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <algorithm>

namespace nl::detect {
namespace {

/// Matches a `start` script that only previews a front end.
constexpr const char* kDevelopmentServers =
    R"((^|[ &])(vite|parcel|ng serve|(react-scripts|craco|react-app-rewired|docusaurus) start)"
    R"(|vue-cli-service serve|webpack serve|webpack-dev-server|(astro|next|nux[ti]|vitepress) (dev|preview))"
    R"(|gatsby (develop|serve)|\S*eleventy|ember serve|hugo|npm run dev)( |$))";

struct NodePackage {
    Value json;

    std::string script(std::string_view name) const { return text_at(json, {"scripts", name}); }
    bool uses(std::string_view name) const {
        return !value_or_null_at(json, {"dependencies", name}).is_null() ||
               !value_or_null_at(json, {"devDependencies", name}).is_null();
    }
};

struct NodePackageManager {
    std::string program;
    std::string install;
    /// The Dockerfile step that installs the package manager itself.
    std::string setup{};
    /// Appended to `install`, so that downloaded packages do not stay in the image.
    std::string cleanup{};
};

NodePackageManager node_package_manager(const SourceTree& tree, const NodePackage& package) {
    const std::string declared = text_at(package.json, {"packageManager"});
    const std::string version = expr::first_capture(declared, R"(@([\d.]+))");
    const auto chosen = [&](const char* name, bool has_lock) {
        return declared.empty() ? has_lock : declared.starts_with(name);
    };
    const auto setup = [](const std::string& what) {
        return "RUN npm install --global --force " + what + "\n";
    };
    if (const bool locked = tree.has("pnpm-lock.yaml"); chosen("pnpm", locked)) {
        const std::string format = tree.find("pnpm-lock.yaml", R"(^lockfileVersion: '?(\d+))");
        return {
            "pnpm",
            locked ? "pnpm install --frozen-lockfile" : "pnpm install",
            setup(
                "pnpm@" + first_nonempty(
                              {version,
                               format == "5"   ? "7"
                               : format == "6" ? "8"
                                               : "10"}
                          )
            )
        };
    }
    if (const bool locked = tree.has("yarn.lock"); chosen("yarn", locked)) {
        if (tree.has(".yarnrc.yml") || (!version.empty() && !version.starts_with("1."))) {
            return {
                "yarn", locked ? "yarn install --immutable" : "yarn install", setup("corepack")
            };
        }
        return {"yarn", "yarn install --frozen-lockfile", setup("yarn@1"), " && yarn cache clean"};
    }
    if (chosen("bun", tree.has("bun.lock") || tree.has("bun.lockb"))) {
        return {
            "bun", "bun install --frozen-lockfile", setup("bun@" + first_nonempty({version, "1"}))
        };
    }
    return {
        "npm",
        tree.has("package-lock.json") || tree.has("npm-shrinkwrap.json") ? "npm ci" : "npm install",
        "",
        " && npm cache clean --force"
    };
}

std::string node_runtime_version(
    const SourceTree& tree, const NodePackage& package, StackPlan& plan
) {
    const std::string wanted = first_nonempty(
        {tree.find(tree.first_of({".nvmrc", ".node-version"}), R"(^\s*([^#\s]+))"),
         pinned_tool_version(tree, "node|nodejs"),
         text_at(package.json, {"volta", "node"}),
         text_at(package.json, {"engines", "node"})}
    );
    // The code names of long-term releases are also image tags.
    const std::string name = expr::first_capture(wanted, "^lts/([a-z]+)$");
    if (!name.empty()) {
        return name;
    }
    // In nvm, lts/-1 is the long-term release before the newest.
    return choose_runtime_version(
        wanted.starts_with("lts/-") ? "lts" : wanted, {"22", "24", "20", "18", "16"}, plan
    );
}

std::string node_tool_config(const SourceTree& tree, const std::string& tool) {
    std::string out;
    for (const char* extension : {"js", "mjs", "cjs", "ts", "mts"}) {
        out += tree.text(tool + ".config." + extension);
    }
    return out;
}

/// Returns the value of a string option in a tool's configuration, unless it is commented out.
std::string node_tool_option(
    const SourceTree& tree, const std::string& tool, std::string_view key
) {
    return expr::first_capture(
        node_tool_config(tree, tool), fmt::format(R"(^[^/\n]*\b{}\s*:\s*["']([\w./-]+)["'])", key)
    );
}

std::string node_start_command(
    const SourceTree& tree, const NodePackage& package, const std::string& manager
) {
    if (node_tool_option(tree, "next", "output") == "export") {
        return "";
    }
    if (!package.script("start:prod").empty() && package.uses("@nestjs/core")) {
        return manager + " run start:prod";
    }
    const std::string start = package.script("start");
    // In "vite build && node server.js", the last command is the one that keeps running.
    if (!start.empty() &&
        !expr::contains_match(strings::split(start, "&&").back(), kDevelopmentServers)) {
        return manager + " start";
    }
    constexpr std::pair<const char*, const char*> kServers[] = {
        {"next", "next start"},
        {"nuxt", "node .output/server/index.mjs"},
        {"@sveltejs/adapter-node", "node build"},
        {"@astrojs/node", "node dist/server/entry.mjs"},
    };
    for (const auto& [dependency, command] : kServers) {
        if (package.uses(dependency)) {
            return command;
        }
    }
    const std::string runtime = manager == "bun" ? "bun " : "node ";
    const std::string main = text_at(package.json, {"main"});
    // An index.js next to an index.html is as likely to be a browser's script.
    for (const char* file :
         {main.c_str(),
          "server.js",
          "server.mjs",
          "app.js",
          "index.js",
          "index.mjs",
          "index.ts",
          "main.js",
          "src/server.js",
          "src/index.js"}) {
        if (expr::contains_match(tree.text(file), R"(\.listen\(|\bserve\()")) {
            return runtime + compose::shell_word(file);
        }
    }
    return tree.has("server.js") ? runtime + "server.js" : "";
}

std::string angular_output(const SourceTree& tree) {
    const Value workspace = tree.json("angular.json");
    for (const auto& [name, project] : members_at(workspace, {"projects"})) {
        if (text_at(project, {"projectType"}) != "library") {
            const Value& build = value_or_null_at(project, {"architect", "build"});
            return first_nonempty(
                       {text_at(build, {"options", "outputPath"}),
                        text_at(build, {"options", "outputPath", "base"}),
                        "dist/" + name}
                   ) +
                   (text_at(build, {"builder"}).ends_with(":application") ? "/browser" : "");
        }
    }
    return "dist";
}

void set_front_end_output(const SourceTree& tree, const NodePackage& package, StackPlan& plan) {
    struct Tool {
        const char* dependency;
        std::string output;
        bool is_single_page;
    };
    const Tool tools[] = {
        {"next", "out", false},
        {"gatsby", "public", false},
        {"@docusaurus/core", "build", false},
        {"@sveltejs/adapter-static", "build", false},
        {"@11ty/eleventy",
         first_nonempty({node_tool_option(tree, "eleventy", "output"), "_site"}),
         false},
        {"astro", first_nonempty({node_tool_option(tree, "astro", "outDir"), "dist"}), false},
        {"vitepress",
         tree.has("docs/.vitepress") ? "docs/.vitepress/dist" : ".vitepress/dist",
         false},
        {"@angular/core", angular_output(tree), true},
        {"@react-router/dev", "build/client", true},
        {"react-scripts", "build", true},
        {"@vue/cli-service", "dist", true},
        {"vite", first_nonempty({node_tool_option(tree, "vite", "outDir"), "dist"}), true},
        {"parcel", "dist", true},
        {"webpack", "dist", true},
    };
    const auto* tool =
        std::ranges::find_if(tools, [&](const Tool& one) { return package.uses(one.dependency); });
    if (tool != std::end(tools)) {
        plan.site_output = tool->output;
        plan.is_single_page = tool->is_single_page;
    } else {
        plan.site_output = tree.has("public/index.html") ? "public" : "dist";
        plan.notes.push_back(fmt::format(
            "The build script is assumed to write the site to {}. If it does not, change the last "
            "line of the Dockerfile.",
            plan.site_output
        ));
    }
}

}  // namespace

void add_node_assets(const SourceTree& tree, StackPlan& plan) {
    const NodePackage package{tree.json("package.json")};
    const std::string script = package.script("build").empty() ? "production" : "build";
    if (package.script(script).empty()) {
        return;
    }
    const NodePackageManager manager = node_package_manager(tree, package);
    plan.values["assets"] = fill_placeholders(
        template_text("assets.Dockerfile"),
        {{"version", node_runtime_version(tree, package, plan)},
         {"tools", manager.setup},
         {"install", manager.install + manager.cleanup},
         {"build", manager.program + " run " + script}}
    );
}

DetectedStack detect_node(const SourceTree& tree, const std::string& command) {
    if (!tree.has("package.json")) {
        return std::nullopt;
    }
    const std::string text = tree.text("package.json");
    auto json = wire::parse_json(text);
    if (!json) {
        return fail(
            ErrorCode::InvalidArgument, "cannot parse package.json: {}", json.error().message
        );
    }
    const NodePackage package{std::move(*json)};
    const NodePackageManager manager = node_package_manager(tree, package);
    const std::string build = !package.script("heroku-postbuild").empty() ? "heroku-postbuild"
                              : package.script("build").empty() && package.uses("vitepress")
                                  ? "docs:build"
                                  : "build";
    StackPlan plan{.base = "node", .ignored = ".next\n.nuxt\n.output\n"};
    plan.command = command.empty() ? node_start_command(tree, package, manager.program) : command;
    if (plan.command.empty()) {
        if (package.script(build).empty() && !package.script("start").empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "the start script in package.json runs a development server: add a build script, "
                "or specify a production server with -command"
            );
        }
        if (package.script(build).empty() ||
            expr::contains_match(package.script(build), R"(\b(hugo|jekyll|mkdocs)\b)")) {
            return std::nullopt;
        }
        if (package.uses("@sveltejs/kit") && !package.uses("@sveltejs/adapter-static")) {
            return fail(
                ErrorCode::InvalidArgument,
                "this SvelteKit project has no adapter for your own servers: install "
                "@sveltejs/adapter-node, and select it in svelte.config.js"
            );
        }
        set_front_end_output(tree, package, plan);
    }
    plan.values["version"] = node_runtime_version(tree, package, plan);
    plan.title = "Node " + plan.values["version"];
    plan.values["tools"] = manager.setup;
    const bool has_prisma = tree.has("prisma/schema.prisma");
    if (has_prisma) {
        plan.values["tools"] += apt_install_step("openssl");
        plan.migration = tree.has("prisma/migrations") ? "prisma migrate deploy" : "";
    }
    const bool reads_source =
        has_prisma ||
        !tree.first_of({".npmrc", ".yarnrc", ".yarnrc.yml", "pnpm-workspace.yaml", "patches"})
             .empty() ||
        expr::contains_match(
            text,
            R"re("(file|link):|"(workspaces|preinstall|install|postinstall|prepublish|prepare)"\s*:)re"
        );
    plan.values["install"] = dependency_steps(
        tree,
        {"package.json",
         "package-lock.json",
         "npm-shrinkwrap.json",
         "pnpm-lock.yaml",
         "yarn.lock",
         "bun.lock",
         "bun.lockb"},
        manager.install + manager.cleanup,
        reads_source,
        "node"
    );
    if (!package.script(build).empty()) {
        plan.values["build"] = fmt::format("RUN @secrets@{} run {}", manager.program, build);
    }
    return plan;
}

}  // namespace nl::detect
