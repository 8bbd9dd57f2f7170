// man-page: the manual page of the program in man's own format, from the table of commands. The
// installation writes it to share/man; nobody has to type this command.

#include "cli/context.h"
#include "cli/help.h"

namespace nl::cli {

namespace {

/// A line as man shows it: no character of it is taken for a request.
std::string man_line(std::string_view text) {
    std::string out;
    if (text.starts_with('.') || text.starts_with('\'')) {
        out += "\\&";
    }
    for (const char c : text) {
        switch (c) {
            case '\\':
                out += "\\e";
                break;
            case '-':
                out += "\\-";
                break;
            default:
                out += c;
        }
    }
    return out;
}

/// Paragraphs run on; indented lines are examples and stay as they are.
std::string man_text(std::string_view text) {
    std::string out;
    bool in_example = false;
    std::size_t start = 0;
    while (start <= text.size()) {
        const std::size_t end = std::min(text.find('\n', start), text.size());
        const std::string_view line = text.substr(start, end - start);
        start = end + 1;
        if (line.starts_with(' ') != in_example && !line.empty()) {
            in_example = !in_example;
            out += in_example ? ".nf\n" : ".fi\n";
        }
        out += line.empty() ? ".sp\n" : man_line(line) + "\n";
    }
    return in_example ? out + ".fi\n" : out;
}

std::string man_flags(const std::vector<FlagSpec>& flags) {
    std::string out;
    for (const FlagSpec& flag : flags) {
        if (flag.hidden) {
            continue;
        }
        const std::string value = flag.kind == FlagKind::Bool ? "" : "=\\fIvalue\\fR";
        out += fmt::format(".TP\n\\fB\\-{}\\fR{}", man_line(flag.name), value);
        if (!flag.alias.empty()) {
            out += fmt::format(", \\fB\\-{}\\fR{}", man_line(flag.alias), value);
        }
        out += "\n" + man_line(flag.help);
        if (!flag.fallback.empty()) {
            out += fmt::format(" Default: {}.", man_line(flag.fallback));
        }
        if (flag.kind == FlagKind::List) {
            out += " May be given several times.";
        }
        out += "\n";
    }
    return out;
}

std::string man_page(const Registry& registry) {
    std::string out = fmt::format(
        ".TH NOMAD\\-LITE 1 \"\" \"nomad-lite {}\" \"User Commands\"\n"
        ".SH NAME\nnomad\\-lite \\- run jobs on a cluster of machines\n"
        ".SH SYNOPSIS\n\\fBnomad\\-lite\\fR \\fIcommand\\fR [\\fIoptions\\fR] [\\fIarguments\\fR]\n"
        ".SH DESCRIPTION\n"
        "Servers agree on jobs and place them on nodes; the nodes run them. The same program is "
        "server, node and command line. It has the commands, files and HTTP API of Nomad {}.\n"
        ".SH COMMANDS\n",
        agent::kVersion,
        agent::kNomadVersion
    );
    for (const auto& [path, command] : registry.all()) {
        if (command.hidden) {
            continue;
        }
        out += fmt::format(
            ".SS {}\n\\fBnomad\\-lite {}\\fR{}{}\n.sp\n{}{}",
            man_line(path),
            man_line(path),
            command.usage.empty() ? "" : " ",
            man_line(command.usage),
            man_text(description(command)),
            man_flags(command.flags)
        );
    }
    out += ".SH GENERAL OPTIONS\nOf every command that asks an agent over HTTP:\n";
    out += man_flags(general_flags(Family::Http));
    out += "The commands of the batch queue (cluster, log, job submit, job cancel) take these:\n";
    out += man_flags(general_flags(Family::BatchQueue));
    out +=
        ".SH FILES\n.TP\n\\fI/etc/nomad.d\\fR\nThe agent's configuration: every *.hcl and *.json, "
        "later names win.\n"
        ".TP\n\\fI/etc/nomad.d/nomad.env\\fR\nEnvironment variables of the systemd unit.\n"
        ".TP\n\\fI/usr/share/doc/nomad\\-lite\\fR\nThe manual, and examples.\n"
        ".SH EXIT STATUS\n0 when it worked, 1 when it failed or was used wrongly, 2 when not "
        "everything could be placed, 127 for an unknown command.\n";
    return out;
}

Result<int> print_man_page(Context& context) {
    context.ui().raw(man_page(context.registry()));
    return 0;
}

}  // namespace

void add_man_page_commands(Registry& registry) {
    registry.add("man-page", "Print the manual page", print_man_page)
        .usage("")
        .help("Prints the manual page in man's format, as it is installed.")
        .family(Family::Local)
        .hidden();
}

}  // namespace nl::cli
