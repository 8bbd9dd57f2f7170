// Go, Rust and Java, which are compiled in one image and run in a smaller one.

#include "base/format.h"
#include "base/shell_quote.h"
#include "detect/stacks/stack.h"
#include "expr/capture_adapter.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace nl::detect {
namespace {

bool is_go_program(const SourceTree& tree, const std::string& prefix) {
    return std::ranges::any_of(tree.list(prefix), [&](const std::string& name) {
        const std::string text =
            name.ends_with(".go") && !name.ends_with("_test.go") ? tree.text(prefix + name) : "";
        return text.contains("func main()") && !text.contains("build ignore");
    });
}

/// Returns the only program, or the one whose name suggests a server.
Result<std::string> choose_server_program(const std::vector<std::string>& names) {
    if (names.size() == 1) {
        return shell_word(names.front());
    }
    for (const char* name : {"server", "web", "api", "app"}) {
        if (std::ranges::count(names, name) > 0) {
            return name;
        }
    }
    return fail(
        ErrorCode::InvalidArgument,
        "the project builds several programs ({}): choose one with -command NAME",
        fmt::join(names, ", ")
    );
}

std::vector<std::string> crate_programs(const SourceTree& tree, const std::string& prefix) {
    const Value manifest = tree.toml(prefix + "Cargo.toml").value_or(Value());
    if (std::string chosen = text_at(manifest, {"package", "default-run"}); !chosen.empty()) {
        return {std::move(chosen)};
    }
    std::vector<std::string> out;
    for (const Value& program : list_at(manifest, {"bin"})) {
        out.push_back(text_at(program, {"name"}));
    }
    if (out.empty() && tree.has(prefix + "src/main.rs")) {
        out.push_back(text_at(manifest, {"package", "name"}));
    }
    std::erase(out, "");
    if (!out.empty()) {
        return out;
    }
    for (const std::string& name : tree.list(prefix + "src/bin")) {
        out.push_back(name.substr(0, name.find('.')));
    }
    return out;
}

/// Returns the directories of a Cargo workspace's members.
std::set<std::string> workspace_members(const SourceTree& tree, const Value& manifest) {
    std::set<std::string> out;
    for (const std::string& member : text_list_at(manifest, {"workspace", "members"})) {
        if (!member.ends_with('*')) {
            out.insert(member);
            continue;
        }
        const std::string parent = expr::first_capture(member, "(.*/)");
        for (const std::string& name : tree.list(parent)) {
            if ((parent + name).starts_with(member.substr(0, member.size() - 1))) {
                out.insert(parent + name);
            }
        }
    }
    return out;
}

bool uses_gradle_plugin(const std::string& build_file, std::string_view name) {
    return expr::contains_match(
        build_file,
        fmt::format(
            R"((\bid|apply plugin:)[ (]*["']{0}["']|plugins\s*\{{([^}}]*\n)?\s*{0}\s*($|\}}))", name
        )
    );
}

/// Gradle's wrapper does not start on a Java that is newer than itself.
std::string newest_java_for_gradle(const SourceTree& tree) {
    using Version = std::vector<long>;
    const Version gradle =
        version_numbers(tree.find("gradle/wrapper/gradle-wrapper.properties", R"(/gradle-([\d.]+))")
        );
    return tree.has("pom.xml") || gradle.empty() || gradle >= Version{8, 5} ? "21"
           : gradle >= Version{7, 3}                                        ? "17"
           : gradle >= Version{6}                                           ? "11"
                                                                            : "8";
}

/// Returns the version of Spring Boot's parent in a pom.xml; empty if it has another parent.
std::vector<long> spring_parent_version(const std::string& pom) {
    return version_numbers(
        expr::first_capture(pom, R"(spring-boot-starter-parent</artifactId>\s*<version>([\d.]+))")
    );
}

/// Returns true if Maven's `package` leaves a Spring Boot archive without its dependencies.
bool needs_spring_repackage(const std::string& pom) {
    const bool has_plugin = pom.contains("spring-boot-maven-plugin");
    const bool has_parent = !spring_parent_version(pom).empty();
    return has_plugin != has_parent &&
           !expr::contains_match(pom, "(repackage|shade-plugin|assembly-plugin|<modules>)");
}

}  // namespace

DetectedStack detect_go(const SourceTree& tree, const std::string& command) {
    const bool has_module = tree.has("go.mod");
    // Without go.mod, a Go file next to another language's manifest is only a tool.
    if (!has_module && (!is_go_program(tree, "") ||
                        !tree.first_of({"package.json", "Cargo.toml", "pom.xml"}).empty())) {
        return std::nullopt;
    }
    std::vector<std::string> names;
    std::vector<std::string> packages;
    if (is_go_program(tree, "")) {
        names.push_back(
            !has_module
                ? "app"
                : tree.find(
                      "go.mod", R"re(^module\s+"?(?:|\S*?/)([\w.~-]+)(?:/v\d+)?"?\s*(?://.*)?$)re"
                  )
        );
        packages.emplace_back(".");
    }
    const bool has_main = !names.empty();
    for (const std::string parent : {"cmd/", ""}) {
        for (const std::string& name : tree.list(parent)) {
            if (is_go_program(tree, parent + name + "/") && !tree.has(parent + name + "/go.mod") &&
                !name.contains('\n')) {
                names.push_back(name);
                packages.push_back(shell_word("./" + parent + name));
            }
        }
        if (!names.empty()) {
            break;
        }
    }
    if (names.empty()) {
        return std::nullopt;
    }
    StackPlan plan{.base = "go", .command = command, .memory_mb = 256};
    if (command.empty()) {
        NL_TRY(plan.command, choose_server_program(has_main ? std::vector{names.front()} : names));
    }
    // The `go` line is a minimum, and newer compilers keep that version's behavior.
    const std::string version = choose_runtime_version(
        first_nonempty(
            {tree.find(".go-version", R"((\S+))"),
             pinned_tool_version(tree, {"go", "golang"}),
             tree.find("go.mod", R"(^toolchain go(\S+))"),
             ">=" + first_nonempty({tree.find("go.mod", R"(^go\s+([\d.]+))"), "1"})}
        ),
        {"1.26"},
        plan
    );
    plan.title = "Go " + version;
    plan.values = {
        {"version", version},
        {"packages", fmt::format("{}", fmt::join(packages, " "))},
        {"install",
         tree.has("vendor") ? "COPY . ."
                            : dependency_steps(
                                  tree,
                                  {"go.mod", "go.sum"},
                                  "go mod download",
                                  tree.has("go.work") || tree.text("go.mod").contains("=> ."),
                                  ""
                              )}
    };
    if (!has_module) {
        plan.values["install"] = dependency_steps(
            tree, {}, "[ -f go.mod ] || (go mod init app && go mod tidy)", true, ""
        );
        plan.notes.emplace_back(
            "There is no go.mod, so each build uses the newest dependencies. To pin them, run: go "
            "mod init app && go mod tidy"
        );
    }
    const std::string module = tree.text("go.mod");
    if (module.contains("/godotenv ")) {
        plan.values["build"] = kEmptyEnvFileStep;
    }
    // Many projects do not commit the code that templ generates.
    if (const std::string templ =
            expr::first_capture(module, R"(github\.com/a-h/templ (v[\w.-]+))");
        !templ.empty()) {
        plan.values["build"] += fmt::format(
            "RUN find . -name '*_templ.go' | grep -q . || go run github.com/a-h/templ/cmd/templ@{} "
            "generate",
            templ
        );
    }
    if (has_module && module.contains("require") && !tree.has("go.sum") && !tree.has("vendor")) {
        plan.values["packages"].insert(0, "-mod=mod ");
    }
    plan.uses_sqlite = module.contains("sqlite");
    return plan;
}

DetectedStack detect_rust(const SourceTree& tree, const std::string& command) {
    const std::string manifest = tree.text("Cargo.toml");
    NL_TRY(const Value cargo, tree.toml("Cargo.toml"));
    std::vector<std::string> names = crate_programs(tree, "");
    const bool builds_members = names.empty() && value_at(cargo, {"workspace"}) != nullptr;
    if (builds_members) {
        for (const std::string& member : workspace_members(tree, cargo)) {
            std::ranges::move(crate_programs(tree, member + "/"), std::back_inserter(names));
        }
    }
    if (manifest.empty() || (names.empty() && command.empty())) {
        return std::nullopt;
    }
    StackPlan plan{
        .title = "Rust", .base = "rust", .command = command, .memory_mb = 256, .ignored = "target\n"
    };
    if (command.empty()) {
        NL_TRY(plan.command, choose_server_program(names));
    }
    // rustup reads the toolchain file itself, which covers channels that have no image.
    const Value toolchain =
        tree.toml(tree.first_of({"rust-toolchain.toml", "rust-toolchain"})).value_or(Value());
    const std::string pinned = first_nonempty(
        {text_at(toolchain, {"toolchain", "channel"}),
         tree.text("rust-toolchain"),
         pinned_tool_version(tree, {"rust"})}
    );
    const std::string build = fmt::format(
        "cargo build --release{}{}",
        tree.has("Cargo.lock") ? " --locked" : "",
        builds_members && value_at(cargo, {"package"}) != nullptr ? " --workspace" : ""
    );
    plan.values = {
        {"version", first_nonempty({expr::first_capture(pinned, R"(\A(1\.[\d.]+))"), "1"})},
        {"install", "COPY . ."},
        {"build", build}
    };
    // An empty program compiles the dependencies of a simple crate into a cached layer.
    if (tree.has("src/main.rs") && !tree.has(".cargo") &&
        !expr::contains_match(
            manifest, R"(^\[(\[|lib|workspace)|\b(path|build|default-run)\s*=)"
        )) {
        plan.values["install"] = dependency_steps(
            tree,
            {"Cargo.toml", "Cargo.lock", "rust-toolchain.toml", "rust-toolchain"},
            "mkdir src && echo 'fn main() {}' > src/main.rs && " + build,
            false,
            ""
        );
        plan.values["build"] = "touch src/main.rs && " + build;
    }
    if (expr::contains_match(manifest + tree.text("Cargo.lock"), "openssl|pq-sys|libsqlite3-sys")) {
        plan.values["tools"] = apt_install_step("ca-certificates libpq5 libsqlite3-0");
    }
    return plan;
}

DetectedStack detect_java(const SourceTree& tree, const std::string& command) {
    const std::string file = tree.first_of(
        {"pom.xml", "build.gradle.kts", "build.gradle", "app/build.gradle.kts", "app/build.gradle"}
    );
    if (file.empty()) {
        return std::nullopt;
    }
    const std::string text = tree.text(file);
    // Spring Boot, Quarkus and Shadow make an archive that runs by itself.
    const bool needs_launcher =
        !expr::contains_match(text, R"(spring(framework)?[.-]boot|io\.quarkus|\.shadow)");
    const bool is_war = needs_launcher && command.empty() &&
                        (text.contains("<packaging>war<") || uses_gradle_plugin(text, "war"));
    const bool has_script =
        needs_launcher && text.contains("mainClass") && uses_gradle_plugin(text, "application");
    StackPlan plan{
        .base = is_war ? "tomcat" : "java",
        .command = first_nonempty(
            {command,
             is_war       ? "catalina.sh run"
             : has_script ? "./start-app"
                          : "java -jar app.jar"}
        ),
        .memory_mb = 768,
        .ignored = "target\nbuild\n.gradle\n"
    };
    const std::vector<long> spring = spring_parent_version(text);
    const std::string wanted = first_nonempty(
        {tree.find("system.properties", R"(^java.runtime.version\s*=\s*(\S+))"),
         tree.text(".java-version"),
         pinned_tool_version(tree, {"java"}),
         expr::first_capture(
             text,
             R"((?:<(?:java\.version|(?:maven\.compiler\.)?(?:release|target))>|JavaLanguageVersion\.of\(|jvmToolchain\(|Compatibility\s*=\s*(?:JavaVersion\.VERSION_|["'])?)([\d._]+))"
         ),
         // These are the defaults of Spring Boot's parent.
         spring.empty()       ? ""
         : spring.front() < 3 ? "8"
                              : "17",
         newest_java_for_gradle(tree)}
    );
    const std::string version = choose_runtime_version(
        ">=" + expr::first_capture(wanted, R"((?:1[._])?(\d+))"),
        {"8", "11", "17", "21", "25"},
        plan
    );
    plan.title = "Java " + version;
    const bool is_maven = file == "pom.xml";
    const bool has_modules = text.contains("<modules>") || (!tree.has("src") && !is_maven);
    if (is_maven) {
        // Some dependencies are files of the project.
        const bool reads_source = expr::contains_match(text, R"((<url>\s*file:|<systemPath>))");
        plan.values = {
            {"builder", "maven:3-eclipse-temurin-" + version},
            {"install",
             has_modules || reads_source
                 ? "COPY . ."
                 : dependency_steps(tree, {"pom.xml"}, "mvn -B -q dependency:resolve", false, "")},
            {"build",
             fmt::format(
                 "mvn -B -q -Dmaven.test.skip=true package{}",
                 needs_spring_repackage(text) ? " spring-boot:repackage" : ""
             )}
        };
    } else {
        // Running the wrapper's archive directly works even if gradlew has Windows line endings.
        const bool has_wrapper = tree.has("gradle/wrapper/gradle-wrapper.jar");
        plan.values = {
            {"builder", has_wrapper ? "eclipse-temurin:" + version + "-jdk" : "gradle:jdk" + version
            },
            {"install", "COPY . ."},
            {"build",
             fmt::format(
                 "{} --no-daemon assemble{}",
                 has_wrapper ? "java -cp gradle/wrapper/gradle-wrapper.jar "
                               "org.gradle.wrapper.GradleWrapperMain"
                             : "gradle",
                 has_script
                     ? fmt::format(
                           R"sh( installDist && ln -sf "$(ls {}build/install/*/bin/* | head -n 1)" start-app)sh",
                           has_modules ? "*/" : ""
                       )
                     : ""
             )}
        };
    }
    if (text.contains("dotenv")) {
        plan.values["install"] += fmt::format("\n{}", kEmptyEnvFileStep);
    }
    plan.values["version"] = version;
    plan.values["tomcat"] =
        text.contains("jakarta") && !text.contains("javax.servlet") && version != "8" ? "10.1"
                                                                                      : "9.0";
    plan.values["archives"] = fmt::format(
        "{}{}/{}",
        has_modules ? "*/" : "",
        is_maven ? "target" : "build",
        text.contains("io.quarkus") ? "quarkus-app/quarkus-run.jar"
        : is_maven                  ? "*.[jw]ar"
                                    : "libs/*.[jw]ar"
    );
    return plan;
}

}  // namespace nl::detect
