#pragma once
// Objects of an S3 store (Amazon's, or what speaks like it) over URLs that somebody else has signed
// (crypto/aws_signature.h): servers hold the key, nodes ask them. Large files go in parts, each
// tried again by itself, and the caller keeps what is needed to go on after a crash. Blocks its
// thread; any thread, one call at a time.

#include "base/bytes.h"
#include "base/error.h"
#include "base/fields.h"

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

namespace nl::io {

/// A request that needs a signed URL.
struct S3Request {
    std::string method;
    /// The object's name; "" is the bucket.
    std::string object;
    std::map<std::string, std::string> query{};
    /// Sent with it, and signed.
    std::map<std::string, std::string> headers{};
};
using S3Sign = std::function<Result<std::string>(const S3Request& request)>;

struct S3Object {
    std::string name;
    std::int64_t size{};
    NL_FIELDS(S3Object, (1, name), (2, size))
};

/// An upload in parts that has begun.
struct S3Upload {
    std::string id;
    /// Of each part that the store has, in order.
    std::vector<std::string> tags;
    NL_FIELDS(S3Upload, (1, id), (2, tags))
};

/// One of those that were neither completed nor aborted.
struct S3OpenUpload {
    std::string object;
    std::string id;
};

struct S3Options {
    /// Files larger than a part go in several; S3 takes 10,000.
    std::int64_t part_bytes = 64 << 20;
    /// Of each request that fails for a reason that may pass.
    int tries = 4;
    /// AES256, or "" to leave it to the bucket.
    std::string encryption{};
    /// Asked while a request is under way; true ends it.
    std::function<bool()> given_up{};
};

/// Objects in one list at most.
inline constexpr std::size_t kS3ListMax = 100'000;

/// All objects whose names begin with `prefix`, in order. `ask` fetches one page of the list, over
/// whatever connection and with whatever signature its caller needs. Errors: TooLarge, and `ask`'s.
Result<std::vector<S3Object>> s3_list(
    const std::string& prefix, const std::function<Result<Bytes>(const S3Request&)>& ask
);

class S3Objects {
public:
    explicit S3Objects(S3Sign sign, S3Options options = {});

    /// `upload` is where an earlier attempt came to; `on_part` is called when it has changed, and
    /// returns when that is written down. Errors: NotFound (no such bucket), PermissionDenied,
    /// Unavailable, Cancelled, InvalidArgument (the file cannot be read).
    Result<void> put_file(
        const std::string& object,
        const std::string& file,
        S3Upload upload = {},
        const std::function<void(const S3Upload&)>& on_part = {}
    );
    Result<void> put(const std::string& object, BytesView content);
    /// In pieces as they come; a piece that `take` refuses ends the transfer with Cancelled.
    Result<void> get(const std::string& object, const std::function<bool(BytesView)>& take);
    Result<Bytes> get_text(const std::string& object, std::size_t max_bytes);
    /// All whose names begin with `prefix`, in order. Errors: TooLarge, and as above.
    Result<std::vector<S3Object>> list(const std::string& prefix);
    /// Succeeds if it is not there.
    Result<void> remove(const std::string& object);
    /// Uploads in parts below `prefix` that have begun: the store keeps their parts, and has them
    /// paid for, until somebody ends them.
    Result<std::vector<S3OpenUpload>> open_uploads(const std::string& prefix);
    /// Succeeds if it is not there.
    Result<void> abort(const S3OpenUpload& upload);

private:
    struct Transfer;
    struct Answer;
    Result<Answer> send(const S3Request& request, Transfer& transfer);
    Result<void> remove(const S3Request& request);
    Result<Answer> send_once(const S3Request& request, Transfer& transfer);
    Result<void> put_parts(
        const std::string& object,
        int fd,
        std::int64_t size,
        S3Upload upload,
        const std::function<void(const S3Upload&)>& on_part
    );

    S3Sign sign_;
    S3Options options_;
};

}  // namespace nl::io
