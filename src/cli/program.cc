#include "cli/program.h"

#include "cli/cluster/agent_forms.h"
#include "cli/completion.h"
#include "cli/context.h"
#include "cli/help.h"
#include "cli/requests/command_trace.h"
#include "cli/usage/usage_errors.h"
#include "slurm/options.h"

#include <algorithm>
#include <array>

namespace nl::cli {

namespace {

constexpr int kUnknownCommand = 127;
constexpr int kHelpForGroup = 1;
constexpr int kBatchQueueUsage = 2;

// The groups in which the batch queue's flags may stand before the subcommand: `job -a URL list`.
constexpr std::array<std::string_view, 3> kBatchQueueGroups{"job", "cluster", "log"};

bool is_help(std::string_view word) {
    return word == "-h" || word == "-help" || word == "--help";
}

const FlagSpec* batch_queue_flag(std::string_view word) {
    for (const FlagSpec& spec : general_flags(Family::BatchQueue)) {
        if (is_flag_word(word, spec.name) ||
            (!spec.alias.empty() && is_flag_word(word, spec.alias))) {
            return &spec;
        }
    }
    return nullptr;
}

bool selects_batch_queue_form(std::string_view word) {
    const FlagSpec* spec = batch_queue_flag(word);
    return spec != nullptr && (spec->name == "addr" || spec->name == "output");
}

// -ojson: a one-letter flag with its value attached, as it may stand before the subcommand.
bool has_attached_value(std::string_view word) {
    return word.size() > 2 && (word.starts_with("-a") || word.starts_with("-o")) &&
           word.find('=') == std::string_view::npos && batch_queue_flag(word) == nullptr;
}

struct Found {
    std::string path;
    const Command* command{nullptr};
    std::vector<std::string> group_flags;
    std::vector<std::string> rest;
};

Found find_command(const Registry& registry, const std::vector<std::string>& words) {
    Found found;
    std::size_t i = 1;
    while (i < words.size()) {
        const std::string& word = words[i];
        const bool in_batch_queue_group =
            std::ranges::find(kBatchQueueGroups, found.path) != kBatchQueueGroups.end();
        if (in_batch_queue_group && has_attached_value(word)) {
            found.group_flags.push_back(fmt::format("{}={}", word.substr(0, 2), word.substr(2)));
            ++i;
            continue;
        }
        if (in_batch_queue_group && batch_queue_flag(word) != nullptr) {
            found.group_flags.push_back(word);
            ++i;
            if (word.find('=') == std::string::npos && i < words.size()) {
                found.group_flags.push_back(words[i++]);
            }
            continue;
        }
        const std::string next = found.path.empty() ? word : found.path + " " + word;
        if (registry.find(next) == nullptr && !registry.is_group(next)) {
            break;
        }
        found.path = next;
        ++i;
    }
    found.command = registry.find(found.path);
    found.rest.assign(words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
    return found;
}

std::string base_name(const std::string& path) {
    const auto slash = path.rfind('/');
    return slash == std::string::npos ? path : path.substr(slash + 1);
}

bool asks_for_help(const Command& command, const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (word == "--" || (command.runs_a_program && !word.starts_with('-'))) {
            return false;
        }
        if (is_help(word)) {
            return true;
        }
    }
    return false;
}

FlagOrder flag_order_of(const Command& command) {
    if (command.is_batch_queue() || command.has_plain_arguments) {
        return FlagOrder::Anywhere;
    }
    // Scripts rely on the commands that ignore everything from the first surplus word on.
    return command.runs_a_program || command.arguments.surplus_ignored
               ? FlagOrder::First
               : FlagOrder::DeclaredAnywhere;
}

/// What a group without a command of its own ends with, in the manners of whoever it came from.
int group_misuse(const Found& found) {
    return found.path == "cluster" || found.path == "log" || !found.group_flags.empty()
               ? kBatchQueueUsage
               : kHelpForGroup;
}

int unknown_word(
    const Registry& registry,
    const Found& found,
    const std::string& program,
    const Environment& environment
) {
    const Ui ui(environment, ColorMode::Off, ColorMode::Off);
    // Nomad prints the whole list here, and its tests look for the first line.
    if (!environment.out_is_terminal) {
        const std::string page = group_help(registry, found.path, program);
        environment.out(page.substr(0, page.find('\n') + 1));
    }
    ui.error(unknown_command_message(registry, environment, program, found.path, found.rest));
    return found.path.empty() ? kUnknownCommand : group_misuse(found);
}

int run_command(
    const Registry& registry,
    const Command& chosen,
    const std::vector<std::string>& words,
    const Environment& environment,
    const std::string& program
) {
    const bool batch_queue_words = std::ranges::any_of(words, selects_batch_queue_form);
    const Command& command =
        chosen.batch_queue_form != nullptr && batch_queue_words ? *chosen.batch_queue_form : chosen;
    if (asks_for_help(command, words)) {
        environment.out(command_help(command, program));
        return 0;
    }
    const std::vector<FlagSpec> specs = command.flags + general_flags(command.family);
    const FlagOrder order = flag_order_of(command);
    // `version` looks at nothing that follows it.
    const bool ignores_all = specs.empty() && command.arguments.surplus_ignored;
    auto line = parse_flags(specs, ignores_all ? std::vector<std::string>{} : words, order);
    if (!line) {
        const Context context(
            environment,
            registry,
            command,
            parse_flags(specs, {}, order).value_or(ParsedLine{}),
            program
        );
        return report_flag_error(context, words, line.error().message);
    }
    std::string ignored;
    if (command.arguments.surplus_ignored && line->arguments.size() > command.arguments.most) {
        for (std::size_t i = command.arguments.most; i < line->arguments.size(); ++i) {
            ignored += fmt::format("{}\"{}\"", ignored.empty() ? "" : ", ", line->arguments[i]);
        }
        line->arguments.resize(command.arguments.most);
    }
    Context context(environment, registry, command, std::move(*line), program);
    if (has_wrong_argument_count(context)) {
        return report_argument_count(context);
    }
    if (!ignored.empty()) {
        context.usage_error(
            fmt::format("This command takes {}: {} ignored", command.arguments.words, ignored)
        );
    }
    if (command.family == Family::BatchQueue && context.text("output") != "table" &&
        context.text("output") != "json") {
        return context.usage_error(
            fmt::format("flag -output must be table or json, not \"{}\"", context.text("output"))
        );
    }
    CommandTrace trace(environment, command.path);
    return trace.ended(context.run());
}

}  // namespace

int run(
    const Registry& registry, const std::vector<std::string>& words, const Environment& environment
) {
    const std::string program =
        words.empty() || base_name(words[0]) != "nomad" ? "nomad-lite" : "nomad";
    if (const std::string line = environment.variable("COMP_LINE").value_or(""); !line.empty()) {
        std::vector<std::string> typed =
            typed_words(line, environment.variable("COMP_POINT").value_or(""));
        typed.insert(typed.begin(), "--");
        return run_command(registry, *registry.find("complete"), typed, environment, program);
    }
    if (!words.empty() && std::ranges::count(slurm::kCommands, base_name(words[0])) > 0) {
        std::vector<std::string> line = words;
        line[0] = base_name(words[0]);
        return run_command(registry, *registry.find("slurm"), line, environment, program);
    }
    if (words.size() < 2) {
        environment.out(short_help(registry, program));
        return kUnknownCommand;
    }
    if (is_help(words[1])) {
        environment.out(group_help(registry, "", program));
        return 0;
    }
    std::vector<std::string> spoken = words;
    if (words[1] == "-v" || words[1] == "-version" || words[1] == "--version") {
        spoken[1] = "version";
    }
    if (is_flag_word(words[1], "autocomplete-install") ||
        is_flag_word(words[1], "autocomplete-uninstall")) {
        return run_autocomplete_setup(words, environment, program);
    }
    Found found = find_command(registry, spoken);
    if (found.command == nullptr) {
        if (found.rest.empty()) {
            const std::string message = bare_group_message(registry, environment, program, found.path);
            if (message.empty()) {
                environment.out(group_help(registry, found.path, program));
            } else {
                environment.err(message + "\n");
            }
            return group_misuse(found);
        }
        if (is_help(found.rest.front())) {
            environment.out(group_help(registry, found.path, program));
            return 0;
        }
        return unknown_word(registry, found, program, environment);
    }
    if (registry.is_group(found.path) && found.command->arguments.most == 0 &&
        !found.rest.empty() && !found.rest.front().starts_with('-')) {
        return unknown_word(registry, found, program, environment);
    }
    // The batch queue's `server` runs one with its flags; the word alone asks what it leads to.
    const bool both = found.command->from_batch_queue && registry.is_group(found.path);
    if (both && found.group_flags.empty() && (found.rest.empty() || is_help(found.rest.front()))) {
        environment.out(group_help(registry, found.path, program));
        if (found.rest.empty()) {
            return kHelpForGroup;
        }
        environment.out("\nWithout a subcommand:\n\n" + command_help(*found.command, program));
        return 0;
    }
    std::vector<std::string> line = std::move(found.group_flags);
    line.insert(line.end(), found.rest.begin(), found.rest.end());
    const auto form = agent_form(registry, *found.command, line, environment);
    return run_command(registry, form ? *form : *found.command, line, environment, program);
}

int run(const std::vector<std::string>& words, const Environment& environment) {
    return run(make_registry(), words, environment);
}

}  // namespace nl::cli
