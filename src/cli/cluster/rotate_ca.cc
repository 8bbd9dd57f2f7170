// `cluster rotate-ca` replaces the cluster's CA.
#include "cli/cluster/rotate_ca.h"

#include "cli/requests/wait.h"

#include <algorithm>

namespace nl::cli {
namespace {

/// The command stops waiting when no machine has switched for this long.
constexpr Duration kRotationStallTimeout = seconds(45);
constexpr std::size_t kPendingNamesMax = 20;
constexpr int kRotationPendingExit = 2;

Result<Value> wait_for_live_machines(const Environment& env, Api& api) {
    std::size_t fewest = SIZE_MAX;
    Value status;
    for (Wait wait(env, nullptr, {.subject = "the rotation", .timeout = kRotationStallTimeout});
         wait.next_round();) {
        // While a server changes its certificate, even a rejection may be temporary.
        NL_TRY(status, retry_for(env, kFailoverTimeout, [&] {
                   return api.probe({"cluster", "ca"});
               }));
        const Value::List& pending = Doc(status)["Pending"].list();
        if (pending.size() < fewest) {
            fewest = pending.size();
            wait.extend();
        }
        const bool is_blocked = !pending.empty() && std::ranges::none_of(pending, [](Doc machine) {
            return machine["Up"].flag();
        });
        if (!Doc(status)["Rotating"].flag() || is_blocked) {
            break;
        }
    }
    return status;
}

std::string format_pending(Doc status) {
    const Value::List& pending = status["Pending"].list();
    std::vector<std::string> names;
    for (const Doc machine : pending) {
        if (names.size() == kPendingNamesMax) {
            names.push_back(fmt::format("and {} more", pending.size() - kPendingNamesMax));
            break;
        }
        names.push_back(machine["Name"].text() + (machine["Up"].flag() ? "" : " (down)"));
    }
    return join(names, ", ");
}

void warn_of_copied_certificates(const Context& context, Doc status) {
    for (const std::string& warning : describe_copied_certificates(status)) {
        context.ui().warn(warning);
    }
}

/// A rotation locks out only the machines that the cluster does not list.
void print_kept_machines(const Context& context, Doc status) {
    if (status["Servers"].is_null()) {
        return;
    }
    std::vector<Row> rows{{"Machine", "Role", "Address"}};
    for (const Doc server : status["Servers"].list()) {
        rows.push_back({server["Name"].text(), "server", server["Address"].text()});
    }
    for (const Doc node : status["Nodes"].list()) {
        rows.push_back(
            {node["Name"].text(),
             "node " + short_id(node["ID"].text(), IdLength::Short),
             node["Address"].text()}
        );
    }
    context.line(
        "These machines remain in the cluster. Remove any that you do not know with `{} node "
        "remove`.\n{}",
        context.program(),
        table(rows)
    );
}

Result<int> run_rotate_ca(Context& context, Api& api) {
    if (context.on("status") && context.on("force")) {
        return context.usage_error("-status and -force cannot be combined");
    }
    NL_TRY_OR(const Value response, api.get({"cluster", "ca"}), "Error querying the CA");
    const Doc status(response);
    if (context.on("status")) {
        context.ui().line(key_values(
            {{"Pin", status["Pin"].text()},
             {"Rotating", status["Rotating"].flag_text()},
             {"Waiting For", format_pending(status)}}
        ));
        warn_of_copied_certificates(context, status);
        return 0;
    }
    if (status["Rotating"].flag()) {
        context.line("Continuing the CA rotation that is in progress");
    } else {
        NL_TRY_VOID_OR(api.put({"cluster", "ca", "rotate"}), "Error rotating the CA");
        context.line("Created a new CA; waiting for all machines to switch to it");
    }
    print_kept_machines(context, status);
    NL_TRY_OR(
        const bool is_complete,
        follow_ca_rotation(context, api, context.on("force")),
        "Error rotating the CA"
    );
    warn_of_copied_certificates(context, status);
    return is_complete ? 0 : kRotationPendingExit;
}

}  // namespace

std::vector<std::string> describe_copied_certificates(Doc status) {
    std::vector<std::string> out;
    for (const Doc node : status["CopiedCertificates"].list()) {
        out.push_back(fmt::format(
            "The node \"{}\" has joined with a copy of another node's certificate, and not with an "
            "invitation. If you do not know it, run `nomad-lite node remove {}`, and replace the "
            "secrets of its jobs. If it is yours, dismiss this with `nomad-lite var purge "
            "-namespace default {}`.",
            node["Name"].text(),
            short_id(node["ID"].text(), IdLength::Short),
            node["Record"].text()
        ));
    }
    return out;
}

Result<bool> follow_ca_rotation(const Context& context, Api& api, bool force) {
    NL_TRY(Value status, wait_for_live_machines(context.env(), api));
    if (force && Doc(status)["Rotating"].flag()) {
        NL_TRY_VOID(api.put({"cluster", "ca", "finish"}));
        context.ui().warn("These machines need a new invitation: " + format_pending(status));
        NL_TRY(status, wait_for_live_machines(context.env(), api));
    }
    if (Doc(status)["Rotating"].flag()) {
        context.ui().warn(fmt::format(
            "The old CA remains trusted until these machines have switched: {}\n"
            "Start, upgrade or remove them, and the rotation completes automatically. To lock them "
            "out instead, run `{} cluster rotate-ca -force`.",
            format_pending(status),
            context.program()
        ));
        return false;
    }
    context.line("The cluster now trusts only the new CA, {}", Doc(status)["Pin"].text());
    return true;
}

void add_rotate_ca_commands(Registry& registry) {
    registry.add("cluster rotate-ca", "Replace the cluster's CA without downtime", run_rotate_ca)
        .help(
            "Creates a new certificate authority, waits until every machine has a certificate from "
            "it, and then retires the old one. If a rotation is in progress, the command continues "
            "it. The exit code is 2 if some machines have yet to switch."
        )
        .example("cluster rotate-ca")
        .bool_flag("status", "Only show the CA and the machines that have yet to switch.")
        .bool_flag(
            "force",
            "Retire the old CA even if some machines do not switch. They then need a new "
            "invitation."
        );
}

}  // namespace nl::cli
