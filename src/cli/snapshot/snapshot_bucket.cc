#include "cli/snapshot/snapshot_bucket.h"

#include "io/s3/s3_objects.h"
#include "io/storage/spool_file.h"

#include <stdlib.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <utility>

namespace nl::cli {
namespace {

constexpr std::string_view kAddress = "s3://";
constexpr std::string_view kSnapshotObjectSuffix = ".snap";
constexpr std::string_view kKeyObjectSuffix = ".key";
constexpr Duration kUrlLifetime = minutes(15);

io::S3Objects objects_of(const Context& context, const SnapshotBucket& place) {
    return io::S3Objects(
        [&context, bucket = place.bucket](const io::S3Request& request) -> Result<std::string> {
            return crypto::presigned_url(
                bucket,
                request.method,
                request.object,
                request.query,
                request.headers,
                context.env().now(),
                kUrlLifetime
            );
        },
        {.encryption = place.encryption,
         .on_wait = [&context](const Error& reason
                    ) { context.error("{}", io::describe_store_wait(reason)); }}
    );
}

std::string object_name(const SnapshotBucket& place, std::string_view name) {
    return place.prefix.empty() ? std::string(name) : fmt::format("{}/{}", place.prefix, name);
}

std::string variable_or(const Context& context, const char* name, std::string otherwise) {
    const auto found = context.env().variable(name);
    return found && !found->empty() ? *found : std::move(otherwise);
}

/// Reads the standard AWS environment variables.
SnapshotBucket bucket_of_environment(const Context& context) {
    SnapshotBucket out;
    out.bucket.keys = {
        .id = variable_or(context, "AWS_ACCESS_KEY_ID", ""),
        .secret = variable_or(context, "AWS_SECRET_ACCESS_KEY", ""),
        .token = variable_or(context, "AWS_SESSION_TOKEN", "")
    };
    out.bucket.region =
        variable_or(context, "AWS_REGION", variable_or(context, "AWS_DEFAULT_REGION", ""));
    out.bucket.endpoint =
        variable_or(context, "AWS_S3_ENDPOINT", variable_or(context, "AWS_ENDPOINT_URL_S3", ""));
    return out;
}

Result<SnapshotBucket> checked(SnapshotBucket out) {
    if (out.bucket.name.empty() || out.bucket.name.find('/') != std::string::npos) {
        return fail(ErrorCode::InvalidArgument, "s3_bucket must be a bucket name without \"/\"");
    }
    if (out.bucket.keys.id.empty() || out.bucket.keys.secret.empty()) {
        return fail(
            ErrorCode::InvalidArgument,
            "no credentials for the bucket \"{}\": set AWS_ACCESS_KEY_ID and "
            "AWS_SECRET_ACCESS_KEY, or access_key_id and secret_access_key in the file",
            out.bucket.name
        );
    }
    if (std::string problem = crypto::endpoint_problem(out.bucket.endpoint); !problem.empty()) {
        return fail(ErrorCode::InvalidArgument, "{}", problem);
    }
    if (out.bucket.region.empty()) {
        if (out.bucket.endpoint.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "s3_region must name the region of the bucket \"{}\"",
                out.bucket.name
            );
        }
        out.bucket.region = "us-east-1";
    }
    while (out.prefix.ends_with('/')) {
        out.prefix.pop_back();
    }
    return out;
}

}  // namespace

std::vector<FlagSpec> bucket_flags() {
    return {
        text_flag("aws-s3-bucket", "Save to this S3 bucket instead of a directory."),
        text_flag(
            "aws-s3-key-prefix", "The key prefix for snapshots in the bucket.", "nomad-snapshot"
        ),
        text_flag("aws-s3-region", "The bucket's region. Overrides AWS_REGION."),
        text_flag(
            "aws-s3-endpoint",
            "The endpoint of an S3-compatible service. Overrides AWS_S3_ENDPOINT."
        ),
        text_flag("aws-access-key-id", "The access key ID. Overrides AWS_ACCESS_KEY_ID."),
        text_flag(
            "aws-secret-access-key",
            "The secret access key. Prefer AWS_SECRET_ACCESS_KEY, because other local users can "
            "see flags."
        ),
        bool_flag("aws-s3-server-side-encryption", "Enable server-side encryption with AES-256."),
        text_flag("aws-s3-static-snapshot-name", "Keep one snapshot, under this name."),
    };
}

Result<SnapshotBucket> read_bucket(const Context& context, Doc block, bool has_flags) {
    SnapshotBucket out = bucket_of_environment(context);
    const auto take = [&](std::string& to, const char* word, const char* flag) {
        to = block[word].text_or(to);
        if (has_flags && context.flags().given(flag)) {
            to = context.text(flag);
        }
    };
    take(out.bucket.keys.id, "access_key_id", "aws-access-key-id");
    take(out.bucket.keys.secret, "secret_access_key", "aws-secret-access-key");
    take(out.bucket.region, "s3_region", "aws-s3-region");
    take(out.bucket.endpoint, "s3_endpoint", "aws-s3-endpoint");
    take(out.bucket.name, "s3_bucket", "aws-s3-bucket");
    take(out.prefix, "s3_key_prefix", "aws-s3-key-prefix");
    take(out.static_name, "s3_static_snapshot_name", "aws-s3-static-snapshot-name");
    const bool encrypt = block["s3_server_side_encryption"].flag() ||
                         (has_flags && context.on("aws-s3-server-side-encryption"));
    out.encryption = encrypt ? "AES256" : "";
    if (block["s3_enable_kms"].flag()) {
        return fail(
            ErrorCode::InvalidArgument,
            "s3_enable_kms is not supported: use the bucket's default encryption, or set "
            "s3_server_side_encryption"
        );
    }
    return checked(std::move(out));
}

bool is_bucket_address(std::string_view text) {
    return text.starts_with(kAddress);
}

Result<SnapshotBucket> bucket_of_address(const Context& context, std::string_view address) {
    SnapshotBucket out = bucket_of_environment(context);
    address.remove_prefix(kAddress.size());
    const std::size_t slash = std::min(address.find('/'), address.size());
    out.bucket.name = address.substr(0, slash);
    out.prefix = address.substr(std::min(slash + 1, address.size()));
    if (out.prefix.ends_with(kSnapshotObjectSuffix)) {
        const std::size_t last = out.prefix.rfind('/');
        out.static_name = out.prefix.substr(last == std::string::npos ? 0 : last + 1);
        out.prefix.resize(last == std::string::npos ? 0 : last);
    }
    return checked(std::move(out));
}

Result<void> store_snapshot(
    const Context& context,
    const SnapshotBucket& to,
    const std::string& file,
    const std::string& name,
    const std::string& begin,
    std::int64_t retain
) {
    io::S3Objects objects = objects_of(context, to);
    const std::string object = object_name(to, to.static_name.empty() ? name : to.static_name);
    // Upload the key first, so that every listed snapshot has its key.
    if (const std::string key = file + std::string(kKeyObjectSuffix);
        std::filesystem::exists(key)) {
        NL_TRY_VOID(objects.put_file(object + std::string(kKeyObjectSuffix), key));
    }
    NL_TRY_VOID(objects.put_file(object, file));
    context.line("Snapshot stored as s3://{}/{}", to.bucket.name, object);
    if (retain == 0 || !to.static_name.empty()) {
        return {};
    }
    NL_TRY(const auto all, objects.list(object_name(to, begin)));
    std::vector<std::string> snapshots;
    for (const io::S3Object& one : all) {
        if (one.name.ends_with(kSnapshotObjectSuffix)) {
            snapshots.push_back(one.name);
        }
    }
    // The timestamps have a fixed width, so names sort chronologically.
    std::ranges::sort(snapshots);
    for (std::size_t i = 0; i + static_cast<std::size_t>(retain) < snapshots.size(); ++i) {
        // Delete the snapshot last, so that the next run finds an interrupted deletion.
        NL_TRY_VOID(objects.remove(snapshots[i] + std::string(kKeyObjectSuffix)));
        NL_TRY_VOID(objects.remove(snapshots[i]));
    }
    return {};
}

Result<std::string> fetch_snapshot(
    const Context& context, const SnapshotBucket& from, const std::string& directory
) {
    io::S3Objects objects = objects_of(context, from);
    std::string object = object_name(from, from.static_name);
    if (from.static_name.empty()) {
        NL_TRY(const auto all, objects.list(from.prefix.empty() ? "" : from.prefix + "/"));
        object.clear();
        for (const io::S3Object& one : all) {
            if (one.name.ends_with(kSnapshotObjectSuffix)) {
                object = std::max(object, one.name);
            }
        }
        if (object.empty()) {
            return fail(
                ErrorCode::NotFound,
                "no snapshot found under s3://{}/{}",
                from.bucket.name,
                from.prefix
            );
        }
    }
    std::string file = directory + "/" + object.substr(object.rfind('/') + 1);
    NL_TRY(const auto content, io::SpoolFile::create_for(file));
    Result<void> written;
    const Result<void> fetched = objects.get(object, [&](BytesView chunk) {
        return (written = content->append(chunk)).has_value();
    });
    NL_TRY_VOID(written);
    NL_TRY_VOID(fetched);
    NL_TRY_VOID(content->commit());
    const auto key = objects.get_text(object + std::string(kKeyObjectSuffix), kMaxInputBytes);
    if (key) {
        NL_TRY_VOID(context.env().write_file(file + std::string(kKeyObjectSuffix), *key));
    } else if (key.error().code != ErrorCode::NotFound) {
        return std::unexpected(key.error());
    }
    context.line("Fetched s3://{}/{}", from.bucket.name, object);
    return file;
}

Result<PrivateDirectory> PrivateDirectory::make() {
    std::error_code error;
    std::string path =
        (std::filesystem::temp_directory_path(error) / "nomad-snapshot-XXXXXX").string();
    if (mkdtemp(path.data()) == nullptr) {
        return fail(ErrorCode::Unavailable, "{}: {}", path, std::strerror(errno));
    }
    return PrivateDirectory(std::move(path));
}

PrivateDirectory::~PrivateDirectory() {
    if (!path_.empty()) {
        std::error_code error;
        std::filesystem::remove_all(path_, error);
    }
}

Result<int> restore_from_bucket(Context& context) {
    const auto from = bucket_of_address(context, context.argument(0));
    const auto directory = PrivateDirectory::make();
    if (!from || !directory) {
        return failure("{}", from ? directory.error().message : from.error().message);
    }
    NL_TRY_OR(
        const auto file,
        fetch_snapshot(context, *from, directory->path()),
        "Error fetching snapshot"
    );
    ParsedLine line{.flags = context.flags(), .arguments = {file}};
    return Context(
               context.env(),
               context.registry(),
               context.command(),
               std::move(line),
               context.program()
    )
        .run();
}

}  // namespace nl::cli
