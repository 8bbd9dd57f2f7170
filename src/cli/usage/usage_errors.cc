#include "cli/usage/usage_errors.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/everyday/project.h"
#include "cli/help.h"
#include "cli/usage/other_tools.h"

#include <algorithm>
#include <span>

namespace nl::cli {
namespace {

/// The usage line, the error and the pointer to the help take the other lines.
constexpr std::size_t kAdviceLinesMax = kUsageErrorLinesMax - 3;

bool is_dash_word(const std::string& word) {
    return word.size() > 1 && word.starts_with('-');
}

struct AdviceFiller {
    const Environment& environment;
    const std::string& program;

    /// `word` is the other tool's command, and `operands` are the words after it.
    std::string operator()(
        std::string_view advice,
        const std::string& word = "",
        std::span<const std::string> operands = {}
    ) const {
        // Without that tool's flags, their values cannot be told from operands.
        if (std::ranges::any_of(operands, is_dash_word)) {
            operands = {};
        }
        std::vector<std::string> quoted;
        for (const std::string& operand : operands) {
            quoted.push_back(operand.contains('\n') ? "…" : shell_word(operand));
        }
        std::string first = quoted.size() == 1 ? quoted.front() : "";
        std::string count = "COUNT";
        // Compose writes web=3.
        if (const auto parts =
                strings::split(operands.size() == 1 ? std::string_view(operands[0]) : "", "=");
            parts.size() == 2 && parse_integer(parts[1])) {
            first = shell_word(std::string(parts[0]));
            count = parts[1];
        } else if (quoted.size() == 2 && parse_integer(quoted[1])) {
            first = quoted[0];
            count = quoted[1];
        } else if (advice.contains("{count}") && parse_integer(first)) {
            count = std::exchange(first, "");
        }
        const auto or_else = [](const std::string& text, const char* name) {
            return text.empty() ? std::string(name) : text;
        };
        const std::string job = advice.contains("{job}") ? local_job_name(environment) : "";
        // Where a job is expected, an operand in a project's directory may well be a service.
        const std::string local = advice.contains("{id}") ? local_job_name(environment) : "";
        const std::string id = local.empty() ? first : operands.empty() ? shell_word(local) : "";
        const std::pair<const char*, std::string> values[]{
            {"{job}", job.empty() ? "JOB" : shell_word(job)},
            {"{word}", word + (quoted.empty() ? "" : " " + join(quoted, " "))},
            {"{count}", count},
            {"{service}", or_else(first, "SERVICE")},
            {"{name}", or_else(first, "NAME")},
            {"{id}", or_else(id, "JOB")},
            {"{command}", or_else(join(quoted, " "), "COMMAND")},
        };
        std::string out = with_program_name(std::string(advice), program);
        for (const auto& [mark, value] : values) {
            out = strings::replace_all(out, mark, value);
        }
        return out;
    }
};

bool is_command_or_group(const Registry& registry, const std::string& path) {
    return registry.find(path) != nullptr || registry.is_group(path);
}

/// Looks up the first two words, and then the first one.
std::string advice_for_command(const AdviceFiller& fill, std::span<const std::string> words) {
    for (std::size_t length = std::min<std::size_t>(2, words.size()); length > 0; --length) {
        const std::string key = length == 2 ? words[0] + " " + words[1] : words[0];
        if (const std::string_view advice = advice_for_word("", key); !advice.empty()) {
            return fill(advice, key, words.subspan(length));
        }
    }
    return "";
}

/// Returns the subcommand of `path` that means the same as `verb`, or "".
std::string synonymous_subcommand(
    const Registry& registry, const std::string& path, const std::string& verb
) {
    for (const std::string_view synonym : strings::split(synonyms_of_verb(verb), "|")) {
        if (std::string other = fmt::format("{} {}", path, synonym);
            registry.find(other) != nullptr) {
            return other;
        }
    }
    return "";
}

/// Returns the command that the word is a misspelling of, or "".
std::string similar_command(
    const Registry& registry, const std::string& path, const std::string& word
) {
    std::vector<std::string> candidates = registry.next_words(path);
    if (path.empty()) {
        candidates.insert(candidates.end(), {"submit", "run", "stop"});
    }
    const std::string prefix = path.empty() ? "" : path + " ";
    // A subcommand without its group is more likely than a typing error.
    for (const char* group : {"job", "alloc", "cluster", "node", "operator"}) {
        if (std::string other = fmt::format("{} {}", group, word);
            path.empty() && is_command_or_group(registry, other)) {
            return other;
        }
    }
    const std::string near = nearest(word, candidates);
    return near.empty() ? "" : prefix + near;
}

struct Suggestion {
    /// One of our commands, or else advice from the table.
    std::string command{};
    std::string advice{};
};

/// `words` begins with the group's path, which has `known` words.
Suggestion suggest_command(
    const Registry& registry,
    const AdviceFiller& fill,
    const std::string& path,
    std::span<const std::string> words,
    std::size_t known
) {
    const std::string& unknown = words[known];
    if (!path.empty() && advice_for_word("", path + " " + unknown).empty()) {
        if (std::string other = synonymous_subcommand(registry, path, unknown); !other.empty()) {
            return {.command = std::move(other)};
        }
    }
    // Skip words such as "docker compose", and the flags that Compose has before its command.
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string& word = words[i];
        const bool is_last = i + 1 == words.size();
        const bool has_row = !is_last && !advice_for_word("", word + " " + words[i + 1]).empty();
        if (is_dash_word(word) || (is_command_prefix(word) && !is_last && !has_row)) {
            continue;
        }
        if (i > 0 && !has_row && registry.find(word) != nullptr) {
            return {.command = word};
        }
        if (std::string advice = advice_for_command(fill, words.subspan(i)); !advice.empty()) {
            const bool is_typing_error = i == 0 && !has_row && known > 0 &&
                                         !similar_command(registry, path, unknown).empty();
            return is_typing_error ? Suggestion() : Suggestion{.advice = std::move(advice)};
        }
        if (i > 0 && i >= known && registry.is_group(word)) {
            return {.command = word};
        }
        if (i == 0 || !is_dash_word(words[i - 1])) {
            break;
        }
    }
    return {};
}

/// Returns the name under which the table has the flag, as "j" for -j4 or -j+0.
std::string listed_flag_name(const std::string& command, const std::string& word) {
    std::string name = word == "-0" ? "0" : flag_name(word);
    const bool has_attached_value = name.size() > 1 && !word.starts_with("--") &&
                                    std::string_view("0123456789+{").contains(name[1]);
    return has_attached_value && advice_for_word(command, name).empty() ? name.substr(0, 1) : name;
}

/// Returns the words that are meant as flags of the command itself.
std::vector<std::string> own_flag_words(
    const Command& command, std::span<const FlagSpec> specs, const std::vector<std::string>& words
) {
    std::vector<std::string> out;
    bool may_be_value = false;
    for (const std::string& word : words) {
        if (word == "--" || (command.runs_a_program && !is_dash_word(word) && !may_be_value)) {
            break;
        }
        const FlagSpec* spec = find_flag(specs, flag_name(word));
        may_be_value = is_dash_word(word) && !word.contains('=') &&
                       (spec == nullptr || spec->kind != FlagKind::Bool);
        if (is_dash_word(word)) {
            out.push_back(word);
        }
    }
    return out;
}

void print_usage_line(const Context& context) {
    // Nomad prints the whole help page here, and its tests look for the first line.
    if (!context.command().is_batch_queue() && !context.env().out_is_terminal) {
        const Command& command = context.command();
        context.line("Usage: {} {} {}", context.program(), command.path, command.usage);
    }
}

}  // namespace

std::string unknown_command_message(
    const Registry& registry,
    const Environment& environment,
    const std::string& program,
    const std::string& path,
    const std::vector<std::string>& rest
) {
    const std::string& word = rest.front();
    const std::string prefix = path.empty() ? "" : path + " ";
    const bool is_flag = word.starts_with('-');
    std::vector<std::string> words;
    for (const std::string_view part : strings::split(path, " ")) {
        if (!part.empty()) {
            words.emplace_back(part);
        }
    }
    const std::size_t known = words.size();
    words.insert(words.end(), rest.begin(), rest.end());
    Suggestion found = suggest_command(registry, {environment, program}, path, words, known);
    if (found.command.empty() && found.advice.empty() && !is_flag) {
        found.command = similar_command(registry, path, word);
    }
    std::string out = is_flag ? fmt::format("unknown flag \"{}\"", word)
                              : fmt::format("unknown command \"{}{}\"", prefix, word);
    if (!found.command.empty()) {
        out += fmt::format("; did you mean \"{}\"?", found.command);
    }
    if (is_flag) {
        out += "\nFlags come after the command's name.";
    }
    // GNU parallel's command lines begin with its flags or with the user's program.
    const bool is_parallel = std::ranges::count(rest, ":::") + std::ranges::count(rest, "::::") > 0;
    if (is_parallel && found.command.empty()) {
        found.advice = with_program_name(std::string(advice_for_word("", "parallel")), program);
    }
    if (!found.advice.empty()) {
        out += "\n" + found.advice;
    }
    return out + fmt::format("\nFor a list of commands try '{} {}-help'", program, prefix);
}

std::string bare_group_message(
    const Registry& registry,
    const Environment& environment,
    const std::string& program,
    const std::string& path
) {
    const std::string_view advice = advice_for_word("", path);
    if (advice.empty()) {
        return "";
    }
    return fmt::format(
        "\"{0}\" needs a subcommand: {1}\n{2}\nFor a list of commands try '{3} {0} -help'",
        path,
        join(registry.next_words(path), ", "),
        AdviceFiller{environment, program}(advice),
        program
    );
}

int report_flag_error(
    const Context& context, const std::vector<std::string>& words, std::string error
) {
    const Command& command = context.command();
    const std::vector<FlagSpec> specs = command.flags + general_flags(command.family);
    const AdviceFiller fill{context.env(), context.program()};
    std::vector<std::string_view> given;
    std::string lines;
    std::size_t line_count = 0;
    for (const std::string& word : own_flag_words(command, specs, words)) {
        const std::string name = listed_flag_name(command.path, word);
        // A declared flag can have another tool's kind of value, as in -tail=100.
        // Only formats text: this adds advice to it.
        const bool is_wrong =
            find_flag(specs, name) == nullptr || error.starts_with("flag -" + name + " ");
        const std::string_view advice = is_wrong ? advice_for_word(command.path, name) : "";
        const std::size_t size = strings::split(advice, "\n").size();
        if (advice.empty() || std::ranges::count(given, advice) > 0 ||
            line_count + size > kAdviceLinesMax) {
            continue;
        }
        given.push_back(advice);
        line_count += size;
        // The table knows better than a similar spelling.
        // Only formats text: this removes the guess.
        if (const std::size_t guess = error.find("; did you mean");
            guess != std::string::npos && error.contains(": -" + flag_name(word) + ";")) {
            error.erase(guess);
        }
        const bool is_sentence = advice == advice_for_word(command.path, kWrongArguments);
        lines += fmt::format("\n{}{}", is_sentence ? "" : "For -" + name + ": ", fill(advice));
    }
    // Otherwise the next attempt would pass GNU parallel's inputs to the command.
    const auto separator = std::ranges::find_if(words, [&](const std::string& word) {
        return word.starts_with(':') && !advice_for_word(command.path, word).empty();
    });
    if (separator != words.end() && line_count < kAdviceLinesMax) {
        lines += fmt::format(
            "\nFor the inputs after \"{}\": {}",
            *separator,
            advice_for_word(command.path, *separator)
        );
    }
    print_usage_line(context);
    return context.usage_error(error + lines);
}

int report_unknown_flag(const Context& context, const std::string& word) {
    const Command& command = context.command();
    const std::vector<std::string> words{word};
    const auto parsed =
        parse_flags(command.flags + general_flags(command.family), words, FlagOrder::First);
    // A valid flag is an argument only after "--", or if several are combined in one word.
    return parsed ? context.usage_error(
                        fmt::format("Flags such as {} must come before the arguments", word)
                    )
                  : report_flag_error(context, words, parsed.error().message);
}

bool has_wrong_argument_count(const Context& context) {
    const ArgumentRule& rule = context.command().arguments;
    return context.arguments().size() < rule.least || context.arguments().size() > rule.most;
}

int report_argument_count(const Context& context) {
    const Command& command = context.command();
    const std::vector<std::string>& arguments = context.arguments();
    const FlagSpec* job = find_flag(command.flags, "job");
    // Commands on an allocation that may be named by its job.
    const bool by_job = job != nullptr && job->kind == FlagKind::Bool;
    if (by_job && arguments.empty()) {
        return context.usage_error(
            context.on("job") ? "A job ID is required" : "An allocation ID is required"
        );
    }
    if (by_job && command.runs_a_program) {
        return context.usage_error("A command is required");
    }
    const std::vector<FlagSpec> specs = command.flags + general_flags(command.family);
    const auto flag = std::ranges::find_if(arguments, [&](const std::string& word) {
        return !flag_name(word).empty() && find_flag(specs, flag_name(word)) == nullptr;
    });
    if (flag != arguments.end() && arguments.size() > command.arguments.most) {
        return report_unknown_flag(context, *flag);
    }
    std::string message = fmt::format("This command takes {}", command.arguments.words);
    if (const auto advice = advice_for_word(command.path, kWrongArguments); !advice.empty()) {
        message += "\n" + AdviceFiller{context.env(), context.program()}(advice);
    }
    return context.usage_error(message);
}

}  // namespace nl::cli
