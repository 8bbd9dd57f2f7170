#pragma once
// What orders want done (orders.h), and how it ended. Plain values.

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

/// To an authority. Ends with a response of any status, or fails, within kTimeout.
struct Request {
    static constexpr Duration kTimeout = seconds(15);

    std::string method;
    std::string url;
    /// Of a POST: application/jose+json.
    std::string body{};
    /// As Authority::ca.
    std::string ca{};
    bool may_be_plain{false};
};

/// Asks a name at each of its addresses what an authority would ask. Fails if these are not known.
struct NameCheck {
    std::string name{};
    /// Empty: the machine's.
    std::vector<std::string> resolvers{};
    bool may_be_loopback{false};
    /// 0: not asked.
    std::int64_t http_port{0};
    std::string token{};
    std::string key_authorization{};
    /// 0: not asked.
    std::int64_t tls_port{0};
    std::string digest{};
};
struct CheckedAddress {
    std::string address;
    bool answers_http{false};
    bool answers_tls{false};
};

/// Fails unless the name has a TXT record of that value.
struct RecordCheck {
    std::string name;
    std::string value;
    std::vector<std::string> resolvers;
};

/// Fails unless the program ends with 0.
struct Command {
    std::vector<std::string> words;
};

/// Fails unless the variable is as `replaces` says (0: there is none). When it has ended, the
/// ledger holds whatever became of it.
struct Write {
    std::string path;
    /// Nothing deletes it.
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
    /// A sentence for each certificate that ends soon, once a day.
    std::vector<std::string> notices{};
    std::vector<Reply> replies{};
    /// When to advance again if nothing else happens; zero for never.
    WallTime wake{};
};

}  // namespace nl::acme
