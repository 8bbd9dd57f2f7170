#include "install/accept_invitation.h"

#include "agent/config/addresses/addresses.h"
#include "agent/config/node_state_directory.h"
#include "agent/identity.h"
#include "agent/managed_tls/ca_files.h"
#include "agent/managed_tls/cluster_calls.h"
#include "api/cluster/invitation_token.h"
#include "install/agent_files.h"
#include "io/files.h"
#include "supervisor/launch.h"

#include <unistd.h>

namespace nl::install {
namespace {

/// Returns true if the machine already belongs to the invitation's cluster. Fails if it belongs to
/// another cluster.
Result<bool> is_member_of(
    const Machine& machine, const agent::ClusterFiles& files, const agent::JoinRequest& request
) {
    const auto present = agent::read_ca_files(files);
    NL_TRY(
        const bool is_member,
        present ? agent::is_same_cluster(request, *present) : Result<bool>(false)
    );
    if (is_member) {
        return true;
    }
    const std::string data = kInstalledData;
    if (present || machine.has(data + "/server") || machine.has(data + "/client")) {
        return fail(
            ErrorCode::Internal,
            "this machine belongs to another cluster, whose data is in {}. Delete that data with "
            "`nomad-lite uninstall -purge`, then run this command again",
            machine.at(data)
        );
    }
    return false;
}

/// Returns true if the existing configuration can be used. Fails if it is unsuitable and was not
/// written by `install`.
Result<bool> keeps_config(
    const Machine& machine, const FoundConfig& found, bool server, bool is_member
) {
    const agent::Config& config = found.merged;
    if (is_member && is_server(config) && !server) {
        return fail(
            ErrorCode::Internal,
            "this machine is already a server in that cluster, but the invitation is for a node; "
            "create one with `cluster invite -server`"
        );
    }
    const bool would_bootstrap =
        !is_member && config.server && config.server->bootstrap_expect == 1;
    if (config.managed_tls && is_server(config) == server && !would_bootstrap) {
        return true;
    }
    if (found.is_user_managed) {
        return fail(
            ErrorCode::Internal,
            "{} contains a custom configuration, which joining does not overwrite: move it "
            "elsewhere, and run this command again",
            machine.at(kConfigDirectory)
        );
    }
    return false;
}

Result<agent::ClusterTlsInfo> join_with_files(
    const Machine& machine, const agent::JoinRequest& request, const agent::ClusterFiles& files
) {
    const bool had_data = machine.has(kInstalledData);
    const bool had_files = io::exists(files.directory);
    NL_TRY_VOID(machine.create_directory(kInstalledData, 0711));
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

Result<void> accept_invitation(
    const Machine& machine, const JoinArguments& join, const FoundConfig& found, FirstConfig wanted
) {
    char host[256] = {};
    ::gethostname(host, sizeof(host) - 1);
    agent::JoinRequest request{
        .address = agent::with_default_port(join.address, agent::kHttpPort),
        .pin = join.pin,
        .token = join.token,
        .name = found.merged.name.value_or(host)
    };
    NL_TRY(const api::Invitation invitation, api::read_invitation(request.token));
    if (!invitation.server && !wanted.node) {
        return fail(
            ErrorCode::Internal,
            "-no-node cannot be used with an invitation for a node; create one with `cluster "
            "invite -server`"
        );
    }
    NL_TRY_VOID(invitation.server ? Result<void>() : supervisor::check_kernel());
    const agent::ClusterFiles files = found.merged.managed_tls
                                          ? agent::cluster_files(found.merged)
                                          : agent::ClusterFiles{machine.at(kInstalledClusterFiles)};
    NL_TRY(const bool is_member, is_member_of(machine, files, request));
    NL_TRY(const bool keeps, keeps_config(machine, found, invitation.server, is_member));
    // A configuration that joining replaces has no say in where the state will be.
    const std::string data_dir =
        (keeps ? found.merged : found.others).data_dir.value_or(machine.at(kInstalledData));
    const std::string node_state = agent::node_state_directory(
        found.merged.client ? *found.merged.client : agent::ClientConfig{}, data_dir
    );
    request.node_id = read_first_line(node_state + "/client-id");
    request.server_id = read_first_line(data_dir + "/server/id");
    wanted.server = invitation.server;
    wanted.invited_by = request.address;
    if (!keeps) {
        NL_TRY_VOID(first_config_text(machine, wanted, found.others));
    }
    // The node's first certificate is bound to its ID, so that removing the node revokes it. The
    // ID is stored only after the join, because its directory marks the machine as a member.
    const bool needs_id = !invitation.server && request.node_id.empty() && !found.is_user_managed;
    if (needs_id) {
        NL_TRY(const agent::NodeIdentity fresh, agent::node_identity(""));
        request.node_id = fresh.id.str();
    }
    NL_TRY(const agent::ClusterTlsInfo facts, join_with_files(machine, request, files));
    if (needs_id) {
        NL_TRY_VOID(io::make_directories(machine.at(kInstalledData) + "/client"));
        NL_TRY_VOID(io::make_directories(node_state));
        NL_TRY_VOID(io::write_file_atomic(node_state + "/client-id", request.node_id));
    }
    // The servers accept this machine again, for example because they were restored.
    NL_TRY_VOID(io::exists(files.rejected()) ? io::remove_file(files.rejected()) : Result<void>());
    machine.report(
        "Joined the cluster of {} as a {}", request.address, invitation.server ? "server" : "node"
    );
    if (keeps) {
        return {};
    }
    wanted.region = facts.region;
    wanted.certificate_ttl = wanted.certificate_ttl.value_or(facts.certificate_ttl);
    NL_TRY(const std::string text, first_config_text(machine, wanted, found.others));
    if (found.has_generated_file) {
        NL_TRY(const Bytes before, io::read_file(machine.at(kFirstConfig)));
        NL_TRY_VOID(machine.put(kFirstConfig + std::string(".before"), before, 0600));
    }
    NL_TRY_VOID(machine.put(kFirstConfig, text));
    return {};
}

}  // namespace nl::install
