#include "cli/submit/submit_usage.h"

#include "base/letters.h"
#include "base/strings.h"
#include "cli/submit/input_table.h"
#include "expr/capture_adapter.h"

#include <algorithm>
#include <filesystem>

namespace nl::cli {
namespace {

constexpr std::size_t kSubmissionNameLengthMax = 64;

/// The ID is a part of paths and of host names.
bool is_submission_name(const std::string& name) {
    return name.size() <= kSubmissionNameLengthMax &&
           expr::contains_match(name, "^[A-Za-z0-9][A-Za-z0-9_.-]*$");
}

/// Returns what is wrong with the arguments of a new job, or "".
std::string submitted_command_problem(const Context& context) {
    const std::vector<std::string>& command = context.arguments();
    if (command.empty() || strings::trim(command.front()).empty()) {
        return "This command takes a command to run, such as: job submit -wait \"echo hello\"";
    }
    if (!std::ranges::all_of(command, strings::is_utf8)) {
        return "The command is not valid UTF-8";
    }
    if (command.size() == 1) {
        return "";
    }
    if (command.front().contains(' ') && command[1].starts_with('-') &&
        !context.env().file_exists(command.front())) {
        return fmt::format("Flags such as {} must come before the command", command[1]);
    }
    // The shell has replaced the pattern with several files, and only the first went to the flag.
    namespace fs = std::filesystem;
    std::error_code error;
    const fs::file_status status = fs::status(command.front(), error);
    const bool is_data = fs::is_regular_file(status) &&
                         (status.permissions() & fs::perms::owner_exec) == fs::perms::none;
    if (is_data && !first_given_flag(context, {"each", "collect"}).empty()) {
        return fmt::format(
            "\"{}\" is not a program. Put patterns in quotes, as in -each 'data/*.csv', and make a "
            "script executable",
            command.front()
        );
    }
    return "";
}

std::string input_flags_problem(const Context& context) {
    std::vector<std::string> given;
    for (const char* flag : {"each", "each-line", "each-row", "each-value"}) {
        if (context.flags().given(flag)) {
            given.emplace_back(flag);
        }
    }
    return given.size() > 1
               ? fmt::format("Flag -{} cannot be combined with -{}", given[0], given[1])
               : "";
}

std::string here_flags_problem(const Context& context) {
    if (!context.on("here")) {
        // A resumed job has its own mode.
        const std::string flag =
            context.flags().given("resume")
                ? ""
                : first_given_flag(context, {"each-line", "each-row", "node", "stdout", "stderr"});
        return flag.empty() ? input_flags_problem(context)
                            : fmt::format("Flag -{} requires -here", flag);
    }
    if (std::string problem = input_flags_problem(context); !problem.empty()) {
        return problem;
    }
    const std::string flag =
        first_given_flag(context, {"upload", "collect", "to", "disk", "image", "driver", "print"});
    return flag.empty() ? ""
                        : fmt::format(
                              "Flag -here uses this directory and environment, so it cannot be "
                              "combined with -{}",
                              flag
                          );
}

std::string result_flags_problem(const Context& context, const std::string& mode) {
    const auto given = [&](const char* flag) { return context.flags().given(flag); };
    const bool rereads = context.on("reread");
    if (const std::string value = context.text("comments");
        given("comments") &&
        ((value != "skip" && value != "run") || (!given("each-row") && !rereads))) {
        return "Flag -comments takes skip or run, and requires -each-row";
    }
    if (const std::string value = context.text("touched");
        given("touched") && ((value != "keep" && value != "run") || !rereads)) {
        return "Flag -touched takes run or keep, and requires -reread";
    }
    if (given("inputs-complete") && !rereads && !given("after") && !given("after-any")) {
        return "Flag -inputs-complete requires -after or -after-any";
    }
    return given("allow-background") && !context.on("here") && mode != "resume"
               ? "Flag -allow-background requires -here"
               : "";
}

}  // namespace

std::string first_given_flag(const Context& context, std::initializer_list<const char*> flags) {
    const auto* const found =
        std::ranges::find_if(flags, [&](const char* flag) { return context.flags().given(flag); });
    return found == flags.end() ? "" : *found;
}

std::string submit_usage_problem(const Context& context) {
    if (std::string problem = here_flags_problem(context); !problem.empty()) {
        return problem;
    }
    for (const char* flag : {"after", "after-any"}) {
        if (std::ranges::count(context.flags().list(flag), "") > 0) {
            return fmt::format("Flag -{} is empty; give it the ID of an earlier job", flag);
        }
    }
    const std::string mode = first_given_flag(context, {"attach", "resume"});
    if (context.flags().given("to") && !context.on("wait") && mode != "attach") {
        return "Flag -to requires -wait, because results are downloaded when the command waits";
    }
    if (context.on("reread") && mode != "resume") {
        return "Flag -reread requires -resume";
    }
    if (std::string problem = result_flags_problem(context, mode); !problem.empty()) {
        return problem;
    }
    if (mode.empty()) {
        if (context.on("print") && context.on("wait")) {
            return "Flag -print submits nothing, so it cannot be combined with -wait";
        }
        if (const std::string flag = first_given_flag(context, {"after", "after-any"});
            context.on("print") && !flag.empty()) {
            return fmt::format(
                "Flag -print submits nothing, so it cannot be combined with -{}", flag
            );
        }
        if (context.on("print") && context.on("dry-run")) {
            return "Flag -print cannot be combined with -dry-run";
        }
        if (const std::string flag = first_given_flag(context, {"max-parallel", "max-failures"});
            !flag.empty() &&
            first_given_flag(context, {"each", "each-line", "each-row", "each-value"}).empty()) {
            return fmt::format("Flag -{} requires -each", flag);
        }
        if (context.flags().given("name") && !is_submission_name(context.text("name"))) {
            return fmt::format(
                "Flag -name takes up to {} letters, digits and \"-_.\", and begins with a letter "
                "or digit",
                kSubmissionNameLengthMax
            );
        }
        return submitted_command_problem(context);
    }
    const std::string source =
        first_given_flag(context, {"each", "each-line", "each-row", "each-value", "upload"});
    if (!source.empty() && !context.on("reread")) {
        return fmt::format(
            "Flag -{} cannot be combined with -{}{}",
            mode,
            source,
            mode == "resume" ? ", unless you add -reread to change the job's inputs" : ""
        );
    }
    std::string other = first_given_flag(
        context, {"name", "node", "collect", "image", "driver", "print", "env", "stdout", "stderr"}
    );
    if (other.empty() && mode == "attach") {
        other = first_given_flag(
            context,
            {"resume",
             "dry-run",
             "cpus",
             "memory",
             "time",
             "gpus",
             "disk",
             "retries",
             "max-parallel",
             "max-failures",
             "after",
             "after-any"}
        );
    }
    if (!other.empty()) {
        return fmt::format("Flag -{} cannot be combined with -{}", mode, other);
    }
    return context.arguments().empty()
               ? ""
               : fmt::format("Flag -{} uses the job's own command, so it takes none", mode);
}

bool means_late_dry_run(const Context& context) {
    const std::vector<std::string>& command = context.arguments();
    const bool ends_with_flag =
        command.size() > 1 && (command.back() == "-dry-run" || command.back() == "--dry-run");
    if (!ends_with_flag || context.on("dry-run") || std::ranges::count(context.words(), "--") > 0) {
        return false;
    }
    const Environment& env = context.env();
    // Standard input may also be the list of inputs.
    const bool can_ask = env.in_is_terminal && env.err_is_terminal &&
                         context.text("each-line") != "-" && context.text("each-row") != "-";
    if (!can_ask) {
        context.ui().warn(fmt::format(
            "The job runs, and {} is passed to {}. For a preview, put -dry-run before the command. "
            "To omit this warning, put -- before the command.",
            command.back(),
            command.front()
        ));
        return false;
    }
    env.err(fmt::format(
        "Only print the commands (y), or run the job and pass {} to {} (n)? [Y/n] ",
        command.back(),
        command.front()
    ));
    const std::string answer = lower_case(strings::trim(env.read_line().value_or("")));
    return answer != "n" && answer != "no";
}

Result<void> check_other_placeholders(const Context& context) {
    const std::string line = join(context.arguments(), " ");
    if (expr::contains_match(line, R"((^|[\s/;|&("'])(env_parallel|parallel|sem|rush)\s)")) {
        return {};
    }
    if (const std::string mark = expr::first_capture(line, R"((?:^|\s)(::::?\+?)(?:\s|$))");
        !mark.empty()) {
        context.ui().warn(fmt::format(
            "The command gets {} and the words after it as they are. To run it for each input, use "
            "-each 'PATTERN', -each-value a -each-value b, or -here -each-line FILE, with {{}} for "
            "the "
            "input.",
            mark
        ));
    }
    const bool is_array =
        !first_given_flag(context, {"each", "each-line", "each-row", "each-value"}).empty();
    const auto report = [&](const std::string& mark, std::string_view advice) -> Result<void> {
        const auto has_it_in_path = [&](const std::string& word) {
            const std::size_t at = word.find(mark);
            return at != std::string::npos && is_name_in_path(word, at, at + mark.size() - 1);
        };
        if (is_array && std::ranges::any_of(context.arguments(), has_it_in_path)) {
            return failure(
                "The command would get {} as it is, so all items would use the same path. {} If it "
                "needs these braces, put the command into a script.",
                mark,
                advice
            );
        }
        context.ui().warn(fmt::format("The command gets {} as it is. {}", mark, advice));
        return {};
    };
    for (const char* mark : {"{.}", "{/}", "{/.}"}) {
        if (is_array && !context.on("here") && line.contains(mark)) {
            NL_TRY_VOID(report(mark, "Without -here, only {} is replaced with the input."));
        }
    }
    // ${1} is the shell's, and [0-9]{1} is a part of a regular expression.
    const std::string mark =
        expr::first_capture(line, R"((?:^|[^$\])])(\{(?:1(?:\.|/|//|/\.)?|//|#|%)\}))");
    // With -each-row, the table's own checks cover the columns.
    const bool is_column =
        context.flags().given("each-row") && mark.starts_with("{1") && mark != "{1//}";
    return mark.empty() || is_column
               ? Result<void>()
               : report(
                     mark,
                     "With -each or -each-line, {} stands for the whole input. For columns, use "
                     "-here -each-row FILE."
                 );
}

}  // namespace nl::cli
