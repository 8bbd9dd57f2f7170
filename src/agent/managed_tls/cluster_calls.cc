#include "agent/managed_tls/cluster_calls.h"

#include "agent/config/peer_roles.h"
#include "agent/managed_tls/ca_files.h"
#include "api/cluster/ca_rotation.h"
#include "api/cluster/invitation_token.h"
#include "api/handling/body.h"
#include "io/certificates.h"
#include "io/files.h"
#include "io/http/client.h"
#include "wire/value_json.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <sstream>

namespace nl::agent {
namespace {

constexpr Duration kClusterConnectTimeout = seconds(3);
constexpr Duration kClusterResponseTimeout = seconds(5);
/// A write waits for a leader.
constexpr Duration kJoinResponseTimeout = seconds(40);
constexpr std::size_t kClusterResponseBytesMax = 256U << 10;
constexpr std::size_t kRemoteErrorCharsMax = 300;
constexpr const char* kAuthorityRoute = "/v1/cluster/authority";

/// Sanitizes untrusted text for a terminal or the log.
std::string sanitize_remote_error(std::string text) {
    text.resize(std::min(text.size(), kRemoteErrorCharsMax));
    std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, ' ');
    return text;
}

/// Uses GET if `body` is null. Without a CA file, the server is not verified.
Result<Value> call_cluster(
    const TrustedServer& server,
    const char* route,
    const Value& body = {},
    Duration timeout = kClusterResponseTimeout
) {
    io::http::ClientOptions options;
    options.address = "https://" + server.address;
    options.tls.ca_file = server.authority_file;
    options.tls.skip_verify = server.authority_file.empty();
    options.tls.server_name = server.region.empty() ? "" : server_name(server.region);
    options.connect_timeout = kClusterConnectTimeout;
    options.body_bytes_max = kClusterResponseBytesMax;
    NL_TRY(const auto client, io::http::HttpClient::open(std::move(options)));
    io::http::ClientRequest request;
    request.target = route;
    request.timeout = timeout;
    if (!body.is_null()) {
        request.method = "PUT";
        request.body = wire::write_json(body);
    }
    NL_TRY(const request::Response response, client->send(request));
    if (response.status != 200) {
        return fail(
            ErrorCode::FailedPrecondition,
            "{} rejected the request: {}",
            server.address,
            sanitize_remote_error(response.body)
        );
    }
    return wire::parse_json(response.body);
}

/// Fetches the CA and checks it against the pin. The only other field used is the region, which
/// selects the expected server name.
Result<ClusterTlsInfo> fetch_pinned_ca(const JoinRequest& request) {
    NL_TRY(ClusterTlsInfo reported, fetch_cluster_info({request.address, "", ""}));
    if (reported.authority.pin != request.pin) {
        return fail(
            ErrorCode::FailedPrecondition,
            "the invitation is for another cluster: the CA of {} does not match its pin",
            request.address
        );
    }
    return reported;
}

/// Returns the CA's key for a server, and "" for a node.
Result<std::string> redeem(
    const TrustedServer& server, const JoinRequest& join, const ClusterFiles& to
) {
    NL_TRY(const api::Invitation invitation, api::read_invitation(join.token));
    const io::KeyPair keys = io::make_key_pair();
    const Value::Map body{
        {"Token", join.token},
        {"Name", join.name},
        {"NodeID", join.node_id},
        {"ServerID", join.server_id},
        {"PublicKey", keys.public_key}
    };
    NL_TRY(
        const Value response, call_cluster(server, "/v1/cluster/join", body, kJoinResponseTimeout)
    );
    if (!invitation.server) {
        NL_TRY_VOID(io::write_file_atomic(
            to.identity(), keys.private_key + api::text_member(response, "Certificate")
        ));
        return "";
    }
    NL_TRY_VOID(write_admin_token(to, api::text_member(response, "SecretID")));
    return api::text_member(response, "AuthorityKey");
}

}  // namespace

std::vector<KnownServer> read_known_servers(const ClusterFiles& files) {
    std::istringstream words(io::read_file(files.servers()).value_or(""));
    std::vector<KnownServer> out;
    for (KnownServer one; words >> one.rpc >> one.http;) {
        out.push_back({one.rpc == "-" ? "" : one.rpc, one.http});
    }
    return out;
}

Result<void> write_known_servers(const ClusterFiles& files, const std::vector<KnownServer>& all) {
    std::string text;
    for (const KnownServer& one : all) {
        text += fmt::format("{} {}\n", one.rpc.empty() ? "-" : one.rpc, one.http);
    }
    return io::write_file_atomic(files.servers(), text, 0644);
}

Result<ClusterTlsInfo> fetch_cluster_info(const TrustedServer& server) {
    NL_TRY(const Value response, call_cluster(server, kAuthorityRoute));
    // This drops anything after the first certificate, which a pin would not cover.
    NL_TRY(const auto pinned, io::pin_certificate(api::text_member(response, "Certificate")));
    ClusterTlsInfo out{
        .authority =
            {.certificate = pinned.pem,
             .key = "",
             .pin = pinned.pin,
             .chain = api::text_member(response, "Chain"),
             .previous = api::text_member(response, "Previous"),
             .ancestors = api::text_list_member(response, "Ancestors")},
        .region = api::text_member(response, "Region"),
        .certificate_ttl = {api::int_member(response, "CertificateTTL").value_or(0)},
        .servers = {},
        .ask_again_after = {api::int_member(response, "AskAgainAfter").value_or(0)}
    };
    if (!is_certifiable(out.region)) {
        return fail(
            ErrorCode::FailedPrecondition,
            "{} did not identify itself as a cluster server",
            server.address
        );
    }
    if (const Value* list = api::member(response, "Servers"); list != nullptr && list->as_list()) {
        for (const Value& one : *list->as_list()) {
            KnownServer known{
                api::text_member(one, "Address"), api::text_member(one, "HTTPAddress")
            };
            if (!known.rpc.empty() && !known.http.empty()) {
                out.servers.push_back(std::move(known));
            }
        }
    }
    return out;
}

Result<bool> is_machine_removed(
    const TrustedServer& server, const std::string& node_id, const std::string& server_id
) {
    const std::string route =
        fmt::format("{}?node_id={}&server_id={}", kAuthorityRoute, node_id, server_id);
    NL_TRY(const Value response, call_cluster(server, route.c_str()));
    return api::bool_member(response, "Removed");
}

Result<void> renew_node_certificate(
    const TrustedServer& server, const ClusterFiles& files, const NodeIdentity& node
) {
    NL_TRY(const Bytes identity, io::read_file(files.identity()));
    // Extract only the certificate, because the file also contains the private key.
    NL_TRY(const io::PinnedCertificate present, io::pin_certificate(identity));
    const io::KeyPair keys = io::make_key_pair();
    NL_TRY(const Bytes signature, io::sign_text(identity, keys.public_key));
    const Value::Map body{
        {"Certificate", present.pem},
        {"PublicKey", keys.public_key},
        {"Signature", base64_encode(signature)},
        {"NodeID", node.id.str()},
        {"SecretID", node.secret.str()}
    };
    NL_TRY(const Value response, call_cluster(server, "/v1/cluster/certificate", body));
    const std::string chain = api::text_member(response, "Certificate");
    NL_TRY_VOID(io::pin_certificate(chain));
    return io::write_file_atomic(files.identity(), keys.private_key + chain);
}

Result<void> confirm_ca_switch(
    const TrustedServer& server,
    const ClusterFiles& files,
    const NodeIdentity& node,
    const std::string& server_id
) {
    NL_TRY(const Bytes identity, io::read_file(files.identity()));
    NL_TRY(const io::PinnedCertificate present, io::pin_certificate(identity));
    NL_TRY(const Bytes signature, io::sign_text(identity, api::kCaConfirmation));
    const Value::Map body{
        {"Certificate", present.pem},
        {"Signature", base64_encode(signature)},
        {"NodeID", node.id.str()},
        {"SecretID", node.secret.str()},
        {"ServerID", server_id}
    };
    NL_TRY_VOID(call_cluster(server, "/v1/cluster/ca/confirm", body));
    return {};
}

Result<bool> is_same_cluster(const JoinRequest& request, const api::CaState& ca) {
    if (ca.descends_from(request.pin)) {
        return true;
    }
    NL_TRY(const ClusterTlsInfo reported, fetch_pinned_ca(request));
    return reported.authority.descends_from(ca.pin);
}

Result<ClusterTlsInfo> join_cluster(const JoinRequest& request, const ClusterFiles& files) {
    NL_TRY(const ClusterTlsInfo pinned, fetch_pinned_ca(request));
    // Use a temporary name until the join succeeds.
    const TrustedServer server{request.address, files.authority() + ".invited", pinned.region};
    NL_TRY_VOID(io::write_file_atomic(server.authority_file, pinned.authority.certificate, 0644));
    const auto facts = fetch_cluster_info(server);
    const auto let_in = facts ? redeem(server, request, files) : std::unexpected(facts.error());
    static_cast<void>(io::remove_file(server.authority_file));
    NL_TRY_VOID(let_in);
    std::vector<KnownServer> known = facts->servers;
    known.push_back({"", request.address});
    NL_TRY_VOID(write_known_servers(files, known));
    api::CaState ca = facts->authority;
    ca.key = *let_in;
    NL_TRY_VOID(write_ca_files(files, ca));
    return facts;
}

Result<void> write_admin_token(const ClusterFiles& files, const std::string& secret) {
    const std::string path = files.token();
    const std::string line = secret + "\n";
    const int file =
        ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    const bool written = file >= 0 && ::write(file, line.data(), line.size()) == std::ssize(line) &&
                         ::fsync(file) == 0;
    const int error = errno;
    if (file >= 0) {
        ::close(file);
    }
    if (!written) {
        return fail(ErrorCode::Unavailable, "cannot write {}: {}", path, std::strerror(error));
    }
    return io::sync_directory(files.directory);
}

}  // namespace nl::agent
