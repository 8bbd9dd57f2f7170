// Runs the scenarios in testdata/*.txt, which lead from a directory's files to the generated ones:
//
//   case NAME
//   file PATH                         followed by its text and a line with a dot
//   deploy [JSON]                     detects, with options as a generated file records them
//   failure, build-failure            takes advice on the output that follows, up to a dot
//   has TEXT, lacks TEXT              checks all results; \n is a line break
//   output, dockerfile, job           one whole result, followed by a line with a dot
//
// Every `deploy` also checks the properties in check_properties(). NL_REWRITE=1 updates the whole
// results; review the diff afterwards.

#include "base/strings.h"
#include "base/testing/source_dir.h"
#include "detect/application.h"
#include "detect/dockerfile.h"
#include "detect/generated_file.h"
#include "detect/stacks/stack.h"
#include "detect/startup_advice.h"
#include "detect/toml_adapter.h"
#include "expr/capture_adapter.h"
#include "jobspec/jobspec.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <set>

namespace nl::detect {
namespace {

SourceTree tree_in_memory(const StringMap& files) {
    const auto list = [&files](const std::string& path) {
        const std::string prefix = path.empty() || path.ends_with('/') ? path : path + "/";
        std::set<std::string> names;
        for (const auto& [name, text] : files) {
            if (name.starts_with(prefix)) {
                names.insert(
                    name.substr(prefix.size(), name.find('/', prefix.size()) - prefix.size())
                );
            }
        }
        return std::vector(names.begin(), names.end());
    };
    return {
        .read = [&files](const std::string& path) -> Result<std::string> {
            if (!files.contains(path)) {
                return fail(ErrorCode::NotFound, "no such file");
            }
            return files.at(path);
        },
        .list = list,
        .has = [&files, list](const std::string& path
               ) { return files.contains(path) || !list(path).empty(); },
        .is_binary = [](const std::string&) { return false; },
    };
}

/// Returns the output, the Dockerfile, the job file and the .dockerignore.
StringMap generate(const StringMap& files, const DeployOptions& options) {
    const auto found = detect_application(tree_in_memory(files), options);
    if (!found || found->kind == Application::Kind::Compose) {
        return {{"output", (found ? "a compose project" : "error: " + found.error().message) + "\n"}
        };
    }
    std::string output = found->description + "\n";
    for (const std::string& note : found->notes) {
        output += note + "\n";
    }
    for (const std::string& warning : {found->data_warning, found->service_warning}) {
        output += warning.empty() ? "" : warning + "\n";
    }
    output += found->has_transient_sqlite ? "Its SQLite database would not last.\n" : "";
    const auto job = job_file_text(*found, options);
    EXPECT_TRUE(job.has_value());
    return {
        {"output", output},
        {"dockerfile", found->dockerfile},
        {"job", job.value_or("")},
        {"ignored", found->dockerignore}
    };
}

void check_properties(const StringMap& files, const DeployOptions& options) {
    StringMap result = generate(files, options);
    StringMap from_windows = files;
    for (auto& [name, text] : from_windows) {
        text = "\xEF\xBB\xBF" + strings::replace_all(text, "\n", "\r\n");
    }
    EXPECT_EQ(generate(from_windows, options), result);
    const std::string dockerfile = result["dockerfile"];
    const std::string job = result["job"];
    EXPECT_FALSE(expr::contains_match(dockerfile + job, "@[a-z_]+@")) << dockerfile << job;
    if (!job.empty()) {
        const std::string source =
            strings::replace_all(job, "\"image\" {}", "\"image\" { default = \"a\" }");
        EXPECT_TRUE(jobspec::parse({.source = source})) << job;
    }
    if (dockerfile.empty()) {
        return;
    }
    EXPECT_NE(dockerfile.contains("\nCMD "), dockerfile.contains("AS site")) << dockerfile;
    EXPECT_TRUE(dockerfile.contains("\nUSER ") || dockerfile.contains("AS site")) << dockerfile;
    // The second deployment changes nothing, even if the user has edited the Dockerfile.
    StringMap later = files;
    later["Dockerfile"] = dockerfile;
    result["ignored"].clear();
    EXPECT_EQ(generate(later, options), result);
    later["Dockerfile"] += "# edited\n";
    StringMap edited = generate(later, options);
    EXPECT_EQ(edited["dockerfile"], "");
    EXPECT_EQ(edited["job"], job);
}

/// Returns the file with the actual results in place of the expected ones.
std::string run_scenarios(const std::filesystem::path& path) {
    std::ifstream in(path);
    const auto block = [&] {
        std::string text;
        for (std::string line; std::getline(in, line) && line != ".";) {
            text += line + "\n";
        }
        return text;
    };
    std::string out;
    std::string name;
    StringMap files;
    StringMap result;
    for (std::string line; std::getline(in, line);) {
        SCOPED_TRACE(path.filename().string() + ": " + name);
        const std::string word = line.substr(0, line.find(' '));
        const std::string rest = line.substr(std::min(line.size(), word.size() + 1));
        out += line + "\n";
        if (word == "case") {
            name = rest;
            files.clear();
        } else if (word == "file") {
            files[rest] = block();
            out += files[rest] + ".\n";
        } else if (word == "deploy") {
            DeployOptions options = decode_options(rest);
            options.name = "app";
            result = generate(files, options);
            check_properties(files, options);
        } else if (word == "failure" || word == "build-failure") {
            const std::string text = block();
            out += text + ".\n";
            result = {
                {"output", word == "failure" ? startup_advice(text, "app") : build_advice(text)}
            };
        } else if (word == "has" || word == "lacks") {
            const std::string all =
                result["output"] + result["dockerfile"] + result["job"] + result["ignored"];
            EXPECT_EQ(all.contains(strings::replace_all(rest, "\\n", "\n")), word == "has")
                << line << "\n"
                << all;
        } else if (word == "output" || word == "dockerfile" || word == "job") {
            EXPECT_EQ(block(), result[word]);
            out += result[word] + ".\n";
        } else {
            EXPECT_TRUE(line.empty() || line.starts_with('#')) << line;
        }
    }
    return out;
}

TEST(Detection, Scenarios) {
    const bool rewrites = std::getenv("NL_REWRITE") != nullptr;  // NOLINT(concurrency-mt-unsafe)
    int count = 0;
    for (const auto& entry :
         std::filesystem::directory_iterator(source_dir() + "/src/detect/testdata")) {
        const std::string actual = run_scenarios(entry.path());
        ++count;
        if (rewrites) {
            std::ofstream(entry.path()) << actual;
        }
    }
    EXPECT_GT(count, 0);
}

TEST(Detection, VersionConstraints) {
    const StringMap expected{
        {"", "22"},
        {"*", "22"},
        {">= 18", "22"},
        {"^18.17.0 || ^20.3", "20"},
        {">=16 <21", "20"},
        {">22", "24"},
        {">22.1", "22"},
        {">24", "25"},
        {"14.x", "14"},
        {"latest", "22"}
    };
    for (const auto& [constraint, version] : expected) {
        StackPlan plan;
        EXPECT_EQ(choose_runtime_version(constraint, {"22", "24", "20", "18"}, plan), version)
            << constraint;
        EXPECT_EQ(plan.notes.empty(), constraint != "latest");
    }
}

TEST(Detection, Limits) {
    StringMap files{{"package.json", R"({"scripts": {"start": "x"}})"}};
    for (int i = 0; i < 5000; ++i) {
        files[".env"] += fmt::format("VITE_{}=1\n", i);
    }
    EXPECT_EQ(
        generate(files, {})["output"],
        "error: .env brings the number of public variables to 5000, but a build can have at most "
        "500\n"
    );
    files.erase(".env");
    for (const std::string large : {"package.json", "Procfile"}) {
        SourceTree tree = tree_in_memory(files);
        tree.read = [&, read = tree.read](const std::string& path) -> Result<std::string> {
            return path == large ? fail(ErrorCode::TooLarge, "{} is too large", path) : read(path);
        };
        const auto found = detect_application(tree, {});
        EXPECT_EQ(found ? "" : found.error().message, large + " is too large");
    }
}

TEST(Detection, MalformedTomlIsAnError) {
    std::string dotted = "a";
    for (int i = 0; i < 100'000; ++i) {
        dotted += ".a";
    }
    for (const std::string& text :
         {dotted + " = 1",
          dotted.substr(0, 201) + " = 1",
          "a = " + std::string(100'000, '['),
          std::string("[\n"),
          std::string("[[]]"),
          std::string("a = {,}"),
          std::string("a = [}]"),
          std::string("a = 1979-05-27T"),
          std::string("a = \"\xFF\"")}) {
        const auto parsed = parse_toml(text);
        EXPECT_TRUE(!parsed && parsed.error().message.starts_with("line ")) << text.substr(0, 20);
    }
    const std::string valid =
        "[a.b]\nc = [1, 0x1f, 2.5e3, 'x', {d = true}]\n\"e\" = \"\"\"\\u00e9\n\"\"\"\n[[f]]\ng = "
        "1979-05-27T07:32:00Z\n";
    ASSERT_TRUE(parse_toml(valid));
    for (std::size_t at = 0; at < valid.size(); ++at) {
        for (const char c : std::string_view("[]{}=.,\"'#\\\n :-0")) {
            std::string text = valid;
            text[at] = c;
            for (const auto& parsed : {parse_toml(text), parse_toml(text.substr(0, at + 1))}) {
                EXPECT_TRUE(parsed || parsed.error().message.starts_with("line ")) << text;
            }
        }
    }
}

TEST(GeneratedFile, RemembersOptionsAndNoticesEdits) {
    const DeployOptions options{
        .name = "shop",
        .port = 0,
        .command = "a\nb",
        .release = "",
        .build_arguments = {"MODE=fast", "API_TOKEN=hunter2"},
        .balancer_ports = {80}
    };
    const std::string text = with_generation_record("job {}\n", options);
    EXPECT_FALSE(text.contains("hunter2"));
    const GenerationRecord record =
        read_generation_record(text).value_or(GenerationRecord{.is_edited = true});
    EXPECT_FALSE(record.is_edited);
    EXPECT_EQ(with_generation_record("job {}\n", record.options), text);
    const auto is_edited = [](const std::string& changed) {
        return read_generation_record(changed).value_or(GenerationRecord{}).is_edited;
    };
    EXPECT_FALSE(is_edited(strings::replace_all(text, "\n", "\r\n")));
    EXPECT_TRUE(is_edited(" " + text));
    EXPECT_TRUE(is_edited(text + "# mine\n"));
    EXPECT_TRUE(is_edited(strings::replace_all(text, "shop", "blog")));
    EXPECT_FALSE(read_generation_record("job {}\n"));
}

TEST(Dockerfile, FindsEveryFormOfACopyIntoAVolume) {
    const StringMap files{{"rootfs/var/lib/app/code", ""}, {"conf/etc/app", ""}};
    const DockerfileInfo built{
        .environment = {{"ROOT", "/var/lib/app"}}, .working_directory = "/var/lib"
    };
    const auto copies = [&](const std::string& line) {
        return copies_files_to(
            read_dockerfile("FROM base\n" + line), built, tree_in_memory(files), "/var/lib/app"
        );
    };
    for (const char* line :
         {"COPY x /var/lib/app", "COPY x app/deep/", "COPY x $ROOT/", "COPY conf rootfs/ /"}) {
        EXPECT_TRUE(copies(line)) << line;
    }
    for (const char* line : {"COPY x /var/lib/apps", "COPY conf /", "COPY . ."}) {
        EXPECT_FALSE(copies(line)) << line;
    }
}

}  // namespace
}  // namespace nl::detect
