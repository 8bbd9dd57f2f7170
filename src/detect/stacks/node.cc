// Node servers, and front ends that a script of package.json builds into a static site.

#include "base/format.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"
#include "wire/value_json.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::detect {
namespace {

/// Matches a `start` script that only previews a front end.
constexpr const char* kDevelopmentServers =
    R"((^|[ &])(vite|parcel|ng serve|(react-scripts|craco|react-app-rewired|docusaurus) start)"
    R"(|vue-cli-service serve|webpack serve|webpack-dev-server|(astro|next|nux[ti]|vitepress) (dev|preview))"
    R"(|gatsby (develop|serve)|\S*eleventy|ember serve|svelte-kit (dev|preview)|hugo|npm run dev)( |$))";

constexpr const char* kHostedSvelteAdapters = "auto|vercel|netlify|cloudflare";
constexpr const char* kServerLibraries[] = {"express", "fastify", "koa", "hono", "@hapi/hapi"};

struct NodePackage {
    Value json;
    /// The text of the lock files.
    std::string locks{};

    std::string script(std::string_view name) const { return text_at(json, {"scripts", name}); }
    bool uses(std::string_view name) const {
        return !value_or_null_at(json, {"dependencies", name}).is_null() ||
               !value_or_null_at(json, {"devDependencies", name}).is_null();
    }
    /// Returns the locked version of a dependency, or else its range; empty for other packages.
    std::string version(std::string_view name) const {
        const std::string range =
            text_at(json, {"dependencies", name}) + text_at(json, {"devDependencies", name});
        // The formats are those of npm, Yarn and pnpm.
        const std::string pattern = fmt::format(
            R"re((?:^[ \t]+"(?:node_modules/)?{0}": \{{\s*"version": "|^"?{0}@.*:\n  version:? "?|^  ['/]*{0}[@/])(\d[\w.-]*))re",
            name
        );
        // Several versions may be locked, in which case the range tells more.
        const auto locked = expr::all_captures(range.empty() ? "" : locks, pattern);
        const bool is_unique =
            !locked.empty() && std::ranges::count(locked, locked.front()) == std::ssize(locked);
        return is_unique ? locked.front() : range;
    }
    /// Returns true if the package is a dependency with a major version below `major`.
    bool uses_before(std::string_view name, long major) const {
        const std::string found = version(name);
        const std::vector<long> numbers = version_numbers(found);
        return !numbers.empty() && numbers.front() < major && !found.starts_with('>');
    }
    /// No adapter that can be installed today fits these versions of SvelteKit.
    bool uses_svelte_prerelease() const { return version("@sveltejs/kit").contains("1.0.0-next"); }
};

NodePackage read_node_package(const SourceTree& tree, Value json) {
    return {
        std::move(json),
        tree.text(tree.first_of({"pnpm-lock.yaml", "yarn.lock", "package-lock.json"}))
    };
}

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
    // engines.pnpm is a range, of which only a single major version is followed.
    const std::string pnpm_major =
        expr::first_capture(text_at(package.json, {"engines", "pnpm"}), R"(\A[~^]?(\d+)[\d.x]*\z)");
    const auto chosen = [&](const char* name, bool has_lock) {
        return declared.empty() ? has_lock : declared.starts_with(name);
    };
    const auto setup = [](const std::string& what) {
        return "RUN npm install --global --force " + what + " && npm cache clean --force\n";
    };
    if (const bool locked = tree.has("pnpm-lock.yaml"); chosen("pnpm", locked)) {
        const std::string format = tree.find("pnpm-lock.yaml", R"(^lockfileVersion: '?(\d+))");
        return {
            "pnpm",
            locked ? "(pnpm install --frozen-lockfile || pnpm install --no-frozen-lockfile)"
                   : "pnpm install",
            setup(
                "pnpm@" + first_nonempty(
                              {version,
                               pnpm_major,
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
                "yarn",
                locked ? "yarn install --immutable" : "yarn install",
                // The packages must be in the project, because only that is copied to the last
                // stage.
                setup("corepack") + "ENV YARN_ENABLE_GLOBAL_CACHE=false\n"
            };
        }
        return {
            "yarn",
            "(yarn install --frozen-lockfile || yarn install --ignore-engines)",
            setup("yarn@1"),
            " && yarn cache clean"
        };
    }
    if (chosen("bun", tree.has("bun.lock") || tree.has("bun.lockb"))) {
        return {
            "bun", "bun install --frozen-lockfile", setup("bun@" + first_nonempty({version, "1"}))
        };
    }
    const std::string lock = tree.first_of({"package-lock.json", "npm-shrinkwrap.json"});
    // Version 1 was written by npm 6, which neither installed nor checked peer dependencies.
    const bool is_old = tree.find(lock, R"re("lockfileVersion":\s*(\d+))re") == "1";
    return {
        "npm",
        // Many projects have conflicting peer dependencies or an outdated lock file, which their
        // authors' npm tolerated. The second attempt still prefers the locked versions.
        fmt::format(
            "(npm {0}{1} || (rm -rf node_modules && npm install --force{1}))",
            lock.empty() ? "install" : "ci",
            is_old ? " --legacy-peer-deps" : ""
        ),
        "",
        " && npm cache clean --force"
    };
}

std::string node_runtime_version(
    const SourceTree& tree, const NodePackage& package, StackPlan& plan
) {
    const std::string wanted = first_nonempty(
        {tree.find(tree.first_of({".nvmrc", ".node-version"}), R"(^\s*([^#\s]+))"),
         pinned_tool_version(tree, {"node", "nodejs"}),
         text_at(package.json, {"volta", "node"}),
         text_at(package.json, {"engines", "node"})}
    );
    // The code names of long-term releases are also image tags.
    const std::string name = expr::first_capture(wanted, "^lts/([a-z]+)$");
    if (!name.empty()) {
        return name;
    }
    // webpack 4 uses a hash function that Node 17 removed, and node-sass has no later binaries.
    const bool is_old =
        package.uses_before("webpack", 5) || package.uses_before("react-scripts", 5) ||
        package.uses_before("@vue/cli-service", 5) || package.uses_before("next", 12) ||
        package.uses_before("nuxt", 3) || package.uses_before("gatsby", 3) ||
        package.uses_before("@angular/core", 13) || package.uses_before("node-sass", 8) ||
        package.uses_svelte_prerelease();
    std::vector<std::string> preferred{"22", "24", "20", "18", "16"};
    if (is_old) {
        std::ranges::rotate(preferred, preferred.end() - 1);
    }
    if (package.uses_before("node-sass", 6)) {
        const std::string sass = package.version("node-sass");
        const std::vector<long> exact = version_numbers(sass.starts_with('^') ? "5" : sass);
        preferred.insert(
            preferred.begin(),
            exact < std::vector<long>{4, 12}   ? "10"
            : exact < std::vector<long>{4, 14} ? "12"
                                               : "14"
        );
    }
    // In nvm, lts/-1 is the long-term release before the newest.
    return choose_runtime_version(wanted.starts_with("lts/-") ? "lts" : wanted, preferred, plan);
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

/// Returns true if SvelteKit's configuration imports one of `adapters`, a regular expression.
bool imports_svelte_adapter(const SourceTree& tree, std::string_view adapters) {
    return expr::contains_match(
        node_tool_config(tree, "svelte") + node_tool_config(tree, "vite"),
        fmt::format(R"(^import .*@sveltejs/adapter-({})["'])", adapters)
    );
}

/// Returns true if SvelteKit is configured for a hosting provider, as a new project is.
bool needs_svelte_adapter(const SourceTree& tree) {
    return imports_svelte_adapter(tree, kHostedSvelteAdapters) &&
           !imports_svelte_adapter(tree, "static|node");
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
    // nodemon is often installed only on the author's machine, and it hides crashes.
    if (const std::string file =
            expr::first_capture(start, R"(\Anodemon (\w[\w./-]*|\./[\w./-]+)\z)");
        !file.empty() && !file.ends_with("ts") && !tree.has("nodemon.json")) {
        return "node " + file;
    }
    // In "vite build && node server.js", the last command is the one that keeps running.
    if (!start.empty() &&
        !expr::contains_match(strings::split(start, "&&").back(), kDevelopmentServers)) {
        return manager + " start";
    }
    if (imports_svelte_adapter(tree, "static") && !imports_svelte_adapter(tree, "node")) {
        return "";
    }
    if (needs_svelte_adapter(tree) && package.uses_svelte_prerelease()) {
        return fmt::format(
            "{} preview --port $PORT --host 0.0.0.0",
            package.script("preview").contains("vite") ? "vite" : "svelte-kit"
        );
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
    if (needs_svelte_adapter(tree)) {
        return "node build";
    }
    const std::string main = text_at(package.json, {"main"});
    const bool uses_server =
        std::ranges::any_of(kServerLibraries, [&](const char* name) { return package.uses(name); });
    if (uses_server && package.script("build").contains("tsc") && main.ends_with("js") &&
        main.contains('/')) {
        return "node " + shell_word(main);
    }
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
          "src/index.js",
          "src/app.js",
          "server/index.js",
          "server.ts",
          "src/index.ts",
          "src/server.ts"}) {
        if (expr::contains_match(tree.text(file), R"(\.listen\(|\bserve\()")) {
            const bool is_typed = std::string_view(file).ends_with(".ts");
            return (manager == "bun"                      ? "bun "
                    : is_typed && package.uses("tsx")     ? "tsx "
                    : is_typed && package.uses("ts-node") ? "ts-node "
                                                          : "node ") +
                   shell_word(file);
        }
    }
    return !tree.has("server.js") ? "" : manager == "bun" ? "bun server.js" : "node server.js";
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
        {"@sveltejs/adapter-static",
         first_nonempty({node_tool_option(tree, "svelte", "pages"), "build"}),
         node_tool_option(tree, "svelte", "fallback") == "index.html"},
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
        {"@vue/cli-service",
         first_nonempty({node_tool_option(tree, "vue", "outputDir"), "dist"}),
         true},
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

/// Returns the directories of a workspace's packages that have a start script.
std::vector<std::string> workspace_servers(const SourceTree& tree, const NodePackage& package) {
    std::vector<std::string> out;
    if (value_at(package.json, {"workspaces"}) == nullptr &&
        !tree.text("pnpm-workspace.yaml").contains("packages:")) {
        return out;
    }
    for (const std::string& directory : source_directories(tree)) {
        const std::string start =
            NodePackage{tree.json(directory + "package.json")}.script("start");
        if (!directory.empty() && !start.empty() &&
            !expr::contains_match(start, kDevelopmentServers)) {
            out.push_back(directory.substr(0, directory.size() - 1));
        }
    }
    return out;
}

/// Returns the steps that install the dependencies, and the one that copies the remaining files.
std::pair<std::string, std::string> node_install_steps(
    const SourceTree& tree, const NodePackage& package, const NodePackageManager& manager
) {
    constexpr const char* kCopyAll = "COPY --chown=node . .\n";
    std::string command = manager.install;
    std::string rest;
    if (needs_svelte_adapter(tree) && !package.uses_svelte_prerelease()) {
        command += fmt::format(
            " && {} @sveltejs/adapter-node@{}",
            manager.program == "npm" ? "npm install --no-save --force"
                                     : manager.program + " add -D",
            package.uses_before("@sveltejs/kit", 2) ? 1 : 5
        );
        rest = fmt::format(
            "RUN sed -i -E 's#sveltejs/adapter-({})#sveltejs/adapter-node#' *.config.*\n",
            kHostedSvelteAdapters
        );
    }
    bool reads_source =
        tree.has("prisma/schema.prisma") ||
        !tree.first_of({".yarnrc", ".yarnrc.yml", "patches"}).empty() ||
        tree.text("pnpm-workspace.yaml").contains("packages:") ||
        expr::contains_match(tree.text("package.json"), R"re("(file|link):|"workspaces"\s*:)re");
    for (const char* name : {"preinstall", "install", "postinstall", "prepublish", "prepare"}) {
        // Husky only installs git hooks.
        reads_source = reads_source ||
                       (!package.script(name).empty() &&
                        !expr::contains_match(package.script(name), R"(\A(husky)( install)?\z)"));
    }
    if (reads_source) {
        return {fmt::format("{}RUN @secrets@{}", kCopyAll, command), rest};
    }
    std::string files;
    for (const std::string file :
         {"package.json",
          "package-lock.json",
          "npm-shrinkwrap.json",
          "pnpm-lock.yaml",
          "pnpm-workspace.yaml",
          "yarn.lock",
          "bun.lock",
          "bun.lockb",
          ".npmrc"}) {
        // An .npmrc with a token is not part of the build, and a pattern may match nothing.
        files += !tree.has(file) ? "" : file == ".npmrc" ? ".npmrc* " : file + " ";
    }
    return {
        fmt::format("COPY --chown=node {}./\nRUN @secrets@{}", files, command), kCopyAll + rest
    };
}

/// A site that was configured for a subdirectory, as on GitHub Pages, would not find its scripts.
std::string site_base_arguments(
    const SourceTree& tree, const std::string& script, const std::string& manager
) {
    const std::string tool = expr::first_capture(script, R"(\b(vite|astro) build\z)");
    const bool has_base =
        !tool.empty() &&
        expr::contains_match(node_tool_config(tree, tool), R"(^[^/\n]*\b(base)\s*:)");
    return !has_base ? "" : manager == "npm" ? " -- --base /" : " --base /";
}

/// Returns the step that puts the built files where the site's page expects them; empty if they
/// are there already. It may change the plan's output directory.
std::string site_layout_step(const SourceTree& tree, const NodePackage& package, StackPlan& plan) {
    // Without this plugin, webpack builds only the scripts that a page at the top refers to.
    if (package.uses("webpack") && !package.uses("html-webpack-plugin") &&
        expr::contains_match(tree.text("index.html"), R"(src=["'][./]*(dist)/)")) {
        std::vector<std::string> paths{"static", "assets", "css", "img", "images"};
        std::erase_if(paths, std::not_fn(tree.has));
        paths.insert(paths.begin(), {"index.html", "dist"});
        plan.site_output = ".site";
        return fmt::format("\nRUN mkdir .site && cp -r {} .site", fmt::join(paths, " "));
    }
    const std::string base = expr::first_capture(
        node_tool_config(tree, "vue") + node_tool_config(tree, "vite") +
            tree.text("config/index.js"),
        R"(^[^/\n]*\b(?:publicPath|assetsPublicPath|baseUrl|base)\s*:[^,;]*?["']/(\w[\w.-]*)/?["'])"
    );
    if (base.empty() || !plan.is_single_page) {
        return "";
    }
    return fmt::format(
        "\n# The site is built for /{1}/, so it is served there too.\n"
        "RUN cp -r {0} /tmp/site && cp -rT /tmp/site {0}/{1}",
        shell_word(plan.site_output),
        base
    );
}

}  // namespace

void add_node_assets(const SourceTree& tree, StackPlan& plan, std::string_view owner) {
    const NodePackage package = read_node_package(tree, tree.json("package.json"));
    const std::string script = package.script("build").empty() ? "production" : "build";
    if (package.script(script).empty()) {
        return;
    }
    const NodePackageManager manager = node_package_manager(tree, package);
    plan.values["assets"] = fill_placeholders(
        template_text("assets.Dockerfile"),
        {{"version", node_runtime_version(tree, package, plan)},
         {"owner", owner.empty() ? "" : fmt::format(" --chown={}", owner)},
         {"tools", manager.setup},
         {"install", manager.install + manager.cleanup},
         {"build", manager.program + " run " + script}}
    );
    if (runs_program(tree, plan.command, "node|npm|npx|yarn|pnpm") ||
        tree.text("Gemfile.lock").contains(" execjs ")) {
        // The full image has the libraries that Node needs.
        plan.values["variant"] = "";
        plan.values["runtime"] +=
            "COPY --from=build /opt/node /opt/node\nENV PATH=/opt/node/bin:$PATH\n";
    }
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
    const NodePackage package = read_node_package(tree, std::move(*json));
    const NodePackageManager manager = node_package_manager(tree, package);
    const std::string build = !package.script("heroku-postbuild").empty() ? "heroku-postbuild"
                              : package.script("build").empty() && package.uses("vitepress")
                                  ? "docs:build"
                                  : "build";
    StackPlan plan{.base = "node", .ignored = ".next\n.nuxt\n.output\n"};
    plan.command = command.empty() ? node_start_command(tree, package, manager.program) : command;
    const auto servers =
        plan.command.empty() ? workspace_servers(tree, package) : std::vector<std::string>();
    if (!servers.empty()) {
        plan.command = fmt::format("cd {} && exec {} start", servers.front(), manager.program);
    }
    if (servers.size() > 1) {
        return fail(
            ErrorCode::InvalidArgument,
            "this workspace has several applications ({}): choose one, as with -command \"{}\"",
            fmt::join(servers, ", "),
            plan.command
        );
    }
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
    plan.values["variant"] = "-slim";
    if (tree.has("prisma/schema.prisma")) {
        plan.values["runtime"] = apt_install_step("openssl");
        plan.migration = tree.has("prisma/migrations") ? "prisma migrate deploy" : "";
    }
    auto [install, steps] = node_install_steps(tree, package, manager);
    plan.values["install"] = install;
    steps += fmt::format(
        "ENV NODE_ENV=production HOST=0.0.0.0 PATH=/app/node_modules/.bin:$PATH{}\n",
        package.uses("react-scripts") ? " PUBLIC_URL=/" : ""
    );
    if (!package.script(build).empty()) {
        const std::string base = site_base_arguments(tree, package.script(build), manager.program);
        steps += fmt::format(
            "RUN @secrets@{} run {}{}",
            manager.program,
            build,
            plan.site_output.empty() ? " && rm -rf .next/cache node_modules/.cache ~/.npm"
            : base.empty()           ? site_layout_step(tree, package, plan)
                                     : base
        );
    } else if (manager.setup.contains("corepack")) {
        steps += "RUN yarn --version";
    }
    if (package.script("start").contains("--env-file")) {
        steps += fmt::format("{}{}", steps.ends_with('\n') ? "" : "\n", kEmptyEnvFileStep);
    }
    if (package.uses_svelte_prerelease() && plan.command.contains(" preview ")) {
        plan.notes.emplace_back(
            "This prerelease of SvelteKit runs on its preview server. For production, update "
            "SvelteKit, or select @sveltejs/adapter-node."
        );
    }
    plan.uses_sqlite =
        !plan.command.empty() && (package.uses("sqlite3") || package.uses("better-sqlite3"));
    plan.values[plan.site_output.empty() ? "build" : "site"] = steps;
    return plan;
}

}  // namespace nl::detect
