#include "cli/completion.h"

#include "cli/context.h"
#include "cli/everyday/target.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <set>

namespace nl::cli {

namespace {

constexpr std::string_view kMarker = "# nomad-lite completion";

struct StartFile {
    std::string_view shell;
    std::string_view path;
};

constexpr std::array<StartFile, 3> kStartFiles{
    StartFile{.shell = "bash", .path = ".bashrc"},
    StartFile{.shell = "zsh", .path = ".zshrc"},
    StartFile{.shell = "fish", .path = ".config/fish/config.fish"},
};

/// What an argument names, by the word for it in a command's usage line, as the search knows it.
constexpr std::array<std::pair<std::string_view, std::string_view>, 12> kArgumentNouns{{
    {"job", "jobs"},
    {"parameterized job", "jobs"},
    {"allocation", "allocs"},
    {"node", "nodes"},
    {"node_id", "nodes"},
    {"deployment id", "deployment"},
    {"evaluation", "evals"},
    {"namespace", "namespaces"},
    {"node-pool", "node_pools"},
    {"volume id", "volumes"},
    {"vol id", "volumes"},
    {"plugin", "plugins"},
}};

std::vector<std::string> search_ids(Api& api, std::string_view kind, const std::string& prefix) {
    const auto answer = api.post({"search"}, {}, Value::Map{{"Prefix", prefix}, {"Context", std::string(kind)}});
    return answer ? texts(Doc(*answer)["Matches"][kind].list()) : std::vector<std::string>();
}

/// Completes a command that takes jobs and services. `typed` has the finished arguments.
std::vector<std::string> complete_job_or_service(
    const Context& context,
    Api& api,
    const Command& command,
    const std::vector<std::string>& typed,
    const std::string& unfinished
) {
    std::vector<std::string> out;
    Value job = typed.empty() ? Value() : api.get_for_display({"job", typed.front()});
    const bool is_job_named = !job.is_null();
    if (!is_job_named && command.usage.contains("[<job>]")) {
        const auto project = for_display(find_project(context, ProjectSearch::JobFileOnly));
        job = project ? project->job().value() : Value();
    }
    // The words after the service of `exec` are its command.
    const bool is_past_service = command.runs_a_program && typed.size() > (is_job_named ? 1U : 0U);
    for (const JobService& service : is_past_service ? std::vector<JobService>() : list_services(job)) {
        const std::string& name = command.usage.contains("<group>") ? service.group : service.name;
        if (name.starts_with(unfinished) && std::ranges::count(out, name) == 0) {
            out.push_back(name);
        }
    }
    if (typed.empty()) {
        std::ranges::move(search_ids(api, "jobs", unfinished), std::back_inserter(out));
    }
    if (typed.empty() && out.empty() && find_flag(command.flags, "job") != nullptr) {
        return search_ids(api, "allocs", unfinished);
    }
    return out;
}

/// Returns the finished arguments among the words that follow the command's path.
std::vector<std::string> finished_arguments(const Command& command, std::span<const std::string> words) {
    const auto line = parse_flags(
        command.flags + general_flags(command.family),
        words.first(words.empty() ? 0 : words.size() - 1),
        command.runs_a_program ? FlagOrder::First : FlagOrder::DeclaredAnywhere
    );
    return line ? line->arguments : std::vector<std::string>();
}

/// Ids that the cluster has for the command's first argument; none when it cannot be asked, and
/// then quietly: a shell waits.
std::vector<std::string> complete_argument(Context& context, const std::string& unfinished) {
    std::string path;
    std::span<const std::string> rest = context.arguments();
    for (; !rest.empty(); rest = rest.subspan(1)) {
        const std::string next = path.empty() ? rest.front() : path + " " + rest.front();
        if (context.registry().find(next) == nullptr && !context.registry().is_group(next)) {
            break;
        }
        path = next;
    }
    const Command* command = context.registry().find(path);
    const std::size_t open = command == nullptr ? std::string::npos : command->usage.find('<');
    if (open == std::string::npos || command->family != Family::Http) {
        return {};
    }
    const std::string_view noun =
        std::string_view(command->usage).substr(open + 1, command->usage.find('>') - open - 1);
    const auto known =
        std::ranges::find(kArgumentNouns, noun, [](const auto& one) { return one.first; });
    if (known == kArgumentNouns.end()) {
        return {};
    }
    const auto api = context.api();
    if (!api) {
        context.ui().error(api.error().message);
        return {};
    }
    if (command->usage.contains("<service>") || command->usage.contains("<group>")) {
        const std::vector<std::string> typed = finished_arguments(*command, rest);
        return complete_job_or_service(context, **api, *command, typed, unfinished);
    }
    return search_ids(**api, known->second, unfinished);
}

std::string source_line(std::string_view shell, const std::string& program) {
    if (shell == "fish") {
        return fmt::format("{} completion fish | source {}", program, kMarker);
    }
    return fmt::format("eval \"$({} completion {})\" {}", program, shell, kMarker);
}

std::string without_marked_lines(const std::string& text) {
    std::string out;
    std::size_t start = 0;
    while (start < text.size()) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        const std::string_view line = std::string_view(text).substr(start, end - start);
        if (!line.ends_with(kMarker)) {
            out += line;
            out += '\n';
        }
        start = end + 1;
    }
    return out;
}

}  // namespace

std::vector<std::string> complete(const Registry& registry, const std::vector<std::string>& words) {
    const std::string unfinished = words.empty() ? "" : words.back();
    std::string path;
    for (std::size_t i = 0; i + 1 < words.size(); ++i) {
        const std::string next = path.empty() ? words[i] : path + " " + words[i];
        if (registry.find(next) != nullptr || registry.is_group(next)) {
            path = next;
        }
    }
    std::set<std::string> found;
    const auto offer = [&](const std::string& word) {
        if (word.starts_with(unfinished)) {
            found.insert(word);
        }
    };
    const Command* command = registry.find(path);
    if (command != nullptr && unfinished.starts_with('-')) {
        for (const FlagSpec& spec : command->flags + general_flags(command->family)) {
            if (!spec.hidden) {
                offer("-" + spec.name + (spec.kind == FlagKind::Bool ? "" : "="));
            }
        }
        offer("-help");
    } else if (path.empty() || registry.is_group(path)) {
        for (const std::string& word : registry.next_words(path)) {
            offer(word);
        }
        if (path.empty()) {
            offer("submit");
        }
    }
    return {found.begin(), found.end()};
}

std::string completion_script(const std::string& shell, const std::string& program) {
    std::string function = program;
    for (char& c : function) {
        c = c == '-' ? '_' : c;
    }
    if (shell == "bash") {
        return fmt::format(
            "_{1}_complete() {{\n"
            "    local IFS=$'\\n'\n"
            "    COMPREPLY=($({0} complete -- \"${{COMP_WORDS[@]:1:COMP_CWORD}}\" 2>/dev/null))\n"
            "    if [[ ${{#COMPREPLY[@]}} -eq 1 && ${{COMPREPLY[0]}} == *= ]]; then\n"
            "        compopt -o nospace\n"
            "    fi\n"
            "}}\n"
            "complete -o default -F _{1}_complete {0}\n",
            program,
            function
        );
    }
    if (shell == "zsh") {
        return fmt::format(
            "#compdef {0}\n"
            "_{1}_complete() {{\n"
            "    local -a found\n"
            "    found=(${{(f)\"$({0} complete -- \"${{(@)words[2,$CURRENT]}}\" 2>/dev/null)\"}})\n"
            "    if (( ${{#found}} )); then\n"
            "        compadd -Q -- $found\n"
            "    else\n"
            "        _files\n"
            "    fi\n"
            "}}\n"
            "compdef _{1}_complete {0}\n",
            program,
            function
        );
    }
    if (shell == "fish") {
        return fmt::format(
            "function __{1}_complete\n"
            "    set -l typed (commandline -opc)\n"
            "    {0} complete -- $typed[2..-1] (commandline -ct) 2>/dev/null\n"
            "end\n"
            "complete -c {0} -a '(__{1}_complete)'\n",
            program,
            function
        );
    }
    return "";
}

std::vector<std::string> typed_words(std::string_view line, std::string_view point) {
    std::size_t end = line.size();
    std::from_chars(point.data(), point.data() + point.size(), end);
    line = line.substr(0, std::min(end, line.size()));
    std::vector<std::string> words{""};
    for (const char c : line) {
        if (c != ' ') {
            words.back() += c;
        } else if (!words.back().empty()) {
            words.emplace_back();
        }
    }
    // The first is the program's name.
    words.erase(words.begin());
    return words;
}

int run_autocomplete_setup(
    const std::vector<std::string>& words,
    const Environment& environment,
    const std::string& program
) {
    const Ui ui(environment, ColorMode::Off, ColorMode::Off);
    const bool install = is_flag_word(words[1], "autocomplete-install");
    const std::string home = environment.variable("HOME").value_or("");
    if (home.empty()) {
        ui.error("cannot find the shell's startup files: HOME is not set");
        return 1;
    }
    bool any = false;
    for (const StartFile& file : kStartFiles) {
        const std::string path = fmt::format("{}/{}", home, file.path);
        if (!environment.file_exists(path)) {
            continue;
        }
        const auto before = environment.read_file(path);
        if (!before) {
            ui.error(before.error().message);
            return 1;
        }
        std::string after = without_marked_lines(*before);
        if (install) {
            after += source_line(file.shell, program) + "\n";
        }
        if (after != *before) {
            if (const auto written = environment.write_file(path, after); !written) {
                ui.error(written.error().message);
                return 1;
            }
        }
        any = true;
        ui.line(fmt::format(
            "{} {}; it takes effect in the next shell", install ? "added to" : "removed from", path
        ));
    }
    if (!any) {
        ui.error(fmt::format("no bash, zsh or fish startup file found in {}", home));
        return 1;
    }
    return 0;
}

namespace {

Result<int> print_script(Context& context) {
    const std::string script = completion_script(context.argument(0), context.program());
    if (script.empty()) {
        return context.usage_error(fmt::format(
            "no completion for shell \"{}\"; supported shells are bash, zsh and fish", context.argument(0)
        ));
    }
    context.ui().raw(script);
    return 0;
}

Result<int> print_completions(Context& context) {
    std::vector<std::string> found = complete(context.registry(), context.arguments());
    const std::string unfinished = context.arguments().empty() ? "" : context.arguments().back();
    if (found.empty() && !unfinished.starts_with('-')) {
        found = complete_argument(context, unfinished);
    }
    for (const std::string& word : found) {
        context.ui().line(word);
    }
    return 0;
}

}  // namespace

void add_completion_commands(Registry& registry) {
    registry.add("completion", "Print a shell's completion script", print_script)
        .usage("<bash|zsh|fish>")
        .arguments(1, 1, "one argument: bash, zsh or fish")
        .help(
            "Prints a script that completes commands, flags and the names of jobs and services in that shell.\n\n"
            "Examples:\n\n"
            "  $ eval \"$(nomad-lite completion bash)\"\n"
            "  $ nomad-lite completion fish | source"
        )
        .family(Family::Local);

    registry.add("complete", "Print completions for a shell's completion script", print_completions)
        .usage("-- <words>")
        .arguments(0, kManyArguments, "words")
        .help("Prints the possible completions, one per line.")
        .hidden();
}

}  // namespace nl::cli
