// The `cluster settings` commands (docs/guides/cluster-settings.md).
#include "agent/config/cluster_settings.h"

#include "agent/config/config_file.h"
#include "base/strings.h"
#include "cli/context.h"
#include "cli/requests/local_agent.h"
#include "cli/requests/wait.h"
#include "hcl/user_text.h"

#include <algorithm>
#include <span>

namespace nl::cli {
namespace {

constexpr std::size_t kSettingDepthMax = 5;
constexpr Duration kSettingsApplyTimeout = seconds(90);
constexpr Duration kSettingsPollInterval = milliseconds(250);

Result<std::vector<std::string_view>> split_setting_key(std::string_view key) {
    auto parts = strings::split(key, ".");
    if (parts.size() > kSettingDepthMax || std::ranges::count(parts, "") > 0) {
        return failure("\"{}\" is not the key of a setting, such as publish.http", key);
    }
    return parts;
}

/// Booleans, numbers and lists are written as in JSON, and everything else is a string.
Value parse_setting_value(std::span<const std::string_view> key, const std::string& text) {
    if (key.front() == "publish" && text.starts_with(':')) {
        return "0.0.0.0" + text;
    }
    Value parsed = parse_json(text).value_or(Value());
    // A receiver has only strings and lists, and its password may look like a number.
    const bool is_string =
        parsed.is_null() || parsed.as_map() != nullptr ||
        (key.front() == "notify" && (parsed.as_list() == nullptr || key.back() == "body"));
    return is_string ? Value(text) : std::move(parsed);
}

Result<void> set_cluster_setting(ValueMap& sections, const std::string& assignment) {
    const std::size_t equals = assignment.find('=');
    if (equals == std::string::npos) {
        return failure("Each argument must have the form KEY=VALUE, as in docker.volumes=true");
    }
    NL_TRY(const auto key, split_setting_key(std::string_view(assignment).substr(0, equals)));
    ValueMap* block = &sections;
    for (const std::string_view part : std::span(key).first(key.size() - 1)) {
        Value& inner = (*block)[std::string(part)];
        if (inner.as_map() == nullptr) {
            inner = ValueMap();
        }
        block = inner.as_map();
    }
    (*block)[std::string(key.back())] = parse_setting_value(key, assignment.substr(equals + 1));
    return {};
}

/// Also removes the blocks that become empty. Returns false if the key is not set.
bool erase_cluster_setting(ValueMap& block, std::span<const std::string_view> key) {
    const auto found = block.find(key.front());
    if (found == block.end()) {
        return false;
    }
    ValueMap* inner = found->second.as_map();
    if (key.size() > 1 && (inner == nullptr || !erase_cluster_setting(*inner, key.subspan(1)))) {
        return false;
    }
    if (key.size() == 1 || inner->empty()) {
        block.erase(found);
    }
    return true;
}

/// The JSON parser's depth limit bounds the recursion.
void flatten_settings(const ValueMap& block, const std::string& prefix, Pairs& out) {
    for (const auto& [name, value] : block) {
        const Doc inner = value.as_list() != nullptr && value.as_list()->size() == 1
                              ? Doc(value).at(0)
                              : Doc(value);
        // The URL of a chat webhook is its credential.
        if (prefix.starts_with("notify.") &&
            (name == "password" || name == "token" || name == "url" || name == "headers")) {
            out.emplace_back(prefix + name, "<hidden>");
        } else if (!inner.map().empty()) {
            flatten_settings(inner.map(), prefix + name + ".", out);
        } else {
            out.emplace_back(
                prefix + name,
                value.as_string() != nullptr ? *value.as_string()
                                             : write_json(value, JsonStyle::Compact)
            );
        }
    }
}

std::string settings_node_table(Doc response) {
    std::vector<Row> rows;
    for (const Doc node : response["Nodes"].list()) {
        const std::string problem = node["Problem"].text();
        rows.push_back(
            {node["Name"].text(), node["Status"].text() + (problem.empty() ? "" : ": " + problem)}
        );
    }
    std::ranges::sort(rows);
    rows.insert(rows.begin(), Row{"Node", "Status"});
    return table(rows);
}

bool can_find_local_agent(const Context& context) {
    Connection found;
    use_local_agent(context.env(), found);
    return !found.http.address.empty();
}

/// An agent's node registers a moment before the agent publishes its address. With
/// `has_local_agent`, this waits for that too, because the next command needs it.
Result<int> await_cluster_settings(const Context& context, Api& api, bool has_local_agent) {
    Result<Value> response;
    const auto has_status = [&](std::string_view status) {
        return std::ranges::any_of(Doc(*response)["Nodes"].list(), [&](Doc node) {
            return node["Status"].text() == status;
        });
    };
    // Requests fail while the queried agent restarts.
    const WaitOptions options{.timeout = kSettingsApplyTimeout, .interval = kSettingsPollInterval};
    for (Wait wait(context.env(), nullptr, options); wait.next_round();) {
        response = api.probe({"cluster", "settings"});
        if (response && !has_status("pending") &&
            (!has_local_agent || can_find_local_agent(context))) {
            break;
        }
    }
    NL_TRY_VOID_OR(response, "Error reading the status of the nodes");
    context.line("\n{}", settings_node_table(*response));
    if (has_status("failed")) {
        return failure(
            "The nodes that failed keep their previous settings. Change the settings, or fix the "
            "problem and restart their agents."
        );
    }
    if (has_status("pending")) {
        return failure(
            "Some nodes have not applied the settings. Check their logs, and upgrade them if they "
            "run an older version."
        );
    }
    return 0;
}

Result<int> edit_cluster_settings(
    const Context& context, Api& api, const std::function<Result<void>(ValueMap&)>& edit
) {
    const bool has_local_agent = can_find_local_agent(context);
    for (int attempt = 1;; ++attempt) {
        NL_TRY_OR(
            const Value stored,
            api.get({"cluster", "settings"}),
            "Error reading the cluster settings"
        );
        ValueMap sections = Doc(stored)["Settings"].map();
        NL_TRY_VOID(edit(sections));
        NL_TRY_VOID_OR(agent::config_of_settings(sections), "Invalid settings");
        if (sections == Doc(stored)["Settings"].map()) {
            context.line("The settings are unchanged.");
            break;
        }
        const Query cas{{"cas", Doc(stored)["ModifyIndex"].integer_text()}};
        const auto written =
            api.put({"cluster", "settings"}, cas, ValueMap{{"Settings", sections}});
        if (written) {
            context.line(
                "Stored the settings. Agents restart to apply them, and tasks keep running."
            );
            break;
        }
        if (written.error().code != ErrorCode::Conflict || attempt == kMergeTries) {
            return failure_of(written.error(), "Error storing the cluster settings");
        }
    }
    return context.on("detach") ? 0 : await_cluster_settings(context, api, has_local_agent);
}

Result<int> run_settings_set(Context& context, Api& api) {
    return edit_cluster_settings(context, api, [&](ValueMap& sections) -> Result<void> {
        for (const std::string& assignment : context.arguments()) {
            NL_TRY_VOID(set_cluster_setting(sections, assignment));
        }
        return {};
    });
}

Result<int> run_settings_unset(Context& context, Api& api) {
    return edit_cluster_settings(context, api, [&](ValueMap& sections) -> Result<void> {
        for (const std::string& name : context.arguments()) {
            NL_TRY(const auto key, split_setting_key(name));
            if (!erase_cluster_setting(sections, key)) {
                return failure("{} is not set for the cluster", name);
            }
        }
        return {};
    });
}

Result<int> run_settings_apply(Context& context, Api& api) {
    const std::string path = context.argument(0);
    NL_TRY(std::string bytes, context.env().read_file(path));
    NL_TRY(const std::string text, hcl::user_text(std::move(bytes), path));
    NL_TRY_OR(const agent::Config config, agent::parse_config(text, path), "Invalid settings");
    NL_TRY_OR(const ValueMap given, agent::settings_of_config(config), "Invalid settings");
    return edit_cluster_settings(context, api, [&](ValueMap& sections) -> Result<void> {
        for (const auto& [name, section] : given) {
            sections[name] = section;
        }
        return {};
    });
}

Result<int> run_settings_show(Context& context, Api& api) {
    NL_TRY_OR(
        const Value stored, api.get({"cluster", "settings"}), "Error reading the cluster settings"
    );
    if (context.wants_object()) {
        return context.print_object(stored);
    }
    Pairs settings;
    flatten_settings(Doc(stored)["Settings"].map(), "", settings);
    context.ui().line(
        settings.empty() ? "No cluster settings are set"
                         : key_values(settings) + "\n\n" + settings_node_table(stored)
    );
    return 0;
}

}  // namespace

void add_cluster_settings_commands(Registry& registry) {
    const FlagSpec detach = bool_flag("detach", "Do not wait for the nodes to apply the settings.");
    registry
        .add(
            "cluster settings show",
            "Show the cluster settings and which nodes have them",
            run_settings_show
        )
        .help(
            "Shows the settings that apply to every agent. Secrets are hidden, except with -json "
            "or -t."
        )
        .example("cluster settings show")
        .flags(object_flags());

    registry.add("cluster settings set", "Change settings on every agent", run_settings_set)
        .usage("[options] <key>=<value>...")
        .arguments(1, kManyArguments, "at least one argument: <key>=<value>")
        .help(
            "Sets publish.KEY, notify.NAME.KEY or docker.volumes for all current and future "
            "agents. Write lists as in JSON. An agent's own configuration files take precedence. "
            "Requires a management token."
        )
        .example("cluster settings set publish.http=:80 publish.https=:443")
        .example("cluster settings set docker.volumes=true")
        .flag(detach);

    registry.add("cluster settings unset", "Remove cluster settings", run_settings_unset)
        .usage("[options] <key>...")
        .arguments(1, kManyArguments, "at least one argument: <key>")
        .help("Removes single settings, or all the settings under a key.")
        .example("cluster settings unset notify.ops")
        .flag(detach);

    registry
        .add(
            "cluster settings apply",
            "Set cluster settings from a configuration file",
            run_settings_apply
        )
        .argument("path")
        .help(
            "Reads an agent configuration file with client.publish, notify blocks or the Docker "
            "plugin's volumes.enabled. Each of the three that the file contains replaces the "
            "stored one. Use - for standard input."
        )
        .example("cluster settings apply publish.hcl")
        .flag(detach);
}

}  // namespace nl::cli
