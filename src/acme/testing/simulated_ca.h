#pragma once
// Test doubles: plaintext keys, and a CA that follows RFC 8555 and detects client violations.

#include "acme/effects.h"
#include "acme/keys.h"
#include "acme/messages.h"
#include "acme/text.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "wire/value_json.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <vector>

namespace nl::acme::testing {

/// A signature is its key; a certificate is "name key begin end id".
class PlainKeys final : public Keys {
public:
    std::string make_key() override { return fmt::format("key-{}", ++made_); }
    Result<Point> public_point(const std::string& key) override {
        return key.empty() ? fail(ErrorCode::InvalidArgument, "no key") : Result<Point>({key, key});
    }
    Result<Bytes> sign(const std::string& key, BytesView) override { return key; }
    Result<Bytes> signing_request(const std::string& key, const std::string&) override {
        return key.empty() ? fail(ErrorCode::InvalidArgument, "no key") : Result<Bytes>(key);
    }
    Result<CertificateFacts> read_certificate(const std::string& certificate) override {
        const auto parts = strings::split(certificate, " ");
        if (parts.size() != 5) {
            return fail(ErrorCode::InvalidArgument, "no certificate");
        }
        return CertificateFacts{
            {std::string(parts[0])},
            {number_in(parts[2])},
            {number_in(parts[3])},
            std::string(parts[4])
        };
    }
    bool key_matches_certificate(const std::string& certificate, const std::string& key) override {
        return certificate.contains(" " + key + " ");
    }

private:
    int made_{0};
};

inline request::Response problem_response(std::int64_t status, const std::string& type) {
    const Value body(
        Value::Map{{"type", "urn:ietf:params:acme:error:" + type}, {"detail", "so it is"}}
    );
    return {status, {}, wire::write_json(body)};
}

struct SimulatedCa {
    struct Placed {
        std::string name;
        WallTime at;
        std::string replaces;
        std::string status{"pending"};
        /// The requested challenge type, and when validation or issuance completes.
        std::string kind{};
        WallTime done_at{};
        std::string certificate{};

        bool is_open() const { return status != "valid" && status != "invalid"; }
    };
    /// Returns true if the name passes this challenge type for a key authorization.
    using Validate =
        std::function<bool(const std::string&, const std::string&, const std::string&)>;

    std::string base;
    Validate validate{};
    /// True behaves like Pebble. False behaves like Let's Encrypt, which returns a name's open
    /// order again.
    bool lists_orders{true};
    bool suggests_windows{true};
    /// False behaves like ZeroSSL after a failed challenge, which stays pending.
    bool ends_validation{true};
    Duration life{hours(90 * 24)};
    std::set<std::string> refused_names{};
    /// Renewal window overrides by certificate.
    Map<std::pair<WallTime, WallTime>> windows{};

    // Recorded activity.
    std::set<std::string> account_keys{};
    std::vector<Placed> orders{};
    Map<std::vector<WallTime>> failed_proofs{};
    std::set<std::string> nonces{};
    std::size_t requests{0};

    std::vector<Placed> orders_of(const std::string& name) const {
        std::vector<Placed> out = orders;
        std::erase_if(out, [&](const Placed& one) { return one.name != name; });
        return out;
    }

    request::Response answer(const Request& request, WallTime now) {
        request::Response out = route(request, now);
        if (request.method != "GET") {
            out.headers.push_back({"Replay-Nonce", *nonces.insert(std::to_string(++requests)).first}
            );
        }
        return out;
    }

private:
    static request::Response json(Value::Map body, const std::string& location = "") {
        return {200, {{"Location", location}}, wire::write_json(std::move(body))};
    }
    static Value decoded(const Value& signed_body, const char* part) {
        return wire::parse_json(*base64url_decode(text_at(signed_body, {part}))).value_or(Value());
    }
    std::string url(std::string_view kind, std::size_t number) const {
        return fmt::format("{}/{}/{}", base, kind, number);
    }

    request::Response route(const Request& request, WallTime now) {
        const auto path =
            strings::split(std::string_view(request.url).substr(base.size() + 1), "/");
        if (path[0] == "directory") {
            return json(
                {{"newNonce", base + "/nonce"},
                 {"newAccount", base + "/account"},
                 {"newOrder", base + "/new"},
                 {"renewalInfo", suggests_windows ? base + "/window" : ""}}
            );
        }
        if (request.method != "POST") {
            return path[0] == "window" ? window(std::string(path[1]))
                                       : request::Response{200, {}, {}};
        }
        const Value body = *wire::parse_json(request.body);
        const Value header = decoded(body, "protected");
        const std::string key = *base64url_decode(text_at(body, {"signature"}));
        EXPECT_EQ(text_at(header, {"url"}), request.url);
        if (nonces.erase(text_at(header, {"nonce"})) == 0) {
            return problem_response(400, "badNonce");
        }
        if (path[0] == "account") {
            account_keys.insert(key);
            return json({{"orders", lists_orders ? url("list", 0) : ""}}, base + "/account/" + key);
        }
        if (!account_keys.contains(key)) {
            return problem_response(400, "accountDoesNotExist");
        }
        EXPECT_EQ(text_at(header, {"kid"}), base + "/account/" + key);
        for (std::size_t i = 0; i < orders.size(); ++i) {
            settle(i, key, now);
        }
        if (path[0] == "new") {
            return place(decoded(body, "payload"), now);
        }
        const auto number = static_cast<std::size_t>(number_in(path[1]));
        return path[0] == "list"
                   ? list(number)
                   : step(std::string(path[0]), number, decoded(body, "payload"), now);
    }

    request::Response window(const std::string& id) {
        const Placed& order =
            orders.at(static_cast<std::size_t>(number_in(id.substr(id.find('.') + 1))));
        const WallTime usual = order.done_at + life * 3 / 5;
        const auto [start, end] =
            windows.contains(id) ? windows.at(id) : std::pair(usual, usual + life / 45);
        return json(
            {{"suggestedWindow", Value::Map{{"start", to_rfc3339(start)}, {"end", to_rfc3339(end)}}}
            }
        );
    }

    request::Response list(std::size_t first) const {
        Value::List page;
        for (std::size_t i = first; i < std::min(first + 3, orders.size()); ++i) {
            page.emplace_back(url("order", i));
        }
        request::Response out = json({{"orders", std::move(page)}});
        if (first + 3 < orders.size()) {
            out.headers.push_back({"Link", fmt::format("<{}>;rel=\"next\"", url("list", first + 3))}
            );
        }
        return out;
    }

    request::Response place(const Value& payload, WallTime now) {
        const std::string name = text_at(list_at(payload, {"identifiers"}).at(0), {"value"});
        const std::string replaces = text_at(payload, {"replaces"});
        if (refused_names.contains(name)) {
            return problem_response(400, "rejectedIdentifier");
        }
        for (std::size_t i = 0; i < orders.size(); ++i) {
            if (orders[i].name == name && orders[i].is_open()) {
                EXPECT_FALSE(lists_orders) << "a second order for " << name;
                return shown(i);
            }
            if (!replaces.empty() && orders[i].replaces == replaces &&
                orders[i].status == "valid") {
                return problem_response(409, "alreadyReplaced");
            }
        }
        orders.push_back({name, now, replaces});
        return shown(orders.size() - 1);
    }

    void settle(std::size_t number, const std::string& key, WallTime now) {
        Placed& order = orders[number];
        if (order.status == "processing" && now >= order.done_at) {
            order.status = "valid";
        } else if (order.status == "pending" && !order.kind.empty() && now >= order.done_at &&
                   ends_validation) {
            const std::string expected =
                fmt::format("token{}.{}", number, thumbprint_of(web_key({key, key})));
            order.status = validate(order.name, order.kind, expected) ? "ready" : "invalid";
            if (order.status == "invalid") {
                failed_proofs[order.name].push_back(order.done_at);
            }
        }
    }

    request::Response shown(std::size_t number) const {
        return json(
            {{"status", orders[number].status},
             {"identifiers", Value::List(1, Value::Map{{"value", orders[number].name}})},
             {"authorizations", Value::List(1, url("authorization", number))},
             {"finalize", url("finalize", number)},
             {"certificate", url("certificate", number)}},
            url("order", number)
        );
    }

    request::Response authorization(std::size_t number) const {
        const Placed& order = orders[number];
        Value::List challenges;
        for (const char* kind : {"http-01", "tls-alpn-01", "dns-01"}) {
            Value::Map one{
                {"type", kind},
                {"url", url(kind, number)},
                {"token", fmt::format("token{}", number)},
                {"status", order.kind == kind ? "processing" : "pending"}
            };
            if (order.kind == kind && order.status == "invalid") {
                one.emplace("error", body_of(problem_response(403, "unauthorized")));
            }
            challenges.emplace_back(std::move(one));
        }
        const bool is_proven = order.status != "pending" && order.status != "invalid";
        return json(
            {{"status", is_proven ? "valid" : order.status}, {"challenges", std::move(challenges)}}
        );
    }

    request::Response step(
        const std::string& what, std::size_t number, const Value& payload, WallTime now
    ) {
        Placed& order = orders.at(number);
        if (what == "authorization") {
            return authorization(number);
        }
        if (what == "certificate") {
            return {200, {}, order.certificate};
        }
        if (what == "finalize" && order.status != "ready") {
            return problem_response(403, "orderNotReady");
        }
        if (what == "finalize") {
            order.status = "processing";
            order.done_at = now + milliseconds(500);
            order.certificate = fmt::format(
                "{} {} {} {} issuer.{}",
                order.name,
                *base64url_decode(text_at(payload, {"csr"})),
                now.unix_ns,
                (now + life).unix_ns,
                number
            );
        } else if (what != "order" && !order.kind.empty()) {
            return problem_response(400, "malformed");
        } else if (what != "order") {
            order.kind = what;
            order.done_at = now + milliseconds(500);
        }
        return shown(number);
    }
};

}  // namespace nl::acme::testing
