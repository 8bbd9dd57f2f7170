// operator rebalance: how the cluster rebalances by itself.

#include "cli/commands.h"
#include "cli/context.h"

#include <array>

namespace nl::cli {

namespace {

struct Setting {
    const char* flag;
    const char* field;
    enum class Kind : unsigned char { Flag, Number, Text } kind;
    const char* help;
};

constexpr std::array<Setting, 5> kSettings{{
    {"enabled", "Enabled", Setting::Kind::Flag, "Whether the cluster rebalances by itself."},
    {"schedule",
     "Schedule",
     Setting::Kind::Text,
     "A cron expression: rebalance at these times. Empty: whenever something runs better elsewhere."
    },
    {"time-zone", "TimeZone", Setting::Kind::Text, "The time zone of the schedule; UTC if empty."},
    {"moves-per-hour",
     "MovesPerHour",
     Setting::Kind::Number,
     "Instances that the cluster moves by itself in an hour, from 1 to 3600."},
    {"moves-at-once",
     "MovesAtOnce",
     Setting::Kind::Number,
     "Instances that move at the same time, from 1 to 100."},
}};

std::string config_path() {
    return api_path({"operator", "rebalance", "configuration"});
}

int run_get(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto answer = api->get(config_path());
    if (!answer) {
        return context.fail("Error querying rebalancing configuration: {}", answer.error().message);
    }
    if (context.wants_object()) {
        return context.print_object(*answer);
    }
    std::vector<Row> rows;
    for (const Setting& setting : kSettings) {
        const Doc value = Doc(*answer)[setting.field];
        rows.push_back(
            {setting.field,
             setting.kind == Setting::Kind::Flag     ? std::string(value.flag() ? "true" : "false")
             : setting.kind == Setting::Kind::Number ? fmt::format("{}", value.integer())
                                                     : value.text_or("<none>")}
        );
    }
    context.ui().line(table(rows));
    return 0;
}

int run_set(Context& context) {
    Api* api = context.api();
    if (api == nullptr) {
        return 1;
    }
    const auto present = api->get(config_path());
    if (!present) {
        return context.fail(
            "Error querying rebalancing configuration: {}", present.error().message
        );
    }
    Value::Map config = Doc(*present).map();
    bool is_changed = false;
    for (const Setting& setting : kSettings) {
        if (!context.flags().given(setting.flag)) {
            continue;
        }
        is_changed = true;
        const std::string text = context.text(setting.flag);
        if (setting.kind == Setting::Kind::Text) {
            config.insert_or_assign(setting.field, text);
        } else if (setting.kind == Setting::Kind::Flag) {
            const auto value = parse_bool(text);
            if (!value) {
                return context.usage_error(
                    fmt::format("flag -{} takes true or false, not \"{}\"", setting.flag, text)
                );
            }
            config.insert_or_assign(setting.field, *value);
        } else {
            const auto value = parse_integer(text);
            if (!value) {
                return context.usage_error(
                    fmt::format("flag -{} takes a number, not \"{}\"", setting.flag, text)
                );
            }
            config.insert_or_assign(setting.field, *value);
        }
    }
    if (!is_changed) {
        return context.usage_error("nothing is given to change");
    }
    // A change made meanwhile by someone else is not overwritten.
    const auto answer = api->put(
        config_path(),
        {{"cas", fmt::format("{}", Doc(*present)["ModifyIndex"].integer())}},
        Value(std::move(config))
    );
    if (!answer) {
        return context.fail("Error setting rebalancing configuration: {}", answer.error().message);
    }
    if (!Doc(*answer)["Updated"].flag()) {
        return context.fail("Somebody else has changed the configuration meanwhile: try again");
    }
    context.line("Rebalancing configuration updated!");
    return 0;
}

}  // namespace

Command operator_rebalance_get_config_command() {
    return {
        .path = "operator rebalance get-config",
        .usage = "[options]",
        .synopsis = "Show how the cluster rebalances by itself",
        .help =
            "Shows whether and when the cluster moves instances to better nodes by itself."
            "\n\nExample:\n\n  $ nomad-lite operator rebalance get-config",
        .flags = object_flags(),
        .arguments = {},
        .run = run_get,
    };
}

Command operator_rebalance_set_config_command() {
    std::vector<FlagSpec> flags;
    for (const Setting& setting : kSettings) {
        flags.push_back({.name = setting.flag, .kind = FlagKind::Text, .help = setting.help});
    }
    return {
        .path = "operator rebalance set-config",
        .usage = "[options]",
        .synopsis = "Change how the cluster rebalances by itself",
        .help =
            "Changes what is given and leaves the rest.\n\n"
            "Examples:\n\n"
            "  $ nomad-lite operator rebalance set-config -enabled=true -moves-per-hour=10\n"
            "  $ nomad-lite operator rebalance set-config -enabled=true -schedule='0 3 * * *'",
        .flags = std::move(flags),
        .arguments = {},
        .run = run_set,
    };
}

}  // namespace nl::cli
