// Routes for auth methods and binding rules, which configure logins (api/access/acl_login.cc).
#include "api/access/acl.h"
#include "api/access/checked_write.h"
#include "api/handling/body.h"
#include "api/handling/named.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "base/uuid_prefix.h"
#include "expr/filter.h"
#include "state/commands/records.h"
#include "wire/json.h"

#include <span>

namespace nl::api {
namespace {

constexpr std::string_view kRedacted = "redacted";

template <class Row>
Response row_response(const Row* row, Index index) {
    Response out = json_response(row != nullptr ? wire::to_json(*row) : "null");
    out.headers.push_back({"X-Nomad-Index", fmt::format("{}", index)});
    return out;
}

// ---- auth methods

model::ACLAuthMethod redact_method(const model::ACLAuthMethod& method) {
    model::ACLAuthMethod out = method;
    if (out.config) {
        model::ACLAuthMethodConfig& config = *out.config;
        if (!config.oidc_client_secret.empty()) {
            config.oidc_client_secret = kRedacted;
        }
        if (config.oidc_client_assertion && config.oidc_client_assertion->private_key &&
            !config.oidc_client_assertion->private_key->pem_key.empty()) {
            config.oidc_client_assertion->private_key->pem_key = kRedacted;
        }
    }
    return out;
}

/// Preserves the stored secrets when a client sends back the redacted values.
void preserve_secrets(model::ACLAuthMethod& method, const model::ACLAuthMethod* old) {
    if (old == nullptr || !old->config || !method.config) {
        return;
    }
    if (method.config->oidc_client_secret == kRedacted) {
        method.config->oidc_client_secret = old->config->oidc_client_secret;
    }
    auto& now = method.config->oidc_client_assertion;
    const auto& before = old->config->oidc_client_assertion;
    if (now && now->private_key && before && before->private_key &&
        now->private_key->pem_key == kRedacted) {
        now->private_key->pem_key = before->private_key->pem_key;
    }
}

model::ACLAuthMethodStub method_stub(const model::ACLAuthMethod& row) {
    model::ACLAuthMethodStub stub;
    stub.name = row.name;
    stub.type = row.type;
    stub.default_ = row.default_;
    stub.hash = row.hash;
    stub.create_index = row.create_index;
    stub.modify_index = row.modify_index;
    return stub;
}

Result<Look> methods(const Context& c, const Query& query) {
    std::vector<const model::ACLAuthMethod*> rows;
    for (const auto& row : c.state.acl_auth_methods(query.options.prefix)) {
        rows.push_back(&row);
    }
    return of_table(
        list_named(
            rows, query.options, [](const auto& row) { return row.name; }, method_stub, method_stub
        ),
        c,
        TableId::AclAuthMethods
    );
}

Result<Look> method(const Context& c, const Query& query) {
    return named_look(
        c,
        TableId::AclAuthMethods,
        "ACL auth-method not found",
        c.state.acl_auth_method(query.id),
        redact_method
    );
}

/// Fields that an update omits keep their previous values.
void merge(model::ACLAuthMethod& row, const model::ACLAuthMethod& old) {
    row.type = row.type.empty() ? old.type : row.type;
    row.token_locality = row.token_locality.empty() ? old.token_locality : row.token_locality;
    row.token_name_format =
        row.token_name_format.empty() ? old.token_name_format : row.token_name_format;
    row.max_token_ttl = row.max_token_ttl == Duration{} ? old.max_token_ttl : row.max_token_ttl;
    if (!row.config) {
        row.config = old.config;
    }
}

std::string validation_error(const model::OIDCClientAssertionKey& key) {
    const bool certificate = !key.pem_cert.empty() || !key.pem_cert_file.empty();
    if (key.pem_key.empty() == key.pem_key_file.empty()) {
        return "exactly one of PemKey and PemKeyFile is required";
    }
    if (certificate == !key.key_id.empty() ||
        (!key.pem_cert.empty() && !key.pem_cert_file.empty())) {
        return "exactly one of PemCert, PemCertFile and KeyID is required";
    }
    for (const std::string* file : {&key.pem_key_file, &key.pem_cert_file}) {
        if (!file->empty() && !file->starts_with('/')) {
            return fmt::format("path of a key or certificate must be absolute; got: {}", *file);
        }
    }
    const bool fits = certificate ? key.key_id_header == "x5t" || key.key_id_header == "x5t#S256"
                                  : key.key_id_header == "kid";
    return fits || key.key_id_header.empty() ? ""
           : certificate ? "certificate-derived key header must be one of: \"x5t#S256\", \"x5t\""
                         : "key header for key ID must be \"kid\"";
}

std::string validation_error(const model::OIDCClientAssertion& assertion, bool has_secret) {
    if (assertion.key_source == "private_key") {
        if (!assertion.private_key) {
            return "PrivateKey is required for `private_key` KeySource";
        }
        const std::string why = validation_error(*assertion.private_key);
        return why.empty() ? "" : "invalid PrivateKey: " + why;
    }
    if (assertion.key_source == "client_secret") {
        return has_secret ? "" : "OIDCClientSecret is required for `client_secret` KeySource";
    }
    return assertion.key_source == "nomad"
               ? ""
               : fmt::format("invalid KeySource \"{}\"", assertion.key_source);
}

/// Validates the configuration for the method's type. Returns "" if it is valid.
std::string config_problem(const model::ACLAuthMethod& row) {
    if (!row.config) {
        return "missing auth method Config";
    }
    const model::ACLAuthMethodConfig& config = *row.config;
    std::vector<std::string> problems;
    if (row.type == "OIDC") {
        if (config.oidc_discovery_url.empty()) {
            problems.emplace_back("missing OIDCDiscoveryURL");
        }
        if (config.oidc_client_id.empty()) {
            problems.emplace_back("missing OIDCClientID");
        }
        const std::string why =
            config.oidc_client_assertion
                ? validation_error(
                      *config.oidc_client_assertion, !config.oidc_client_secret.empty()
                  )
                : "";
        if (!why.empty()) {
            problems.push_back("invalid client assertion config: " + why);
        }
    } else if (row.type == "JWT" && config.oidc_discovery_url.empty() && config.jwksurl.empty() &&
               config.jwt_validation_pub_keys.empty()) {
        problems.emplace_back(
            "JWT auth method requires either OIDCDiscoveryURL, or JWKS URL, or "
            "JWTValidationPubKeys set"
        );
    }
    return problems.empty() ? "" : problems.size() == 1 ? problems[0] : problems_text(problems);
}

std::vector<std::string> validate_method(const model::ACLAuthMethod& row, const AgentView& agent) {
    std::vector<std::string> out;
    if (!is_name(row.name)) {
        out.push_back(fmt::format("invalid name '{}'", row.name));
    }
    if (row.token_locality != "local" && row.token_locality != "global") {
        out.push_back(fmt::format("invalid token locality '{}'", row.token_locality));
    }
    if (row.type != "OIDC" && row.type != "JWT") {
        out.push_back(fmt::format("invalid token type '{}'", row.type));
    }
    if (const std::string why = config_problem(row); !why.empty()) {
        out.push_back("invalid config: " + why);
    }
    if (row.max_token_ttl < agent.acl_token_ttl_min ||
        row.max_token_ttl > agent.acl_token_ttl_max) {
        out.push_back(fmt::format(
            "invalid MaxTokenTTL value '{}' (should be between {} and {})",
            to_string(row.max_token_ttl),
            to_string(agent.acl_token_ttl_min),
            to_string(agent.acl_token_ttl_max)
        ));
    }
    return out;
}

Outcome put_method(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto given, wire::from_value<model::ACLAuthMethod>(body));
    model::ACLAuthMethod row = std::move(given);
    if (!path.values.empty() && row.name != path[0]) {
        return coded_response(400, "ACL auth-method name does not match request path");
    }
    const auto* old = context.state.acl_auth_method(row.name);
    if (old != nullptr) {
        merge(row, *old);
    }
    if (row.token_name_format.empty()) {
        row.token_name_format = "${auth_method_type}-${auth_method_name}";
    }
    if (const auto problems = validate_method(row, *context.agent); !problems.empty()) {
        return coded_response(
            400, fmt::format("auth method 0 invalid: {}", problems_text(problems))
        );
    }
    for (const model::ACLAuthMethod& other : context.state.acl_auth_methods()) {
        if (row.default_ && other.default_ && other.name != row.name) {
            return coded_response(
                400, fmt::format("default method already exists: {}", other.name)
            );
        }
    }
    preserve_secrets(row, old);
    row.create_time = old != nullptr ? old->create_time : context.wall;
    row.modify_time = context.wall;
    row.hash = content_hash(
        {row.name,
         row.type,
         row.token_locality,
         row.token_name_format,
         to_string(row.max_token_ttl),
         row.default_ ? "default" : "",
         encode(*row.config)}
    );
    const std::string name = row.name;
    commands::AclAuthMethodUpsert command{{std::move(row)}};
    const auto answer = [name](const Context& c, const Applied& applied) -> Outcome {
        const auto* stored = c.state.acl_auth_method(name);
        const model::ACLAuthMethod seen =
            stored != nullptr ? redact_method(*stored) : model::ACLAuthMethod{};
        return row_response(stored != nullptr ? &seen : nullptr, applied.index);
    };
    return propose_checked("auth method", std::move(command), old, request, context, answer);
}

Outcome remove_method(const Request&, const PathValues& path, const Context& context) {
    if (context.state.acl_auth_method(path[0]) == nullptr) {
        return coded_response(500, "ACL auth method not found");
    }
    // A later method of this name, perhaps of another provider, must not inherit the rules.
    commands::AclBindingRuleDelete own_rules;
    for (const model::ACLBindingRule& row : context.state.acl_binding_rules()) {
        if (row.auth_method == path[0]) {
            own_rules.names.push_back(row.id);
        }
    }
    const auto remove = [name = path[0]](const Context& now, const Applied&) {
        return propose(commands::AclAuthMethodDelete{{name}}, now, answer_index);
    };
    return own_rules.names.empty() ? remove(context, {}) : propose(own_rules, context, remove);
}

// ---- binding rules

model::ACLBindingRuleListStub rule_stub(const model::ACLBindingRule& row) {
    model::ACLBindingRuleListStub stub;
    stub.id = row.id;
    stub.description = row.description;
    stub.auth_method = row.auth_method;
    stub.hash = row.hash;
    stub.create_index = row.create_index;
    stub.modify_index = row.modify_index;
    return stub;
}

Result<Look> rules(const Context& c, const Query& query) {
    std::vector<const model::ACLBindingRule*> rows;
    for (const auto& row : c.state.acl_binding_rules()) {
        if (row.id.starts_with(uuid_text_prefix(query.options.prefix))) {
            rows.push_back(&row);
        }
    }
    return of_table(
        list_named(
            rows, query.options, [](const auto& row) { return row.id; }, rule_stub, rule_stub
        ),
        c,
        TableId::AclBindingRules
    );
}

Result<Look> rule(const Context& c, const Query& query) {
    return named_look(
        c,
        TableId::AclBindingRules,
        "ACL binding rule not found",
        c.state.acl_binding_rule(query.id)
    );
}

Outcome put_rule(const Request& request, const PathValues& path, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    NL_TRY(auto given, wire::from_value<model::ACLBindingRule>(body));
    model::ACLBindingRule row = std::move(given);
    if (!path.values.empty() && row.id != path[0]) {
        return coded_response(400, "ACL binding rule ID does not match request path");
    }
    const model::ACLBindingRule* old = nullptr;
    if (!row.id.empty()) {
        old = context.state.acl_binding_rule(row.id);
        if (old == nullptr) {
            return coded_response(400, fmt::format("cannot find binding rule {}", row.id));
        }
        // Fields that an update omits keep their previous values.
        for (const auto field :
             {&model::ACLBindingRule::bind_name,
              &model::ACLBindingRule::bind_type,
              &model::ACLBindingRule::auth_method}) {
            if ((row.*field).empty()) {
                row.*field = old->*field;
            }
        }
        if (row.auth_method != old->auth_method) {
            return coded_response(
                400, "cannot update auth method for binding rule, create a new rule instead"
            );
        }
    }
    std::vector<std::string> problems;
    if (row.auth_method.empty()) {
        problems.emplace_back("auth method is missing");
    }
    if (row.description.size() > kDescriptionCharsMax) {
        problems.push_back(fmt::format("description longer than {}", kDescriptionCharsMax));
    }
    if (row.bind_type.empty()) {
        problems.emplace_back("bind type is missing");
    } else if (row.bind_type == "management") {
        if (!row.bind_name.empty()) {
            problems.emplace_back("bind name should be empty");
        }
    } else if (row.bind_type != "role" && row.bind_type != "policy") {
        problems.push_back(fmt::format("unsupported bind type: \"{}\"", row.bind_type));
    } else if (row.bind_name.empty()) {
        problems.emplace_back("bind name is missing");
    }
    if (const auto selector = expr::Filter::parse(row.selector); !selector) {
        problems.push_back(fmt::format("selector is invalid: {}", selector.error().message));
    }
    if (!problems.empty()) {
        return coded_response(
            400, fmt::format("binding rule 0 invalid: {}", problems_text(problems))
        );
    }
    if (context.state.acl_auth_method(row.auth_method) == nullptr) {
        return coded_response(400, fmt::format("ACL auth method {} not found", row.auth_method));
    }
    if (old == nullptr) {
        row.id = new_id(context).str();
    }
    row.create_time = old != nullptr ? old->create_time : context.wall;
    row.modify_time = context.wall;
    row.hash = content_hash(
        {row.id, row.description, row.auth_method, row.selector, row.bind_type, row.bind_name}
    );
    const std::string id = row.id;
    commands::AclBindingRuleUpsert command{{std::move(row)}};
    return propose(command, context, [id](const Context& c, const Applied& applied) -> Outcome {
        return row_response(c.state.acl_binding_rule(id), applied.index);
    });
}

Outcome remove_rule(const Request&, const PathValues& path, const Context& context) {
    if (context.state.acl_binding_rule(path[0]) == nullptr) {
        return coded_response(500, "ACL binding rule not found");
    }
    commands::AclBindingRuleDelete command{{path[0]}};
    return propose(command, context, answer_index);
}

constexpr Route kAclMethodRoutes[] = {
    {{kGet, "/v1/acl/auth-methods", Where::Server, "anon", ""},
     "List auth methods.",
     with_acls<reads<methods>>},
    {{kPut, "/v1/acl/auth-method", Where::Leader, "management", "cas"},
     "Write an auth method.",
     with_acls<put_method>,
     {.global = Global::Always}},
    {{kGet, "/v1/acl/auth-method/{name}", Where::Server, "management", ""},
     "Read an auth method.",
     with_acls<reads<method>>},
    {{kPut, "/v1/acl/auth-method/{name}", Where::Leader, "management", "cas"},
     "Write an auth method.",
     with_acls<put_method>,
     {.global = Global::Always}},
    {{kDelete, "/v1/acl/auth-method/{name}", Where::Leader, "management", ""},
     "Delete an auth method.",
     with_acls<remove_method>,
     {.global = Global::Always}},
    {{kGet, "/v1/acl/binding-rules", Where::Server, "management", ""},
     "List binding rules.",
     with_acls<reads<rules>>},
    {{kPut, "/v1/acl/binding-rule", Where::Leader, "management", ""},
     "Create a binding rule.",
     with_acls<put_rule>,
     {.global = Global::Always}},
    {{kGet, "/v1/acl/binding-rule/{id}", Where::Server, "management", ""},
     "Read a binding rule.",
     with_acls<reads<rule>>},
    {{kPut, "/v1/acl/binding-rule/{id}", Where::Leader, "management", ""},
     "Update a binding rule.",
     with_acls<put_rule>,
     {.global = Global::Always}},
    {{kDelete, "/v1/acl/binding-rule/{id}", Where::Leader, "management", ""},
     "Delete a binding rule.",
     with_acls<remove_rule>,
     {.global = Global::Always}},
};

}  // namespace

std::span<const Route> acl_method_routes() {
    return kAclMethodRoutes;
}

}  // namespace nl::api
