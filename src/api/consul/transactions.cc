// Consul's route /v1/txn, for operations on keys.
#include "api/access/acl.h"
#include "api/access/keyring.h"
#include "api/consul/input.h"
#include "api/consul/key_transaction.h"
#include "api/consul/rows.h"
#include "api/handling/body.h"
#include "api/status.h"
#include "wire/value_json.h"

#include <algorithm>
#include <array>
#include <memory>

namespace nl::api::consul {
namespace {

constexpr std::size_t kOperationsMax = 128;
/// Large enough for a value of the maximum size in base64.
constexpr std::size_t kTransactionBytesMax = 1U << 20;
/// Of the transactions that read and write one key concurrently, one succeeds in each round.
constexpr int kTransactionAttemptsMax = 128;

using KeyOperations = std::vector<KeyOperation>;

constexpr auto kKeyVerbs = std::to_array<std::pair<std::string_view, KeyVerb>>({
    {"set", KeyVerb::Set},
    {"cas", KeyVerb::Cas},
    {"lock", KeyVerb::Lock},
    {"unlock", KeyVerb::Unlock},
    {"get", KeyVerb::Get},
    {"get-or-empty", KeyVerb::GetOrEmpty},
    {"get-tree", KeyVerb::GetTree},
    {"check-index", KeyVerb::CheckIndex},
    {"check-session", KeyVerb::CheckSession},
    {"check-not-exists", KeyVerb::CheckNotExists},
    {"delete", KeyVerb::Delete},
    {"delete-cas", KeyVerb::DeleteCas},
    {"delete-tree", KeyVerb::DeleteTree},
});

Result<KeyOperation> parse_key_operation(const Value& item) {
    for (const char* kind : {"Node", "Service", "Check"}) {
        if (member(item, kind) != nullptr) {
            return fail(
                ErrorCode::Unimplemented, "transactions support only KV operations, not {}", kind
            );
        }
    }
    const Value* given = member(item, "KV");
    const std::string name = given == nullptr ? "" : text_member(*given, "Verb");
    const auto verb =
        std::ranges::find_if(kKeyVerbs, [&](const auto& one) { return one.first == name; });
    if (given == nullptr || verb == kKeyVerbs.end()) {
        return fail(ErrorCode::InvalidArgument, "unknown KV verb \"{}\"", name);
    }
    // Ignoring a key of the wrong type would make delete-tree delete every key.
    for (const char* field : {"Key", "Value", "Session"}) {
        if (const Value* value = member(*given, field);
            value != nullptr && value->as_string() == nullptr) {
            return fail(ErrorCode::InvalidArgument, "{} of a KV operation must be a string", field);
        }
    }
    const std::int64_t index =
        member(*given, "Index") == nullptr ? 0 : int_member(*given, "Index").value_or(-1);
    if (index < 0) {
        return fail(
            ErrorCode::InvalidArgument, "Index of a KV operation must be an integer of at least 0"
        );
    }
    KeyOperation out{
        .verb = verb->second,
        .key = text_member(*given, "Key"),
        .index = Index(static_cast<std::uint64_t>(index)),
        .session = text_member(*given, "Session")
    };
    if (member(*given, "Flags") != nullptr) {
        NL_TRY(out.entry.flags, kv::parse_flags(text_member(*given, "Flags")));
    }
    NL_TRY(out.entry.value, base64_decode(text_member(*given, "Value")));
    NL_TRY_VOID(kv::check_value_size(out.entry.value));
    return out;
}

Result<KeyOperations> parse_transaction(std::string_view body) {
    if (body.size() > kTransactionBytesMax) {
        // Terraform splits its state into several keys if the message contains "too large".
        return fail(
            ErrorCode::TooLarge,
            "the transaction is too large: {} bytes, and the limit is {}",
            body.size(),
            kTransactionBytesMax
        );
    }
    NL_TRY(const Value list, wire::parse_json(kv::with_quoted_flags(body)));
    if (list.as_list() == nullptr) {
        return fail(ErrorCode::InvalidArgument, "a transaction must be a JSON list of operations");
    }
    if (list.as_list()->size() > kOperationsMax) {
        return fail(
            ErrorCode::TooLarge,
            "Transaction contains too many operations ({} > {})",
            list.as_list()->size(),
            kOperationsMax
        );
    }
    KeyOperations out;
    for (const Value& item : *list.as_list()) {
        NL_TRY(out.emplace_back(), parse_key_operation(item));
    }
    return out;
}

Response transaction_response(std::vector<KeyView> results, Index committed) {
    std::string json = R"({"Results":[)";
    for (KeyView& view : results) {
        view.create_index = std::min(view.create_index, committed);
        view.modify_index = std::min(view.modify_index, committed);
        json += json.back() == '[' ? R"({"KV":)" : R"(,{"KV":)";
        append_key_json(view, json);
        json += '}';
    }
    return json_response(json + R"(],"Errors":null})");
}

Outcome run_transaction(
    const Context& c, const std::shared_ptr<const KeyOperations>& operations, int attempt
) {
    const policy::RootKey* key = active_key(c);
    if (key == nullptr) {
        return await_key(c, [=](const Context& later) {
            return run_transaction(later, operations, attempt);
        });
    }
    KeyTransaction transaction(c);
    Value::List errors;
    for (std::size_t i = 0; i < operations->size(); ++i) {
        if (const auto done = transaction.run((*operations)[i]); !done) {
            errors.emplace_back(Value::Map{
                {"OpIndex", static_cast<std::int64_t>(i)}, {"What", done.error().message}
            });
        }
    }
    if (!errors.empty()) {
        Response out = json_response(
            wire::write_json(Value::Map{{"Results", Value()}, {"Errors", std::move(errors)}})
        );
        out.status = 409;
        return out;
    }
    if (!transaction.has_writes()) {
        return transaction_response(transaction.results(), c.state.index());
    }
    NL_TRY(const auto command, transaction.command(*key));
    return propose(
        command,
        c,
        [results = transaction.results()](const Context&, const Applied& applied) -> Outcome {
            return transaction_response(results, applied.index);
        },
        [=](const Context& later, const Applied& applied) -> Outcome {
            const Error& error = applied.result.error();
            if (error.code != ErrorCode::Conflict) {
                return rejection_response(applied);
            }
            return attempt < kTransactionAttemptsMax
                       ? run_transaction(later, operations, attempt + 1)
                       : Outcome(coded_response(429, error.message));
        }
    );
}

Outcome put_transaction(const Request& request, const PathValues&, const Context& c) {
    auto operations = parse_transaction(request.body);
    if (!operations) {
        return input_error_response(operations.error());
    }
    return run_transaction(c, std::make_shared<const KeyOperations>(std::move(*operations)), 1);
}

constexpr Route kTransactionRows[] = {
    {{kPut, "consul:/v1/txn", Where::Leader, "seen", ""},
     "Read and write keys atomically.",
     put_transaction},
};

}  // namespace

std::span<const Route> transaction_rows() {
    return kTransactionRows;
}

}  // namespace nl::api::consul
