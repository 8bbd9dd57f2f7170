#include "jobspec/help/block_help.h"

#include "base/strings.h"
#include "base/value_access.h"
#include "jobspec/canonicalize.h"
#include "jobspec/driver_options.h"
#include "jobspec/hcl/rules.h"
#include "jobspec/help/block_descriptions.h"
#include "jobspec/jobspec.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

namespace nl::jobspec {
namespace {

using HelpByName = std::map<std::string, BlockHelp, std::less<>>;
/// The path from the job to a nested block, outermost first.
using BlockPath = std::vector<const BlockRule*>;

void parse_description_line(std::string_view line, BlockHelp& block) {
    if (line.starts_with("    ")) {
        block.example += fmt::format("{}\n", line.substr(4));
    } else if (line.starts_with("> ")) {
        block.what = line.substr(2);
    } else if (line.starts_with("! ")) {
        block.wrong = line.substr(2);
    } else if (const auto parts = strings::split(line, ": ", 2); parts.size() == 2) {
        const auto key = strings::split(parts[0], " = ", 2);
        block.keys.push_back(
            {.name = std::string(key[0]),
             .fallback = key.size() == 2 ? std::string(key[1]) : std::string(),
             .meaning = std::string(parts[1])}
        );
    }
}

void parse_descriptions(std::string_view text, HelpByName& all) {
    BlockHelp* block = nullptr;
    for (const std::string_view line : strings::split(text, "\n")) {
        if (line.starts_with("# ")) {
            const auto head = strings::split(line.substr(2), " ", 2);
            block = &all[std::string(head[0])];
            block->name = head[0];
            block->page = head.size() == 2 ? head[1] : "";
        } else if (block != nullptr) {
            parse_description_line(line, *block);
        }
    }
}

/// What the servers store for an empty block at the end of the path, as JSON.
Value stored_empty_block(const BlockPath& path, std::string_view job_type) {
    std::string text = "job \"x\" {\n";
    for (const BlockRule* rule : path) {
        text += fmt::format("{}{} {{\n", rule->type, rule->labels.empty() ? "" : " \"x\"");
        for (const ArgumentRule& argument : rule->inside->arguments) {
            text += argument.required ? fmt::format("{} = \"1\"\n", argument.name) : "";
        }
    }
    for (std::size_t i = 0; i <= path.size(); ++i) {
        text += "}\n";
    }
    auto parsed = parse({.source = std::move(text)});
    if (!parsed) {
        return {};
    }
    parsed->job.type = std::string(job_type);
    const Value job = wire::to_value(to_job(parsed->job));
    const Value* at = &job;
    for (const BlockRule* rule : path) {
        at = &value_or_null_at(*at, {rule->field->json_name});
        if (const Value::List* list = at->as_list(); list != nullptr && !list->empty()) {
            at = &list->front();
        } else if (rule->field->shape->kind == Shape::Kind::Map) {
            at = &value_or_null_at(*at, {"x"});
        }
    }
    return *at;
}

std::string_view type_label(const Field& field) {
    using enum Shape::Kind;
    static constexpr std::pair<Shape::Kind, std::string_view> kWords[] = {
        {Flag, "bool"},
        {Whole, "number"},
        {Time, "duration"},
        {Text, "string"},
        {Texts, "list"},
        {Integers, "list"},
        {Dependencies, "list or map"},
        {Free, "list or map"},
        {TextMap, "map"},
        {StringListMap, "map"},
        {FreeMap, "block"},
    };
    const Shape::Kind kind =
        field.shape->kind == Optional ? field.shape->item->kind : field.shape->kind;
    const auto* found =
        std::ranges::find_if(kWords, [&](const auto& row) { return row.first == kind; });
    return found == std::end(kWords) ? "" : found->second;
}

/// Formats the default in job file syntax, or returns "" if it is empty.
std::string default_label(const Value& block, const Field& field) {
    const Value& value = value_or_null_at(block, {field.json_name});
    const std::string_view type = type_label(field);
    if (type == "bool" && value.is_null()) {
        return "`false`";
    }
    if (const std::int64_t* ns = value.as_int(); type == "duration" && ns != nullptr && *ns != 0) {
        const std::string time = strings::replace_all(to_string(nanoseconds(*ns)), "m0s", "m");
        return fmt::format("`\"{}\"`", strings::replace_all(time, "h0m", "h"));
    }
    const std::string text = wire::write_json(value);
    const bool is_empty = value.is_null() || text == "\"\"" || text == "[]" || text == "{}" ||
                          (text == "0" && type == "duration");
    return is_empty ? "" : fmt::format("`{}`", text);
}

void add_name_once(std::vector<std::string>& names, std::string_view name) {
    if (std::ranges::find(names, name) == names.end()) {
        names.emplace_back(name);
    }
}

/// Keys follow the order of their descriptions, which list common keys first. Descriptions of
/// unknown keys are dropped, and keys without a description are still listed.
void describe_keys(const Rules& rules, const BlockPath& path, BlockHelp& block) {
    const Value service = stored_empty_block(path, "service");
    const Value batch = path.empty() ? service : stored_empty_block(path, "batch");
    std::vector<std::string> known;
    const auto describe = [&](std::string_view name, const Field* field, bool required) {
        add_name_once(known, name);
        auto key = std::ranges::find(block.keys, name, &KeyHelp::name);
        if (key == block.keys.end()) {
            key = block.keys.insert(key, KeyHelp{.name = std::string(name)});
        }
        key->type = field != nullptr ? type_label(*field) : "";
        if (required) {
            key->fallback = "required";
        } else if (field != nullptr && key->fallback.empty()) {
            const std::string usual = default_label(service, *field);
            const std::string other = default_label(batch, *field);
            key->fallback = usual == other ? usual
                                           : fmt::format(
                                                 "{}; batch: {}",
                                                 usual.empty() ? "none" : usual,
                                                 other.empty() ? "none" : other
                                             );
        }
    };
    for (const ArgumentRule& rule : rules.arguments) {
        describe(rule.name, rule.field, rule.required);
    }
    for (const BlockRule& rule : rules.blocks) {
        if (rule.inside == nullptr) {
            describe(rule.type, rule.field, false);
        }
    }
    std::erase_if(block.keys, [&](const KeyHelp& key) {
        return std::ranges::find(known, key.name) == known.end();
    });
}

/// Describes each block at its first occurrence. Blocks that are valid in both jobs and groups are
/// visited in the group, where servers store them.
void describe_blocks(HelpByName& all) {
    describe_keys(job_rules(), {}, all["job"]);
    std::vector<std::string> described;
    std::deque<BlockPath> waiting;
    const auto look_into = [&](const Rules& rules, const BlockPath& path, std::string_view name) {
        for (const BlockRule& rule : rules.blocks) {
            if (rule.inside == nullptr) {
                if (const auto own = all.find(rule.type); own != all.end()) {
                    add_name_once(own->second.places, name);
                }
                continue;
            }
            add_name_once(all[std::string(name)].blocks, rule.type);
            add_name_once(all[std::string(rule.type)].places, name);
            // Service mesh blocks are parsed but unsupported, so they are not documented.
            if (rule.field != nullptr && rule.type != "connect") {
                waiting.push_back(path);
                waiting.back().push_back(&rule);
            }
        }
    };
    look_into(job_rules(), {}, "job");
    std::deque<BlockPath> of_the_job = std::exchange(waiting, {});
    std::ranges::stable_partition(of_the_job, [](const BlockPath& path) {
        return path.back()->type == "group";
    });
    for (BlockPath& first : of_the_job) {
        for (waiting.push_back(std::move(first)); !waiting.empty(); waiting.pop_front()) {
            const BlockPath path = waiting.front();
            const BlockRule& rule = *path.back();
            if (std::ranges::find(described, rule.type) == described.end()) {
                described.emplace_back(rule.type);
                describe_keys(*rule.inside, path, all[described.back()]);
                look_into(*rule.inside, path, rule.type);
            }
        }
    }
}

void add_driver_keys(
    const std::vector<DriverOption>& options, const std::string& prefix, std::vector<KeyHelp>& to
) {
    // In the order of OptionKind.
    static constexpr std::string_view kTypes[] = {
        "", "string", "bool", "number", "number", "duration", "list", "map", "block", "blocks"
    };
    static_assert(std::size(kTypes) == static_cast<std::size_t>(OptionKind::Blocks) + 1);
    for (const DriverOption& option : options) {
        to.push_back(
            {.name = prefix + option.name,
             .type = std::string(kTypes[static_cast<std::size_t>(option.kind)]),
             .fallback = option.required ? "required" : ""}
        );
        add_driver_keys(option.inside, prefix + option.name + ".", to);
    }
}

}  // namespace

std::vector<BlockHelp> block_help() {
    HelpByName all;
    parse_descriptions(job_descriptions(), all);
    parse_descriptions(task_descriptions(), all);
    describe_blocks(all);
    std::vector<BlockHelp> out;
    for (auto& [name, block] : all) {
        block.name = name;
        std::ranges::sort(block.blocks);
        out.push_back(std::move(block));
    }
    for (const auto& [driver, options] : driver_options().by_driver) {
        BlockHelp block{
            .name = driver,
            .what =
                fmt::format("Lists the `config` options of a task with `driver = \"{}\"`.", driver),
            .page = "reference/drivers.md"
        };
        add_driver_keys(options, "", block.keys);
        out.push_back(std::move(block));
    }
    return out;
}

}  // namespace nl::jobspec
