#include "agent/backups/store_check.h"

#include "io/clock.h"
#include "io/entropy.h"
#include "io/s3/s3_objects.h"

#include <algorithm>

namespace nl::agent {
namespace {

constexpr Duration kStoreCheckTimeout = seconds(15);
constexpr Duration kTestUrlLifetime = minutes(15);
constexpr std::size_t kTestObjectBytesMax = 1024;
/// Deleting it shows whether backups can expire. It need not exist, so a test leaves nothing
/// behind.
constexpr const char* kTestDataObject = "_backups/_test/data/absent";

Result<void> in_step(const char* step, const Result<void>& result) {
    if (result) {
        return {};
    }
    return fail(
        result.error().code,
        "cannot {}: {}",
        step,
        result.error().code == ErrorCode::Cancelled
            ? fmt::format("the store did not respond within {}", to_string(kStoreCheckTimeout))
            : result.error().message
    );
}

io::S3Objects open_tested_bucket(const api::OutputStoreConfig& config) {
    const auto sign = [bucket = api::bucket_of(config)](const io::S3Request& request) {
        return Result<std::string>(crypto::presigned_url(
            bucket,
            request.method,
            request.object,
            request.query,
            request.headers,
            io::wall_now(),
            kTestUrlLifetime
        ));
    };
    const auto is_late = [deadline = io::now() + kStoreCheckTimeout] {
        return io::now() >= deadline;
    };
    return io::S3Objects(sign, {.retry_for = io::kS3RetryBriefly, .given_up = is_late});
}

/// Earlier releases used the prefix as it was typed, and the objects there must stay readable.
std::optional<std::string> spelling_to_use(io::S3Objects& bucket, const std::string& given) {
    std::string normal = api::normalized_store_prefix(given);
    if (normal == given) {
        return normal;
    }
    const auto first = bucket.first_name(given + "/");
    // Some stores reject such a listing. One that is down, or denies it, says nothing.
    if (!first && first.error().code != ErrorCode::FailedPrecondition) {
        return std::nullopt;
    }
    return first && first->starts_with(given + "/") ? given : normal;
}

Result<void> check_listed(io::S3Objects& bucket, const std::string& name, bool is_normalized) {
    NL_TRY(const std::string listed, bucket.first_name(name));
    if (listed == name) {
        return {};
    }
    return fail(
        ErrorCode::FailedPrecondition,
        "the listing omits it, so a restore would find no backups; {}",
        is_normalized ? "check that the endpoint does not contain the bucket's name"
                      : "apply the settings again, which removes the prefix's extra slashes"
    );
}

Result<void> check_content(io::S3Objects& bucket, const std::string& name, BytesView expected) {
    NL_TRY(const Bytes content, bucket.get_text(name, kTestObjectBytesMax));
    if (content != expected) {
        return fail(ErrorCode::Corruption, "the store returned different contents");
    }
    return {};
}

Result<void> use_test_object(
    io::S3Objects& bucket, const std::string& name, bool is_normalized, api::StoreTest& test
) {
    constexpr int kNotImplemented = 501;
    constexpr const char* kOverwrite = "overwrite an object, as the archiving of PostgreSQL does";
    constexpr const char* kMultipart = "make a multipart upload, as large images need";
    NL_TRY_VOID(in_step("list an object", check_listed(bucket, name, is_normalized)));
    NL_TRY_VOID(in_step("read an object", check_content(bucket, name, "first")));
    NL_TRY_VOID(in_step(kOverwrite, bucket.put(name, "second")));
    NL_TRY_VOID(in_step(kOverwrite, check_content(bucket, name, "second")));
    const Result<void> uploaded = bucket.put_in_parts(name, "third");
    // No setting would help, and such a store still works for small objects.
    if (!uploaded && uploaded.error().http_status == kNotImplemented) {
        test.note =
            "The store does not implement multipart uploads, so it cannot take large images, "
            "snapshots or outputs.";
        return {};
    }
    NL_TRY_VOID(in_step(kMultipart, uploaded));
    return in_step(kMultipart, check_content(bucket, name, "third"));
}

Result<void> run_store_test(
    io::S3Objects& bucket, const std::string& prefix, api::StoreTest& test
) {
    const std::string root = prefix.empty() ? "" : prefix + "/";
    const std::string name = root + kTestLocksDirectory + io::random_uuid().str();
    NL_TRY_VOID(in_step("write an object", bucket.put(name, "first")));
    const Result<void> used =
        use_test_object(bucket, name, prefix == api::normalized_store_prefix(prefix), test);
    const Result<void> unlocked =
        in_step("delete an object, not even a lock in _backups/*/locks/", bucket.remove(name));
    NL_TRY_VOID(used);
    NL_TRY_VOID(unlocked);
    const Result<void> expired = bucket.remove(root + kTestDataObject);
    if (!expired && expired.error().code == ErrorCode::PermissionDenied) {
        test.note += test.note.empty() ? "" : " ";
        test.note +=
            "The key may not delete data, so old backups will not expire. To remove them with "
            "another key, see docs/reference/store.md.";
        return {};
    }
    return in_step("delete an object", expired);
}

}  // namespace

api::StoreTest check_s3_store(const api::OutputStoreConfig& config, bool is_new) {
    io::S3Objects bucket = open_tested_bucket(config);
    api::StoreTest test{.prefix = is_new ? spelling_to_use(bucket, config.prefix) : config.prefix};
    const std::string prefix = test.prefix.value_or(api::normalized_store_prefix(config.prefix));
    if (const Result<void> passed = run_store_test(bucket, prefix, test); !passed) {
        test.problem = passed.error().message;
        return test;
    }
    test.prefix = prefix;
    if (const auto offset = bucket.clock_offset();
        offset && std::abs(offset->ns) > io::kS3ClockOffsetMax.ns) {
        test.warning = fmt::format(
            "On the leader, {}. Most stores reject requests at a difference of 15 minutes, so "
            "enable time synchronization.",
            io::describe_clock_offset(*offset)
        );
    }
    return test;
}

}  // namespace nl::agent
