#pragma once
// What is said to an authority and what it answers. Pure.
// Source: RFC 8555, RFC 7515, RFC 7638, RFC 9773.

#include "acme/keys.h"
#include "acme/settings.h"
#include "request/request.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::acme {

/// The public key as a JSON Web Key, and its thumbprint.
Value web_key(const Keys::Point& point);
std::string thumbprint_of(const Value& web_key);

/// A request's body. `header` gets the algorithm; an empty `payload` only reads (POST-as-GET).
Result<std::string> signed_body(
    Keys& keys, const std::string& key, Value::Map header, const std::string& payload
);
/// For a newAccount request to `url`.
Value account_binding(const Authority& authority, const Value& web_key, const std::string& url);

/// `name` in lower case; "" if there is none.
std::string header_of(const request::Response& response, std::string_view name);
/// The address of the next page; "" on the last one.
std::string next_page(const request::Response& response);
/// Null for a body that is no JSON.
Value body_of(const request::Response& response);

struct Problem {
    /// Without the prefix of ACME's errors: "rateLimited". "" for no problem.
    std::string type{};
    std::string detail{};

    std::string text() const { return detail.empty() ? type : type + ": " + detail; }
    /// This authority gives the name no certificate; another one may.
    bool refuses_name() const;
};
Problem read_problem(const Value& object);

struct Directory {
    std::string new_nonce;
    std::string new_account;
    std::string new_order;
    /// "" where the authority suggests no renewal times.
    std::string renewal_info;
};
std::optional<Directory> read_directory(const Value& object);

struct Order {
    std::string status;
    std::vector<std::string> names;
    /// One name has one.
    std::string authorization;
    std::string finalize;
    std::string certificate;
    Problem problem;
};
Order read_order(const Value& object);

struct Challenge {
    /// As NameRecord::challenge; "" for others.
    std::string kind;
    std::string url;
    std::string token;
    std::string status;
};
struct Authorization {
    std::string status;
    std::vector<Challenge> challenges;
    /// Of the challenge that failed.
    Problem problem;
};
Authorization read_authorization(const Value& object);

}  // namespace nl::acme
