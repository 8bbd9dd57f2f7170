#include "cli/install/team_setup.h"

#include "agent/config/features/managed_settings.h"
#include "cli/requests/wait.h"
#include "drivers/submitter/team.h"
#include "install/agent_files.h"
#include "io/files.h"
#include "model/runs/submitter.h"
#include "wire/value_json.h"

namespace nl::cli {

Result<void> check_team_setup(const Context& context, const install::FoundConfig& found) {
    const std::string group = context.text("users");
    if (group.empty()) {
        return {};
    }
    if (group == "nomad-lite") {
        return failure("the group nomad-lite can read the management token: give -users another one"
        );
    }
    if (const auto gid = drivers::find_group_id(group); !gid) {
        return failure("{}: create it with groupadd", gid.error().message);
    }
    const bool is_configured = found.has_generated_file || found.is_user_managed;
    if (is_configured ? !install::is_node(found.merged) : context.on("no-node")) {
        return failure("-users is for a machine that runs tasks, but this one is only a server");
    }
    return {};
}

Result<bool> configure_team(const Context& context, const install::Machine& machine) {
    if (!context.flags().given("users")) {
        return false;
    }
    const std::string group = context.text("users");
    if (group.empty()) {
        const bool had_team = machine.has(install::kTeamConfig);
        NL_TRY_VOID(machine.remove(install::kTeamConfig));
        return had_team;
    }
    NL_TRY(const install::FoundConfig found, install::find_config(machine));
    if (!found.merged.managed_tls) {
        return failure(
            "-users needs the TLS and access control of managed_tls, which this configuration lacks"
        );
    }
    NL_TRY(
        const bool has_changed,
        machine.put(
            install::kTeamConfig,
            fmt::format(
                "# Written by `nomad-lite install -users`. This group's members run jobs as "
                "themselves.\n"
                "plugin \"user\" {{\n  config {{\n    group = {}\n  }}\n}}\n",
                wire::write_json(Value(group))
            )
        )
    );
    // An earlier attempt may have ended before the restart.
    return has_changed ||
           !io::exists(agent::cluster_files(found.merged).directory + model::kMemberSocket);
}

Result<void> wait_for_team(const Context& context, const AgentRestart& restart) {
    for (Wait wait(context.env(), nullptr, {.timeout = kFailoverTimeout}); wait.next_round();) {
        if (Doc(restart.own_node())["Attributes"][model::kTeamGroupAttribute].text() ==
            context.text("users")) {
            return {};
        }
    }
    return failure(
        "the node has not reported its team within {}: check that it reaches the servers, and "
        "allows the driver \"user\"",
        to_string(kFailoverTimeout)
    );
}

void describe_team(const Context& context, const agent::Config& config) {
    if (context.text("users").empty()) {
        return;
    }
    context.line(
        "\nMembers of the group {} can run `nomad-lite job submit -here`{}. Teams are a preview.\n"
        "They are not protected from:\n"
        "  - management tokens, the group nomad-lite, and root on servers and trusted nodes;\n"
        "  - other jobs that use raw_exec, privileged containers, the host's directories or a "
        "member's UID.\n"
        "Any user can see a command's arguments. Processes started by SSH, cron or systemd have no "
        "limits.",
        context.text("users"),
        install::is_server(config)
            ? ""
            : ", once an administrator has run `nomad-lite user trust` for this node"
    );
}

}  // namespace nl::cli
