#pragma once
// An S3 client that uses presigned URLs (crypto/aws_signature.h), so that only servers need the
// key. Large files use multipart uploads with per-part retries, and the caller persists the state
// to resume after a crash. Calls block and must not overlap.

#include "base/bytes.h"
#include "base/error.h"
#include "base/fields.h"
#include "base/time.h"

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace nl::io {

/// A request that needs a signed URL.
struct S3Request {
    std::string method;
    /// The object key, or "" for the bucket itself.
    std::string object;
    std::map<std::string, std::string> query{};
    /// Headers to sign and send.
    std::map<std::string, std::string> headers{};
};
using S3Sign = std::function<Result<std::string>(const S3Request& request)>;

struct S3Object {
    std::string name;
    std::int64_t size{};
    NL_FIELDS(S3Object, (1, name), (2, size))
};

/// The state of a multipart upload in progress.
struct S3Upload {
    std::string id;
    /// The ETags of the uploaded parts, in order.
    std::vector<std::string> tags;
    NL_FIELDS(S3Upload, (1, id), (2, tags))
};

/// A multipart upload that was neither completed nor aborted.
struct S3OpenUpload {
    std::string object;
    std::string id;
};

/// The one retry policy: a request that fails transiently is repeated, after pauses with jitter,
/// until it has made no progress for this long.
inline constexpr Duration kS3RetryFor = minutes(3);
/// Allows only S3Options::tries, which take about a second. It is for status commands, and for
/// loops that report a failure and then try again by themselves.
inline constexpr Duration kS3RetryBriefly{};
/// A store rejects signatures from a clock that differs by 15 minutes. This much is worth a word.
inline constexpr Duration kS3ClockOffsetMax = minutes(1);

/// Describes S3Objects::clock_offset(), as in "this machine's clock is 20m0s behind the store's".
std::string describe_clock_offset(Duration offset);

/// Called once for a request that has used up its `tries` and is retried further.
using S3OnWait = std::function<void(const Error& reason)>;
/// Begins the line that describe_store_wait() returns.
inline constexpr std::string_view kStoreWaitPrefix = "Waiting for the store";
/// Returns the line with which a command says why it waits.
std::string describe_store_wait(const Error& reason);

struct S3Options {
    /// Larger files use a multipart upload. S3 allows 10,000 parts.
    std::int64_t part_bytes = 64 << 20;
    /// The number of attempts for a request that fails transiently.
    int tries = 4;
    /// Attempts continue beyond `tries` until a request has made no progress for this long.
    Duration retry_for = kS3RetryFor;
    /// The server-side encryption to request: AES256, or "" to leave it to the bucket.
    std::string encryption{};
    /// Polled during a request. Returning true cancels it.
    std::function<bool()> given_up{};
    S3OnWait on_wait{};
};

/// The maximum number of objects in a listing.
inline constexpr std::size_t kS3ListMax = 100'000;

/// Lists the objects under `prefix`, in order. `ask` signs and fetches one page. Errors: TooLarge,
/// or an error from `ask`.
Result<std::vector<S3Object>> s3_list(
    const std::string& prefix, const std::function<Result<Bytes>(const S3Request&)>& ask
);

class S3Objects {
public:
    explicit S3Objects(S3Sign sign, S3Options options = {});

    /// Uploads a file, resuming from `upload`. `on_part` must persist the new state before it
    /// returns. Errors: NotFound for a missing bucket, PermissionDenied, Unavailable, Cancelled,
    /// InvalidArgument for an unreadable file.
    Result<void> put_file(
        const std::string& object,
        const std::string& file,
        S3Upload upload = {},
        const std::function<void(const S3Upload&)>& on_part = {}
    );
    Result<void> put(const std::string& object, BytesView content);
    /// As put(), but with a multipart upload.
    Result<void> put_in_parts(const std::string& object, BytesView content);
    /// Streams an object to `take`. If it returns false, the download fails with Cancelled. A
    /// broken download resumes where it ended.
    Result<void> get(const std::string& object, const std::function<bool(BytesView)>& take);
    Result<Bytes> get_text(const std::string& object, std::size_t max_bytes);
    /// Lists the objects under `prefix`, in order. Errors: TooLarge, and those of put_file.
    Result<std::vector<S3Object>> list(const std::string& prefix);
    /// Returns the name of the first object under `prefix`, or "".
    Result<std::string> first_name(const std::string& prefix);
    /// Deletes an object. Succeeds if it does not exist.
    Result<void> remove(const std::string& object);
    /// Lists incomplete multipart uploads under `prefix`. The store bills for their parts until
    /// they are aborted.
    Result<std::vector<S3OpenUpload>> open_uploads(const std::string& prefix);
    /// Aborts a multipart upload. Succeeds if it does not exist.
    Result<void> abort(const S3OpenUpload& upload);
    /// Returns how far the store's clock was ahead of this machine's at its last response.
    std::optional<Duration> clock_offset() const { return clock_offset_; }

private:
    struct Transfer;
    struct Response;
    Result<Response> send(const S3Request& request, Transfer& transfer);
    Result<void> remove(const S3Request& request);
    Result<Response> send_once(const S3Request& request, Transfer& transfer);
    /// `whole` has the source of all parts.
    Result<void> put_parts(
        const std::string& object,
        const Transfer& whole,
        S3Upload upload,
        const std::function<void(const S3Upload&)>& on_part
    );
    /// Errors: NotFound if the store no longer has the upload.
    Result<void> finish_upload(
        const std::string& object,
        const Transfer& whole,
        S3Upload upload,
        const std::function<void(const S3Upload&)>& on_part
    );

    S3Sign sign_;
    S3Options options_;
    std::optional<Duration> clock_offset_;
};

}  // namespace nl::io
