#include "cli/context.h"
#include "cli/requests/connection.h"

#include <algorithm>

namespace nl::cli {

namespace {

// How long a pipe may take to bring a body: briefly where a body only may come, longer where the
// method asks for one.
constexpr Duration kGuessTimeout = milliseconds(300);
constexpr Duration kAskedPatience = seconds(5);

// The shell line that would do the same, without a secret that the environment holds.
std::string curl_line(
    const Context& context,
    const std::string& method,
    const std::string& url,
    const Headers& headers,
    bool has_body
) {
    std::vector<std::string> parts{"curl"};
    if (context.on("verbose")) {
        parts.emplace_back("--verbose");
    }
    if (method != "GET") {
        parts.push_back("-X " + method);
    }
    if (has_body) {
        parts.emplace_back("--data-binary @-");
    }
    bool names_token = false;
    for (const auto& [name, value] : headers) {
        parts.push_back(fmt::format("-H '{}: {}'", name, value));
        names_token = names_token || name == "X-Nomad-Token";
    }
    if (!names_token && !context.text("token").empty()) {
        parts.push_back(fmt::format("-H 'X-Nomad-Token: {}'", context.text("token")));
    } else if (!names_token && context.env().variable("NOMAD_TOKEN")) {
        parts.emplace_back("-H \"X-Nomad-Token: ${NOMAD_TOKEN}\"");
    }
    if (context.env().variable("NOMAD_HTTP_AUTH")) {
        parts.emplace_back("-u \"$NOMAD_HTTP_AUTH\"");
    }
    parts.push_back(url);
    return join(parts, " \\\n  ");
}

/// A whole URL, or a host and a path, names the server too; `path` keeps what follows it. Null for
/// a path alone.
std::unique_ptr<Api> api_of_url(const Context& context, std::string& path) {
    const std::size_t scheme = path.find("://");
    const std::size_t host = scheme == std::string::npos ? 0 : scheme + 3;
    const std::size_t slash = std::min(path.find('/', host), path.size());
    const bool names_host =
        scheme != std::string::npos || path.substr(0, slash).find(':') != std::string::npos;
    if (path.starts_with('/') || !names_host) {
        return nullptr;
    }
    auto [options, settings] = connection_of(context, path.substr(0, slash));
    path.erase(0, slash);
    auto http = context.env().connect_http(options);
    return http ? std::make_unique<Api>(std::move(*http), std::move(settings)) : nullptr;
}

Result<int> run_operator_api(Context& context) {
    std::string path = context.argument(0);
    const std::unique_ptr<Api> other = api_of_url(context, path);
    NL_TRY(const auto api, other != nullptr ? Result<Api*>(other.get()) : context.api());
    if (!path.starts_with('/')) {
        path.insert(0, path.starts_with("v1/") ? "/" : "/v1/");
    }
    std::string method = context.text("X");
    std::string body;
    const Duration patience = method.empty() ? kGuessTimeout : kAskedPatience;
    if (method != "GET" && method != "DELETE" && context.env().input_within(patience)) {
        NL_TRY_OR(body, context.env().read_file("-"), "Error reading standard input");
    }
    if (method.empty()) {
        method = body.empty() ? "GET" : "POST";
    }
    Headers headers;
    for (const std::string& header : context.flags().list("H")) {
        const auto colon = header.find(':');
        if (colon == std::string::npos) {
            return context.usage_error(
                fmt::format("flag -H must be 'Name: value', not \"{}\"", header)
            );
        }
        const std::size_t value = header.find_first_not_of(' ', colon + 1);
        headers.emplace_back(
            header.substr(0, colon), value == std::string::npos ? "" : header.substr(value)
        );
    }
    const Query query = context.query({{"filter", "filter"}});
    if (context.on("dryrun")) {
        const std::string url = api->settings().address + call_target(api->settings(), path, query);
        context.line("{}", curl_line(context, method, url, headers, !body.empty()));
        return 0;
    }
    if (context.on("verbose")) {
        context.ui().warn(fmt::format("> {} {}{}", method, api->settings().address, path));
    }
    // A GET is shown as it arrives, so that the event stream can be watched.
    if (method == "GET" && headers.empty()) {
        bool ends_in_newline = true;
        const auto done = api->stream(path, query, [&](std::string_view part) {
            context.env().out(part);
            ends_in_newline = part.empty() ? ends_in_newline : part.back() == '\n';
            return true;
        });
        if (done) {
            if (!ends_in_newline && context.env().out_is_terminal) {
                context.line("");
            }
            return 0;
        }
        if (done.error().http_status != 0) {
            const auto again = api->exchange(method, path, query, {}, headers);
            if (again) {
                context.env().out(again->body);
                return 0;
            }
        }
        return failure("Error performing request: {}", done.error().message);
    }
    NL_TRY_OR(
        const auto reply,
        api->exchange(method, path, query, std::move(body), headers),
        "Error performing request"
    );
    if (context.on("verbose")) {
        context.ui().warn(fmt::format("< {}", reply.status));
        for (const auto& [name, value] : reply.headers) {
            context.ui().warn(fmt::format("< {}: {}", name, value));
        }
    }
    context.env().out(reply.body);
    return 0;
}

}  // namespace

void add_operator_api_commands(Registry& registry) {
    registry.add("operator api", "Send a request to the HTTP API", run_operator_api)
        .argument("path")
        .help(
            "Sends a request with the configured address, token, region and namespace, and prints the raw\n"
            "response body regardless of its status. Piped standard input becomes the body of a POST."
        )
        .example("operator api jobs")
        .example("operator api -X DELETE /v1/job/web")
        .example("operator api '/v1/event/stream?index=1'")
        .text_flag("X", "The HTTP method. Defaults to GET, or to POST if there is a body.")
        .list_flag("H", "A header: 'Name: value'.")
        .text_flag("filter", "A filter expression.")
        .bool_flag("dryrun", "Print a curl command instead.")
        .bool_flag("verbose", "Show request and headers on standard error.");
}

}  // namespace nl::cli
