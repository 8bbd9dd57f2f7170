// `cluster upgrade` runs `install` on each machine in turn. It uses the operator's own ssh, so it
// needs nothing from the agents but their addresses, and no API token gives root access.
#include "agent/feature_level.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "cli/context.h"
#include "cli/doctor/refusals.h"
#include "cli/install/old_releases.h"
#include "crypto/hash.h"
#include "drivers/processes/run_program.h"
#include "install/agent_files.h"
#include "install/paths.h"
#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstring>
#include <functional>

namespace nl::cli {
namespace {

constexpr std::size_t kUpgradeProgramBytesMax = std::size_t{2} << 30U;
/// The exit code with which ssh reports its own failures.
constexpr int kSshFailure = 255;
/// The exit code of kRollbackScript on a machine with another program.
constexpr int kLeftUnchanged = 3;

// These scripts run as root. $1 is the checksum of this program, and the rest are flags.
constexpr const char* kMachineCheckScript = R"SH(set -e
program=/usr/local/bin/nomad-lite sum=$1
shift
if [ ! -x $program ]; then
    echo "$program does not exist; upgrade a package with its package manager" >&2
    exit 1
fi
is_ours() { [ "$(sha256sum < "$1" | cut -d " " -f 1)" = "$sum" ]; }
)SH";
constexpr const char* kUpgradeScript = R"(if is_ours $program; then
    exec $program install -restart "$@" < /dev/null
fi
new=$(mktemp /usr/local/bin/.nomad-lite.XXXXXX)
trap "rm -f $new" EXIT
cat > "$new"
is_ours "$new" || { echo "the program was not copied completely" >&2; exit 1; }
chmod 700 "$new"
"$new" install -restart "$@" < /dev/null
)";
constexpr const char* kRollbackScript = R"(if is_ours $program; then
    exec $program install -rollback -restart "$@" < /dev/null
fi
echo "It does not run this program, so it was left unchanged"
exit 3
)";
constexpr const char* kAsRootScript =
    R"SH(if [ "$(id -u)" = 0 ]; then exec "$@"; else exec sudo -n "$@"; fi)SH";

struct UpgradeTarget {
    enum class Role : unsigned char { OutdatedNode, Follower, Leader, Node };

    Role role{};
    std::string name;
    std::string address;
    /// The ID of the server, or else of the node.
    std::string id;
    bool is_down{};
    /// The machine's node in the API's form, or null.
    Value node{};
};

/// Returns the machines in the order of an upgrade: servers before nodes, and the leader last of
/// them, so that there is only one election. A server also refuses a rollback that is too late,
/// before any node has changed. Nodes that the new servers would reject come first of all.
Result<std::vector<UpgradeTarget>> upgrade_targets(Api& api) {
    NL_TRY(const Value raft, api.get({"operator", "raft", "configuration"}));
    NL_TRY(const Value members, api.get({"agent", "members"}));
    NL_TRY_VOID(check_server_releases(members));
    NL_TRY(const Value nodes, api.get({"nodes"}));
    std::vector<UpgradeTarget> out;
    for (const Doc server : Doc(raft)["Servers"].list()) {
        const std::string name = server["Node"].text();
        UpgradeTarget one;
        one.role =
            server["Leader"].flag() ? UpgradeTarget::Role::Leader : UpgradeTarget::Role::Follower;
        one.name = name.substr(0, name.rfind('.'));
        const std::string address = server["Address"].text();
        one.address = strings::trim(std::string_view(address).substr(0, address.rfind(':')), "[]");
        one.id = server["ID"].text();
        for (const Doc member : Doc(members)["Members"].list()) {
            one.is_down = one.is_down ||
                          (member["Name"].text() == name && member["Status"].text() == "failed");
        }
        out.push_back(std::move(one));
    }
    for (const Doc node : Doc(nodes).list()) {
        const std::string name = node["Name"].text();
        NL_TRY(const Value details, api.get({"node", node["ID"].text()}));
        const std::string server = Doc(details)["Meta"]["nomad_lite.server_id"].text();
        if (const auto same = std::ranges::find(out, server, &UpgradeTarget::id);
            same != out.end()) {
            same->node = details;
        } else {
            out.push_back(
                {is_outdated_node(details) ? UpgradeTarget::Role::OutdatedNode
                                           : UpgradeTarget::Role::Node,
                 name,
                 node["Address"].text(),
                 node["ID"].text(),
                 node["Status"].text() == "down",
                 details}
            );
        }
    }
    std::ranges::stable_sort(out, {}, &UpgradeTarget::role);
    return out;
}

bool is_this_machine(const UpgradeTarget& target) {
    const bool is_server =
        target.role == UpgradeTarget::Role::Follower || target.role == UpgradeTarget::Role::Leader;
    const std::string file = is_server ? "/server/id" : "/client/client-id";
    if (::geteuid() == 0) {
        return install::read_first_line(install::kInstalledData + file) == target.id;
    }
    const std::string sudo = io::find_program("sudo");
    if (sudo.empty() || !io::exists(install::kInstalledData)) {
        return false;
    }
    const auto id = drivers::run_program(
        {sudo, "-n", "cat", install::kInstalledData + file}, seconds(10), "", {}, true
    );
    return id && id->exit_code == 0 && strings::trim(id->output) == target.id;
}

/// Returns the command that runs `words` as root on the machine.
std::vector<std::string> command_for(
    const Context& context, const UpgradeTarget& target, const std::vector<std::string>& words
) {
    std::string destination;
    for (const std::string& host : context.flags().list("host")) {
        if (host.starts_with(target.name + "=")) {
            destination = host.substr(target.name.size() + 1);
        }
    }
    if (destination.empty() && is_this_machine(target)) {
        std::vector<std::string> local{"sh", "-c", kAsRootScript, "sh"};
        local.insert(local.end(), words.begin(), words.end());
        return local;
    }
    std::string line = fmt::format("sh -c '{}' sh", kAsRootScript);
    for (const std::string& word : words) {
        line += " " + shell_quote(word);
    }
    std::vector<std::string> out{"ssh"};
    // The first value of an option counts, so the operator's come before the defaults.
    for (const std::string& option : context.flags().list("ssh-option")) {
        out.insert(out.end(), {"-o", option});
    }
    if (const std::string user = context.text("ssh-user"); !user.empty()) {
        out.insert(out.end(), {"-o", "User=" + user});
    }
    out.insert(out.end(), {"-T", "-o", "ConnectTimeout=20", "-o", "ServerAliveInterval=15", "--"});
    out.push_back(destination.empty() ? target.address : destination);
    out.push_back(std::move(line));
    return out;
}

/// Returns false if there was nothing to roll back.
Result<bool> run_on_machine(const std::vector<std::string>& command, bool sends_program) {
    const io::UniqueFd program(::open("/proc/self/exe", O_RDONLY | O_CLOEXEC));
    io::SpawnOptions options;
    options.input = sends_program ? program.get() : io::SpawnOptions::kDevNull;
    static_cast<void>(std::fflush(nullptr));
    const auto child = io::spawn_process(io::find_program(command.front()), command, options);
    if (!child) {
        return failure("cannot run {}: {}", command.front(), std::strerror(child.error()));
    }
    const int code = io::wait_for_child(*child);
    if (code == kSshFailure) {
        return failure("ssh failed; -ssh-user, -ssh-option and -host say how to reach it");
    }
    if (code != 0 && (sends_program || code != kLeftUnchanged)) {
        return failure("the installation exited with code {}", code);
    }
    return code == 0;
}

Result<void> check_host_flags(const Context& context, const std::vector<UpgradeTarget>& targets) {
    for (const std::string& host : context.flags().list("host")) {
        const std::size_t equals = host.find('=');
        if (equals == std::string::npos || equals + 1 == host.size() ||
            std::ranges::count(targets, host.substr(0, equals), &UpgradeTarget::name) == 0) {
            return failure(
                "-host must be NAME=DESTINATION with the name of a machine, got \"{}\"", host
            );
        }
    }
    return {};
}

Value upgrade_status(const Context& context) {
    const auto api = context.open_api();
    return api ? (*api)->get_for_display({"operator", "upgrade"}) : Value();
}

/// Lets each machine list what the new defaults would refuse there, before any of them changes.
Result<void> check_machines(
    const Context& context,
    Api& api,
    const std::vector<UpgradeTarget>& targets,
    const std::vector<std::string>& words
) {
    NL_TRY(const auto jobs, jobs_that_may_start(api));
    std::vector<std::string> failed;
    for (const UpgradeTarget& target : targets) {
        if (target.is_down) {
            continue;
        }
        NL_TRY(
            const api::JobNeeds needs,
            needs_on_node(target.node.is_null() ? RegisteredJobs() : jobs, target.node)
        );
        std::vector<std::string> check = words;
        check.insert(check.end(), {"-check", "-needs=" + base64_encode(encode(needs))});
        context.line("Checking {}", target.name);
        if (const auto done = run_on_machine(command_for(context, target, check), true); !done) {
            failed.push_back(fmt::format("{} ({})", target.name, done.error().message));
        }
    }
    return failed.empty()
               ? Result<void>()
               : failure("nothing was changed, because the check failed on {}", join(failed, ", "));
}

Result<void> change_machines(Context& context, bool rolls_back) {
    NL_TRY(Api* const api, context.api());
    NL_TRY(auto targets, upgrade_targets(*api));
    NL_TRY_VOID(check_host_flags(context, targets));
    NL_TRY(const Bytes program, io::read_file("/proc/self/exe", kUpgradeProgramBytesMax));
    std::vector<std::string> words{
        "sh",
        "-c",
        std::string(kMachineCheckScript) + (rolls_back ? kRollbackScript : kUpgradeScript),
        "sh",
        hex_encode(crypto::sha256(program))
    };
    if (context.on("force")) {
        words.emplace_back("-force");
    } else if (!rolls_back) {
        NL_TRY_VOID(check_machines(context, *api, targets, words));
    }
    if (rolls_back &&
        std::ranges::count(targets, UpgradeTarget::Role::Follower, &UpgradeTarget::role) > 0) {
        // The command can be repeated only while this machine still has this program.
        std::ranges::stable_partition(targets, std::not_fn(is_this_machine));
    }
    bool has_changed = false;
    std::vector<std::string> skipped;
    std::size_t number = 0;
    for (const UpgradeTarget& target : targets) {
        // A node that the servers reject counts as down, although its machine runs.
        const bool skips =
            target.is_down && (rolls_back || target.role != UpgradeTarget::Role::OutdatedNode);
        context.line(
            "==> [{}/{}] {} {} ({})",
            ++number,
            targets.size(),
            skips        ? "Skipping"
            : rolls_back ? "Rolling back"
                         : "Upgrading",
            target.name,
            skips ? "down" : target.address
        );
        if (skips) {
            skipped.push_back(target.name);
            continue;
        }
        const auto done = run_on_machine(command_for(context, target, words), !rolls_back);
        has_changed = has_changed || done.value_or(false);
        if (!done && target.is_down) {
            skipped.push_back(target.name);
        } else if (!done) {
            return failure(
                "stopped at {}: {}. The machines after it are unchanged. Run this command again to "
                "continue{}",
                target.name,
                done.error().message,
                ::geteuid() == 0 ? "" : ", with sudo if that is this machine"
            );
        }
    }
    if (!skipped.empty()) {
        return failure(
            "these machines are down, and were skipped: {}. Start or remove them, and run this "
            "command again",
            fmt::join(skipped, ", ")
        );
    }
    if (!has_changed) {
        return failure("no machine runs this program; use the binary that is to be replaced");
    }
    return {};
}

Result<int> finalize_upgrade(Context& context) {
    NL_TRY(Api* const api, context.api());
    const auto status = api->put({"operator", "upgrade", "finalize"});
    NL_TRY_VOID_OR(status, "Error finalizing the upgrade");
    // An earlier leader finalizes its own level, and reports that as a success.
    const auto own_level = static_cast<std::int64_t>(agent::highest_feature_level());
    std::vector<std::string> behind;
    for (const Doc server : Doc(*status)["Servers"].list()) {
        if (server["FeatureLevel"].integer() < own_level) {
            behind.push_back(server["Name"].text());
        }
    }
    if (Doc(*status)["FeatureLevel"].integer() < own_level) {
        return failure(
            "Error finalizing the upgrade: the cluster stays at feature level {}, because "
            "these servers run an earlier version: {}; run `nomad-lite cluster upgrade` first",
            Doc(*status)["FeatureLevel"].integer(),
            behind.empty() ? "the leader" : fmt::format("{}", fmt::join(behind, ", "))
        );
    }
    context.line(
        "The cluster uses feature level {}, and can no longer be rolled back to a release with a "
        "lower one",
        Doc(*status)["FeatureLevel"].integer()
    );
    return 0;
}

Result<int> run_cluster_upgrade(Context& context) {
    const bool rolls_back = context.on("rollback");
    if (context.on("finalize")) {
        return rolls_back ? context.usage_error("-finalize and -rollback cannot be used together")
                          : finalize_upgrade(context);
    }
    if (rolls_back) {
        NL_TRY_VOID_OR(change_machines(context, true), "Error rolling back");
        context.line("No machine runs this program any more");
        return 0;
    }
    NL_TRY_VOID_OR(change_machines(context, false), "Error upgrading");
    context.line("Every machine runs this program");
    const Value status = upgrade_status(context);
    if (const Doc time = Doc(status)["FinalizeTime"]; !time.text().empty()) {
        context.line(
            "Until {}, `nomad-lite cluster upgrade -rollback` undoes the upgrade. New features "
            "start then, or with `nomad-lite cluster upgrade -finalize`.",
            context.time(time)
        );
    }
    return 0;
}

}  // namespace

void add_cluster_upgrade_command(Registry& registry) {
    registry.add("cluster upgrade", "Upgrade every machine to this program", run_cluster_upgrade)
        .help(
            "Copies this program to each machine with ssh and runs `install` there, servers first. "
            "The ssh user\n"
            "must be root, or able to use sudo without a password. Tasks keep running. The command "
            "stops at\n"
            "the first machine that fails, which keeps its program, and can be repeated.\n\n"
            "For a day, the cluster uses no feature that the previous program lacks, so that "
            "-rollback can\n"
            "undo the upgrade. -finalize ends that time early."
        )
        .example("cluster upgrade -ssh-user admin")
        .example("cluster upgrade -rollback")
        .example("cluster upgrade -finalize")
        .bool_flag("rollback", "Return the machines that run this program to their previous one.")
        .bool_flag("finalize", "Enable the new features now, which makes the upgrade final.")
        .bool_flag(
            "force",
            "Upgrade even if the new defaults would refuse something, or if the cluster loses its "
            "quorum while a server restarts."
        )
        .text_flag("ssh-user", "The user to log in as. Defaults to ssh's configuration.")
        .list_flag("ssh-option", "An option for `ssh -o`, such as Port=2222. May be repeated.")
        .list_flag(
            "host",
            "NAME=DESTINATION: where ssh reaches a machine, if not at its address. May be repeated."
        );
}

}  // namespace nl::cli
