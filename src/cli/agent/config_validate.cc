// config validate: an agent's configuration, read as the agent would read it.

#include "agent/config/config_file.h"
#include "agent/config/unused_settings.h"
#include "cli/commands.h"
#include "cli/context.h"

namespace nl::cli {

namespace {

int run_config_validate(Context& context) {
    const auto config = agent::load_config(context.arguments());
    if (!config) {
        return context.fail("{}", config.error().message);
    }
    // The sentence and the exit code that an agent ends with.
    if (const auto checked = agent::check_config(*config); !checked) {
        return context.fail("{}\nConfiguration is invalid", checked.error().message);
    }
    if (config->data_dir.value_or("").empty()) {
        return context.fail(
            "Must specify \"data_dir\" config option or \"data-dir\" CLI flag\n"
            "Configuration is invalid"
        );
    }
    for (const std::string& line : agent::unused_in(*config)) {
        context.ui().warn(line);
    }
    context.line("{}", context.ui().green("Configuration is valid!"));
    return 0;
}

}  // namespace

Command config_validate_command() {
    return {
        .path = "config validate",
        .usage = "<config_path> [<config_path...>]",
        .synopsis = "Check an agent's configuration",
        .help =
            "Reads configuration files or folders of them, laid over each other in order as "
            "the agent does,\nand says whether an agent could run with them, and which settings "
            "change nothing here.\n\n"
            "Example:\n\n  $ nomad-lite config validate /etc/nomad.d",
        .flags = {},
        .arguments =
            {.least = 1, .most = kManyArguments, .words = "at least one argument: <config_path>"},
        .run = run_config_validate,
        .family = Family::Local,
    };
}

}  // namespace nl::cli
