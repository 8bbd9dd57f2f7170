#include "cli/submit/submitter_environment.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"
#include "model/runs/submitter_notes.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <ranges>

namespace nl::cli {

Result<StringMap> read_env_flags(const Context& context) {
    StringMap out;
    for (const std::string& flag : context.flags().list("env")) {
        const std::string name = flag.substr(0, flag.find('='));
        if (!expr::contains_match(name, R"(\A[A-Za-z_]\w*\z)")) {
            return failure(
                "flag -env must be NAME=VALUE or NAME, but \"{}\" is not a variable's name", name
            );
        }
        const std::optional<std::string> value =
            flag.contains('=') ? flag.substr(name.size() + 1) : context.env().variable(name);
        if (!value) {
            return failure(
                "flag -env names {0}, which is not set: export it, or write {0}=VALUE", name
            );
        }
        if (!strings::is_utf8(*value) && !context.on("here")) {
            return failure("the value of -env {} is not valid UTF-8", name);
        }
        out[name] = *value;
    }
    return out;
}

void warn_of_ignored_environment(const Context& context, const StringMap& passed) {
    for (const char* variable : {"VIRTUAL_ENV", "CONDA_PREFIX"}) {
        const std::string path = context.env().variable(variable).value_or("");
        const auto names_it = [&](const std::string& text) { return text.contains(path); };
        // Only raw_exec sees the node's own directories.
        const bool is_used = context.text("driver") == "raw_exec" &&
                             (std::ranges::any_of(context.arguments(), names_it) ||
                              (passed.contains("PATH") && names_it(passed.at("PATH"))));
        if (!path.empty() && !is_used && !context.on("here") && context.text("image").empty()) {
            context.ui().warn(fmt::format(
                "The command does not run in your Python environment {}. To bring packages, run "
                "pip install --target deps, and pass -upload . -env PYTHONPATH=deps.",
                path
            ));
            break;
        }
    }
}

namespace {

/// Returns false if the process has no such descriptor, or may not be inspected.
bool is_standard_input(pid_t process, int descriptor) {
    struct stat own{};
    struct stat other{};
    return ::fstat(STDIN_FILENO, &own) == 0 &&
           ::stat(fmt::format("/proc/{}/fd/{}", process, descriptor).c_str(), &other) == 0 &&
           own.st_dev == other.st_dev && own.st_ino == other.st_ino;
}

/// Scripts and services inherit empty pipes, which are no input. In a pipeline, the command before
/// this one may only be slow, as `sort` is.
bool has_unread_input() {
    constexpr int kProducerTimeoutMs = 2000;
    std::ifstream siblings(fmt::format("/proc/{0}/task/{0}/children", ::getppid()));
    const bool has_producer =
        std::ranges::any_of(std::views::istream<pid_t>(siblings), [](pid_t one) {
            return is_standard_input(one, STDOUT_FILENO) && !is_standard_input(one, STDIN_FILENO);
        });
    pollfd input{STDIN_FILENO, POLLIN, 0};
    int unread = 0;
    return (has_producer && ::poll(&input, 1, kProducerTimeoutMs) == 0) ||
           (::ioctl(STDIN_FILENO, FIONREAD, &unread) == 0 && unread > 0);
}

}  // namespace

Result<void> check_no_unread_input(const Context& context) {
    if (context.env().in_is_terminal || !has_unread_input()) {
        return {};
    }
    const std::string text = fmt::format(
        "The command does not get this standard input. Save it to a file, {}. To ignore it, add "
        "< /dev/null.",
        context.on("here") ? "or pass -each-line -" : "and pass -upload"
    );
    // A loop that reads a list shares its input with the commands in its body.
    const bool knows_parent =
        ::access(fmt::format("/proc/{}/fd/0", ::getppid()).c_str(), F_OK) == 0;
    if (knows_parent && !is_standard_input(::getppid(), STDIN_FILENO)) {
        return failure("{}", text);
    }
    context.ui().warn(text);
    return {};
}

void warn_of_slurm_directives(const Context& context) {
    constexpr std::size_t kHeaderBytesMax = 64U << 10;
    constexpr std::size_t kWordsExaminedMax = 2;
    const std::string line = join(context.arguments(), " ");
    // The script is the program, or the first argument of its interpreter.
    for (const std::string_view word :
         strings::split(strings::trim(line), " ") | std::views::take(kWordsExaminedMax)) {
        const auto path = std::filesystem::path(context.text("upload")) / word;
        std::error_code error;
        if (!std::filesystem::is_regular_file(path, error)) {
            continue;
        }
        std::string header(kHeaderBytesMax, '\0');
        std::ifstream(path).read(header.data(), std::ssize(header));
        if (header.starts_with("#SBATCH") || header.contains("\n#SBATCH")) {
            context.ui().warn(fmt::format(
                "`job submit` ignores the #SBATCH lines of {0}. To apply them, run: {1} slurm "
                "sbatch {0}",
                word,
                context.program()
            ));
            return;
        }
    }
}

StringMap current_environment(const Context& context) {
    StringMap variables;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const auto parts = strings::split(*entry, "=", 2);
        const std::string_view name = parts.front();
        // These describe another job, or a session that may end before this job starts.
        const bool is_stale =
            (name.starts_with("NOMAD_") && !name.starts_with("NOMAD_LITE_")) ||
            name.starts_with("SLURM_") || name == "XDG_RUNTIME_DIR" || name == "SSH_AUTH_SOCK" ||
            (name == "TMPDIR" && !context.env().file_exists(std::string(parts.back())));
        if (parts.size() == 2 && !is_stale) {
            variables.emplace(name, parts.back());
        }
    }
    return variables;
}

std::string encoded_environment(
    StringMap variables, const std::string& directory, const std::string& script
) {
    variables.try_emplace("PWD", directory);
    variables.erase(std::string(model::kSubmittedScriptVariable));
    if (!script.empty()) {
        variables[std::string(model::kSubmittedScriptVariable)] = script;
    }
    variables[std::string(model::kSubmitterGroupVariable)] = std::to_string(::getegid());
    std::string entries;
    for (const auto& [name, value] : variables) {
        entries.append(name).append("=").append(value).push_back('\0');
    }
    return base64_encode(entries);
}

}  // namespace nl::cli
