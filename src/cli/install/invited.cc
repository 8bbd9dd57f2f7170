#include "cli/install/invited.h"

#include "agent/config/addresses/addresses.h"
#include "agent/managed_tls/cluster_calls.h"
#include "api/cluster/invitation_token.h"
#include "cli/requests/local_agent.h"
#include "io/certificates.h"
#include "io/files.h"
#include "supervisor/launch.h"

#include <unistd.h>

namespace nl::cli {
namespace {

/// Whether the machine is of the invitation's cluster already. Errors: it is of another.
Result<bool> is_member_of(
    const Machine& machine, const agent::ClusterFiles& files, const std::string& pin
) {
    const auto present = io::pin_certificate(io::read_file(files.authority()).value_or(""));
    if (present && present->pin == pin) {
        return true;
    }
    const std::string data = kInstalledData;
    if (present || machine.has(data + "/server") || machine.has(data + "/client")) {
        return failure(
            "this machine belongs to another cluster, whose data is in {}. `nomad-lite uninstall "
            "-purge` deletes that; then run this line again",
            machine.at(data)
        );
    }
    return false;
}

/// Whether the configuration stays as it is. Errors: it does not fit, and is not install's own.
Result<bool> keeps_config(
    const Machine& machine, const FoundConfig& found, bool server, bool is_member
) {
    const agent::Config& config = found.whole;
    if (is_member && is_server(config) && !server) {
        return failure("this machine is a server of that cluster, and the invitation is for a node"
        );
    }
    const bool would_found = !is_member && config.server && config.server->bootstrap_expect == 1;
    if (config.managed_tls && is_server(config) == server && !would_found) {
        return true;
    }
    if (found.is_foreign) {
        return failure(
            "{} holds a configuration of your own, which an invitation does not change: move it "
            "away, and run this line again",
            machine.at(kConfigFolder)
        );
    }
    return false;
}

Result<agent::ClusterFacts> join_with_files(
    const Machine& machine, const agent::JoinRequest& request, const agent::ClusterFiles& files
) {
    const bool had_data = machine.has(kInstalledData);
    const bool had_files = io::exists(files.directory);
    NL_TRY_VOID(machine.make_folder(kInstalledData, 0711));
    NL_TRY_VOID(io::make_directories(files.directory, 0755));
    auto facts = agent::join_cluster(request, files);
    if (!facts && !had_files) {
        ::rmdir(files.directory.c_str());
    }
    if (!facts && !had_data) {
        ::rmdir(machine.at(kInstalledData).c_str());
    }
    return facts;
}

}  // namespace

Result<void> take_invitation(const Machine& machine, const FoundConfig& found, FirstConfig wanted) {
    const Context& context = machine.context();
    char host[256] = {};
    ::gethostname(host, sizeof(host) - 1);
    const agent::JoinRequest request{
        .address = agent::with_default_port(context.text("join"), agent::kHttpPort),
        .pin = context.text("pin"),
        .token = context.text("token"),
        .name = found.whole.name.value_or(host)
    };
    NL_TRY(const api::Invitation invitation, api::read_invitation(request.token));
    if (!invitation.server && !wanted.node) {
        return failure("the invitation is for a node, which does not go with -no-node");
    }
    NL_TRY_VOID(invitation.server ? Result<void>() : supervisor::check_kernel());
    const agent::ClusterFiles files = found.whole.managed_tls
                                          ? agent::cluster_files(found.whole)
                                          : agent::ClusterFiles{machine.at(kInstalledClusterFiles)};
    NL_TRY(const bool is_member, is_member_of(machine, files, request.pin));
    NL_TRY(const bool keeps, keeps_config(machine, found, invitation.server, is_member));
    wanted.server = invitation.server;
    wanted.invited_by = request.address;
    if (!keeps) {
        NL_TRY_VOID(first_config_text(machine, wanted, found.others));
    }
    NL_TRY(const agent::ClusterFacts facts, join_with_files(machine, request, files));
    context.line(
        "Joined the cluster of {} as a {}", request.address, invitation.server ? "server" : "node"
    );
    if (keeps) {
        return {};
    }
    wanted.region = facts.region;
    wanted.certificate_ttl = wanted.certificate_ttl.value_or(facts.certificate_ttl);
    NL_TRY(const std::string text, first_config_text(machine, wanted, found.others));
    if (found.has_own) {
        NL_TRY(const Bytes before, io::read_file(machine.at(kFirstConfig)));
        NL_TRY_VOID(machine.put(kFirstConfig + std::string(".before"), before, 0600));
    }
    NL_TRY_VOID(machine.put(kFirstConfig, text));
    return {};
}

}  // namespace nl::cli
