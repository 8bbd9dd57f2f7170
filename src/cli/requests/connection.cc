#include "cli/requests/connection.h"

#include "base/bytes.h"
#include "cli/requests/local_agent.h"
#include "cli/requests/stored_login.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::string_view kDefaultAddress = "http://127.0.0.1:4646";

bool is_on(const std::optional<std::string>& value) {
    return value && !value->empty() && parse_bool(*value).value_or(true);
}

}  // namespace

bool submits_here(const Context& context) {
    const auto is_here = [](const FlagSpec& flag) { return flag.name == "here"; };
    return context.command().path == "job shell" || context.command().path == "slurm" ||
           (std::ranges::any_of(context.command().flags, is_here) && context.on("here"));
}

Connection connection_of(const Context& context, const std::string& address) {
    const Environment& env = context.env();
    const auto setting = [&](std::string_view flag, const std::string& variable) {
        const std::string given = context.text(flag);
        return given.empty() ? env.variable(variable).value_or("") : given;
    };
    Connection out;
    out.http = {
        .address = address.empty() ? setting("address", "NOMAD_ADDR") : address,
        .ca_cert = setting("ca-cert", "NOMAD_CACERT"),
        .ca_path = setting("ca-path", "NOMAD_CAPATH"),
        .client_cert = setting("client-cert", "NOMAD_CLIENT_CERT"),
        .client_key = setting("client-key", "NOMAD_CLIENT_KEY"),
        .tls_server_name = setting("tls-server-name", "NOMAD_TLS_SERVER_NAME"),
        .tls_skip_verify = context.on("tls-skip-verify") || is_on(env.variable("NOMAD_SKIP_VERIFY"))
    };
    out.api = {
        .address = {},
        .region = setting("region", "NOMAD_REGION"),
        .namespace_ = setting("namespace", "NOMAD_NAMESPACE"),
        .token = setting("token", "NOMAD_TOKEN"),
        .basic_auth = env.variable("NOMAD_HTTP_AUTH").value_or("")
    };
    // On a server, commands such as `install` must reach this machine's cluster.
    Connection local = out;
    local.api.token.clear();
    use_local_agent(env, local);
    const bool runs_here = submits_here(context);
    const bool is_for_this_machine = runs_here && !local.http.address.empty();
    if (!local.api.token.empty() || is_for_this_machine || !use_stored_login(env, out)) {
        use_local_agent(env, out);
    }
    use_member_socket(env, out, runs_here);
    if (out.http.address.empty()) {
        out.http.address = kDefaultAddress;
    }
    out.api.address = out.http.address;
    return out;
}

}  // namespace nl::cli
