// The `user` commands. A user is an ACL token whose name starts with "user:".
#include "agent/config/addresses/addresses.h"
#include "agent/config/features/managed_settings.h"
#include "cli/context.h"
#include "cli/requests/stored_login.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::string_view kUserTokenPrefix = "user:";

/// The rules of the ready-made policies, after the line that opens the namespace block.
constexpr std::string_view kReadPolicyRules = R"(  policy       = "read"
  capabilities = ["read-logs"]
}
)";
constexpr std::string_view kDeployPolicyRules = R"(  policy = "write"
  variables {
    path "nomad/jobs" { capabilities = ["read", "write", "destroy"] }
    path "nomad/jobs/*" { capabilities = ["read", "write", "destroy"] }
  }
}
host_volume "*" { policy = "write" }
)";
constexpr std::string_view kCommonPolicyRules = R"(node { policy = "read" }
node_pool "*" { policy = "read" }
plugin { policy = "read" }
quota { policy = "read" }
)";

/// Returns the name of the policy to attach, after creating it if it is ready-made and missing.
Result<std::string> ensure_user_policy(const Context& context, Api& api, const std::string& kind) {
    if (kind != "read" && kind != "deploy") {
        NL_TRY_VOID_OR(
            api.get({"acl", "policy", kind}),
            "Error reading policy \"{}\" (the ready-made ones are read, deploy and admin)",
            kind
        );
        return kind;
    }
    const std::string ns =
        api.settings().namespace_.empty() ? "default" : api.settings().namespace_;
    std::string name = kind;
    if (ns == "*") {
        name += "-everywhere";
    } else if (ns != "default") {
        NL_TRY_VOID_OR(api.get({"namespace", ns}), "Error reading namespace \"{}\"", ns);
        name += "-in-" + ns;
    }
    const std::string rules = fmt::format(
        "namespace \"{}\" {{\n{}{}",
        ns,
        kind == "read" ? kReadPolicyRules : kDeployPolicyRules,
        kCommonPolicyRules
    );
    const auto existing = api.get({"acl", "policy", name});
    if (!existing && existing.error().code == ErrorCode::NotFound) {
        const Value::Map body{
            {"Name", name}, {"Description", "Created by user invite"}, {"Rules", rules}
        };
        NL_TRY_VOID_OR(
            api.put({"acl", "policy", name}, {}, body), "Error creating policy \"{}\"", name
        );
        return name;
    }
    NL_TRY_VOID_OR(existing, "Error reading policy \"{}\"", name);
    if (Doc(*existing)["Rules"].text() != rules) {
        context.ui().warn(fmt::format(
            "Using this cluster's policy \"{}\", which differs from the ready-made one.", name
        ));
    }
    return name;
}

/// Returns a login without a token.
Result<StoredLogin> describe_servers(const Context& context, Api& api) {
    const HttpOptions http = connection_of(context, api.settings().address).http;
    StoredLogin out{.addresses = {http.address}, .server_name = http.tls_server_name};
    NL_TRY(const Value authority, api.find_if_allowed({"cluster", "authority"}));
    if (!server_urls(authority).empty()) {
        out.addresses = server_urls(authority);
        out.ca_cert = Doc(authority)["Certificate"].text();
        // Only servers have this name, and it works through any address.
        out.server_name = fmt::format("server.{}.nomad", Doc(authority)["Region"].text());
        out.discovers = true;
    } else if (!http.ca_cert.empty()) {
        NL_TRY(out.ca_cert, context.env().read_file(http.ca_cert));
        if (out.ca_cert.contains("PRIVATE KEY")) {
            return failure(
                "{} contains a private key, which must not be shared: use a file with only the CA "
                "certificate",
                http.ca_cert
            );
        }
    }
    if (const auto& hosts = context.flags().list("host"); !hosts.empty()) {
        const std::string scheme =
            out.addresses.front().starts_with("https://") ? "https://" : "http://";
        out.addresses.clear();
        out.discovers = false;
        for (const std::string& host : hosts) {
            if (host.contains('/') || !agent::is_certifiable(agent::host_of(host)) ||
                hosts.size() > kLoginAddressesMax) {
                return failure(
                    "flag -host must be a host name or an IP address with an optional port, and "
                    "can be given up to {} times",
                    kLoginAddressesMax
                );
            }
            out.addresses.push_back(scheme + agent::with_default_port(host, agent::kHttpPort));
        }
    }
    if (!out.addresses.front().starts_with("http")) {
        return failure(
            "other machines cannot use the address {}: name the servers with -host", http.address
        );
    }
    return out;
}

/// Returns the users' tokens, with the prefix removed from their names.
Result<Value::List> user_tokens(Api& api) {
    NL_TRY_OR(const Value all, api.get({"acl", "tokens"}), "Error listing users");
    Value::List out;
    for (const Doc token : Doc(all).list()) {
        if (const std::string name = token["Name"].text(); name.starts_with(kUserTokenPrefix)) {
            Value::Map user = token.map();
            user["Name"] = name.substr(kUserTokenPrefix.size());
            out.emplace_back(std::move(user));
        }
    }
    std::ranges::stable_sort(out, {}, [](const Value& one) { return Doc(one)["Name"].text(); });
    return out;
}

Result<int> run_user_invite(Context& context, Api& api) {
    const std::string name = context.argument(0);
    const std::string kind = context.text("policy");
    if (name.empty() || kind.empty()) {
        return context.usage_error("The name and the policy must not be empty");
    }
    NL_TRY(StoredLogin login, describe_servers(context, api));
    Value::Map body{
        {"Name", std::string(kUserTokenPrefix) + name},
        {"Type", kind == "admin" ? "management" : "client"}
    };
    if (kind != "admin") {
        NL_TRY(const std::string policy, ensure_user_policy(context, api, kind));
        body["Policies"] = Value::List(1, Value(policy));
    }
    if (context.flags().given("ttl")) {
        body["ExpirationTTL"] = context.flags().duration("ttl").ns;
    }
    NL_TRY_OR(const Value token, api.put({"acl", "token"}, {}, body), "Error creating the token");
    login.token = Doc(token)["SecretID"].text();
    login.namespace_ = api.settings().namespace_ == "*" ? "" : api.settings().namespace_;
    context.ui().warn(fmt::format(
        "Give this command to {}. It grants {} access through {}.\n"
        "It contains a token, so keep it secret. `{} user remove` revokes it.\n",
        name,
        kind,
        join(login.addresses, ", "),
        context.program()
    ));
    context.line("nomad-lite login {}", encode_user_invitation(login));
    const std::string& first = login.addresses.front();
    if (agent::is_loopback_ip(agent::host_of(first.substr(first.find("//") + 2)))) {
        context.ui().warn(
            "\nOther machines cannot reach a loopback address. Name the servers with -host."
        );
    }
    return 0;
}

Result<int> run_user_list(Context& context, Api& api) {
    NL_TRY(const Value::List users, user_tokens(api));
    if (context.wants_object()) {
        return context.print_object(users);
    }
    std::vector<Row> rows{{"Name", "Policy", "Invited", "Expires"}};
    for (const Doc user : users) {
        const std::string expires = context.time(user["ExpirationTime"]);
        rows.push_back({
            user["Name"].text(),
            user["Type"].text() == "management" ? "admin"
                                                : join(texts(user["Policies"].list()), ","),
            context.time(user["CreateTime"]),
            expires.empty() ? "never" : expires,
        });
    }
    context.ui().line(users.empty() ? "No users have been invited" : table(rows));
    return 0;
}

Result<int> run_user_remove(Context& context, Api& api) {
    const std::string name = context.argument(0);
    NL_TRY(Value::List tokens, user_tokens(api));
    std::erase_if(tokens, [&](const Value& one) { return Doc(one)["Name"].text() != name; });
    if (tokens.empty()) {
        return failure("No user named \"{}\" exists; see `{} user list`", name, context.program());
    }
    for (const Doc token : tokens) {
        NL_TRY_VOID_OR(
            api.remove({"acl", "token", token["AccessorID"].text()}), "Error revoking the token"
        );
    }
    context.line("Revoked the access of {}", name);
    return 0;
}

}  // namespace

void add_user_commands(Registry& registry) {
    registry
        .add(
            "user invite", "Print the login command for a person or a CI pipeline", run_user_invite
        )
        .argument("name")
        .help(
            "Creates a token, and prints a `login` command that contains it together with the "
            "servers' addresses and the CA certificate. Requires a management token.\n\n"
            "The policy read allows viewing jobs, logs and nodes. The policy deploy also allows "
            "running jobs, mounting host volumes and managing the jobs' variables. Both apply to "
            "the namespace given by -namespace. The policy admin allows everything."
        )
        .example("user invite -policy deploy ci")
        .example("user invite -namespace '*' -ttl 8h support")
        .text_flag(
            "policy",
            "One of read, deploy and admin, or the name of an existing ACL policy.",
            "read"
        )
        .duration_flag("ttl", "How long the token is valid. By default, it does not expire.")
        .list_flag(
            "host",
            "A server name or address to use instead of the advertised ones. Can be repeated."
        );

    registry.add("user list", "List the invited users", run_user_list)
        .help("Lists the tokens that `user invite` created.")
        .example("user list")
        .flags(object_flags());

    registry.add("user remove", "Revoke a user's access", run_user_remove)
        .argument("name")
        .help("Deletes every token that `user invite` created for this name.")
        .example("user remove ci");
}

}  // namespace nl::cli
