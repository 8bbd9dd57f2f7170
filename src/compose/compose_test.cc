// Golden tests on realistic compose files from testdata/*.txt. A case has this form:
//
//   case NAME
//   file PATH, program PATH           followed by its text and a line with a dot
//   env NAME=VALUE
//   import [profile=P] [once=S] [name=N] [spread] [host=H [port=N] [separate] [volume=S:PATH]]
//   FILE... job, notes, error                 the expected output, ending with a dot
//
// Every generated job is also parsed and validated. NL_REWRITE=1 updates the expected output;
// review the diff afterwards. NL_TESTDATA selects another directory.

#include "base/rng.h"
#include "base/strings.h"
#include "base/testing/source_dir.h"
#include "compose/import.h"
#include "compose/reading/env_file.h"
#include "compose/reading/yaml_adapter.h"
#include "compose/value_parsers.h"
#include "jobspec/canonicalize.h"
#include "jobspec/jobspec.h"
#include "jobspec/validate/validate.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>

namespace nl::compose {
namespace {

struct FakeFiles final : hcl::FileAccess {
    std::map<std::string, std::string> texts;
    std::set<std::string> programs;
    std::map<std::string, std::string, std::less<>> variables;

    Result<std::string> read(std::string_view path) const override {
        const auto at = texts.find(std::string(path));
        return at == texts.end() ? Result<std::string>(fail(ErrorCode::NotFound, "no such file"))
                                 : at->second;
    }
    Result<bool> exists(std::string_view path) const override {
        return texts.contains(std::string(path));
    }
    Result<std::vector<std::string>> match(std::string_view directory, std::string_view)
        const override {
        std::vector<std::string> out;
        const std::string prefix = std::string(directory) + "/";
        for (const auto& [path, text] : texts) {
            if (path.starts_with(prefix)) {
                out.push_back(path.substr(prefix.size()));
            }
        }
        return out;
    }
    std::string working_directory() const override { return "/home/ann/shop"; }
    std::string home_directory() const override { return "/home/ann"; }

    World world() const {
        return {
            .read = [this](const std::string& path) { return read(path); },
            .inspect =
                [this](const std::string& path) {
                    return programs.contains(path)    ? PathKind::Program
                           : texts.contains(path)     ? PathKind::File
                           : match(path, "")->empty() ? PathKind::Nothing
                                                      : PathKind::Directory;
                },
            .files_below =
                [this](const std::string& directory, std::size_t most) {
                    auto found = *match(directory, "**");
                    return found.size() > most ? std::nullopt : std::optional(std::move(found));
                },
            .variable = [this](std::string_view name) -> std::optional<std::string> {
                const auto at = variables.find(name);
                return at == variables.end() ? std::nullopt : std::optional(at->second);
            },
            .working_directory = working_directory(),
            .home_directory = home_directory()
        };
    }
};

/// Parses a job and runs all server-side and local validation.
Result<model::Job> checked(const std::string& text, const FakeFiles& files) {
    // `deploy` sets the image variables.
    std::string source;
    for (const std::string_view line : strings::split(text, "\n")) {
        source += line.starts_with("variable \"image")
                      ? strings::replace_all(line, "{}", "{ default = \"built:1\" }")
                      : std::string(line);
        source += "\n";
    }
    NL_TRY(jobspec::ParseOutput parsed, jobspec::parse({.source = source, .files = &files}));
    parsed.job.region = "global";
    parsed.job.namespace_ = "default";
    parsed.job.priority = 50;
    jobspec::canonicalize(parsed.job);
    model::Job job = jobspec::to_job(parsed.job);
    const auto found =
        jobspec::validate(job, {.drivers = &jobspec::driver_options(), .thorough = true});
    if (!found.errors.empty()) {
        return fail(ErrorCode::InvalidArgument, "{}", jobspec::errors_text(found.errors));
    }
    return job;
}

struct Outcome {
    std::string job;
    std::string notes;
    std::string error;
};

class Scenarios {
public:
    explicit Scenarios(const std::filesystem::path& path) : in_(path) {}

    /// Returns the test file with the actual output in place of the expected output.
    std::string run() {
        std::string line;
        while (std::getline(in_, line)) {
            const std::string word = line.substr(0, line.find(' '));
            const std::string rest = line.substr(std::min(line.size(), word.size() + 1));
            if (word == "job" || word == "notes" || word == "error") {
                (word == "job"     ? wanted_.job
                 : word == "notes" ? wanted_.notes
                                   : wanted_.error) = block();
                has_wanted_ = true;
                continue;
            }
            end_case();
            out_ += line + "\n";
            if (word == "case") {
                name_ = rest;
                files_ = {};
            } else if (word == "env") {
                files_.variables[rest.substr(0, rest.find('='))] = rest.substr(rest.find('=') + 1);
            } else if (word == "file" || word == "program") {
                const std::string text = block();
                out_ += text + ".\n";
                files_.texts[rest] = text;
                if (word == "program") {
                    files_.programs.insert(rest);
                }
            } else if (word == "import") {
                import(rest);
            } else {
                EXPECT_TRUE(line.empty() || line.starts_with('#')) << line;
            }
        }
        end_case();
        return out_;
    }

private:
    std::string block() {
        std::string text;
        std::string line;
        while (std::getline(in_, line) && line != ".") {
            text += line + "\n";
        }
        return text;
    }

    void import(const std::string& words) {
        Request request;
        std::istringstream in(words);
        for (std::string word; in >> word;) {
            const std::size_t sign = word.find('=');
            const std::string value = sign == std::string::npos ? "" : word.substr(sign + 1);
            if (word.starts_with("profile=")) {
                request.profiles.push_back(value);
            } else if (word.starts_with("once=")) {
                request.once.push_back(value);
            } else if (word.starts_with("name=")) {
                request.name = value;
            } else if (word == "spread") {
                request.spread = true;
            } else if (word == "separate") {
                request.deploy->separates_services = true;
            } else if (word.starts_with("volume=")) {
                request.deploy->image_volumes[value.substr(0, value.find(':'))].insert(
                    value.substr(value.find(':') + 1)
                );
            } else if (word.starts_with("host=")) {
                request.deploy = {{value}, "", std::nullopt, "/", {80, 443}};
            } else if (word.starts_with("port=")) {
                request.deploy->port = std::stoi(value);
            } else {
                request.files.push_back(word);
            }
        }
        const auto made = import_project(request, files_.world());
        came_ = {};
        if (!made) {
            came_.error = made.error().message + "\n";
        } else {
            came_.job = made->job;
            for (const std::string& note : made->notes) {
                came_.notes += note + "\n";
            }
            const auto job = checked(made->job, files_);
            EXPECT_TRUE(job) << name_ << ": " << job.error().message << "\n" << made->job;
        }
        ran_ = true;
    }

    static std::string shown(const char* title, const std::string& text) {
        return text.empty() ? "" : fmt::format("{}\n{}.\n", title, text);
    }

    void end_case() {
        if (!ran_) {
            return;
        }
        if (has_wanted_) {
            EXPECT_EQ(wanted_.job, came_.job) << name_;
            EXPECT_EQ(wanted_.notes, came_.notes) << name_;
            EXPECT_EQ(wanted_.error, came_.error) << name_;
        }
        out_ += shown("job", came_.job) + shown("notes", came_.notes) + shown("error", came_.error);
        ran_ = false;
        has_wanted_ = false;
        wanted_ = {};
    }

    std::ifstream in_;
    std::string out_;
    std::string name_;
    FakeFiles files_;
    Outcome wanted_;
    Outcome came_;
    bool has_wanted_{};
    bool ran_{};
};

TEST(Compose, PublishedFilesBecomeJobs) {
    const char* other = std::getenv("NL_TESTDATA");
    const std::filesystem::path directory =
        other != nullptr ? std::filesystem::path(other)
                         : std::filesystem::path(source_dir()) / "src/compose/testdata";
    std::size_t count = 0;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
        if (entry.path().extension() != ".txt") {
            continue;
        }
        const std::string came = Scenarios(entry.path()).run();
        ++count;
        if (std::getenv("NL_REWRITE") != nullptr) {
            std::ofstream(entry.path()) << came;
        }
    }
    EXPECT_GT(count, 0U);
}

/// Applies the interpolation that a node performs when it starts a task.
std::string at_run_time(std::string text) {
    for (std::size_t at = text.find("$${"); at != std::string::npos;
         at = text.find("$${", at + 2)) {
        text.erase(at, 1);
    }
    return text;
}

std::string any_text(Rng& rng) {
    static constexpr std::string_view kPieces[] = {
        "a",     "B",     "\"",     "'",    "\\",   "\n", "\t", "$$",  "$$$$", "$${",
        "${",    "%{",    "}",      "%",    "{{",   "}}", "#",  "//",  "<<",   "END",
        " ",     "=",     ":",      ",",    "[",    "]",  "~",  "\\n", "\r",   "é",
        "$${x}", "END\n", "x\ny\n", "\x01", "日本", "`",  "|",  "&",   "*",    "!"
    };
    std::string out;
    for (std::int64_t i = rng.between(0, 8); i > 0; --i) {
        out += kPieces[static_cast<std::size_t>(
            rng.between(0, static_cast<std::int64_t>(std::size(kPieces)) - 1)
        )];
    }
    // A variable reference must not be truncated.
    std::string whole;
    for (std::size_t i = 0; i < out.size(); ++i) {
        if (out[i] == '$') {
            whole += "$$";
            i += i + 1 < out.size() && out[i + 1] == '$' ? 1U : 0U;
        } else {
            whole += out[i];
        }
    }
    return whole;
}

std::string without_escapes(std::string text) {
    for (std::size_t at = text.find("$$"); at != std::string::npos; at = text.find("$$", at + 1)) {
        text.erase(at, 1);
    }
    return text;
}

std::string as_json(const std::string& text) {
    std::string out = "\"";
    for (const char c : text) {
        if (c == '"' || c == '\\') {
            out += '\\';
            out += c;
        } else if (static_cast<unsigned char>(c) < 0x20) {
            out += fmt::format("\\u{:04x}", static_cast<unsigned char>(c));
        } else {
            out += c;
        }
    }
    return out + '"';
}

TEST(Compose, TextStaysText) {
    Rng rng(7);
    for (int round = 0; round < 2000; ++round) {
        const std::string value = any_text(rng);
        const std::string word = any_text(rng);
        FakeFiles files;
        files.texts["compose.yaml"] = fmt::format(
            "services:\n  web:\n    image: nginx\n    environment:\n      A: {}\n    command: [{}, "
            "last]\n    labels: {{ {}: {} }}\n",
            as_json(value),
            as_json(word),
            as_json("l" + without_escapes(word)),
            as_json(value)
        );
        const auto made = import_project({.files = {"compose.yaml"}}, files.world());
        ASSERT_TRUE(made) << made.error().message << "\n" << files.texts["compose.yaml"];
        const auto parsed = jobspec::parse({.source = made->job});
        ASSERT_TRUE(parsed) << parsed.error().message << "\n" << made->job;
        const model::TaskSpec& task = parsed->job.task_groups.at(0).tasks.at(0);
        EXPECT_EQ(at_run_time(task.env.at("A")), without_escapes(value)) << made->job;
        const Value::List* args = task.config.at("args").as_list();
        ASSERT_TRUE(args != nullptr && args->size() == 2);
        EXPECT_EQ(at_run_time(*args->at(0).as_string()), without_escapes(word)) << made->job;
    }
}

/// Serializes a tree as one line of YAML, so that line numbers do not affect the result.
std::string one_line(const Node& node) {  // NOLINT(misc-no-recursion)
    if (node.kind == Node::Kind::Null) {
        return "null";
    }
    if (node.kind == Node::Kind::Text) {
        return as_json(node.text);
    }
    std::vector<std::string> items;
    for (const Node& item : node.items) {
        const std::string name = node.kind == Node::Kind::Map ? as_json(item.name) + ": " : "";
        items.push_back(name + one_line(item));
    }
    return fmt::format(
        fmt::runtime(node.kind == Node::Kind::Map ? "{{{}}}" : "[{}]"), fmt::join(items, ", ")
    );
}

/// Returns the result of converting a file, including all notes.
std::string outcome(FakeFiles& files, const Node& root) {
    files.texts["compose.yaml"] = one_line(root);
    const auto made = import_project({.files = {"compose.yaml"}}, files.world());
    return made ? fmt::format("{}\n{}", made->job, fmt::join(made->notes, "\n"))
                : "error: " + made.error().message;
}

TEST(Compose, AKeyThatStartsWorkIsRefusedUntilItIsRenamed) {
    const auto imported = [](const std::string& text) {
        FakeFiles files;
        return outcome(files, read_yaml(text, 0, "compose.yaml")->at(0));
    };
    const std::string app = "services:\n  app:\n    image: app:1\n";
    for (const auto& [indent, key] : std::vector<std::pair<std::string, std::string>>{
             {"", "jobs: { report: { image: 'app:1' } }"},
             {"    ", "post_start: [{ command: after }]"},
             {"    ", "pre_start: [{ command: before }]"},
             {"    ", "pre_stop: [{ command: last }]"},
             {"    ", "provider: { type: model }"}
         }) {
        EXPECT_TRUE(imported(app + indent + key).contains("starts work")) << key;
        EXPECT_FALSE(imported(app + indent + "x-" + key).starts_with("error")) << key;
    }
}

TEST(Compose, EveryWordIsInTheJobOrInANote) {
    std::ifstream in(std::filesystem::path(source_dir()) / "src/compose/testdata/every_word.yaml");
    const std::string text{std::istreambuf_iterator(in), {}};
    auto documents = read_yaml(text, 0, "every_word.yaml");
    ASSERT_TRUE(documents) << documents.error().message;
    Node& root = documents->at(0);
    FakeFiles files;
    files.texts = {
        {"base.yaml", "services: { common: { image: 'common:1' } }"},
        {"more/compose.yaml", "services: { more: { image: 'more:${TAG}', env_file: [a.env] } }"},
        {"more/own.env", "TAG=5"},
        {"other/a.env", "A=1"},
        {"quoted.env", "QUOTED='a'"},
        {"key.txt", "key"},
        {"app.conf", "a = 1"},
    };
    files.variables = {{"TOKEN", "t"}, {"SETTINGS", "b = 2"}, {"FROM_CALLER", "c"}};
    const std::string whole = outcome(files, root);
    ASSERT_FALSE(whole.starts_with("error")) << whole;
    EXPECT_FALSE(whole.contains("unknown compose key")) << whole;
    // External values produce a note, and optional ones may be missing.
    const std::set<std::string> without{
        "version",
        "networks.inner.internal",
        "secrets.from-swarm.external",
        "configs.from-swarm.external",
        "services.simple.env_file.path",
        "services.simple.env_file",
        "services.asking.depends_on.ghost.condition",
        "services.asking.depends_on.ghost"
    };
    std::size_t words = 0;
    const auto leave_out = [&](const auto& self, Node& node, const std::string& path) -> void {
        for (std::size_t i = 0; i < node.items.size(); ++i) {
            const Node one = node.items[i];
            const std::string here =
                path + (path.empty() || one.name.empty() ? "" : ".") + one.name;
            // A note about a key also covers the keys nested in it.
            const std::string in_service =
                here.substr(here.starts_with("services.") ? here.find('.', 9) + 1 : 0);
            if (!whole.contains(fmt::format(" {} is ", in_service)) &&
                !whole.contains(fmt::format(" {} is skipped", one.name)) &&
                !whole.contains(fmt::format(" {},", in_service))) {
                self(self, node.items[i], here);
            }
            node.items.erase(node.items.begin() + static_cast<std::ptrdiff_t>(i));
            EXPECT_TRUE(without.contains(here) || outcome(files, root) != whole)
                << here << " is lost without a word";
            node.items.insert(node.items.begin() + static_cast<std::ptrdiff_t>(i), one);
            ++words;
        }
    };
    leave_out(leave_out, root, "");
    EXPECT_GT(words, 400U);
}

TEST(Compose, CommandLinesAreSplitAsShellsDo) {
    const auto words = split_words(R"(sh -c 'echo "a b" $x' "c\"d" e\ f g\)"
                                   "\n h");
    ASSERT_TRUE(words);
    EXPECT_EQ(
        *words, (std::vector<std::string>{"sh", "-c", "echo \"a b\" $x", "c\"d", "e f", "g", "h"})
    );
    EXPECT_FALSE(split_words("echo 'a"));
}

TEST(Compose, SizesAndTimes) {
    EXPECT_EQ(read_size("1.5g"), std::int64_t{1536} << 20);
    EXPECT_EQ(read_size("64MB"), 64 << 20);
    EXPECT_EQ(read_size("100"), 100);
    EXPECT_FALSE(read_size("many"));
    EXPECT_EQ(read_duration("1m30s"), seconds(90));
    EXPECT_EQ(read_duration("500ms"), milliseconds(500));
    EXPECT_FALSE(read_duration("5"));
    EXPECT_EQ(duration_text(seconds(5400)), "1h30m");
}

/// Returns a file's entries and unset-variable warnings, one per line, or its error.
std::string said(std::string_view text) {
    const Lookup outside = [](std::string_view name) {
        return name == "OUTSIDE" ? std::optional<std::string>("out") : std::nullopt;
    };
    std::string out;
    const auto all = read_env_file(text, ".env", outside, [&](int line, std::string_view name) {
        out += fmt::format("{}: {} has one that is not set\n", line, name);
    });
    if (!all) {
        return all.error().message;
    }
    for (const EnvEntry& entry : *all) {
        out += entry.name + "=" + entry.value.value_or("(caller)") + "\n";
    }
    return out;
}

TEST(Compose, FilesOfVariables) {
    struct Case {
        std::string_view text;
        std::string_view want;
    };
    const Case cases[] = {
        {"# settings\n\n  A=one # comment\nexport B = two\n", "A=one\nB=two\n"},
        {"A=a#b\nB=#c\nC= # c\nD=\nE=x\t# c\n", "A=a#b\nB=#c\nC=\nD=\nE=x\n"},
        {"A: yaml\nB.c-d[0]=1\nGIVEN\nC=1", "A=yaml\nB.c-d[0]=1\nGIVEN=(caller)\nC=1\n"},
        // Quoting and escapes.
        {R"(A='Let\'s go!' # why not
B='as $it $$is ${HERE} \n \\'
C="say \"hi\"\t\$5 it's"
)",
         "A=Let's go!\nB=as $it $$is ${HERE} \\n \\\\\nC=say \"hi\"\t$5 it's\n"},
        {R"(A="1\n2\t3\\4\x\0101")", "A=1\n2\t3\\4\\xA\n"},
        {"A=\"over\nlines\"\nB='more\n# lines'\nC=1\n", "A=over\nlines\nB=more\n# lines\nC=1\n"},
        {"A=it's\nB=say \"hi\"\n", "A=it's\nB=say \"hi\"\n"},
        // The caller's variables take precedence over earlier lines.
        {"A=1\nB=${A}${OUTSIDE}\nOUTSIDE=in\nC=\"$OUTSIDE\"\nA=2\nD=$A\n",
         "A=1\nB=1out\nOUTSIDE=in\nC=out\nA=2\nD=2\n"},
        {"A=${NONE:-word} $$x 5$\n", "A=word $x 5$\n"},
        {"\nA=pa$word\n", "2: A has one that is not set\nA=pa\n"},
        // Windows line endings.
        {"A=1\r\nB=\"two\r\nlines\"\r\nC='3'\r\n", "A=1\nB=two\nlines\nC=3\n"},
        // Non-breaking spaces, as pasted from web pages.
        {"A=one\u00a0# c\nB\u00a0=\u00a0two\u00a0\nC=\u00a0'x'\n", "A=one\nB=two\nC=x\n"},
        {"export\u00a0A=1\n", ".env:1: invalid line: expected NAME=value"},
        // Error messages never include values.
        {"A=1\nthis is text\n", ".env:2: invalid line: expected NAME=value"},
        {"A=1\n\nB='x\n", ".env:3: the quoted value that starts on this line has no closing quote"},
        {"A='it's'\n",
         ".env:1: unexpected text after the closing quote; escape a quote inside the value as \\'"},
        {"A=pass${word\n",
         ".env:1: the value of A has an invalid \"${\" reference: put the value in single quotes, "
         "or use \"$$\" for a literal dollar sign"},
        {"A=${B:?say it}\n", ".env:1: the variable B must be set: say it"},
    };
    for (const Case& one : cases) {
        EXPECT_EQ(said(one.text), one.want) << one.text;
    }
}

TEST(Compose, RawFilesOfVariables) {
    const auto all =
        read_raw_env_file("# c\r\nA='x $y' # z\r\n\r\n  B=\"\\n\" \r\nGIVEN\r\nC=a=b", "raw.env");
    ASSERT_TRUE(all) << all.error().message;
    std::string out;
    for (const EnvEntry& entry : *all) {
        out += entry.name + "=" + entry.value.value_or("(caller)") + "\n";
    }
    EXPECT_EQ(out, "A='x $y' # z\nB=\"\\n\" \nGIVEN=(caller)\nC=a=b\n");
    const auto input_error = read_raw_env_file("A=1\nB C=2\n", "raw.env");
    ASSERT_FALSE(input_error);
    EXPECT_EQ(input_error.error().message, "raw.env:2: invalid line: expected NAME=value");
}

}  // namespace
}  // namespace nl::compose
