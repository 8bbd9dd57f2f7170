// operator autopilot: what the leader does about the servers themselves.

#include "cli/context.h"
#include "cli/output/product_version.h"

#include <array>
#include <charconv>
#include <system_error>

namespace nl::cli {

namespace {

struct Setting {
    const char* flag;
    const char* field;
    enum class Kind : unsigned char { Flag, Number, Span } kind;
    const char* help;
};

constexpr std::array<Setting, 8> kSettings{{
    {"cleanup-dead-servers",
     "CleanupDeadServers",
     Setting::Kind::Flag,
     "Automatically remove dead servers."},
    {"last-contact-threshold",
     "LastContactThreshold",
     Setting::Kind::Span,
     "The longest time without contact before a server is unhealthy."},
    {"max-trailing-logs",
     "MaxTrailingLogs",
     Setting::Kind::Number,
     "The maximum number of log entries by which a healthy server may lag."},
    {"min-quorum", "MinQuorum", Setting::Kind::Number, "The minimum number of servers that dead server cleanup must leave."},
    {"server-stabilization-time",
     "ServerStabilizationTime",
     Setting::Kind::Span,
     "A new server must be healthy for this long before it votes."},
    {"enable-redundancy-zones",
     "EnableRedundancyZones",
     Setting::Kind::Flag,
     "Accepted for compatibility."},
    {"disable-upgrade-migration",
     "DisableUpgradeMigration",
     Setting::Kind::Flag,
     "Accepted for compatibility."},
    {"enable-custom-upgrades",
     "EnableCustomUpgrades",
     Setting::Kind::Flag,
     "Accepted for compatibility."},
}};

std::string shown(Doc value, Setting::Kind kind) {
    switch (kind) {
        case Setting::Kind::Flag:
            return value.flag_text();
        case Setting::Kind::Number:
            return value.integer_text();
        case Setting::Kind::Span:
            return value.text();
    }
    return {};
}

Result<int> run_operator_autopilot_get(Context& context, Api& api) {
    NL_TRY_OR(
        const Value answer,
        api.get({"operator", "autopilot", "configuration"}),
        "Error querying Autopilot configuration"
    );
    if (context.wants_object()) {
        return context.print_object(answer, "AutopilotConfiguration");
    }
    for (const Setting& setting : kSettings) {
        context.line("{} = {}", setting.field, shown(Doc(answer)[setting.field], setting.kind));
    }
    return 0;
}

Result<int> set_autopilot(Context& context, Api& api, bool is_second_attempt) {
    NL_TRY_OR(
        const Value present,
        api.get({"operator", "autopilot", "configuration"}),
        "Error querying for Autopilot configuration"
    );
    Value::Map config = Doc(present).map();
    for (const Setting& setting : kSettings) {
        const std::string text = context.text(setting.flag);
        if (text.empty()) {
            continue;
        }
        switch (setting.kind) {
            case Setting::Kind::Flag: {
                const auto value = parse_bool(text);
                if (!value) {
                    return context.usage_error(
                        fmt::format("flag -{} must be true or false, not \"{}\"", setting.flag, text)
                    );
                }
                config.insert_or_assign(setting.field, *value);
                break;
            }
            case Setting::Kind::Number: {
                std::int64_t value = 0;
                const auto [end, error] =
                    std::from_chars(text.data(), text.data() + text.size(), value);
                if (error != std::errc() || end != text.data() + text.size() || value < 0) {
                    return context.usage_error(
                        fmt::format("flag -{} must be a number, not \"{}\"", setting.flag, text)
                    );
                }
                config.insert_or_assign(setting.field, value);
                break;
            }
            case Setting::Kind::Span: {
                if (const auto value = parse_duration(text); !value || value->ns < 0) {
                    return context.usage_error(fmt::format(
                        "flag -{} must be a duration such as 10s, not \"{}\"", setting.flag, text
                    ));
                }
                config.insert_or_assign(setting.field, text);
                break;
            }
        }
    }
    // A change made meanwhile by someone else is not overwritten.
    NL_TRY_OR(
        const Value answer,
        api.put(
            {"operator", "autopilot", "configuration"},
            {{"cas", Doc(present)["ModifyIndex"].integer_text()}},
            Value(std::move(config))
        ),
        "Error setting Autopilot configuration"
    );
    if (!Doc(answer).flag()) {
        // A new cluster's leader has just stored the first configuration.
        if (Doc(present)["ModifyIndex"].integer() == 0 && !is_second_attempt) {
            return set_autopilot(context, api, true);
        }
        return failure("Configuration could not be atomically updated, please try again");
    }
    context.line("Configuration updated!");
    return 0;
}

Result<int> run_set(Context& context, Api& api) {
    return set_autopilot(context, api, false);
}

Result<int> run_health(Context& context, Api& api) {
    const auto reply = api.exchange("GET", {"operator", "autopilot", "health"}, {}, "");
    // 429 is the answer of a cluster that is not well.
    if (!reply || (reply->status != 200 && reply->status != 429)) {
        return failure(
            "Error querying Autopilot health: {}",
            reply ? fmt::format("Unexpected response code: {} ({})", reply->status, reply->body)
                  : reply.error().message
        );
    }
    NL_TRY_OR(const auto answer, parse_json(reply->body), "Error querying Autopilot health");
    if (context.on("json")) {
        context.ui().line(write_json(answer, JsonStyle::Compact));
        return 0;
    }
    if (context.wants_object()) {
        return context.print_object(answer);
    }
    const Doc health(answer);

    Value::List servers = health["Servers"].list();
    if (shows_product_version(context)) {
        const Value members = api.get_for_display({"agent", "members"});
        add_product_versions(context, servers, "Name", Doc(members)["Members"], build_of_server);
    }
    const std::vector<Column> columns{
        {"ID", "ID"},
        {"Name", "Name"},
        {"Address", "Address"},
        {"SerfStatus", "SerfStatus"},
        {"Version", "Version"},
        {"Leader", "Leader", &Doc::flag_text},
        {"Voter", "Voter", &Doc::flag_text},
        {"Healthy", "Healthy", &Doc::flag_text},
        {"LastContact", "LastContact"},
        {"LastTerm", "LastTerm", &Doc::integer_text},
        {"LastIndex", "LastIndex", &Doc::integer_text},
        {"StableSince", "StableSince"},
    };
    context.line(
        "Healthy: {}\nFailureTolerance: {}\nLeader: {}\nVoters:  \n\t{}\nServers: \n{}\n",
        health["Healthy"].flag_text(),
        health["FailureTolerance"].integer(),
        health["Leader"].text(),
        join(texts(health["Voters"].list()), "\n"),
        table_of(servers, columns)
    );
    return 0;
}

std::vector<FlagSpec> autopilot_flags() {
    std::vector<FlagSpec> flags;
    for (const Setting& setting : kSettings) {
        flags.push_back(text_flag(setting.flag, setting.help));
    }
    return flags;
}

}  // namespace

void add_operator_autopilot_commands(Registry& registry) {
    registry
        .add(
            "operator autopilot get-config",
            "Show the Autopilot configuration",
            run_operator_autopilot_get
        )
        .ignores_surplus_arguments()
        .help("Shows Autopilot's settings.")
        .example("operator autopilot get-config")
        .flags(object_flags());

    registry
        .add(
            "operator autopilot set-config", "Update the Autopilot configuration", run_set
        )
        .ignores_surplus_arguments()
        .help("Updates Autopilot's settings. Settings that you omit keep their values.")
        .example("operator autopilot set-config -cleanup-dead-servers=false")
        .flags(autopilot_flags());

    registry.add("operator autopilot health", "Show the health of each server", run_health)
        .ignores_surplus_arguments()
        .help("Shows each server's health as the leader sees it.")
        .example("operator autopilot health")
        .flags(object_flags());
}

}  // namespace nl::cli
