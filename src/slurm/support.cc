#include "slurm/support.h"

#include "slurm/reports.h"

#include <algorithm>
#include <array>

namespace nl::slurm {
namespace {

struct SupportHeading {
    Support support;
    std::string_view text;
};

constexpr std::array<SupportHeading, 4> kSupportHeadings{{
    {Support::Applied, "Applied"},
    {Support::Accepted, "Accepted"},
    {Support::Ignored, "Ignored with a warning"},
    {Support::Refused, "Refused"},
}};

std::vector<std::string> fields_with(Support support, std::string_view command) {
    std::vector<std::string> out;
    for (const FieldSupport& field : format_fields(command)) {
        if (field.support == support) {
            out.push_back(field.name);
        }
    }
    std::ranges::sort(out);
    return out;
}

std::string help_line(const OptionSpec& spec) {
    const std::string letter = spec.letter == '\0' ? "" : fmt::format("-{},", spec.letter);
    const std::string alias = spec.alias == spec.name ? "" : fmt::format(", --{}", spec.alias);
    const char* const optional = spec.value == '?' ? "[=VALUE]" : "";
    return fmt::format(
        "  {:3} --{}{}{}\n", letter, spec.name, alias, spec.needs_value() ? "=VALUE" : optional
    );
}

std::string wrapped_words(const std::vector<std::string>& words) {
    constexpr std::size_t kLineWidth = 80;
    std::string out;
    std::string line = " ";
    for (const std::string& word : words) {
        if (line.size() + word.size() >= kLineWidth) {
            out += line + "\n";
            line = " ";
        }
        line += " " + word;
    }
    return out + line + "\n";
}

std::string table_row(
    std::string_view kind, std::string_view heading, const std::vector<std::string>& names
) {
    return names.empty()
               ? ""
               : fmt::format("| {} | {} | `{}` |\n", kind, heading, fmt::join(names, "`, `"));
}

}  // namespace

std::vector<FieldSupport> format_fields(std::string_view command) {
    if (command == "squeue" || command == "sinfo") {
        return command == "squeue" ? squeue_fields() : sinfo_fields();
    }
    return command == "sacct" ? sacct_fields() : std::vector<FieldSupport>();
}

std::string describe_options(std::string_view command) {
    std::string options;
    std::string fields;
    for (const SupportHeading& heading : kSupportHeadings) {
        std::string lines;
        for (const OptionSpec& spec : option_specs(command)) {
            lines += spec.support == heading.support ? help_line(spec) : "";
        }
        options += lines.empty() ? "" : fmt::format("\n{}:\n{}", heading.text, lines);
        if (const auto names = fields_with(heading.support, command); !names.empty()) {
            fields += fmt::format("\n{} format fields:\n{}", heading.text, wrapped_words(names));
        }
    }
    return options + fields;
}

std::string support_tables() {
    std::vector<std::string> sections;
    for (const std::string_view command : kCommands) {
        std::string options;
        std::string fields;
        for (const SupportHeading& heading : kSupportHeadings) {
            std::vector<std::string> names;
            for (const OptionSpec& spec : option_specs(command)) {
                if (spec.support == heading.support) {
                    names.push_back(fmt::format("--{}", spec.name));
                }
            }
            options += table_row("Options", heading.text, names);
            fields += table_row("Fields", heading.text, fields_with(heading.support, command));
        }
        sections.push_back(fmt::format(
            "## {}\n| Kind | Support | Names |\n|---|---|---|\n{}{}", command, options, fields
        ));
    }
    return fmt::format("{}", fmt::join(sections, "\n"));
}

}  // namespace nl::slurm
