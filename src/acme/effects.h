#pragma once
// The effects that Orders requests (orders.h), and their results.

#include "base/error.h"
#include "base/strong.h"
#include "base/time.h"
#include "base/value.h"
#include "request/request.h"

#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

namespace nl::acme {

/// An HTTP request to a CA. It completes with any status, or fails, within kTimeout.
struct Request {
    static constexpr Duration kTimeout = seconds(15);

    std::string method;
    std::string url;
    /// The POST body, in application/jose+json.
    std::string body{};
    /// The PEM roots for verifying the ACME server (Authority::ca). If empty, the system CAs are
    /// used.
    std::string ca{};
    bool may_be_plain{false};
};

/// Sends the CA's validation requests to each address of a name. Fails if the lookup fails.
struct NameCheck {
    std::string name{};
    /// The DNS resolvers for looking up the name. If empty, the host's resolvers are used.
    std::vector<std::string> resolvers{};
    bool may_be_loopback{false};
    /// The port for the HTTP check. 0 skips that check.
    std::int64_t http_port{0};
    std::string token{};
    std::string key_authorization{};
    /// The port for the TLS check. 0 skips that check.
    std::int64_t tls_port{0};
    std::string digest{};
};
struct CheckedAddress {
    std::string address;
    bool passes_http{false};
    bool passes_tls{false};
};

/// A DNS check that fails unless the name has a TXT record with the given value.
struct RecordCheck {
    std::string name;
    std::string value;
    std::vector<std::string> resolvers;
};

/// Runs a program, and fails unless it exits with 0.
struct Command {
    std::vector<std::string> words;
};

/// A check-and-set variable write, where index 0 means that it must not exist. On completion, the
/// ACME state reflects the outcome.
struct Write {
    std::string path;
    /// The variable's new items. Nullopt deletes the variable.
    std::optional<StringMap> items;
    Index replaces;
};

struct Call {
    std::uint64_t id;
    std::variant<Request, NameCheck, RecordCheck, Command, Write> what;
};
struct CallEnd {
    Result<void> result{};
    request::Response response{};
    std::vector<CheckedAddress> addresses{};
};

struct LogLine {
    bool is_warning;
    std::string text;
};
struct Reply {
    std::uint64_t ticket;
    Result<void> result;
};

struct Effects {
    std::vector<Call> calls{};
    std::vector<LogLine> lines{};
    std::vector<Reply> replies{};
    /// When to advance again if nothing else happens; zero for never.
    WallTime wake{};
};

}  // namespace nl::acme
