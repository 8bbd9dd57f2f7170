#include "drivers/artifacts/source.h"

#include "base/percent_encoding.h"
#include "io/url.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <vector>

namespace nl::drivers {
namespace {

/// Parts joined again without "." and doubled slashes. What leads out is refused, also in the
/// spelling of URLs: whoever uses the path may decode it first.
Result<std::string> clean_subdirectory(const std::string& text) {
    for (const std::string& path : {text, percent_decode_lenient(text, PlusSign::Space)}) {
        if (path.find('\0') != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument, "the artifact subdirectory must not contain a NUL byte"
            );
        }
        if (path.starts_with('/')) {
            return fail(
                ErrorCode::InvalidArgument, "the artifact subdirectory must be a relative path"
            );
        }
        if (("/" + path + "/").find("/../") != std::string::npos) {
            return fail(
                ErrorCode::InvalidArgument, "the artifact subdirectory must not contain \"..\""
            );
        }
    }
    std::string out;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t slash = std::min(text.find('/', at), text.size());
        const std::string part = text.substr(at, slash - at);
        at = slash + 1;
        if (!part.empty() && part != ".") {
            out += (out.empty() ? "" : "/") + part;
        }
    }
    return out;
}

/// Cuts "?a=b" and "#c" off `text`.
void take_query(std::string& text, std::map<std::string, std::string>& options) {
    if (const std::size_t question = text.find('?'); question != std::string::npos) {
        std::string query = text.substr(question + 1);
        text.resize(question);
        for (std::size_t at = 0; at < query.size();) {
            const std::size_t end = std::min(query.find('&', at), query.size());
            const std::string pair = query.substr(at, end - at);
            const std::size_t equals = pair.find('=');
            if (!pair.empty()) {
                options[percent_decode_lenient(pair.substr(0, equals), PlusSign::Space)] =
                    equals == std::string::npos ? "" : percent_decode_lenient(pair.substr(equals + 1), PlusSign::Space);
            }
            at = end + 1;
        }
    }
    if (const std::size_t hash = text.find('#'); hash != std::string::npos) {
        // Which of an object's versions, for Google's store; nothing to anybody else.
        options.emplace("generation", text.substr(hash + 1));
        text.resize(hash);
    }
}

/// The scheme of a source in one of go-getter's short forms; `rest`, the forced getter and the
/// subdirectory become what the long form has.
Result<std::string> expand_short_form(
    const std::string& source, std::string& rest, std::string& forced, std::string& subdirectory
) {
    std::string scheme;
    const bool hub = rest.starts_with("github.com/") || rest.starts_with("gitlab.com/") ||
                     rest.starts_with("bitbucket.org/");
    if (hub) {
        std::size_t slashes = 0;
        std::size_t cut = rest.size();
        for (std::size_t i = 0; i < rest.size() && cut == rest.size(); ++i) {
            slashes += rest[i] == '/' ? 1U : 0U;
            cut = slashes == 3 ? i : cut;
        }
        if (cut < rest.size()) {
            // Of "github.com/o/r/a//b" both are meant.
            const std::string below = subdirectory.empty() ? "" : "/" + subdirectory;
            subdirectory = rest.substr(cut + 1) + below;
        }
        rest.resize(cut);
        scheme = "https";
        forced = forced.empty() ? "git" : forced;
        rest += rest.ends_with(".git") ? "" : ".git";
    } else if (const std::size_t colon = rest.find(':');
               rest.starts_with("git@") || (forced == "git" && colon < rest.find('/') &&
                                            rest.find("::") == std::string::npos)) {
        // "git@host:path", as ssh copies files.
        if (colon != std::string::npos) {
            rest.replace(colon, rest.substr(colon, 2) == ":/" ? 2 : 1, "/");
        }
        scheme = "ssh";
        forced = "git";
    } else if (rest.find(".amazonaws.com/") != std::string::npos) {
        scheme = "https";
        forced = "s3";
    } else if (rest.find(".googleapis.com/") != std::string::npos) {
        scheme = "https";
        forced = "gcs";
    } else if (rest.starts_with('/') || rest.starts_with("./") || rest.starts_with("../")) {
        scheme = "file";
    } else {
        return fail(
            ErrorCode::InvalidArgument, "cannot determine the protocol of the artifact source \"{}\"", source
        );
    }
    return scheme;
}

}  // namespace

Result<ArtifactSource> parse_artifact_source(const std::string& source, const StringMap& options) {
    ArtifactSource out;
    std::string text = source;
    std::string forced;
    if (const std::size_t at = text.find("::");
        at != std::string::npos && std::ranges::all_of(text.substr(0, at), [](char c) {
            return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        })) {
        forced = text.substr(0, at);
        text.erase(0, at + 2);
    }
    take_query(text, out.query);
    for (const auto& [key, value] : options) {
        out.query[key] = value;
    }
    const std::size_t scheme_end = text.find("://");
    std::string scheme = scheme_end == std::string::npos ? "" : text.substr(0, scheme_end);
    std::string rest = scheme_end == std::string::npos ? text : text.substr(scheme_end + 3);
    if (const std::size_t sub = rest.find("//"); sub != std::string::npos) {
        out.subdirectory = rest.substr(sub + 2);
        rest.resize(sub);
    }
    if (scheme.empty()) {
        NL_TRY(scheme, expand_short_form(source, rest, forced, out.subdirectory));
    }
    // However it got here.
    NL_TRY(out.subdirectory, clean_subdirectory(out.subdirectory));
    if (forced.empty()) {
        forced = scheme == "git" || scheme == "ssh" ? "git" : scheme;
    }
    out.getter = forced == "https" ? "http" : forced;
    /// What each kind of source is asked over.
    static const std::map<std::string_view, std::vector<std::string_view>> kSchemes{
        {"http", {"http", "https"}},
        {"git", {"https", "http", "ssh", "git"}},
        {"hg", {"https", "http", "ssh"}},
        {"s3", {"https", "http"}},
        {"gcs", {"https"}},
        {"file", {"file"}}
    };
    const auto kind = kSchemes.find(out.getter);
    if (kind == kSchemes.end()) {
        return fail(ErrorCode::InvalidArgument, "download not supported for scheme '{}'", forced);
    }
    if (std::ranges::find(kind->second, scheme) == kind->second.end()) {
        return fail(ErrorCode::InvalidArgument, "{} downloads do not support the URL scheme \"{}\"", out.getter, scheme);
    }
    if (scheme == "file") {
        out.url = rest;
        return out;
    }
    // One reading of the host for whoever judges it and whoever connects.
    NL_TRY(const io::Url url, io::parse_url(scheme + "://" + rest));
    out.url = url.text();
    return out;
}

std::string ArtifactSource::option(const std::string& key) const {
    const auto at = query.find(key);
    return at == query.end() ? "" : at->second;
}

bool ArtifactSource::lacks_credentials() const {
    return getter == "gcs" || (getter == "s3" && option("aws_access_key_id").empty()) ||
           (url.starts_with("ssh") && option("sshkey").empty());
}

std::string ArtifactSource::file_name() const {
    const std::size_t host = url.find("://");
    const std::size_t from = host == std::string::npos ? 0 : url.find('/', host + 3);
    std::string path = from == std::string::npos ? "" : url.substr(from);
    while (path.ends_with('/')) {
        path.pop_back();
    }
    path = path.substr(path.rfind('/') + 1);
    return percent_decode_lenient(path);
}

}  // namespace nl::drivers
