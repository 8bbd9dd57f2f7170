#include "io/s3/s3_objects.h"

#include "base/backoff.h"
#include "base/letters.h"
#include "crypto/openssl_ptr.h"
#include "io/clock.h"
#include "io/curl_handle.h"
#include "io/entropy.h"
#include "io/s3/s3_response.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cstring>
#include <memory>
#include <thread>
#include <utility>

namespace nl::io {
namespace {

constexpr long kS3ConnectMs = 10'000;
/// Abort a transfer that stays below this rate for this long.
constexpr long kS3SlowBytes = 64;
constexpr long kS3SlowSeconds = 30;
/// A store may take minutes to join the parts of an upload, and sends only white space meanwhile.
constexpr long kS3CompletionSeconds = 600;
/// An upload starts over if the store has expired it, or if the response to its completion is lost.
constexpr int kS3UploadStartsMax = 3;
constexpr std::size_t kS3ResponseBytesMax = 16U << 20;
constexpr Duration kS3FirstPause = milliseconds(200);
constexpr Duration kS3PauseMax = seconds(10);
constexpr std::chrono::milliseconds kS3CancelPoll{50};
constexpr std::size_t kS3DigestChunkBytes = 256U << 10;

template <class T>
Result<void> ended(const Result<T>& answer) {
    return answer ? Result<void>() : std::unexpected(answer.error());
}

/// Returns between one and one and a half times `pause`, so that clients do not retry in step.
Duration with_jitter(Duration pause) {
    const auto range = static_cast<std::uint64_t>(pause.ns / 2);
    return pause + Duration{static_cast<std::int64_t>(random_seed() % range)};
}

}  // namespace

std::string describe_store_wait(const Error& reason) {
    return fmt::format(
        "{} for up to {}: {}", kStoreWaitPrefix, to_string(kS3RetryFor), reason.message
    );
}

std::string describe_clock_offset(Duration offset) {
    return fmt::format(
        "this machine's clock is {} {} the store's",
        to_string(seconds(std::abs(offset.ns) / seconds(1).ns)),
        offset.ns > 0 ? "behind" : "ahead of"
    );
}

Result<std::vector<S3Object>> s3_list(
    const std::string& prefix, const std::function<Result<Bytes>(const S3Request&)>& ask
) {
    std::vector<S3Object> out;
    std::string next;
    while (true) {
        S3Request request{
            .method = "GET", .object = "", .query = {{"list-type", "2"}, {"prefix", prefix}}
        };
        if (!next.empty()) {
            request.query["continuation-token"] = next;
        }
        NL_TRY(const Bytes page, ask(request));
        for (std::size_t at = page.find("<Contents>"); at != std::string::npos;
             at = page.find("<Contents>", at + 1)) {
            const std::string one = page.substr(at, page.find("</Contents>", at) - at);
            const auto names = s3_elements(one, "Key");
            const auto sizes = s3_elements(one, "Size");
            if (names.empty()) {
                continue;
            }
            S3Object& object = out.emplace_back(S3Object{.name = names.front()});
            if (!sizes.empty()) {
                std::from_chars(
                    sizes.front().data(), sizes.front().data() + sizes.front().size(), object.size
                );
            }
        }
        const auto tokens = s3_elements(page, "NextContinuationToken");
        if (tokens.empty() || tokens.front() == next) {
            return out;
        }
        if (out.size() >= kS3ListMax) {
            return fail(
                ErrorCode::TooLarge,
                "the bucket exceeds the limit of {} objects under the prefix \"{}\"",
                kS3ListMax,
                prefix
            );
        }
        next = tokens.front();
    }
}

/// The input and output of one request, reset for each attempt.
struct S3Objects::Transfer {
    /// Sent from memory, or from a part of a file.
    BytesView body{};
    int fd = -1;
    std::int64_t from = 0;
    std::int64_t size = 0;
    /// If null, the response is buffered.
    const std::function<bool(BytesView)>* take = nullptr;

    std::int64_t sent = 0;
    /// Bytes already passed to `take`, which must not be delivered again.
    std::int64_t taken = 0;
    /// The ETag of the object that those bytes came from.
    std::string taken_tag;
    /// Bytes of the object that this attempt has received.
    std::int64_t received = 0;
    bool is_replaced = false;
    bool refused = false;
    int read_error = 0;
    CURL* handle = nullptr;
    std::string collected;
    std::string tag;
    /// The bucket's region, as reported by the store.
    std::string region;
    std::optional<Duration> clock_offset;

    /// Returns the Content-MD5 of the upload, or "" if it cannot be computed.
    std::string content_md5() const {
        const crypto::OpensslPtr<EVP_MD_CTX> md5(EVP_MD_CTX_new());
        if (!md5 || EVP_DigestInit_ex(md5.get(), EVP_md5(), nullptr) != 1) {
            return "";
        }
        Transfer reader{.body = body, .fd = fd, .from = from, .size = size};
        std::string chunk(kS3DigestChunkBytes, '\0');
        while (reader.sent < size) {
            const std::size_t count = on_read(chunk.data(), 1, chunk.size(), &reader);
            if (reader.read_error != 0) {
                return "";
            }
            EVP_DigestUpdate(md5.get(), chunk.data(), count);
        }
        unsigned length = 0;
        EVP_DigestFinal_ex(md5.get(), reinterpret_cast<unsigned char*>(chunk.data()), &length);
        return base64_encode(BytesView(chunk.data(), length));
    }

    /// Passes on the part of `data` that earlier attempts have not delivered. Returns false to end
    /// the transfer.
    bool deliver(BytesView data, bool is_range) {
        is_replaced = taken > 0 && tag != taken_tag;
        if (is_replaced) {
            return false;
        }
        taken_tag = tag;
        // A store may ignore the range and send the whole object.
        const std::int64_t known = is_range ? 0 : std::min(taken - received, std::ssize(data));
        received += std::ssize(data);
        data.remove_prefix(static_cast<std::size_t>(known));
        taken += std::ssize(data);
        refused = !data.empty() && !(*take)(data);
        return !refused;
    }

    static std::size_t on_read(char* to, std::size_t size, std::size_t count, void* self) {
        auto& t = *static_cast<Transfer*>(self);
        const std::int64_t left = t.size - t.sent;
        const std::size_t most =
            std::min(size * count, static_cast<std::size_t>(std::max<std::int64_t>(0, left)));
        if (most == 0) {
            return 0;
        }
        if (t.fd < 0) {
            std::memcpy(to, t.body.data() + t.from + t.sent, most);
            t.sent += static_cast<std::int64_t>(most);
            return most;
        }
        ssize_t n = -1;
        do {
            n = pread(t.fd, to, most, t.from + t.sent);
        } while (n < 0 && errno == EINTR);
        if (n <= 0) {
            t.read_error = n < 0 ? errno : EIO;
            return CURL_READFUNC_ABORT;
        }
        t.sent += n;
        return static_cast<std::size_t>(n);
    }
    static std::size_t on_write(char* data, std::size_t size, std::size_t count, void* self) {
        auto& t = *static_cast<Transfer*>(self);
        const std::size_t bytes = size * count;
        long status = 0;
        curl_easy_getinfo(t.handle, CURLINFO_RESPONSE_CODE, &status);
        if (t.take != nullptr && (status == 200 || status == 206)) {
            return t.deliver(BytesView(data, bytes), status == 206) ? bytes : 0;
        }
        if (t.collected.size() + bytes > kS3ResponseBytesMax) {
            return 0;
        }
        t.collected.append(data, bytes);
        return bytes;
    }
    static std::size_t on_header(char* data, std::size_t size, std::size_t count, void* self) {
        const BytesView line(data, size * count);
        auto& t = *static_cast<Transfer*>(self);
        for (const auto& [name, to] :
             {std::pair<BytesView, std::string*>{"etag:", &t.tag},
              std::pair<BytesView, std::string*>{"x-amz-bucket-region:", &t.region}}) {
            if (line.size() > name.size() && lower_case(line.substr(0, name.size())) == name) {
                *to = line.substr(name.size());
                std::erase_if(*to, [](char c) { return c == ' ' || c == '\r' || c == '\n'; });
            }
        }
        if (constexpr BytesView kDate = "date:"; lower_case(line).starts_with(kDate)) {
            const std::string date(line.substr(kDate.size()));
            if (const time_t time = curl_getdate(date.c_str(), nullptr); time > 0) {
                t.clock_offset = WallTime{seconds(time).ns} - wall_now();
            }
        }
        return line.size();
    }
};

struct S3Objects::Response {
    std::string body;
    std::string tag;
};

S3Objects::S3Objects(S3Sign sign, S3Options options)
    : sign_(std::move(sign)), options_(std::move(options)) {}

Result<S3Objects::Response> S3Objects::send_once(const S3Request& request, Transfer& t) {
    NL_TRY(const std::string url, sign_(request));
    CurlHandle curl(CurlProtocols::HttpOrHttps, CurlProxy::from_environment());
    for (const auto& [name, value] : request.headers) {
        curl.add_header(name + ": " + value);
    }
    // Otherwise libcurl waits a second for stores that ignore Expect.
    curl.add_header("Expect:");
    curl.add_header("Content-Type:");
    t.handle = curl.get();
    if (t.taken > 0) {
        curl.add_header(fmt::format("Range: bytes={}-", t.taken));
    }
    t.sent = 0;
    t.received = 0;
    t.collected.clear();
    t.tag.clear();
    t.region.clear();
    curl.set(CURLOPT_URL, url.c_str());
    curl.set(CURLOPT_CONNECTTIMEOUT_MS, kS3ConnectMs);
    if (request.method == "POST" && request.query.contains("uploadId")) {
        curl.set(CURLOPT_TIMEOUT, kS3CompletionSeconds);
        curl.set(CURLOPT_TCP_KEEPALIVE, 1L);
    } else {
        curl.set(CURLOPT_LOW_SPEED_LIMIT, kS3SlowBytes);
        curl.set(CURLOPT_LOW_SPEED_TIME, kS3SlowSeconds);
    }
    if (request.method == "PUT") {
        curl.set(CURLOPT_UPLOAD, 1L);
        curl.set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(t.size));
        curl.set(CURLOPT_READFUNCTION, Transfer::on_read);
        curl.set(CURLOPT_READDATA, &t);
    } else if (request.method == "POST") {
        curl.set(CURLOPT_POST, 1L);
        // Without any, libcurl would read standard input.
        curl.set(CURLOPT_POSTFIELDS, t.body.empty() ? "" : t.body.data());
        curl.set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(t.body.size()));
    } else if (request.method != "GET") {
        curl.set(CURLOPT_CUSTOMREQUEST, request.method.c_str());
    }
    curl.set(CURLOPT_WRITEFUNCTION, Transfer::on_write);
    curl.set(CURLOPT_WRITEDATA, &t);
    curl.set(CURLOPT_HEADERFUNCTION, Transfer::on_header);
    curl.set(CURLOPT_HEADERDATA, &t);
    curl.cancel_when([this] { return options_.given_up && options_.given_up(); });
    const CURLcode code = curl.perform();
    clock_offset_ = t.clock_offset ? t.clock_offset : clock_offset_;
    if (t.read_error != 0) {
        return fail(
            ErrorCode::InvalidArgument,
            "cannot read the file to upload: {}",
            std::strerror(t.read_error)
        );
    }
    if (t.is_replaced) {
        return fail(ErrorCode::Conflict, "\"{}\" was replaced during the download", request.object);
    }
    if (t.refused || code == CURLE_ABORTED_BY_CALLBACK) {
        return fail(ErrorCode::Cancelled, "the transfer was cancelled");
    }
    // Report only the host, because the signed URL is secret.
    const std::string host = url.substr(0, url.find('/', url.find("://") + 3));
    if (code != CURLE_OK) {
        return fail(
            // Waiting does not make a certificate trusted.
            code == CURLE_PEER_FAILED_VERIFICATION ? ErrorCode::FailedPrecondition
                                                   : ErrorCode::Unavailable,
            "the request to S3 store {} failed: {}",
            host,
            curl_easy_strerror(code)
        );
    }
    const long status = curl.status();
    const S3Response reported = parse_s3_response(status, t.collected, t.region);
    if (reported.answered == request::ResponseClass::Done) {
        return Response{std::move(t.collected), std::move(t.tag)};
    }
    const bool is_denied = status == 401 || status == 403;
    // A store reports a wrong clock as an expired request, or as a denial without a reason.
    const bool names_clock =
        is_denied && t.clock_offset && std::abs(t.clock_offset->ns) > kS3ClockOffsetMax.ns;
    auto failed = fail(
        // A completion can report its error with status 200.
        status == 404 || reported.code == "NoSuchUpload"    ? ErrorCode::NotFound
        : request::is_retryable_response(reported.answered) ? ErrorCode::Unavailable
        : is_denied                                         ? ErrorCode::PermissionDenied
                                                            : ErrorCode::FailedPrecondition,
        "S3 store {} returned status {}{}{}{}{}",
        host,
        status,
        reported.code.empty() ? "" : " " + reported.code,
        reported.message.empty() ? "" : ": " + reported.message,
        reported.region.empty() ? "" : "; the bucket is in the region \"" + reported.region + "\"",
        names_clock ? "; " + describe_clock_offset(*t.clock_offset) : ""
    );
    failed.error().http_status = static_cast<unsigned short>(status);
    return failed;
}

Result<S3Objects::Response> S3Objects::send(const S3Request& request, Transfer& t) {
    S3Request complete = request;
    // A bucket with Object Lock rejects uploads without a checksum.
    if (std::string md5 = request.method == "PUT" ? t.content_md5() : ""; !md5.empty()) {
        complete.headers["content-md5"] = std::move(md5);
    }
    Duration pause = kS3FirstPause;
    std::optional<Instant> deadline;
    for (int attempt = 1;; ++attempt) {
        const std::int64_t taken = t.taken;
        auto response = send_once(complete, t);
        if (!deadline || t.taken > taken) {
            deadline = now() + options_.retry_for;
        }
        if (response || response.error().code != ErrorCode::Unavailable ||
            (attempt >= options_.tries && now() >= *deadline)) {
            return response;
        }
        if (attempt == options_.tries && options_.on_wait) {
            options_.on_wait(response.error());
        }
        for (const Instant end = now() + with_jitter(pause); now() < end;) {
            if (options_.given_up && options_.given_up()) {
                return fail(ErrorCode::Cancelled, "the transfer was cancelled");
            }
            std::this_thread::sleep_for(kS3CancelPoll);
        }
        pause = Backoff{kS3FirstPause, kS3PauseMax}.after(pause);
    }
}

Result<void> S3Objects::put_file(
    const std::string& object,
    const std::string& file,
    S3Upload upload,
    const std::function<void(const S3Upload&)>& on_part
) {
    const UniqueFd in(open(file.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat what{};
    if (in.get() < 0 || fstat(in.get(), &what) != 0) {
        return fail(ErrorCode::InvalidArgument, "{}: {}", file, std::strerror(errno));
    }
    Transfer t;
    t.fd = in.get();
    t.size = what.st_size;
    if (t.size > options_.part_bytes) {
        return put_parts(object, t, std::move(upload), on_part);
    }
    S3Request request{.method = "PUT", .object = object};
    if (!options_.encryption.empty()) {
        request.headers["x-amz-server-side-encryption"] = options_.encryption;
    }
    return ended(send(request, t));
}

Result<void> S3Objects::put_in_parts(const std::string& object, BytesView content) {
    Transfer t;
    t.body = content;
    t.size = std::ssize(content);
    return put_parts(object, t, {}, {});
}

Result<void> S3Objects::put_parts(
    const std::string& object,
    const Transfer& whole,
    S3Upload upload,
    const std::function<void(const S3Upload&)>& on_part
) {
    for (int starts = 1;; ++starts) {
        if (upload.id.empty()) {
            S3Request request{.method = "POST", .object = object, .query = {{"uploads", ""}}};
            if (!options_.encryption.empty()) {
                request.headers["x-amz-server-side-encryption"] = options_.encryption;
            }
            Transfer t;
            NL_TRY(const Response response, send(request, t));
            const auto ids = s3_elements(response.body, "UploadId");
            if (ids.empty()) {
                return fail(
                    ErrorCode::Unavailable,
                    "the S3 store did not return an ID for the multipart upload"
                );
            }
            upload = {.id = ids.front(), .tags = {}};
        }
        // An object of this name proves no completion, because it may be an older one.
        Result<void> done = finish_upload(object, whole, std::exchange(upload, {}), on_part);
        if (done || done.error().code != ErrorCode::NotFound || starts == kS3UploadStartsMax) {
            return done;
        }
    }
}

Result<void> S3Objects::finish_upload(
    const std::string& object,
    const Transfer& whole,
    S3Upload upload,
    const std::function<void(const S3Upload&)>& on_part
) {
    constexpr std::int64_t kPartsMax = 10'000;
    const std::int64_t size = whole.size;
    const std::int64_t part = std::max(options_.part_bytes, (size + kPartsMax - 1) / kPartsMax);
    std::string list;
    for (std::int64_t i = 0; i * part < size; ++i) {
        if (i >= static_cast<std::int64_t>(upload.tags.size())) {
            Transfer t = whole;
            t.from = i * part;
            t.size = std::min(part, size - t.from);
            const S3Request request{
                .method = "PUT",
                .object = object,
                .query = {{"partNumber", fmt::format("{}", i + 1)}, {"uploadId", upload.id}}
            };
            NL_TRY(const Response sent, send(request, t));
            upload.tags.push_back(sent.tag);
            if (on_part) {
                on_part(upload);
            }
        }
        list += fmt::format(
            "<Part><PartNumber>{}</PartNumber><ETag>{}</ETag></Part>",
            i + 1,
            upload.tags[static_cast<std::size_t>(i)]
        );
    }
    const std::string body = "<CompleteMultipartUpload>" + list + "</CompleteMultipartUpload>";
    Transfer t;
    t.body = body;
    return ended(send({.method = "POST", .object = object, .query = {{"uploadId", upload.id}}}, t));
}

Result<void> S3Objects::put(const std::string& object, BytesView content) {
    Transfer t;
    t.body = content;
    t.size = static_cast<std::int64_t>(content.size());
    S3Request request{.method = "PUT", .object = object};
    if (!options_.encryption.empty()) {
        request.headers["x-amz-server-side-encryption"] = options_.encryption;
    }
    return ended(send(request, t));
}

Result<void> S3Objects::get(const std::string& object, const std::function<bool(BytesView)>& take) {
    Transfer t;
    t.take = &take;
    return ended(send({.method = "GET", .object = object}, t));
}

Result<Bytes> S3Objects::get_text(const std::string& object, std::size_t max_bytes) {
    Bytes out;
    bool too_large = false;
    const auto got = get(object, [&](BytesView chunk) {
        too_large = out.size() + chunk.size() > max_bytes;
        if (!too_large) {
            out += chunk;
        }
        return !too_large;
    });
    if (too_large) {
        return fail(ErrorCode::TooLarge, "\"{}\" is larger than {} bytes", object, max_bytes);
    }
    if (!got) {
        return std::unexpected(got.error());
    }
    return out;
}

Result<std::vector<S3Object>> S3Objects::list(const std::string& prefix) {
    return s3_list(prefix, [this](const S3Request& request) -> Result<Bytes> {
        Transfer t;
        NL_TRY(Response response, send(request, t));
        return std::move(response.body);
    });
}

Result<std::string> S3Objects::first_name(const std::string& prefix) {
    Transfer t;
    const S3Request request{
        .method = "GET",
        .object = "",
        .query = {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", prefix}}
    };
    NL_TRY(const Response response, send(request, t));
    const auto names = s3_elements(response.body, "Key");
    return names.empty() ? "" : names.front();
}

Result<void> S3Objects::remove(const std::string& object) {
    return remove({.method = "DELETE", .object = object});
}

Result<void> S3Objects::abort(const S3OpenUpload& upload) {
    return remove({.method = "DELETE", .object = upload.object, .query = {{"uploadId", upload.id}}}
    );
}

Result<void> S3Objects::remove(const S3Request& request) {
    Transfer t;
    const auto gone = send(request, t);
    if (!gone && gone.error().code != ErrorCode::NotFound) {
        return std::unexpected(gone.error());
    }
    return {};
}

Result<std::vector<S3OpenUpload>> S3Objects::open_uploads(const std::string& prefix) {
    std::vector<S3OpenUpload> out;
    S3Request request{
        .method = "GET", .object = "", .query = {{"uploads", ""}, {"prefix", prefix}}
    };
    while (out.size() < kS3ListMax) {
        Transfer t;
        NL_TRY(const Response response, send(request, t));
        for (std::size_t at = response.body.find("<Upload>"); at != std::string::npos;
             at = response.body.find("<Upload>", at + 1)) {
            const std::string one =
                response.body.substr(at, response.body.find("</Upload>", at) - at);
            const auto names = s3_elements(one, "Key");
            const auto ids = s3_elements(one, "UploadId");
            if (!names.empty() && !ids.empty()) {
                out.push_back({names.front(), ids.front()});
            }
        }
        const auto keys = s3_elements(response.body, "NextKeyMarker");
        const auto ids = s3_elements(response.body, "NextUploadIdMarker");
        const auto more = s3_elements(response.body, "IsTruncated");
        if (more.empty() || more.front() != "true" || keys.empty() || ids.empty() ||
            request.query["upload-id-marker"] == ids.front()) {
            break;
        }
        request.query["key-marker"] = keys.front();
        request.query["upload-id-marker"] = ids.front();
    }
    return out;
}

}  // namespace nl::io
