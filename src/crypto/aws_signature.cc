#include "crypto/aws_signature.h"

#include "base/bytes.h"
#include "base/percent_encoding.h"
#include "crypto/hash.h"

#include <fmt/format.h>

#include <utility>

namespace nl::crypto {

std::string presigned_url(
    const AwsRequest& request, const AwsKeys& keys, WallTime at, Duration lifetime
) {
    const CivilTime t = to_civil(at);
    const std::string date = fmt::format("{:04}{:02}{:02}", t.year, t.month, t.day);
    const std::string time = fmt::format("{}T{:02}{:02}{:02}Z", date, t.hour, t.minute, t.second);
    const std::string scope = fmt::format("{}/{}/s3/aws4_request", date, request.region);

    std::map<std::string, std::string> headers = request.headers;
    headers["host"] = request.endpoint.substr(request.endpoint.find("://") + 3);
    std::string names;
    std::string header_lines;
    for (const auto& [name, value] : headers) {
        names += (names.empty() ? "" : ";") + name;
        header_lines += name + ":" + value + "\n";
    }

    // Ordered by their escaped names, as they are signed.
    std::map<std::string, std::string> query;
    for (const auto& [name, value] : request.query) {
        query[percent_encode(name)] = percent_encode(value);
    }
    query["X-Amz-Algorithm"] = "AWS4-HMAC-SHA256";
    query["X-Amz-Credential"] = percent_encode(keys.id + "/" + scope);
    query["X-Amz-Date"] = time;
    query["X-Amz-Expires"] = fmt::format("{}", lifetime.ns / seconds(1).ns);
    query["X-Amz-SignedHeaders"] = percent_encode(names);
    if (!keys.token.empty()) {
        query["X-Amz-Security-Token"] = percent_encode(keys.token);
    }
    std::string parameters;
    for (const auto& [name, value] : query) {
        parameters += (parameters.empty() ? "" : "&") + name + "=" + value;
    }

    const std::string path = percent_encode(request.path, "/");
    const std::string canonical = fmt::format(
        "{}\n{}\n{}\n{}\n{}\nUNSIGNED-PAYLOAD",
        request.method,
        path,
        parameters,
        header_lines,
        names
    );
    const std::string to_sign =
        fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, hex_encode(sha256(canonical)));
    Bytes key = hmac_sha256("AWS4" + keys.secret, date);
    key = hmac_sha256(key, request.region);
    key = hmac_sha256(key, "s3");
    key = hmac_sha256(key, "aws4_request");
    return fmt::format(
        "{}{}?{}&X-Amz-Signature={}",
        request.endpoint,
        path,
        parameters,
        hex_encode(hmac_sha256(key, to_sign))
    );
}

std::string endpoint_problem(std::string_view endpoint) {
    std::string_view host = endpoint;
    for (const std::string_view scheme : {"https://", "http://"}) {
        if (host.starts_with(scheme)) {
            host.remove_prefix(scheme.size());
            break;
        }
    }
    while (host.ends_with('/')) {
        host.remove_suffix(1);
    }
    // The host is signed as it is written here.
    const bool is_host = host.find_first_of("/?#@ ") == std::string_view::npos;
    return endpoint.empty() || (is_host && !host.empty())
               ? ""
               : fmt::format(
                     "the endpoint must be a URL without a path, such as "
                     "\"https://s3.example.org:9000\", got \"{}\"",
                     endpoint
                 );
}

std::string presigned_url(
    const AwsBucket& bucket,
    std::string method,
    std::string_view object,
    std::map<std::string, std::string> query,
    std::map<std::string, std::string> headers,
    WallTime at,
    Duration lifetime
) {
    std::string endpoint = bucket.endpoint;
    while (endpoint.ends_with('/')) {
        endpoint.pop_back();
    }
    if (endpoint.empty()) {
        endpoint = fmt::format("https://s3.{}.amazonaws.com", bucket.region);
    } else if (endpoint.find("://") == std::string::npos) {
        endpoint = "https://" + endpoint;
    }
    std::string path = fmt::format("/{}{}{}", bucket.name, object.empty() ? "" : "/", object);
    if (bucket.is_virtual_hosted) {
        endpoint.insert(endpoint.find("://") + 3, bucket.name + ".");
        path = fmt::format("/{}", object);
    }
    return presigned_url(
        {.method = std::move(method),
         .endpoint = std::move(endpoint),
         .path = std::move(path),
         .query = std::move(query),
         .headers = std::move(headers),
         .region = bucket.region},
        bucket.keys,
        at,
        lifetime
    );
}

}  // namespace nl::crypto
