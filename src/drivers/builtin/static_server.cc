#include "drivers/builtin/static_server.h"

#include "balancer/compression.h"
#include "base/codec.h"
#include "base/letters.h"
#include "base/percent_encoding.h"
#include "base/strings.h"
#include "drivers/builtin/static_content.h"
#include "drivers/files/task_paths.h"
#include "io/http/byte_range.h"
#include "io/http/server.h"
#include "io/http/url.h"
#include "io/unique_fd.h"
#include "routing/assets.h"

#include <fcntl.h>
#include <grp.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <mutex>

namespace nl::drivers {
namespace {

/// Files up to this size are sent without streaming.
constexpr std::int64_t kBufferedFileBytesMax = 1 << 20;
constexpr std::int64_t kFileSliceBytes = 128 << 10;
constexpr Duration kDownloadDrainTimeout = seconds(3);

constexpr std::pair<std::string_view, const char*> kContentTypes[] = {
    {"html", "text/html; charset=utf-8"},
    {"htm", "text/html; charset=utf-8"},
    {"css", "text/css; charset=utf-8"},
    {"js", "text/javascript; charset=utf-8"},
    {"mjs", "text/javascript; charset=utf-8"},
    {"cjs", "text/javascript; charset=utf-8"},
    {"txt", "text/plain; charset=utf-8"},
    {"md", "text/markdown; charset=utf-8"},
    {"csv", "text/csv; charset=utf-8"},
    {"ics", "text/calendar; charset=utf-8"},
    {"vtt", "text/vtt; charset=utf-8"},
    {"json", "application/json"},
    {"map", "application/json"},
    {"webmanifest", "application/manifest+json"},
    {"xml", "application/xml"},
    {"xhtml", "application/xhtml+xml"},
    {"rss", "application/rss+xml"},
    {"atom", "application/atom+xml"},
    {"wasm", "application/wasm"},
    {"pdf", "application/pdf"},
    {"zip", "application/zip"},
    {"gz", "application/gzip"},
    {"svg", "image/svg+xml"},
    {"png", "image/png"},
    {"jpg", "image/jpeg"},
    {"jpeg", "image/jpeg"},
    {"gif", "image/gif"},
    {"webp", "image/webp"},
    {"avif", "image/avif"},
    {"ico", "image/x-icon"},
    {"woff", "font/woff"},
    {"woff2", "font/woff2"},
    {"ttf", "font/ttf"},
    {"otf", "font/otf"},
    {"mp3", "audio/mpeg"},
    {"ogg", "audio/ogg"},
    {"wav", "audio/wav"},
    {"mp4", "video/mp4"},
    {"m4a", "audio/mp4"},
    {"aac", "audio/aac"},
    {"flac", "audio/flac"},
    {"opus", "audio/ogg"},
    {"m3u8", "application/vnd.apple.mpegurl"},
    {"mpd", "application/dash+xml"},
    {"m4v", "video/mp4"},
    {"mov", "video/quicktime"},
    {"webm", "video/webm"},
};

const char* content_type_of(std::string_view name) {
    const std::string ending = lower_case(name.substr(name.rfind('.') + 1));
    for (const auto& [known, type] : kContentTypes) {
        if (known == ending) {
            return type;
        }
    }
    return "application/octet-stream";
}

/// Dotfiles are hidden, except for .well-known (RFC 8615).
bool is_public_path(std::string_view path) {
    return !path.contains('\0') &&
           std::ranges::none_of(strings::split(path, "/"), [](std::string_view part) {
               return part.starts_with('.') && part != ".well-known";
           });
}

struct SiteFile {
    std::string name;
    std::shared_ptr<io::UniqueFd> handle;
    struct stat status{};

    bool is_file() const { return handle && S_ISREG(status.st_mode); }
    Bytes read(std::int64_t offset, std::int64_t count) const {
        Bytes out(static_cast<std::size_t>(count), '\0');
        const ssize_t got = ::pread(handle->get(), out.data(), out.size(), offset);
        out.resize(got < 0 ? 0 : static_cast<std::size_t>(got));
        return out;
    }
};

/// Opens a file under the working directory, which is the site's root.
SiteFile open_site_file(std::string name) {
    SiteFile out{std::move(name), nullptr, {}};
    const auto opened =
        open_beneath(".", out.name.empty() ? "." : out.name, O_RDONLY | O_NONBLOCK, 0);
    if (opened) {
        out.handle = std::make_shared<io::UniqueFd>(*opened);
        ::fstat(*opened, &out.status);
    }
    return out;
}

/// Streams a large file with backpressure. Runs on the connection's thread.
struct SiteDownload {
    SiteFile file;
    std::int64_t offset{};
    std::int64_t end{};
    std::shared_ptr<io::http::Responder> responder;

    void go_on() {
        while (responder && offset < end) {
            Bytes slice = file.read(offset, std::min(kFileSliceBytes, end - offset));
            const std::int64_t count = std::ssize(slice);
            if (count == 0) {
                std::exchange(responder, nullptr)->abort();
            } else if (!responder->write(std::move(slice))) {
                return;
            }
            offset += count;
        }
        if (responder) {
            std::exchange(responder, nullptr)->end();
        }
    }
};

void send_site_file(
    StaticContentCache& cache,
    const request::Request& request,
    const std::shared_ptr<io::http::Responder>& responder,
    SiteFile file,
    bool is_found
) {
    const std::int64_t size = file.status.st_size;
    const char* type = content_type_of(file.name);
    const StaticContent content =
        cache.get(file.handle->get(), file.status, balancer::is_compressible_type(type));
    const bool is_compressed =
        content.gzip && !request.header("range") &&
        balancer::accepts_encoding(request.header("accept-encoding").value_or(""), "gzip");
    const std::string tag = fmt::format("\"{}{}\"", content.tag, is_compressed ? "-gzip" : "");
    const bool takes_range = is_found && request.header("if-range").value_or(tag) == tag;
    io::http::ByteRange range =
        io::http::byte_range(takes_range ? request.header("range").value_or("") : "", size);
    std::vector<request::NameValue>& headers = range.headers;
    // Browsers revalidate all other files, so that a new version is visible immediately.
    const bool is_immutable = range.status < 400 && routing::is_immutable_asset(file.name);
    // With no-cache, the load balancer could not keep it for the pages of this version.
    const bool is_versioned = range.status < 400 && routing::is_versioned_asset(file.name);
    std::vector<request::NameValue> caching{
        {"Cache-Control",
         is_immutable   ? "public, max-age=31536000, immutable"
         : is_versioned ? "public, max-age=0"
                        : "no-cache"},
        {"ETag", tag}
    };
    if (content.gzip) {
        caching.push_back({"Vary", "Accept-Encoding"});
    }
    if (is_found && request.header("if-none-match").value_or("").contains(tag)) {
        responder->respond({304, std::move(caching), {}});
        return;
    }
    headers.insert(headers.end(), caching.begin(), caching.end());
    headers.push_back({"Content-Type", type});
    headers.push_back({"X-Content-Type-Options", "nosniff"});
    const std::int64_t status = is_found ? range.status : 404;
    if (is_compressed) {
        headers.push_back({"Content-Encoding", "gzip"});
        request::Response response{status, std::move(headers), {}};
        response.shared_body = content.gzip;
        responder->respond(std::move(response));
        return;
    }
    // The HTTP server compresses buffered responses, which would not match the tag.
    if (!request.header("range") && range.count <= kBufferedFileBytesMax) {
        responder->respond({status, std::move(headers), file.read(0, range.count)});
        return;
    }
    headers.push_back({"Content-Length", std::to_string(range.count)});
    responder->start_stream(status, std::move(headers));
    const std::int64_t count = request.method == "HEAD" ? 0 : range.count;
    const auto download = std::make_shared<SiteDownload>(
        SiteDownload{std::move(file), range.first, range.first + count, responder}
    );
    responder->on_writable([download] { download->go_on(); });
    download->go_on();
}

request::Response site_text(std::int64_t status, const char* text) {
    return {status, {{"Content-Type", "text/plain; charset=utf-8"}}, text};
}

void serve_site(
    StaticContentCache& cache,
    const StaticSite& site,
    const request::Request& request,
    const std::shared_ptr<io::http::Responder>& responder
) {
    if (request.method != "GET" && request.method != "HEAD") {
        request::Response rejected = site_text(405, "only GET and HEAD are allowed\n");
        rejected.headers.push_back({"Allow", "GET, HEAD"});
        responder->respond(std::move(rejected));
        return;
    }
    const std::string path(strings::trim(request.path, "/"));
    SiteFile file = is_public_path(path) ? open_site_file(path) : SiteFile{};
    if (file.handle && S_ISDIR(file.status.st_mode)) {
        file = open_site_file(path.empty() ? "index.html" : path + "/index.html");
        if (file.is_file() && !request.path.ends_with('/')) {
            // Use a relative redirect, because a proxy may have stripped a path prefix.
            const std::string to = fmt::format(
                "./{}/{}{}",
                percent_encode(path.substr(path.rfind('/') + 1)),
                request.query.empty() ? "" : "?",
                io::http::encode_query(request.query)
            );
            responder->respond({301, {{"Location", to}}, {}});
            return;
        }
    }
    if (!file.is_file() && is_public_path(path) && !path.empty()) {
        file = open_site_file(path + ".html");
    }
    // A route of the application may look like a file name, but then a browser navigates to it.
    const bool wants_page =
        !routing::is_asset(path) || request.header("accept").value_or("").contains("text/html");
    if (!file.is_file() && !site.fallback.empty() && wants_page) {
        file = open_site_file(std::string(strings::trim_left(site.fallback, "/")));
    }
    const bool is_found = file.is_file();
    if (!is_found) {
        file = open_site_file("404.html");
    }
    if (file.is_file()) {
        send_site_file(cache, request, responder, std::move(file), is_found);
    } else {
        responder->respond(site_text(404, "not found\n"));
    }
}

Result<void> run_site(const std::string& argument) {
    NL_TRY(const Bytes bytes, base64_decode(argument));
    NL_TRY(const StaticSite site, decode<StaticSite>(bytes));
    const auto opened =
        open_beneath(site.base, site.root.empty() ? "." : site.root, O_RDONLY | O_DIRECTORY, 0);
    const io::UniqueFd root(opened.value_or(-1));
    if (!root || ::fchdir(root.get()) != 0) {
        return fail(
            ErrorCode::NotFound, "root: {}", opened ? std::strerror(errno) : opened.error().message
        );
    }
    sigset_t ends;
    sigemptyset(&ends);
    sigaddset(&ends, SIGTERM);
    sigaddset(&ends, SIGINT);
    ::pthread_sigmask(SIG_BLOCK, &ends, nullptr);
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));

    io::http::ServerOptions options;
    options.addresses = {site.address};
    options.threads = 1;
    // All visitors come from the same proxy.
    options.limits.connections_per_client_max = 0;
    options.limits.body_bytes_max = 64 << 10;
    options.limits.stream_buffer_bytes_max = 4 * kFileSliceBytes;
    StaticContentCache cache;
    std::atomic<bool> has_dropped_privileges{false};
    NL_TRY(
        const auto server,
        io::http::HttpServer::start(
            std::move(options),
            [&](const request::Request& request, const std::shared_ptr<io::http::Responder>& to) {
                if (has_dropped_privileges) {
                    serve_site(cache, site, request, to);
                } else {
                    to->respond(site_text(503, "starting\n"));
                }
            }
        )
    );
    if (site.uid >= 0 &&
        (::setgroups(0, nullptr) != 0 || ::setgid(static_cast<gid_t>(site.gid)) != 0 ||
         ::setuid(static_cast<uid_t>(site.uid)) != 0)) {
        return fail(ErrorCode::PermissionDenied, "user {}: {}", site.uid, std::strerror(errno));
    }
    has_dropped_privileges = true;
    int signal = 0;
    ::sigwait(&ends, &signal);
    server->stop(kDownloadDrainTimeout);
    return {};
}

}  // namespace

int run_static_process(const std::string& argument) {
    ::prctl(PR_SET_NAME, "nomad-static");
    const auto served = run_site(argument);
    if (!served) {
        static_cast<void>(std::fprintf(stderr, "%s\n", served.error().message.c_str()));
    }
    return served ? 0 : 1;
}

}  // namespace nl::drivers
