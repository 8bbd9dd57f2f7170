#include "agent/member_socket.h"

#include "agent/config/features/managed_settings.h"
#include "agent/http/buffered_response.h"
#include "agent/http/http_sink.h"
#include "api/handling/member_proof.h"
#include "api/member_peer.h"
#include "api/regions/global_objects.h"
#include "api/status.h"
#include "drivers/submitter/team.h"
#include "drivers/workers.h"
#include "io/log.h"
#include "io/unique_fd.h"
#include "model/runs/submitter.h"
#include "state/queries/trusted_nodes.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

namespace nl::agent {
namespace {

/// A workflow may wait for hundreds of commands, each with a few connections.
constexpr std::size_t kConnectionsPerMember = 2048;
constexpr std::size_t kMemberBodyBytesMax = 64U << 10;
constexpr std::size_t kMemberJobBytesMax = 32U << 20;
/// Their queue is bounded by the connections.
constexpr std::size_t kMemberLookupThreads = 8;

/// A container's process may have a member's UID without being that person.
std::string identify_member_peer(int socket) {
    ucred peer{};
    socklen_t size = sizeof peer;
    if (::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0) {
        return "unknown";
    }
    const io::UniqueFd process(::open(fmt::format("/proc/{}", peer.pid).c_str(), O_PATH | O_CLOEXEC)
    );
    struct stat owner{};
    struct stat theirs{};
    struct stat ours{};
    // The owner is compared in case the process has ended, and another one has its ID.
    const bool is_on_host = ::fstat(process.get(), &owner) == 0 && owner.st_uid == peer.uid &&
                            ::fstatat(process.get(), "ns/pid", &theirs, 0) == 0 &&
                            ::stat("/proc/self/ns/pid", &ours) == 0 && theirs.st_ino == ours.st_ino;
    return is_on_host ? fmt::format("{}{}", api::kMemberPeerPrefix, peer.uid) : "container";
}

struct MemberRequests {
    ApiPump* pump;
    MemberSocketOptions options;
    std::string group;

    Result<api::TeamMember> member_of(const api::Request& request) const {
        if (!request.peer.starts_with(api::kMemberPeerPrefix)) {
            return fail(
                ErrorCode::PermissionDenied, "a process in a container cannot act as a member"
            );
        }
        const std::string number = request.peer.substr(api::kMemberPeerPrefix.size());
        const auto uid = static_cast<std::uint32_t>(std::stoul(number));
        NL_TRY(std::string name, drivers::find_user_name(uid));
        NL_TRY_VOID(drivers::check_member(group, name, number));
        if (!api::is_portable_name(name)) {
            return fail(
                ErrorCode::PermissionDenied,
                "a member's name can have only letters, digits and -_.@"
            );
        }
        return api::TeamMember{std::move(name), uid, options.node};
    }

    void operator()(api::Request request, std::shared_ptr<io::http::Responder> responder) const {
        std::shared_ptr<ResponseSink> sink = std::make_shared<HttpSink>(std::move(responder));
        const auto member = member_of(request);
        if (!member) {
            sink->respond(api::error_response(403, member.error()));
            return;
        }
        std::erase_if(request.headers, [](const api::NameValue& field) {
            return field.name == "x-nomad-token" || field.name == "authorization";
        });
        const std::string proof = api::member_proof(*member, options.node_secret);
        request.headers.push_back({"x-nomad-token", proof});
        if (request.path == api::kMemberSignInPath && options.browsers != nullptr) {
            sink = std::make_shared<BufferedResponse>(
                [browsers = options.browsers,
                 owner = SignedInMember{.member = *member, .group = group, .proof = proof},
                 client = sink](api::Response approval) {
                    client->respond(browsers->issue_link(owner, std::move(approval)));
                }
            );
        }
        const state::Snapshot state = pump->backend().context().state;
        if (!state || state::is_trusted_node(state, options.node)) {
            options.serve(std::move(request), sink);
            return;
        }
        // This agent is a server, so its node needs no administrator's approval.
        api::Request trust;
        trust.method = "PUT";
        trust.path = trust.raw_path = "/v1/submitter/trust/" + options.node.str();
        trust.headers = {
            {"x-nomad-token", options.node_secret.str()},
            {std::string(api::kInternalRequestHeader), "1"}
        };
        auto then =
            [serve = options.serve, request = std::move(request), sink](api::Response response) {
                response.status == 200 ? serve(request, sink) : sink->respond(std::move(response));
            };
        pump->serve(std::move(trust), std::make_shared<BufferedResponse>(std::move(then)));
    }
};

}  // namespace

Result<std::unique_ptr<io::http::HttpServer>> open_member_socket(
    const Config& config, ApiPump& pump, MemberSocketOptions options
) {
    const auto plugin = config.plugin.find(model::kUserDriver);
    NL_TRY(
        const std::string group,
        drivers::team_group(plugin == config.plugin.end() ? ValueMap{} : plugin->second.config)
    );
    const std::string path =
        config.managed_tls ? cluster_files(config).directory + model::kMemberSocket : "";
    if (group.empty()) {
        // Commands would keep trying a socket that a killed agent has left.
        ::unlink(path.c_str());
        return nullptr;
    }
    if (path.empty() || path.size() >= sizeof(sockaddr_un::sun_path) || ::geteuid() != 0) {
        return fail(
            ErrorCode::InvalidArgument,
            "plugin \"user\": a group requires an agent that runs as root, and managed_tls with a "
            "directory of at most 97 characters"
        );
    }
    io::http::ServerOptions server_options;
    server_options.addresses = {"unix://" + path};
    server_options.limits.connections_per_client_max = kConnectionsPerMember;
    server_options.limits.body_bytes_for = [](std::string_view, std::string_view route) {
        return route.starts_with("/v1/job") ? kMemberJobBytesMax : kMemberBodyBytesMax;
    };
    server_options.identify_local_peer = identify_member_peer;
    // A directory service may take many seconds to respond, which would stall the server's loop.
    auto handler = [workers = std::make_shared<drivers::Workers>("members", kMemberLookupThreads),
                    serve = std::make_shared<const MemberRequests>(
                        &pump, std::move(options), group
                    )](api::Request request, std::shared_ptr<io::http::Responder> responder) {
        workers->post([serve, request = std::move(request), responder = std::move(responder)](
                      ) mutable { (*serve)(std::move(request), std::move(responder)); });
    };
    NL_TRY(auto server, io::http::HttpServer::start(std::move(server_options), std::move(handler)));
    // The mode only tells commands whether to use the socket. A directory service may start later
    // than the agent, and every request is checked anyway.
    const auto gid = drivers::find_group_id(group);
    const bool has_group = gid && ::chown(path.c_str(), 0, *gid) == 0;
    if (!has_group) {
        io::log_warn("agent", "cannot give {} to the group \"{}\"", path, group);
    }
    ::chmod(path.c_str(), has_group ? 0660 : 0666);
    return server;
}

}  // namespace nl::agent
