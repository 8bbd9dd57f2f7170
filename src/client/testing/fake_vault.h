#pragma once
// A small Vault for tests of the node, in the World's time: login with an identity, leases of
// tokens, a KV store of both versions, and whatever a test puts in the way. Included by tests only.

#include "client/testing/world.h"
#include "expr/template/template_functions.h"

#include <fmt/format.h>

#include <map>
#include <string>
#include <utility>

namespace nl::client::testing {

/// In every secret thing the fake gives out, so that a test can look for leaks.
inline constexpr std::string_view kPlanted = "pl4nted";

class FakeVault {
public:
    explicit FakeVault(World& world) : world_(world) {
        world_.signed_with = fmt::format(".{}.identity", kPlanted);
        world_.vault = [this](const VaultCall& call) { return serve(call); };
    }

    struct Token {
        WallTime ends;
        bool revoked{};
    };

    /// No connection at all.
    bool away{false};
    bool sealed{false};
    /// Why logins are refused; "" if they are not.
    std::string refusal;
    Duration lease{minutes(20)};
    bool renewable{true};
    std::map<std::string, Token> tokens;
    /// Paths as they are asked for, to the answer's JSON.
    std::map<std::string, std::string> answers;
    int logins = 0;
    int renewals = 0;

    int alive() const {
        int count = 0;
        for (const auto& [name, token] : tokens) {
            count += !token.revoked && token.ends > world_.now.wall ? 1 : 0;
        }
        return count;
    }

private:
    VaultDone serve(const VaultCall& call) {
        if (away) {
            return {.ticket = {}, .status = 0, .body = "", .error = "connection refused"};
        }
        if (sealed) {
            return reply(503, R"({"errors":["Vault is sealed"]})");
        }
        if (call.path == "auth/jwt-nomad/login") {
            if (!refusal.empty()) {
                // As careless as some servers are: it repeats what it was sent.
                const auto body = expr::parse_json(call.body);
                const std::string jwt = dyn_field(*body, "jwt").text();
                return reply(400, fmt::format(R"({{"errors":["{} {}"]}})", refusal, jwt));
            }
            ++logins;
            const std::string name = fmt::format("s.{}.{}", kPlanted, logins);
            tokens[name] = {world_.now.wall + lease, false};
            return reply(200, auth(name));
        }
        const auto token = tokens.find(call.token);
        if (token == tokens.end() || token->second.revoked ||
            token->second.ends <= world_.now.wall) {
            return reply(403, R"({"errors":["permission denied"]})");
        }
        if (call.path == "auth/token/renew-self") {
            ++renewals;
            token->second.ends = world_.now.wall + lease;
            return reply(200, auth(call.token));
        }
        if (call.path == "auth/token/revoke-self") {
            token->second.revoked = true;
            return reply(204, "");
        }
        if (const auto found = answers.find(call.path); found != answers.end()) {
            return reply(200, found->second);
        }
        return reply(404, R"({"errors":[]})");
    }
    std::string auth(const std::string& token) const {
        return fmt::format(
            R"({{"auth":{{"client_token":"{}","lease_duration":{},"renewable":{}}}}})",
            token,
            lease.ns / seconds(1).ns,
            renewable
        );
    }
    static VaultDone reply(int status, std::string body) {
        return {.ticket = {}, .status = status, .body = std::move(body), .error = ""};
    }

    World& world_;
};

}  // namespace nl::client::testing
