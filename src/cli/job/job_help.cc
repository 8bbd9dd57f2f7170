// `job help` prints the job file reference, for a terminal or as docs/reference/job-file.md.

#include "base/strings.h"
#include "cli/context.h"
#include "cli/help.h"
#include "jobspec/help/block_help.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

namespace nl::cli {

namespace {

using jobspec::BlockHelp;
using jobspec::KeyHelp;

constexpr std::size_t kBlockHelpWidth = 92;

/// A paragraph for the terminal, with each line indented.
std::string block_paragraph(std::string_view text, const std::string& indent) {
    const std::string lines = wrapped(text, kBlockHelpWidth - indent.size());
    return indent + strings::replace_all(lines, "\n", "\n" + indent) + "\n";
}

std::string block_example(const BlockHelp& block) {
    const std::string_view lines = strings::trim_right(block.example);
    return lines.empty() ? "" : "\n    " + strings::replace_all(lines, "\n", "\n    ") + "\n";
}

std::string block_names(const std::vector<std::string>& names, bool as_links) {
    std::string out;
    for (const std::string& name : names) {
        out += out.empty() ? "" : ", ";
        out += as_links ? fmt::format("[{0}](#{0})", name) : name;
    }
    return out;
}

/// Describes the block's parent blocks, nested blocks and further documentation.
std::string block_relations(const BlockHelp& block, bool as_links) {
    std::string out;
    if (!block.places.empty()) {
        out += fmt::format("Allowed in: {}. ", block_names(block.places, as_links));
    }
    if (!block.blocks.empty()) {
        out += fmt::format("Nested blocks: {}. ", block_names(block.blocks, as_links));
    }
    if (!block.page.empty()) {
        out += as_links ? fmt::format("More: [{0}](../{0}).", block.page)
                        : fmt::format("More: docs/{} in the manual.", block.page);
    }
    return std::string(strings::trim_right(out));
}

std::string block_as_text(const BlockHelp& block) {
    std::string out =
        block.name + "\n\n" + block_paragraph(block.what, "  ") + block_example(block);
    out += block.keys.empty() ? "" : "\nKeys:\n";
    for (const KeyHelp& key : block.keys) {
        std::string facts = key.type;
        if (!key.fallback.empty()) {
            facts += facts.empty() ? "" : ", ";
            facts += key.fallback.starts_with("required") ? "" : "default ";
            facts += strings::replace_all(key.fallback, "`", "");
        }
        out += fmt::format("  {}{}\n", key.name, facts.empty() ? "" : " (" + facts + ")");
        out += key.meaning.empty() ? "" : block_paragraph(key.meaning, "      ");
    }
    if (!block.wrong.empty()) {
        out += "\nCommon problems:\n" + block_paragraph(block.wrong, "  ");
    }
    const std::string relations = block_relations(block, false);
    return relations.empty() ? out : out + "\n" + block_paragraph(relations, "");
}

std::string block_as_markdown(const BlockHelp& block) {
    std::string out = fmt::format("## {}\n{}\n{}", block.name, block.what, block_example(block));
    // Driver options have no descriptions.
    const bool is_driver = block.example.empty();
    if (!block.keys.empty()) {
        out += is_driver ? "\n| option | type |\n|---|---|\n"
                         : "\n| key | type | default | meaning |\n|---|---|---|---|\n";
    }
    for (const KeyHelp& key : block.keys) {
        out += fmt::format("| `{}` | {}", key.name, key.type);
        out += is_driver ? fmt::format("{} |\n", key.fallback.empty() ? "" : ", " + key.fallback)
                         : fmt::format(" | {} | {} |\n", key.fallback, key.meaning);
    }
    if (!block.wrong.empty()) {
        out += fmt::format("\n**Common problems:** {}\n", block.wrong);
    }
    const std::string relations = block_relations(block, true);
    return relations.empty() ? out : out + "\n" + relations + "\n";
}

std::string list_of_blocks(const std::vector<BlockHelp>& all, bool as_links) {
    std::vector<std::string> blocks;
    std::vector<std::string> drivers;
    for (const BlockHelp& block : all) {
        (block.example.empty() ? drivers : blocks).push_back(block.name);
    }
    const std::string first = "Blocks: " + block_names(blocks, as_links) + ".";
    const std::string second = "Driver options: " + block_names(drivers, as_links) + ".";
    return as_links ? first + "\n\n" + second + "\n"
                    : block_paragraph(first, "") + "\n" + block_paragraph(second, "");
}

/// Returns the block called `name`, or else the blocks that have a key called `name`.
Result<std::vector<BlockHelp>> blocks_named(std::vector<BlockHelp> all, std::string_view name) {
    if (const auto found = std::ranges::find(all, name, &BlockHelp::name); found != all.end()) {
        return std::vector<BlockHelp>{*found};
    }
    std::vector<std::string> names;
    for (BlockHelp& block : all) {
        names.push_back(block.name);
        std::erase_if(block.keys, [&](const KeyHelp& key) { return key.name != name; });
    }
    std::erase_if(all, [](const BlockHelp& block) { return block.keys.empty(); });
    if (!all.empty()) {
        return all;
    }
    const std::string meant = nearest(name, names);
    return failure(
        "Unknown job file block or key \"{}\"{}",
        name,
        meant.empty() ? ": `job help` lists the blocks" : "; did you mean \"" + meant + "\"?"
    );
}

Result<int> run_job_help(Context& context) {
    std::vector<BlockHelp> blocks = jobspec::block_help();
    const bool markdown = context.on("markdown");
    std::string out;
    if (!context.arguments().empty()) {
        // `group.restart` and `group restart` mean `restart`.
        const std::string_view name = strings::split(context.arguments().back(), ".").back();
        NL_TRY(blocks, blocks_named(std::move(blocks), name));
    } else if (markdown) {
        out = list_of_blocks(blocks, true);
    } else {
        context.ui().raw(list_of_blocks(blocks, false));
        context.line("\nStart with: {} job help job", context.program());
        return 0;
    }
    for (const BlockHelp& block : blocks) {
        out += out.empty() ? "" : "\n";
        out += markdown ? block_as_markdown(block) : block_as_text(block);
    }
    context.ui().raw(out);
    return 0;
}

}  // namespace

void add_job_help_commands(Registry& registry) {
    registry.add("job help", "Explain a block of the job file", run_job_help)
        .family(Family::Local)
        .usage("[options] [<block>]")
        .arguments(0, kManyArguments, "the name of a block, a key or a driver")
        .help(
            "Describes a job file block, with a minimal example, its keys and defaults, and common "
            "problems. It also accepts the name of a key or a driver. Without a name, it lists the "
            "blocks."
        )
        .example("job help restart")
        .example("job help docker")
        .bool_flag("markdown", "Print Markdown. Without a name, print the entire reference.");
}

}  // namespace nl::cli
