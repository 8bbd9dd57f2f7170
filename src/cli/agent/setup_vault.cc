// `setup vault` lets tasks log in to Vault or OpenBao with their workload identities. It creates
// the same objects as Nomad's command, so the two are interchangeable: the JWT auth method
// "jwt-nomad", and a policy and a role named "nomad-workloads".
#include "cli/context.h"
#include "request/vault_messages.h"

#include <array>
#include <utility>

namespace nl::cli {
namespace {

constexpr std::string_view kAuthPath = "jwt-nomad";
constexpr std::string_view kWorkloads = "nomad-workloads";
constexpr std::string_view kAudience = "vault.io";

/// Returns the environment variable BAO_<name>, or VAULT_<name> if that is not set.
std::string vault_variable(const Context& context, const std::string& name) {
    for (const char* prefix : {"BAO_", "VAULT_"}) {
        if (const auto found = context.env().variable(prefix + name); found && !found->empty()) {
            return *found;
        }
    }
    return "";
}

class VaultAdmin {
public:
    static Result<VaultAdmin> open(const Context& context) {
        HttpOptions options;
        options.address = vault_variable(context, "ADDR");
        if (options.address.empty()) {
            options.address = "https://127.0.0.1:8200";
        }
        options.ca_cert = vault_variable(context, "CACERT");
        options.ca_path = vault_variable(context, "CAPATH");
        options.client_cert = vault_variable(context, "CLIENT_CERT");
        options.client_key = vault_variable(context, "CLIENT_KEY");
        options.tls_server_name = vault_variable(context, "TLS_SERVER_NAME");
        const std::string skip = vault_variable(context, "SKIP_VERIFY");
        options.tls_skip_verify = skip == "true" || skip == "1";
        NL_TRY(auto http, context.env().connect_http(options));
        VaultAdmin out;
        out.address = options.address;
        out.http_ = std::move(http);
        for (const auto& [header, name] :
             {std::pair("X-Vault-Token", "TOKEN"), std::pair("X-Vault-Namespace", "NAMESPACE")}) {
            if (std::string value = vault_variable(context, name); !value.empty()) {
                out.headers_.emplace_back(header, std::move(value));
            }
        }
        return out;
    }

    /// Returns the response's JSON (null for an empty body), or nullopt if the path does not exist.
    /// Errors contain Vault's message.
    Result<std::optional<Value>> call(
        std::string method, std::string_view path, const Value& body = {}
    ) {
        HttpRequest request{std::move(method), fmt::format("/v1/{}", path), headers_, ""};
        if (!body.is_null()) {
            request.body = write_json(body, JsonStyle::Compact);
        }
        NL_TRY(const HttpReply reply, http_->send(request));
        const auto answer = reply.body.empty() ? Result<Value>(Value()) : parse_json(reply.body);
        if (reply.status == 404) {
            return std::nullopt;
        }
        if (reply.status >= 300) {
            std::string why;
            if (answer) {
                for (const Value& one : Doc(*answer)["errors"].list()) {
                    why += (why.empty() ? "" : "; ") + Doc(one).text();
                }
            }
            return nl::fail(ErrorCode::Unavailable, "{} {}", reply.status, why);
        }
        return answer ? *answer : Value();
    }
    /// Returns true if `path` exists and the token may read it.
    bool has(std::string_view path) {
        const auto found = call("GET", path);
        return found && found->has_value();
    }

    std::string address;

private:
    std::unique_ptr<Http> http_;
    Headers headers_;
};

/// A Vault object that this command manages. parts() lists them in creation order.
struct Part {
    std::string what;
    std::string path;
    std::string remove;
};
std::array<Part, 3> parts() {
    return {{
        {fmt::format("JWT auth method \"{}\"", kAuthPath),
         fmt::format("auth/{}/config", kAuthPath),
         fmt::format("sys/auth/{}", kAuthPath)},
        {fmt::format("policy \"{}\"", kWorkloads),
         fmt::format("sys/policies/acl/{}", kWorkloads),
         fmt::format("sys/policies/acl/{}", kWorkloads)},
        {fmt::format("role \"{}\"", kWorkloads),
         fmt::format("auth/{}/role/{}", kAuthPath, kWorkloads),
         fmt::format("auth/{}/role/{}", kAuthPath, kWorkloads)},
    }};
}

/// Returns a policy that lets tasks read the secrets under their job's path and list secret names.
std::string policy_text(const std::string& accessor, std::string_view kv) {
    const std::string metadata = fmt::format("identity.entity.aliases.{}.metadata", accessor);
    const std::string job =
        fmt::format("{0}/data/{{{{{1}.nomad_namespace}}}}/{{{{{1}.nomad_job_id}}}}", kv, metadata);
    const auto rule = [](const std::string& path, std::string_view capability) {
        return fmt::format("path \"{}\" {{\n  capabilities = [\"{}\"]\n}}\n\n", path, capability);
    };
    return rule(job + "/*", "read") + rule(job, "read") +
           rule(fmt::format("{}/metadata/{{{{{}.nomad_namespace}}}}/*", kv, metadata), "list") +
           rule(fmt::format("{}/metadata/*", kv), "list");
}

Value role_body() {
    return Value::Map{
        {"role_type", "jwt"},
        {"bound_audiences", std::string(kAudience)},
        {"user_claim", "/nomad_job_id"},
        {"user_claim_json_pointer", true},
        {"claim_mappings",
         Value::Map{
             {"nomad_namespace", "nomad_namespace"},
             {"nomad_job_id", "nomad_job_id"},
             {"nomad_task", "nomad_task"}
         }},
        {"token_type", "service"},
        {"token_period", "30m"},
        {"token_policies", Value::List{std::string(kWorkloads)}}
    };
}

Result<Value> auth_body(const Context& context) {
    Value::Map out{
        {"jwks_url", context.text("jwks-url")},
        {"jwt_supported_algs", Value::List{"EdDSA", "RS256"}},
        {"default_role", std::string(kWorkloads)}
    };
    if (const std::string file = context.text("jwks-ca-file"); !file.empty()) {
        NL_TRY(out["jwks_ca_pem"], context.env().read_file(file));
    }
    return Value(std::move(out));
}

Result<void> make_part(const Context& context, VaultAdmin& vault, std::size_t index) {
    const std::string path = parts()[index].path;
    if (index == 0) {
        NL_TRY(const Value body, auth_body(context));
        // An interrupted run may have enabled the method without configuring it.
        if (!vault.has(fmt::format("sys/auth/{}", kAuthPath))) {
            NL_TRY_VOID(vault.call(
                "POST", fmt::format("sys/auth/{}", kAuthPath), Value::Map{{"type", "jwt"}}
            ));
        }
        NL_TRY_VOID(vault.call("PUT", path, body));
    } else if (index == 1) {
        NL_TRY(const auto method, vault.call("GET", fmt::format("sys/auth/{}", kAuthPath)));
        const Value seen = method.value_or(Value());
        const std::string accessor =
            Doc(seen)["data"]["accessor"].text_or(Doc(seen)["accessor"].text());
        std::string kv = context.text("kv-path");
        kv.erase(0, kv.find_first_not_of('/'));
        kv.erase(kv.find_last_not_of('/') + 1);
        NL_TRY_VOID(vault.call("PUT", path, Value::Map{{"policy", policy_text(accessor, kv)}}));
    } else {
        NL_TRY_VOID(vault.call("PUT", path, role_body()));
    }
    return {};
}

int remove_all(const Context& context, VaultAdmin& vault) {
    std::vector<Part> there;
    for (const Part& part : parts()) {
        if (vault.has(part.path)) {
            there.push_back(part);
        }
    }
    if (there.empty()) {
        context.line("Nothing to delete.");
        return 0;
    }
    if (!context.on("y")) {
        context.line("The following objects exist in {}:", vault.address);
        for (const Part& part : there) {
            context.line("  {}", part.what);
        }
        if (const auto end = context.declined("Remove them?", "Nothing was removed.")) {
            return *end;
        }
    }
    int code = 0;
    // Delete the auth method last, because it contains the role.
    for (auto part = there.rbegin(); part != there.rend(); ++part) {
        if (const auto gone = vault.call("DELETE", part->remove); !gone) {
            context.error("Error deleting {}: {}", part->what, gone.error().message);
            code = 1;
        } else {
            context.line("[✔] Deleted {}.", part->what);
        }
    }
    return code;
}

Result<int> check_jobs(Context& context) {
    NL_TRY(const auto api, context.api());
    NL_TRY_OR(
        const Value response,
        api->get({"operator", "upgrade-check", "vault-workload-identity"}),
        "Error querying workload identities"
    );
    if (context.wants_object()) {
        return context.print_object(response, "VaultWorkloadIdentityUpgradeCheck");
    }
    const Value::List& jobs = Doc(response)["JobsWithoutVaultIdentity"].list();
    if (jobs.empty()) {
        context.line("Nomad cluster is ready to use workload identities with Vault.");
        return 0;
    }
    context.ui().section("Jobs Without Workload Identity for Vault");
    context.ui().line(table_of(
        jobs, {{"ID", "ID"}, {"Namespace", "Namespace"}, {"Type", "Type"}, {"Status", "Status"}}
    ));
    context.line("");
    context.line("Submit them again once the servers' vault block has a default_identity.");
    return 0;
}

Result<int> run_setup_vault(Context& context) {
    if (context.on("check")) {
        return check_jobs(context);
    }
    if (context.text("kv-path").find_first_not_of('/') == std::string::npos) {
        return context.usage_error("The -kv-path option must specify a non-empty mount path");
    }
    if (!context.env().in_is_terminal && !context.on("y")) {
        return failure("This command requires -y option when running in non-interactive mode");
    }
    NL_TRY_OR(auto vault, VaultAdmin::open(context), "Error initializing Vault client");
    if (const auto health = vault.call("GET", "sys/seal-status"); !health) {
        return failure(
            "Error reaching Vault at {}: {}. Set VAULT_ADDR to Vault's address.",
            vault.address,
            health.error().message
        );
    }
    if (context.on("destroy")) {
        return remove_all(context, vault);
    }
    const auto all = parts();
    if (!context.on("y")) {
        context.line(
            "The following objects will be created in {} if they do not exist:", vault.address
        );
        for (const Part& part : all) {
            context.line("  {}", part.what);
        }
        context.line(
            "Vault will fetch the public keys for workload identities from {}.",
            context.text("jwks-url")
        );
        if (const auto end = context.declined("Continue?", "Nothing was changed.")) {
            return *end;
        }
    }
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (vault.has(all[i].path)) {
            context.line("[✔] The {} already exists.", all[i].what);
            continue;
        }
        if (const auto made = make_part(context, vault, i); !made) {
            const bool keys = request::reason_of_vault_setup_error(made.error().message) ==
                              ErrorReason::JwksUnreachable;
            return failure(
                "Error creating {}: {}{}",
                all[i].what,
                made.error().message,
                keys ? fmt::format(
                           ". Vault must be able to reach {}; use -jwks-url to set a different URL",
                           context.text("jwks-url")
                       )
                     : ""
            );
        }
        context.line("[✔] Created {}.", all[i].what);
    }
    context.line(
        "\nVault is ready. Nodes need this in their configuration:\n\n"
        "vault {{\n  enabled = true\n  address = \"{}\"\n}}\n\n"
        "and servers this:\n\n"
        "vault {{\n  enabled = true\n\n  default_identity {{\n    aud = [\"{}\"]\n    ttl = "
        "\"1h\"\n"
        "  }}\n}}",
        vault.address,
        kAudience
    );
    return 0;
}

}  // namespace

void add_setup_vault_commands(Registry& registry) {
    registry.add("setup vault", "Let tasks log in to Vault or OpenBao", run_setup_vault)
        .help(
            "Configures Vault or OpenBao for workload identities. Creates the JWT auth method "
            "\"jwt-nomad\", and\n"
            "a policy and a role named \"nomad-workloads\", which let a job read the secrets "
            "under\n"
            "secret/NAMESPACE/JOB. Connects using VAULT_ADDR, VAULT_TOKEN and Vault's other "
            "variables."
        )
        .example("setup vault -y -jwks-url=https://nomad.example.com:4646/.well-known/jwks.json")
        .bool_flag("destroy", "Remove the configuration that this command created.")
        .bool_flag("y", "Do not prompt for confirmation.")
        .text_flag(
            "jwks-url",
            "The URL from which Vault fetches the public keys for workload identities.",
            "http://localhost:4646/.well-known/jwks.json"
        )
        .text_flag("jwks-ca-file", "The CA certificate that verifies the JWKS URL.")
        .text_flag("kv-path", "The mount path of the KV store that jobs may read.", "secret")
        .bool_flag("check", "List jobs that use Vault without a workload identity.")
        .flag(verbose_flag())
        .flags(object_flags());
}

}  // namespace nl::cli
