// Serves the web interface: one document for all its addresses, and the files it loads.
#include "api/web/page.h"

#include "api/status.h"
#include "api/web/ui_settings.h"
#include "base/bytes.h"
#include "jobspec/hcl/names.h"

#include <algorithm>
#include <array>
#include <utility>

namespace nl::api {
namespace {

/// Bytes of the secret entropy that the nonce of one answer is made of.
constexpr std::size_t kNonceBytes = 18;

/// Scripts come from this agent alone and text never becomes HTML. Editor and terminal make styles
/// of their own: they carry the nonce, and colours stand in attributes.
constexpr std::string_view kContentPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self' 'nonce-{}'; "
    "style-src-attr 'unsafe-inline'; connect-src 'self'; img-src 'self' data: blob:; "
    "font-src 'self'; worker-src 'self'; base-uri 'none'; form-action 'none'; "
    "frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types nomad-lite";

/// Of a file by itself: a worker is held to the policy of its own answer.
constexpr std::string_view kFilePolicy =
    "default-src 'none'; script-src 'self'; connect-src 'self'; frame-ancestors 'none'";

/// Text for the value of an attribute in double quotes.
std::string attribute_text(std::string_view text) {
    std::string out;
    for (const char c : text) {
        switch (c) {
            case '&':
                out += "&amp;";
                break;
            case '"':
                out += "&quot;";
                break;
            case '<':
                out += "&lt;";
                break;
            default:
                out += c;
        }
    }
    return out;
}

/// The document with `filled` in place of the names between underscores.
std::string filled_page(
    std::string_view html, std::span<const std::pair<std::string_view, std::string>> filled
) {
    std::string out;
    while (true) {
        std::size_t first = std::string_view::npos;
        const std::pair<std::string_view, std::string>* next = nullptr;
        for (const auto& one : filled) {
            if (const std::size_t at = html.find(one.first); at < first) {
                first = at;
                next = &one;
            }
        }
        out += html.substr(0, first);
        if (next == nullptr) {
            return out;
        }
        out += next->second;
        html.remove_prefix(first + next->first.size());
    }
}

Response switched_off() {
    return text_response(404, "the web interface is switched off (ui.enabled)");
}

/// Made by the program, not with the other files: its name has no hash, so browsers don't keep it.
Response job_names() {
    return Response{
        200,
        {{"Content-Type", "application/json"},
         {"Cache-Control", "no-cache"},
         {"X-Content-Type-Options", "nosniff"},
         {"Content-Security-Policy", std::string(kFilePolicy)}},
        jobspec::names_json()
    };
}

}  // namespace

Outcome serve_page(const Request&, const PathValues&, const Context& context) {
    if (!context.agent->ui) {
        return switched_off();
    }
    const std::string nonce =
        base64url_encode(BytesView(context.secret_entropy.data(), kNonceBytes));
    const std::array<std::pair<std::string_view, std::string>, 3> filled{{
        {"__NONCE__", nonce},
        {"__PATH__", context.agent->ui_settings.path},
        {"__SETTINGS__", attribute_text(ui_settings_json(*context.agent))},
    }};
    return Response{
        200,
        {{"Content-Type", "text/html; charset=utf-8"},
         {"Cache-Control", "no-store"},
         {"X-Content-Type-Options", "nosniff"},
         {"Referrer-Policy", "same-origin"},
         {"Content-Security-Policy",
          content_security_policy(fmt::format(kContentPolicy, nonce), context.agent->ui_settings)}},
        filled_page(page_html(), filled)
    };
}

Outcome serve_page_file(const Request& request, const PathValues& path, const Context& context) {
    if (!context.agent->ui) {
        return switched_off();
    }
    if (path[0] == "job-names.json") {
        return job_names();
    }
    const auto files = page_files();
    const auto found = std::ranges::find(files, std::string_view(path[0]), &PageFile::name);
    if (found == files.end()) {
        return text_response(404, fmt::format("the web interface has no file \"{}\"", path[0]));
    }
    if (!request.header("accept-encoding").value_or("").contains("gzip")) {
        return text_response(406, "files of the web interface are sent compressed with gzip only");
    }
    return Response{
        200,
        {{"Content-Type", std::string(found->media_type)},
         {"Content-Encoding", "gzip"},
         {"Cache-Control", "public, max-age=31536000, immutable"},
         {"Vary", "Accept-Encoding"},
         {"X-Content-Type-Options", "nosniff"},
         {"Content-Security-Policy", std::string(kFilePolicy)}},
        Bytes(found->body)
    };
}

}  // namespace nl::api
