#include "api/runs/output_store.h"

#include "base/strings.h"
#include "crypto/aws_signature.h"
#include "crypto/hash.h"
#include "model/runs/output.h"
#include "policy/variable_items.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

constexpr Duration kGrantLifetime = hours(1);
constexpr Duration kOutputUrlLifetime = minutes(15);

Bytes proof_of(const OutputStoreConfig& store, const protocol::OutputGrant& grant) {
    return crypto::hmac_sha256(
        store.grant_key, fmt::format("{}\n{}", grant.expires.unix_ns, grant.prefix)
    );
}

Bytes removal_proof_of(const OutputStoreConfig& store, const protocol::OutputGrant& grant) {
    return crypto::hmac_sha256(store.grant_key, "remove\n" + proof_of(store, grant));
}

/// The prefixes that a request may read and write. An empty prefix grants no access.
struct OutputScope {
    std::string read;
    std::string write;
};

/// Allows only the query parameters for listing and transferring objects. Others could expose data
/// such as the bucket policy.
bool are_usual(const StringMap& query, bool lists) {
    constexpr std::array<std::string_view, 6> kOfLists{
        "list-type", "prefix", "continuation-token", "uploads", "key-marker", "upload-id-marker"
    };
    constexpr std::array<std::string_view, 3> kOfObjects{"uploads", "uploadId", "partNumber"};
    return std::ranges::all_of(query, [&](const auto& entry) {
        return lists ? std::ranges::count(kOfLists, entry.first) > 0
                     : std::ranges::count(kOfObjects, entry.first) > 0;
    });
}

Result<OutputScope> scope_of(
    const OutputStoreConfig& store,
    const protocol::OutputAccess& access,
    const Uuid& node,
    const Context& context
) {
    const auto denied = [] { return fail(ErrorCode::PermissionDenied, "Permission denied"); };
    if (access.alloc.is_nil()) {
        const protocol::OutputGrant& grant = access.grant;
        const bool removes = crypto::equal_secrets(removal_proof_of(store, grant), grant.proof);
        const bool holds =
            !store.grant_key.empty() &&
            (removes || crypto::equal_secrets(proof_of(store, grant), grant.proof)) &&
            context.wall < grant.expires && !grant.prefix.empty();
        return holds ? Result<OutputScope>(OutputScope{grant.prefix, removes ? grant.prefix : ""})
                     : denied();
    }
    const auto alloc = context.state.alloc(access.alloc);
    if (!alloc || alloc->node_id() != node) {
        return denied();
    }
    const model::Job& job = alloc->job();
    const std::string own = fmt::format("{}/", alloc->namespace_());
    return OutputScope{
        own, own + model::output_part(job.parent_id.empty() ? job.id : job.parent_id) + "/"
    };
}

}  // namespace

Result<OutputStoreConfig> output_store(const Context& context) {
    const state::VariableRow* row = context.state.variable(kStoreNamespace, kStorePath);
    if (row == nullptr) {
        OutputStoreConfig own;
        own.kind = protocol::kStoreOfNodes;
        return own;
    }
    NL_TRY(
        const StringMap items,
        policy::open_items(
            context.keyring.get(), row->key_id, kStoreNamespace, kStorePath, row->data.bytes
        )
    );
    return output_store_of(items);
}

OutputStoreConfig output_store_of(const StringMap& items) {
    const auto item = [&](std::string_view name) {
        const auto at = items.find(name);
        return at == items.end() ? std::string() : at->second;
    };
    return OutputStoreConfig{
        .kind = item("kind"),
        .volume = item("volume"),
        .endpoint = item("endpoint"),
        .bucket = item("bucket"),
        .region = item("region"),
        .prefix = item("prefix"),
        .access_key_id = item("access_key_id"),
        .secret_access_key = item("secret_access_key"),
        .grant_key = item("grant_key"),
        .session_token = item("session_token"),
        .addressing = item("addressing"),
        .tests_restores = !item("tests_restores").empty()
    };
}

std::string normalized_store_prefix(std::string_view prefix) {
    auto parts = strings::split(prefix, "/");
    std::erase(parts, "");
    return fmt::format("{}", fmt::join(parts, "/"));
}

std::string restic_store_prefix(std::string_view prefix) {
    return (prefix.starts_with('/') ? "/" : "") + normalized_store_prefix(prefix);
}

crypto::AwsBucket bucket_of(const OutputStoreConfig& store) {
    return {
        .endpoint = store.endpoint,
        .name = store.bucket,
        .region = store.region,
        .keys = {store.access_key_id, store.secret_access_key, store.session_token},
        .is_virtual_hosted = store.addressing == "virtual"
    };
}

protocol::OutputGrant grant_outputs(
    const OutputStoreConfig& store, std::string prefix, WallTime now
) {
    protocol::OutputGrant out{std::move(prefix), now + kGrantLifetime, {}};
    out.proof = proof_of(store, out);
    return out;
}

protocol::OutputGrant grant_output_removal(
    const OutputStoreConfig& store, std::string prefix, WallTime now
) {
    protocol::OutputGrant out = grant_outputs(store, std::move(prefix), now);
    out.proof = removal_proof_of(store, out);
    return out;
}

Result<protocol::OutputPermit> permit_output(
    const OutputStoreConfig& store,
    const protocol::OutputAccess& access,
    const Uuid& node,
    const Context& context
) {
    NL_TRY(const OutputScope scope, scope_of(store, access, node, context));
    const std::string before = store.prefix.empty() ? "" : store.prefix + "/";
    protocol::OutputPermit out{store.kind, store.volume, before, ""};
    if (store.kind == protocol::kStoreOfNodes && !access.method.empty()) {
        const std::string& place = access.method == protocol::kRemoveRun ? scope.write : scope.read;
        if (place.empty() || !access.object.starts_with(place) ||
            model::has_dot_component(access.object)) {
            return fail(ErrorCode::PermissionDenied, "Permission denied");
        }
        return out;
    }
    if (store.kind != "s3" || access.method.empty()) {
        return out;
    }
    // Listing is the only operation allowed on the bucket itself.
    const bool lists = access.object.empty();
    const auto prefix = access.query.find("prefix");
    const std::string& name =
        lists && prefix != access.query.end() ? prefix->second : access.object;
    const std::string& allowed = access.method == "GET" ? scope.read : scope.write;
    if (allowed.empty() || !name.starts_with(allowed) || model::has_dot_component(name) ||
        (lists && access.method != "GET") || !are_usual(access.query, lists)) {
        return fail(ErrorCode::PermissionDenied, "Permission denied");
    }
    std::map<std::string, std::string> query(access.query.begin(), access.query.end());
    if (lists) {
        query["prefix"] = before + name;
    }
    out.url = crypto::presigned_url(
        bucket_of(store),
        access.method,
        lists ? "" : before + name,
        std::move(query),
        {access.headers.begin(), access.headers.end()},
        context.wall,
        kOutputUrlLifetime
    );
    return out;
}

}  // namespace nl::api
