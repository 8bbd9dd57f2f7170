#include "agent/backups/store_check.h"

#include "agent/images/layer_store.h"
#include "base/strings.h"
#include "io/clock.h"
#include "io/entropy.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::agent {
namespace {

constexpr Duration kStoreCheckTimeout = seconds(15);
/// Cannot collide with the output directories of namespaces, whose names have no underscore.
constexpr const char* kStoreCheckDirectory = "_test/";

Result<void> in_step(const char* step, Result<void> result) {
    if (result) {
        return {};
    }
    return fail(
        result.error().code,
        "cannot {} an object: {}",
        step,
        result.error().code == ErrorCode::Cancelled
            ? fmt::format("the store did not respond within {}", to_string(kStoreCheckTimeout))
            : result.error().message
    );
}

Result<void> check_listed(
    drivers::OutputStore& store, const api::OutputStoreConfig& config, const std::string& name
) {
    NL_TRY(const auto listed, store.list(kStoreCheckDirectory));
    if (std::ranges::count(listed, name, &io::S3Object::name) > 0) {
        return {};
    }
    const std::string normal = normalized_store_prefix(config.prefix);
    return fail(
        ErrorCode::FailedPrecondition,
        "the listing omits it, so a restore would find no backups; {}",
        normal != config.prefix
            ? fmt::format(
                  "the store drops extra slashes from names, so set prefix = \"{}\"", normal
              )
            : "check that the endpoint does not contain the bucket's name"
    );
}

Result<void> check_content(drivers::OutputStore& store, const std::string& name) {
    std::string content;
    NL_TRY_VOID(store.get(name, [&](BytesView data) {
        content += data.substr(0, name.size() + 1 - std::min(content.size(), name.size() + 1));
        return true;
    }));
    if (content != name) {
        return fail(ErrorCode::Corruption, "the store returned different contents");
    }
    return {};
}

}  // namespace

std::string normalized_store_prefix(std::string_view prefix) {
    auto parts = strings::split(prefix, "/");
    std::erase(parts, "");
    return fmt::format("{}", fmt::join(parts, "/"));
}

Result<void> check_s3_store(const api::OutputStoreConfig& config) {
    const Instant deadline = io::now() + kStoreCheckTimeout;
    NL_TRY(const auto store, open_s3_store(config, [deadline] { return io::now() >= deadline; }));
    const std::string name = kStoreCheckDirectory + io::random_uuid().str();
    NL_TRY_VOID(in_step("write", store->put(name, name)));
    Result<void> found = in_step("list", check_listed(*store, config, name));
    if (found) {
        found = in_step("read", check_content(*store, name));
    }
    Result<void> deleted = in_step("delete", store->remove(name));
    return found ? deleted : found;
}

}  // namespace nl::agent
