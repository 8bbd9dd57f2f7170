// Routes of the root keyring, of what the world may know of it, and of the gossip keyring. Source:
// RFC 7517; OpenID Connect Discovery 1.0.
#include "api/access/keyring.h"

#include "api/handling/access.h"
#include "api/access/acl.h"
#include "api/handling/body.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/status.h"
#include "policy/identity.h"
#include "server/nodes/identities.h"
#include "state/commands/records.h"
#include "state/queries/csi.h"
#include "wire/json.h"
#include "wire/value_json.h"

#include <set>

namespace nl::api {
namespace {

constexpr std::string_view kAlgorithm = "aes256-gcm";

/// How long a new key's RSA part may be on its way.
constexpr Duration kRsaWait = seconds(5);

/// Calls `then` once `ready`, at the latest at the deadline.
Outcome await_keys(
    Instant deadline,
    bool (*ready)(const Context&),
    std::function<Outcome(const Context&)> then,
    Index seen
) {
    Parked parked;
    parked.on = WaitChange{{state::watch_table(TableId::RootKeys)}, seen, deadline};
    parked.resume = [deadline, ready, then = std::move(then)](const Context& c, const WaitEnd&) {
        return ready(c) || c.now >= deadline ? then(c)
                                             : await_keys(deadline, ready, then, c.state.index());
    };
    return parked;
}

bool has_active_key(const Context& c) {
    return active_key(c) != nullptr;
}

/// Making an RSA key takes a while: until then a new key has only its other part, which many
/// verifiers of identities do not know. A key that is older never had one, and is not waited for.
bool has_rsa_keys(const Context& c) {
    for (const auto& row : c.state.root_keys()) {
        const auto parts = decode<policy::PublicKeys>(row.public_key.bytes);
        const bool is_new = WallTime{row.meta.create_time} + kRsaWait > c.wall;
        if (is_new && parts && !parts->ed25519.empty() && parts->rsa_modulus.empty()) {
            return false;
        }
    }
    return true;
}

// ---- root keys

Result<Look> keys(const Context& c, const Query& query) {
    std::vector<const model::RootKeyMeta*> rows;
    for (const auto& row : c.state.root_keys()) {
        rows.push_back(&row.meta);
    }
    NL_TRY(
        Look look,
        list_page(
            rows,
            query.options,
            TokenKind::Text,
            [](const auto* row) { return SortToken{0, row->key_id}; },
            [](const auto* row, auto only) { return wire::to_value(*row, only); },
            [](std::string& out, const auto* row) { wire::append_json(out, *row); }
        )
    );
    look.index = c.state.table_index(TableId::RootKeys);
    look.keys = {state::watch_table(TableId::RootKeys)};
    return look;
}

/// What still needs a root key, and how to end that; "" if nothing does.
std::string uses_of(const Context& context, const state::RootKeyRow& key) {
    constexpr std::size_t kNamesShown = 3;
    std::string out;
    std::size_t variables = 0;
    for ([[maybe_unused]] const auto& row : context.state.variables_of_key(key.meta.key_id)) {
        ++variables;
    }
    if (variables > 0) {
        out = fmt::format(
            "; {} variable{} encrypted with it: {}",
            variables,
            variables == 1 ? " is" : "s are",
            key.meta.state == "rekeying"
                ? "re-encryption is in progress, so try again shortly"
                : "run `operator root keyring rotate -now -full` to re-encrypt them"
        );
    }
    if (const std::size_t volumes = state::csi_volumes_of_key(context.state, key.meta.key_id)) {
        out += fmt::format(
            "; the secrets of {} CSI volume{} are encrypted with it: run `operator root keyring rotate -now -full` to re-encrypt them",
            volumes,
            volumes == 1 ? "" : "s"
        );
    }
    std::size_t allocs = 0;
    std::set<std::string> jobs;
    const auto holds = server::may_hold_identity_of(context.state, key);
    for (const state::AllocView alloc : context.state.allocs()) {
        if (holds(alloc)) {
            ++allocs;
            if (jobs.size() < kNamesShown &&
                may(context, std::string(alloc.namespace_()), policy::Capability::ReadJob)) {
                jobs.insert(alloc.job().id);
            }
        }
    }
    if (allocs > 0) {
        out += fmt::format(
            "; {} running allocation{} may have an identity signed with it{}{}: `job restart "
            "-reschedule JOB` replaces them",
            allocs,
            allocs == 1 ? "" : "s",
            jobs.empty() ? "" : ", such as those of ",
            fmt::join(jobs, ", ")
        );
    }
    return out;
}

Response key_in_use(const std::string& uses) {
    return coded_response(500, "root key in use, cannot delete" + uses);
}

Outcome remove_key(const Request& request, const PathValues& path, const Context& context) {
    const std::string text = text_param(request, "force");
    const auto force = text.empty() ? std::optional(false) : parse_bool(text);
    if (!force) {
        return coded_response(
            422,
            fmt::format(
                "invalid value for force: strconv.ParseBool: parsing \"{}\": invalid syntax", text
            )
        );
    }
    const auto* row = context.state.root_key(path[0]);
    if (row == nullptr) {
        return coded_response(500, "root key not found");
    }
    if (row->meta.state == "active") {
        return coded_response(500, "active root key cannot be deleted - call rotate first");
    }
    if (!*force) {
        if (const std::string uses = uses_of(context, *row); !uses.empty()) {
            return key_in_use(uses);
        }
    }
    commands::RootKeyDelete command;
    command.names = {path[0]};
    command.force = *force;
    return propose(
        command,
        context,
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        },
        [id = path[0]](const Context& c, const Applied&) -> Outcome {
            const auto* now = c.state.root_key(id);
            return key_in_use(now != nullptr ? uses_of(c, *now) : "");
        }
    );
}

Outcome rotate(const Request& request, const PathValues&, const Context&) {
    NL_TRY(const auto& full, bool_param(request, "full"));
    if (const std::string algorithm = text_param(request, "algo");
        !algorithm.empty() && algorithm != kAlgorithm) {
        return coded_response(400, fmt::format("root key algorithm cannot be \"{}\"", algorithm));
    }
    RotateRootKey call;
    call.full = full.value_or(false);
    if (const std::string text = text_param(request, "publish_time"); !text.empty()) {
        std::int64_t time = 0;
        for (const char c : text) {
            if (c < '0' || c > '9' || time > (INT64_MAX - 9) / 10) {
                return coded_response(
                    400, fmt::format("strconv.ParseInt: parsing \"{}\": invalid syntax", text)
                );
            }
            time = time * 10 + (c - '0');
        }
        call.publish = WallTime{time};
    }
    if (call.full && !call.publish.is_zero()) {
        return coded_response(
            400, "keyring cannot be prepublished and full rotated at the same time"
        );
    }
    return ask_servers({call}, [](const Context& c, const ServerAnswered& answered) -> Outcome {
        if (!answered.result) {
            return error_response(answered.result.error());
        }
        const auto* row = c.state.root_key(answered.text);
        return write_response(
            fmt::format(
                "{{\"Key\":{}}}", row != nullptr ? wire::to_json(row->meta) : std::string("null")
            ),
            answered.index
        );
    });
}

// ---- discovery

Outcome show_web_keys(const Request& request, const Context& context) {
    return read(request, context, [](const Context& c, const ReadOptions&) -> Result<Look> {
        Value::List all;
        for (const auto& row : c.state.root_keys()) {
            const auto parts = decode<policy::PublicKeys>(row.public_key.bytes);
            if (parts) {
                for (Value& key : policy::json_web_keys(row.meta.key_id, *parts)) {
                    all.push_back(std::move(key));
                }
            }
        }
        Look look;
        look.response = json_response(wire::write_json(Value::Map{{"keys", std::move(all)}}));
        look.response.headers.push_back({"Cache-Control", "max-age=60, stale-while-revalidate=60"});
        look.index = c.state.table_index(TableId::RootKeys);
        look.keys = {state::watch_table(TableId::RootKeys)};
        return look;
    });
}

Outcome web_keys(const Request& request, const PathValues&, const Context& context) {
    if (has_rsa_keys(context)) {
        return show_web_keys(request, context);
    }
    return await_keys(
        context.now + kRsaWait,
        has_rsa_keys,
        [request](const Context& c) { return show_web_keys(request, c); },
        context.state.index()
    );
}

Outcome discovery(const Request&, const PathValues&, const Context& context) {
    const std::string& issuer = context.agent->oidc_issuer;
    if (issuer.empty()) {
        return coded_response(404, "OIDC Discovery endpoint disabled");
    }
    return json_response(wire::write_json(Value::Map{
        {"issuer", issuer},
        {"jwks_uri", issuer.substr(0, issuer.find_last_not_of('/') + 1) + "/.well-known/jwks.json"},
        {"id_token_signing_alg_values_supported", Value::List{"RS256", "EdDSA"}},
        {"response_types_supported", Value::List{"code"}},
        {"subject_types_supported", Value::List{"public"}}
    }));
}

// ---- the introduction of a client

Outcome introduce(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const policy::RootKey* key = active_key(context);
    if (key == nullptr) {
        return await_key(context, [request](const Context& c) {
            return introduce(request, {}, c);
        });
    }
    const Duration life_max = context.agent->limits.introduction_ttl_max;
    Duration life = context.agent->limits.introduction_ttl;
    if (const Value* given = member(body, "TTL")) {
        if (const auto* text = given->as_string()) {
            NL_TRY(
                const auto& parsed,
                text->empty() ? Result<Duration>(Duration{}) : parse_duration(*text)
            );
            life = parsed.ns > 0 ? parsed : life;
        } else if (const auto* number = given->as_int(); number != nullptr && *number > 0) {
            life = Duration{*number};
        }
    }
    life = std::min(life, life_max);
    policy::Claims claims;
    claims.region = context.agent->region;
    claims.issuer = context.agent->oidc_issuer;
    claims.id = secret_id(context).str();
    claims.issued_at = context.wall;
    claims.expires_at = context.wall + life;
    const std::string name = text_member(body, "NodeName");
    std::string pool = text_member(body, "NodePool");
    pool = pool.empty() ? "default" : pool;
    if (!name.empty()) {
        claims.extra["nomad_node_name"] = name;
    }
    claims.extra["nomad_node_pool"] = pool;
    claims.subject = fmt::format("node-introduction:{}:{}:{}:default", claims.region, pool, name);
    NL_TRY(const auto& token, policy::sign_identity(claims, *key, policy::SigningAlgorithm::EdDSA));
    return json_response(wire::write_json(Value::Map{{"JWT", token}}));
}

// ---- the gossip keyring

Outcome gossip(GossipKeyring call, const Context& context) {
    if (!context.agent->server) {
        return coded_response(501, std::string(kInvalidMethod));
    }
    const bool lists = call.op == GossipKeyring::Op::List;
    return ask_servers(
        {std::move(call)},
        [lists](const Context&, const ServerAnswered& answered) -> Outcome {
            if (!answered.result) {
                return coded_response(500, answered.result.error().message);
            }
            Value::Map counts;
            if (lists) {
                for (const std::string& key : answered.keys) {
                    counts.insert_or_assign(key, 1);
                }
            }
            return json_response(wire::write_json(Value::Map{
                {"Messages", Value::Map{}}, {"Keys", std::move(counts)}, {"NumNodes", lists ? 1 : 0}
            }));
        }
    );
}

Outcome list_gossip(const Request&, const PathValues&, const Context& context) {
    return gossip({GossipKeyring::Op::List, ""}, context);
}

template <GossipKeyring::Op Op>
Outcome change_gossip(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    const std::string key = text_member(body, "Key");
    const auto raw = base64_decode(key);
    if (!raw || (raw->size() != 16 && raw->size() != 24 && raw->size() != 32)) {
        return coded_response(500, "a gossip key must be 16, 24 or 32 bytes, encoded in base64");
    }
    return gossip({Op, key}, context);
}

constexpr Route kKeyringRoutes[] = {
    {{kGet, "/v1/operator/keyring/keys", Where::Server, "operator:keyring-read", ""},
     "List root keys.",
     reads<keys>},
    {{kDelete, "/v1/operator/keyring/key/{id}", Where::Leader, "operator:keyring-delete", "force"},
     "Delete a root key.",
     remove_key},
    {{kPut,
      "/v1/operator/keyring/rotate",
      Where::Leader,
      "operator:keyring-rotate",
      "full algo publish_time"},
     "Create a root key.",
     rotate},
    {{kGet, "/.well-known/jwks.json", Where::Server, "anon", ""}, "List the public keys that verify identities.", web_keys},
    {{kGet, "/.well-known/openid-configuration", Where::Local, "anon", ""},
     "Read the OIDC discovery document.",
     discovery},
    {{kPut, "/v1/acl/identity/client-introduction-token", Where::Leader, "node:write", ""},
     "Create a client introduction token.",
     introduce},
    {{kGet, "/v1/agent/keyring/list", Where::Local, "agent:write", ""},
     "List gossip keys.",
     list_gossip},
    {{kPut, "/v1/agent/keyring/install", Where::Local, "agent:write", ""},
     "Install a gossip key.",
     change_gossip<GossipKeyring::Op::Install>},
    {{kPut, "/v1/agent/keyring/use", Where::Local, "agent:write", ""},
     "Set the primary gossip key.",
     change_gossip<GossipKeyring::Op::Use>},
    {{kPut, "/v1/agent/keyring/remove", Where::Local, "agent:write", ""},
     "Remove a gossip key.",
     change_gossip<GossipKeyring::Op::Remove>},
};

}  // namespace

const policy::RootKey* active_key(const Context& context) {
    if (!context.keyring) {
        return nullptr;
    }
    for (const auto& row : context.state.root_keys()) {
        if (row.meta.state == "active") {
            return context.keyring->find(row.meta.key_id);
        }
    }
    return nullptr;
}

Outcome await_key(const Context& context, std::function<Outcome(const Context&)> then) {
    return await_keys(
        context.now + kAwaitKey,
        has_active_key,
        [then = std::move(then)](const Context& c) -> Outcome {
            return has_active_key(c) ? then(c)
                                     : coded_response(500, "keyring has not been initialized yet");
        },
        context.state.index()
    );
}

std::span<const Route> keyring_routes() {
    return kKeyringRoutes;
}

}  // namespace nl::api
