#include "cli/help.h"

#include "base/check.h"
#include "base/strings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::cli {

namespace {

constexpr std::size_t kSynopsisColumn = 24;
constexpr std::size_t kHelpWidth = 92;

struct HelpSection {
    /// The group whose help has the section; "" is the top level.
    std::string_view group;
    std::string_view title;
    /// Separated by spaces. If empty, the section has the commands that no other one lists.
    std::string_view words;
};

constexpr std::string_view kEverydayCommands = "deploy ps logs exec restart rollback down submit";
constexpr std::string_view kGuide =
    "Examples for applications and scripts: docs/guides/everyday-commands.md\n";

// A group without sections has one alphabetical list.
constexpr auto kHelpSections = std::to_array<HelpSection>({
    {"", "Everyday commands", kEverydayCommands},
    {"", "Common commands", "install top doctor run stop status alloc job node agent"},
    {"",
     "Applications and their data",
     "cp port-forward maintenance var volume service deployment queue slurm explain eval scaling "
     "fmt ui"},
    {"",
     "The cluster",
     "cluster server network operator system plugin monitor agent-info config uninstall"},
    {"", "Access control", "user login logout acl namespace quota sentinel tls"},
    {"", "Other commands", ""},
    {"", "For the gRPC batch queue", "log"},
    {"", "Not supported", "license recommendation"},
    {"job", "Common commands", "run submit wait status logs usage restart scale stop start"},
    {"job", "Job files", "init validate plan help import"},
    {"job", "Updates and versions", "rollback revert promote cancel history deployments tag"},
    {"job", "Batch work and workflows", "dispatch runs outputs again pause graph periodic backfill"
    },
    {"job", "Other commands", ""},
    {"cluster", "Subcommands", ""},
    {"cluster", "For the gRPC batch queue", "drain transfer-leader"},
});

constexpr std::string_view kCommonTasks = R"(
To run a script:            nomad-lite submit -here -wait -- python3 fit.py
To read a job's logs:       nomad-lite logs JOB
To give a job a secret:     nomad-lite var set nomad/jobs/JOB NAME=VALUE
To make a backup:           nomad-lite cluster backup
)";

struct FlagSection {
    std::string_view command;
    std::string_view title;
    /// Separated by spaces. Each is a flag's name, or NAME=WHAT to say what its value is.
    std::string_view flags;
};

// Commands with many flags begin with their examples. Flags that are not listed here come last.
constexpr auto kFlagSections = std::to_array<FlagSection>({
    {"job submit",
     "Where it runs",
     "here node=name upload=directory image=name driver=name env=name[=value]"},
    {"job submit",
     "Many inputs",
     "each=pattern each-line=file each-row=file each-value=value comments=skip|run "
     "max-parallel max-failures retries"},
    {"job submit", "Limits of each item", "cpus=number memory=size time gpus disk=size"},
    {"job submit",
     "Results",
     "wait stdout=file stderr=file collect=pattern to=directory allow-background"},
    {"job submit",
     "Earlier jobs",
     "after=job after-any=job inputs-complete attach=job resume=job reread touched=run|keep"},
    {"deploy",
     "The application, for a generated job file",
     "host=host name=name port health=path schedule=cron command=command release=command "
     "with=database volume=directory static=directory"},
    {"deploy",
     "A Compose project, for a generated job file",
     "compose f=file profile=name env-file=file spread"},
    {"deploy",
     "The image",
     "dockerfile=file build-arg=name[=value] build-secret=secret no-build image=name "
     "local-image=name"},
    {"deploy", "Previews", "preview=name ttl"},
    {"deploy", "The deployment", "file=file replace output detach hook=directory"},
});

constexpr auto kGroups = std::to_array<std::pair<std::string_view, std::string_view>>({
    {"acl", "Work with ACL tokens, policies and roles"},
    {"acl auth-method", "Work with auth methods"},
    {"acl binding-rule", "Work with binding rules"},
    {"acl policy", "Work with ACL policies"},
    {"acl role", "Work with ACL roles"},
    {"acl token", "Work with ACL tokens"},
    {"alloc", "Inspect and manage allocations"},
    {"bench", "Put load on a cluster"},
    {"cluster", "Invite machines, rebalance nodes and manage servers"},
    {"cluster settings", "Configure publishing, notifications and Docker volumes"},
    {"config", "Check configurations"},
    {"completion", "Print shell completion scripts"},
    {"deployment", "Inspect and manage deployments"},
    {"eval", "Inspect evaluations"},
    {"maintenance", "Close a site for maintenance, and open it again"},
    {"job", "Submit, inspect, update and stop jobs"},
    {"job import", "Convert files from other systems to job files"},
    {"job periodic", "Work with periodic jobs"},
    {"job tag", "Tag versions of a job"},
    {"license", "Nomad Enterprise licensing (not supported)"},
    {"log", "Read the replicated log of the batch queue"},
    {"monitor", "Stream or export an agent's log"},
    {"namespace", "Work with namespaces"},
    {"network", "Manage the private network"},
    {"network peer", "Connect machines outside the cluster"},
    {"node", "Inspect and drain nodes, and set their eligibility"},
    {"node identity", "Show and renew a node's identity"},
    {"node intro", "Introduce new nodes"},
    {"node meta", "Read and change a node's metadata while it runs"},
    {"node pool", "Work with node pools"},
    {"operator", "Administer the cluster"},
    {"operator audit", "Verify the audit log"},
    {"operator autopilot", "Read and change autopilot's settings"},
    {"operator gossip", "Work with the gossip keyring"},
    {"operator gossip keyring", "List, install, choose and remove gossip keys"},
    {"operator notify", "Inspect and test failure notifications"},
    {"operator publishing", "Manage automatic certificates for published host names"},
    {"operator raft", "Inspect Raft peers and transfer leadership"},
    {"operator rebalance", "Read and change the settings for automatic rebalancing"},
    {"operator root", "Work with the root keyring"},
    {"operator root keyring", "List, rotate and remove root keys"},
    {"operator scheduler", "Read and change the scheduler's settings"},
    {"operator snapshot", "Save, restore and inspect snapshots of the server state"},
    {"operator store", "Configure the storage for backups, images and outputs"},
    {"plugin", "Inspect CSI plugins"},
    {"queue", "Inspect the jobs that wait to run"},
    {"quota", "Work with quotas"},
    {"recommendation", "Nomad Enterprise recommendations (not supported)"},
    {"scaling", "Inspect scaling policies"},
    {"sentinel", "Work with admission policies"},
    {"server", "List, join and remove servers"},
    {"service", "Inspect registered services"},
    {"setup", "Set up Vault for tasks, or see what replaces Consul"},
    {"system", "Clean up and repair the cluster's records"},
    {"system reconcile", "Recompute the servers' job summaries"},
    {"tls", "Create certificates for servers, clients and the CLI"},
    {"tls ca", "Create and inspect certificate authorities"},
    {"tls cert", "Create and inspect certificates"},
    {"user", "Give people and pipelines access to the cluster"},
    {"var", "Store secrets and other variables"},
    {"volume", "Create, move, back up and restore volumes"},
    {"volume claim", "Work with claims to sticky host volumes"},
    {"volume snapshot", "Work with snapshots of CSI volumes"},
});

std::string indented(std::string_view text, std::string_view by) {
    std::string out;
    std::size_t start = 0;
    while (start <= text.size()) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        const std::string_view line = text.substr(start, end - start);
        if (!line.empty()) {
            out += by;
            out += line;
        }
        out += '\n';
        start = end + 1;
    }
    return out;
}

/// Wraps paragraphs to the help width. Indented lines are examples and are left unchanged.
std::string filled(std::string_view text) {
    std::string out;
    std::string paragraph;
    const auto end_paragraph = [&] {
        if (!paragraph.empty()) {
            out += wrapped(paragraph, kHelpWidth) + '\n';
            paragraph.clear();
        }
    };
    for (std::size_t start = 0; start < text.size();) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        const std::string_view line = text.substr(start, end - start);
        if (line.empty() || line.starts_with(' ')) {
            end_paragraph();
            out += line;
            out += '\n';
        } else {
            paragraph += paragraph.empty() ? "" : " ";
            paragraph += line;
        }
        start = end + 1;
    }
    end_paragraph();
    if (!out.empty()) {
        out.pop_back();  // Drop the final newline.
    }
    return out;
}

/// `what` names the value of a text flag.
std::string flag_help(const std::vector<FlagSpec>& flags, std::string_view what = "value") {
    std::string out;
    for (const FlagSpec& spec : flags) {
        if (spec.hidden) {
            continue;
        }
        std::string value;
        switch (spec.kind) {
            case FlagKind::Bool:
                break;
            case FlagKind::Text:
            case FlagKind::List:
                value = fmt::format("=<{}>", what);
                break;
            case FlagKind::Integer:
                value = "=<number>";
                break;
            case FlagKind::Duration:
                value = "=<duration>";
                break;
        }
        const std::string alias =
            spec.alias.empty() ? "" : fmt::format(", -{}{}", spec.alias, value);
        std::string text = spec.help;
        if (!spec.fallback.empty()) {
            text += fmt::format(" Default: {}.", spec.fallback);
        }
        if (spec.kind == FlagKind::List) {
            text += " May be given several times.";
        }
        out += fmt::format(
            "\n  -{}{}{}\n{}", spec.name, value, alias, indented(wrapped(text, kHelpWidth), "    ")
        );
    }
    return out;
}

std::string own_flag_help(const Command& command) {
    std::string out;
    std::vector<FlagSpec> others = command.flags;
    for (const FlagSection& section : kFlagSections) {
        if (section.command != command.path) {
            continue;
        }
        out += fmt::format("\n{}:\n", section.title);
        for (const std::string_view word : strings::split(section.flags, " ")) {
            const auto parts = strings::split(word, "=", 2);
            const auto flag = std::ranges::find(others, parts.front(), &FlagSpec::name);
            NL_ASSERT(flag != others.end());
            out += flag_help({*flag}, parts.back());
            others.erase(flag);
        }
    }
    if (!others.empty()) {
        out +=
            fmt::format("\n{}:\n{}", out.empty() ? "Options" : "Other options", flag_help(others));
    }
    return out;
}

}  // namespace

std::string wrapped(std::string_view text, std::size_t width) {
    std::string out;
    std::size_t column = 0;
    std::size_t start = 0;
    while (start < text.size()) {
        const std::size_t end = std::min(text.find(' ', start), text.size());
        const std::size_t length = end - start;
        if (column > 0 && column + 1 + length > width) {
            out += '\n';
            column = 0;
        } else if (column > 0) {
            out += ' ';
            ++column;
        }
        out += text.substr(start, length);
        column += length;
        start = end + 1;
    }
    return out;
}

std::string group_synopsis(std::string_view path) {
    for (const auto& [name, synopsis] : kGroups) {
        if (name == path) {
            return std::string(synopsis);
        }
    }
    return "";
}

std::string with_program_name(std::string text, std::string_view program) {
    constexpr std::string_view kWritten = "nomad-lite ";
    std::size_t at = program == "nomad-lite" ? std::string::npos : text.find(kWritten);
    while (at != std::string::npos) {
        text.replace(at, kWritten.size() - 1, program);
        at = text.find(kWritten, at + program.size());
    }
    return text;
}

std::string description(const Command& command) {
    std::string examples;
    if (!command.examples.empty()) {
        examples = command.examples.size() == 1 ? "Example:\n" : "Examples:\n";
    }
    for (const std::string& example : command.examples) {
        examples += "\n  $ nomad-lite " + example;
    }
    if (examples.empty()) {
        return command.help;
    }
    const bool has_many_flags =
        std::ranges::count(kFlagSections, command.path, &FlagSection::command) > 0;
    return has_many_flags ? examples + "\n\n" + command.help : command.help + "\n\n" + examples;
}

std::string command_help(const Command& command, std::string_view program) {
    std::string out = fmt::format(
        "Usage: {} {}{}{}\n", program, command.path, command.usage.empty() ? "" : " ", command.usage
    );
    if (!command.aliases.empty()) {
        out += "Also:";
        for (const std::string& alias : command.aliases) {
            out += fmt::format(" {} {}", program, alias);
        }
        out += '\n';
    }
    out += '\n';
    out += indented(filled(with_program_name(description(command), program)), "  ");
    const auto& general = general_flags(command.family);
    out += own_flag_help(command);
    if (!general.empty()) {
        out += fmt::format("\nGeneral options:\n{}", flag_help(general));
    }
    if (command.batch_queue_form != nullptr) {
        out += "\nWith -a or -o the command talks to the batch queue over gRPC:\n";
        out += flag_help(general_flags(Family::BatchQueue));
    }
    while (out.ends_with("\n\n")) {
        out.pop_back();
    }
    return out;
}

std::string short_help(const Registry& registry, std::string_view program) {
    constexpr std::size_t kNameColumn = 10;
    std::string out = fmt::format("Usage: {} <command> [options] [arguments]\n", program);
    for (const auto& [title, words] :
         {std::pair(
              "Everyday commands, for this directory's project or a named job", kEverydayCommands
          ),
          std::pair("The cluster", std::string_view("status top doctor install"))}) {
        out += fmt::format("\n{}:\n", title);
        for (const std::string_view word : strings::split(words, " ")) {
            const Command* command = registry.find(word);
            NL_ASSERT(command != nullptr);
            out += fmt::format("    {:<{}}{}\n", word, kNameColumn, command->synopsis);
        }
    }
    return out + fmt::format(
                     "\n{1}For all commands, run: {0} -help\n"
                     "For help on a command, run: {0} <command> -help\n",
                     program,
                     kGuide
                 );
}

std::string group_help(const Registry& registry, std::string_view path, std::string_view program) {
    std::string out = path.empty()
                          ? fmt::format("Usage: {} <command> [options] [arguments]\n\n", program)
                          : fmt::format(
                                "Usage: {} {} <subcommand> [options] [arguments]\n\n  {}.\n\n",
                                program,
                                path,
                                group_synopsis(path)
                            );
    const auto add = [&](const std::string& word) {
        const std::string full = path.empty() ? word : fmt::format("{} {}", path, word);
        const Command* command = registry.find(full);
        const std::string synopsis = registry.is_group(full) && !group_synopsis(full).empty()
                                         ? group_synopsis(full)
                                     : command != nullptr ? command->synopsis
                                                          : group_synopsis(full);
        out += fmt::format("    {:<{}}{}\n", word, kSynopsisColumn, synopsis);
    };
    std::vector<HelpSection> sections;
    std::vector<std::string> others = registry.next_words(path);
    for (const HelpSection& section : kHelpSections) {
        if (section.group == path) {
            sections.push_back(section);
            for (const std::string_view word : strings::split(section.words, " ")) {
                std::erase(others, word);
            }
        }
    }
    if (sections.empty()) {
        sections.push_back({path, "Subcommands", ""});
    }
    for (const HelpSection& section : sections) {
        out += fmt::format("{}{}:\n", &section == sections.data() ? "" : "\n", section.title);
        if (section.words.empty()) {
            std::ranges::for_each(others, add);
            continue;
        }
        for (const std::string_view word : strings::split(section.words, " ")) {
            add(std::string(word));
        }
    }
    if (path.empty()) {
        out += with_program_name(std::string(kCommonTasks), program);
        out += kGuide;
    }
    out += fmt::format(
        "\nFor help on a command, run: {} {}<{}> -help\n",
        program,
        path.empty() ? "" : fmt::format("{} ", path),
        path.empty() ? "command" : "subcommand"
    );
    return out;
}

}  // namespace nl::cli
