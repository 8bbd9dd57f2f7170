// `install` and `uninstall` set up and remove the agent as a system service. Package scripts run
// the same commands with -package.
#include "agent/config/features/managed_settings.h"
#include "agent/feature_level.h"
#include "agent/managed_tls/rejection.h"
#include "cli/completion.h"
#include "cli/doctor/doctor.h"
#include "cli/doctor/outdated_helpers.h"
#include "cli/install/agent_restart.h"
#include "cli/install/leave_cluster.h"
#include "cli/install/machine_flags.h"
#include "cli/install/restore.h"
#include "cli/install/team_setup.h"
#include "install/accept_invitation.h"
#include "install/first_config.h"
#include "install/logind.h"
#include "install/previous_program.h"
#include "install/program_files.h"
#include "install/purge.h"
#include "install/service_user.h"
#include "install/slurm_links.h"
#include "install/stop_tasks.h"
#include "install/system_service.h"
#include "io/files.h"
#include "supervisor/launch.h"

namespace nl::cli {
namespace {

/// Writes the configuration if none exists. Returns true if the machine is new to its cluster.
Result<bool> configure_agent(
    const Context& context,
    const install::Machine& machine,
    const install::FoundConfig& found,
    bool has_flags
) {
    install::FirstConfig wanted;
    wanted.node = !context.on("no-node");
    wanted.advertise = context.text("advertise");
    if (context.flags().given("certificate-ttl")) {
        wanted.certificate_ttl = context.flags().duration("certificate-ttl");
    }
    if (context.flags().given("restore")) {
        return download_backup(context, machine, found, wanted);
    }
    if (context.flags().given("join")) {
        const install::JoinArguments arguments{
            .address = context.text("join"),
            .pin = context.text("pin"),
            .token = context.text("token")
        };
        NL_TRY_VOID(install::accept_invitation(machine, arguments, found, wanted));
        return true;
    }
    // An existing service may supply the remaining settings as command-line flags.
    if (found.has_generated_file || found.is_user_managed || (found.has_files && has_flags)) {
        if (!wanted.node || !wanted.advertise.empty() || wanted.certificate_ttl) {
            context.line(
                "-no-node, -advertise and -certificate-ttl are ignored because a configuration "
                "already exists"
            );
        }
        context.line("Kept the configuration in {}", machine.at(install::kConfigDirectory));
        return false;
    }
    NL_TRY(const std::string text, install::first_config_text(machine, wanted, found.others));
    NL_TRY_VOID(machine.create_directory(install::kInstalledData, 0711));
    NL_TRY_VOID(machine.create_directory(install::kInstalledClusterFiles));
    NL_TRY_VOID(machine.put(install::kFirstConfig, text));
    return true;
}

void warn_of_limits(const Context& context, const agent::Config& config) {
    if (const auto checked = agent::check_config(config); !checked) {
        context.error(
            "The agent cannot start with this configuration: {}", checked.error().message
        );
    } else if (const std::string reason = agent::stored_rejection(config); !reason.empty()) {
        context.error("The agent will not do any work: {}.", reason);
    } else if (!install::is_node(config)) {
        return;
    } else if (const auto fit = supervisor::check_kernel(); !fit) {
        context.error(
            "This machine cannot run tasks: {}. It can still run a server and the CLI.",
            fit.error().message
        );
    }
}

/// Starts or restarts the agent if requested and possible, and prints any remaining manual steps.
Result<void> bring_up(
    const Context& context,
    const install::Machine& machine,
    const install::SystemService& service,
    const AgentRestart& restart,
    bool changed
) {
    const bool runs = service.is_running();
    // A package does not start the agent: the machine may be meant to join a cluster or to become
    // an image.
    if (context.on("no-start") || (context.on("package") && !runs)) {
        context.line(
            "{}",
            runs ? "The agent was not restarted"
                 : "The agent is not started: run `nomad-lite install`, or the join command from "
                   "`cluster invite`"
        );
        return {};
    }
    if (!runs && service.nomad_is_running()) {
        context.line("The agent is not started: stop the nomad service, and run this command again"
        );
        return {};
    }
    NL_TRY_VOID(context.on("package") ? Result<void>() : service.enable());
    if (!service.has_manager()) {
        context.line(
            "No service manager is running. Start or restart the agent manually:\n"
            "    {} agent -config {}",
            machine.program(),
            machine.at(install::kConfigDirectory)
        );
    } else if (changed || !runs) {
        return restart.run();
    } else {
        context.line("The agent is running and up to date");
    }
    return {};
}

void print_next_steps(const Context& context, const agent::Config& config) {
    if (!install::is_server(config)) {
        context.line("\nThis machine is a node: `nomad-lite node status` on a server shows it.");
        return;
    }
    context.line(
        "\n"
        "This machine is a server{}, with TLS and access control. Local commands need no "
        "configuration:\n"
        "    nomad-lite server members\n"
        "    nomad-lite ui -authenticate     opens the web UI and logs in (-show-url prints the "
        "link)\n"
        "    nomad-lite cluster invite       prints the command that joins another machine\n"
        "Browsers show a warning until they trust the cluster's CA certificate, {}",
        install::is_node(config) && supervisor::check_kernel() ? " and a node" : "",
        agent::cluster_files(config).authority()
    );
}

Result<std::string> man_page_text(const Context& context) {
    std::string text;
    Environment kept = context.env();
    kept.out = [&text](std::string_view more) { text += more; };
    NL_TRY(Context printing, context.routed("man-page", {}, &kept));
    printing.run();
    return text;
}

/// `cluster upgrade` must not report a machine as changed while its agent runs the old program.
Result<void> check_can_restart(const Context& context, const install::SystemService& service) {
    if (context.on("restart") && !service.has_manager()) {
        return failure("no service manager is running, so the agent cannot be restarted");
    }
    return {};
}

void print_outdated_helpers(
    const Context& context, const install::Machine& machine, const agent::Config& config
) {
    const std::string data_dir = config.data_dir.value_or(machine.at(install::kInstalledData));
    if (const auto helpers = outdated_helpers({machine.program(), data_dir + "/"})) {
        context.line("{}", helpers->message);
    }
}

Result<void> roll_back(const Context& context, const install::Machine& machine) {
    const install::SystemService service(machine);
    NL_TRY_VOID(check_can_restart(context, service));
    if (machine.is_packaged()) {
        return failure("a package installed this program: install its previous version instead");
    }
    NL_TRY(const install::FoundConfig found, install::find_config(machine));
    // After an interrupted upgrade, the program that was set aside is the one to return to.
    NL_TRY_VOID(install::confirm_upgrade(machine));
    if (!machine.has(install::kPreviousProgram)) {
        return failure("there is no previous program in {}", machine.at(install::kPreviousProgram));
    }
    const AgentRestart restart(context, machine, service, found.merged);
    NL_TRY_VOID(restart.check_feature_level());
    NL_TRY_VOID(context.on("no-start") ? Result<void>() : restart.check_quorum());
    NL_TRY_VOID(install::set_program_aside(machine));
    NL_TRY_VOID(install::install_previous_program(machine));
    NL_TRY_VOID(bring_up(context, machine, service, restart, true));
    return install::remove_kept_programs(machine);
}

Result<void> check_slurm_flag(const Context& context, const install::Machine& machine) {
    return context.on("slurm")
               ? install::check_slurm_names(machine, context.env().variable("PATH").value_or(""))
               : Result<void>();
}

Result<void> apply_slurm_flag(const Context& context, const install::Machine& machine) {
    if (!context.flags().given("slurm")) {
        return install::update_slurm_links(machine);
    }
    return context.on("slurm") ? install::install_slurm_links(machine)
                               : install::remove_slurm_links(machine);
}

Result<void> install_on(const Context& context, const install::Machine& machine) {
    const install::SystemService service(machine);
    const bool by_package = context.on("package");
    const auto found = install::find_config(machine);
    if (!found) {
        // Stop before changing anything, because a running agent would fail to restart.
        const std::string why = fmt::format(
            "the agent was left unchanged because its configuration in {} is invalid: {}",
            machine.at(install::kConfigDirectory),
            found.error().message
        );
        if (!by_package) {
            return failure("{}", why);
        }
        context.error("nomad-lite: {}", why);
        return {};
    }
    if (context.on("check")) {
        const AgentRestart restart(context, machine, service, found->merged);
        return restart.check_defaults(restart.replaces_open_release());
    }
    NL_TRY_VOID(check_can_restart(context, service));
    NL_TRY_VOID(check_team_setup(context, *found));
    NL_TRY_VOID(check_slurm_flag(context, machine));
    const bool is_upgrade = install::is_other_program_installed(machine);
    const bool is_edited =
        AgentRestart(context, machine, service, found->merged).runs_older_config();
    NL_TRY(const bool is_new, configure_agent(context, machine, *found, service.may_have_flags()));
    NL_TRY(const bool other_team, configure_team(context, machine));
    NL_TRY_VOID(install::keep_ipc_after_logout(machine, machine.has(install::kTeamConfig)));
    NL_TRY(const install::FoundConfig now, install::find_config(machine));
    const agent::Config& config = now.merged;
    const AgentRestart restart(context, machine, service, config);
    const bool is_outdated = is_upgrade || by_package || is_edited ||
                             restart.runs_other_program() ||
                             install::has_unconfirmed_program(machine);
    const bool changes_defaults =
        is_outdated && !context.on("no-start") && restart.replaces_open_release();
    if (is_outdated && !context.on("no-start")) {
        const Result<void> safe =
            restart.check_releases()
                .and_then([&] { return restart.check_defaults(changes_defaults); })
                .and_then([&] { return restart.check_quorum(); });
        if (!safe && by_package) {
            // A package's script cannot take a flag, and must not fail.
            context.error(
                "nomad-lite: run `nomad-lite install` later to restart the agent: {}",
                safe.error().message
            );
            return {};
        }
        if (!safe) {
            return failure("nothing was changed: {}", safe.error().message);
        }
    }
    NL_TRY(const std::string user, install::set_file_owners(machine, config, is_new));
    NL_TRY(std::string man_page, man_page_text(context));
    const install::CommandHelp help{
        .man_page = std::move(man_page),
        .completion_script = [](const std::string& shell
                             ) { return completion_script(shell, "nomad-lite"); },
    };
    NL_TRY_VOID(is_upgrade ? install::set_program_aside(machine) : Result<void>());
    NL_TRY(const bool other_program, install::install_program(machine, help));
    NL_TRY_VOID(apply_slurm_flag(context, machine));
    NL_TRY(const bool other_service, service.install(user));
    warn_of_limits(context, config);
    if (machine.is_real()) {
        print_machine_problems(context, config);
    }
    const bool has_run = config.managed_tls && io::exists(agent::cluster_files(config).identity());
    NL_TRY_VOID(bring_up(
        context,
        machine,
        service,
        restart,
        is_new || other_program || other_service || other_team || is_outdated
    ));
    NL_TRY_VOID(install::confirm_upgrade(machine));
    if (is_outdated) {
        print_outdated_helpers(context, machine, config);
    }
    if (context.flags().given("restore")) {
        return complete_restore(context, machine, config);
    }
    if (const auto checked =
            changes_defaults ? restart.check_defaults_after_start() : Result<void>();
        !checked && !by_package) {
        return failure("the agent was upgraded, but {}", checked.error().message);
    }
    if (context.flags().given("join") && service.is_running() && !context.on("no-start")) {
        NL_TRY_VOID(restart.wait_until_admitted());
    }
    if (config.managed_tls && !by_package && (is_new || !has_run)) {
        print_next_steps(context, config);
    }
    if (context.flags().given("users") && service.has_manager() && !context.on("no-start")) {
        NL_TRY_VOID(wait_for_team(context, restart));
    }
    describe_team(context, config);
    return {};
}

Result<int> run_install(Context& context) {
    if (context.on("print-feature-level")) {
        context.line("{}", agent::highest_feature_level());
        return 0;
    }
    if (!context.env().optimization_note.empty()) {
        context.error("{}", context.env().optimization_note);
    }
    const auto given = [&](const char* flag) { return !context.text(flag).empty(); };
    if (context.flags().given("join") != given("pin") || given("join") != given("token") ||
        given("pin") != given("token")) {
        return context.usage_error(
            "-join, -pin and -token must be used together: copy the entire command that `cluster "
            "invite` printed"
        );
    }
    const bool restores = context.flags().given("restore");
    if (restores ? !given("restore") || !given("key") || given("join")
                 : given("key") || given("backup")) {
        return context.usage_error(
            "-restore and -key must be used together and without -join, and -backup requires them"
        );
    }
    if (context.on("rollback") && (restores || given("join"))) {
        return context.usage_error("-rollback cannot be used with -join or -restore");
    }
    for (const char* flag : {"users", "slurm"}) {
        if (context.on("rollback") && context.flags().given(flag)) {
            return context.usage_error(fmt::format("-rollback cannot be used with -{}", flag));
        }
    }
    NL_TRY(const install::Machine machine, open_machine(context));
    if (context.on("rollback")) {
        NL_TRY_VOID_OR(roll_back(context, machine), "Error rolling back");
        return 0;
    }
    NL_TRY_VOID_OR(install_on(context, machine), "Error installing");
    return 0;
}

/// Lists the host volumes that a purge would delete, and prompts unless -yes is set.
Result<void> confirm_volume_deletion(
    const Context& context, const install::Machine& machine, const agent::Config& config
) {
    const std::vector<std::string> volumes = install::volumes_in_data(machine, config);
    if (volumes.empty()) {
        return {};
    }
    context.ui().warn(
        "-purge deletes these host volumes and their data:\n  " + join(volumes, "\n  ")
    );
    if (context.on("yes")) {
        return {};
    }
    if (!context.env().in_is_terminal) {
        return failure("nothing was removed: back up the host volumes, then add -yes to delete them"
        );
    }
    if (context.declined("Delete them?", "Keeping the volumes")) {
        return failure("cancelled; nothing was removed");
    }
    return {};
}

Result<void> uninstall_from(const Context& context, const install::Machine& machine) {
    const install::SystemService service(machine);
    const bool purges = context.on("purge");
    // An invalid configuration must not prevent uninstalling.
    const agent::Config config =
        install::find_config(machine).value_or(install::FoundConfig{}).merged;
    if (purges) {
        NL_TRY_VOID(install::check_no_tasks(machine));
        NL_TRY_VOID(confirm_volume_deletion(context, machine, config));
    }
    NL_TRY_VOID(leave_cluster_and_stop(context, machine, service, config));
    if (purges) {
        NL_TRY_VOID(install::purge(machine, config));
    }
    NL_TRY_VOID(service.uninstall());
    NL_TRY_VOID(install::keep_ipc_after_logout(machine, false));
    NL_TRY_VOID(install::remove_slurm_links(machine));
    NL_TRY_VOID(install::uninstall_program(machine));
    // A killed agent leaves its address file behind, and commands would keep trying to connect to
    // it.
    if (service.has_manager()) {
        NL_TRY_VOID(machine.remove(agent::ClusterFiles{install::kInstalledClusterFiles}.address()));
    }
    if (machine.has(install::kConfigDirectory)) {
        context.line(
            "Kept {}{}",
            machine.at(install::kConfigDirectory),
            purges
                ? ", whose files `install` did not write, and any data that they refer to"
                : " and the data; running tasks were not stopped. Run `install` to use them again"
        );
    }
    if (machine.has(install::kPackagedUnit) && !context.on("package")) {
        context.line(
            "The nomad-lite package is still installed: remove it with the package manager, or "
            "start its agent with `systemctl enable --now nomad-lite`"
        );
    }
    return {};
}

Result<int> run_uninstall(Context& context) {
    NL_TRY(const install::Machine machine, open_machine(context));
    NL_TRY_VOID_OR(uninstall_from(context, machine), "Error uninstalling");
    return 0;
}

Result<int> run_stop_tasks(Context& context) {
    if (!context.on("check")) {
        install::stop_tasks_at_shutdown();
    }
    return 0;
}

/// `cluster upgrade` and `install -rollback` of other versions rely on these.
std::vector<FlagSpec> hidden_install_flags() {
    std::vector<FlagSpec> out{
        bool_flag("restart", "Fail unless a service manager can restart the agent."),
        text_flag("needs", "What the registered jobs ask of this node, in Base64."),
        bool_flag("print-feature-level", "Print the highest feature level of this program.")
    };
    for (FlagSpec& flag : out) {
        flag.hidden = true;
    }
    return out;
}

}  // namespace

void add_install_commands(Registry& registry) {
    registry.add("install", "Set this machine up as a server or node, or upgrade it", run_install)
        .help(
            "Copies this program to /usr/local/bin and starts it as a systemd or OpenRC service. "
            "If /etc/nomad.d\n"
            "has no configuration, it writes one for a new cluster with TLS and access control. To "
            "join an\n"
            "existing cluster instead, use the -join, -pin and -token flags that `cluster invite` "
            "prints.\n\n"
            "To upgrade, run this command from a newer binary. Configuration and data are "
            "retained, and tasks\n"
            "keep running. If the new agent does not become healthy, the previous program is put "
            "back.\n"
            "`cluster upgrade` does this on every machine."
        )
        .example("install")
        .example("install -no-node -advertise 10.0.0.5")
        .text_flag("join", "The address of a server in the cluster to join.")
        .text_flag("pin", "The fingerprint of that cluster's CA.")
        .text_flag("token", "The invitation token.")
        .text_flag(
            "restore",
            "Restore a cluster from this backup store: a directory, or a file with an s3 block."
        )
        .text_flag(
            "key",
            "The file with the recovery key from `cluster backup -key`, or - for standard input."
        )
        .text_flag("backup", "The ID of the backup to restore. Defaults to the newest.")
        .text_flag(
            "users",
            "Let this Unix group's members run `job submit -here`. An empty name turns that off."
        )
        .bool_flag(
            "slurm",
            "Link sbatch, squeue and seven more of Slurm's commands to this program. -slurm=false "
            "removes the links."
        )
        .text_flag("advertise", "The address at which other machines reach this one.")
        .duration_flag("certificate-ttl", "The lifetime of certificates. Defaults to 90 days.")
        .bool_flag(
            "no-node", "Install only a server, which runs no tasks and does not run as root."
        )
        .bool_flag("check", "Only list what this program's defaults would refuse on this machine.")
        .bool_flag("no-start", "Neither enable nor start the service.")
        .bool_flag("rollback", "Return to the program that the last upgrade replaced.")
        .bool_flag(
            "force",
            "Upgrade even if the new defaults would refuse something, or if the cluster loses its "
            "quorum while a server restarts. With -restore, stop "
            "the databases of an original cluster that still runs."
        )
        .flags(hidden_install_flags())
        .flags(machine_flags())
        .family(Family::Local);

    registry
        .add(
            install::kStopTasksCommand,
            "Stop the remaining tasks if the machine is shutting down",
            run_stop_tasks
        )
        .bool_flag("check", "Only show that this program has the command.")
        .family(Family::Local)
        .hidden();

    registry.add("uninstall", "Remove the service and program that install set up", run_uninstall)
        .help(
            "Stops the agent and removes the service and the program. Configuration and data are "
            "retained, and\n"
            "tasks keep running; drain the node first to stop them.\n\n"
            "A server first leaves its cluster. The command fails if that would leave the other "
            "servers\n"
            "without quorum."
        )
        .example("uninstall")
        .bool_flag(
            "purge",
            "Also delete /var/lib/nomad-lite, the configuration that install wrote, and the user."
        )
        .bool_flag("yes", "With -purge, delete host volumes without asking.")
        .bool_flag("force", "Uninstall a server even if it cannot leave its cluster.")
        .flags(machine_flags())
        .family(Family::Local);
}

}  // namespace nl::cli
