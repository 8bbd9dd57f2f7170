#pragma once
// Presigned S3 URLs, which authorize one request for a limited time without revealing the key.
// Source: Amazon S3 API reference, "Authenticating Requests: Using Query Parameters (AWS Signature
// Version 4)".

#include "base/time.h"

#include <map>
#include <string>
#include <string_view>

namespace nl::crypto {

struct AwsKeys {
    std::string id;
    std::string secret;
    /// The session token, if any.
    std::string token{};
};

struct AwsRequest {
    std::string method;
    /// The S3 endpoint, as "https://host" or "https://host:port".
    std::string endpoint;
    /// The unescaped path, "/bucket/key".
    std::string path;
    /// The query parameters, with unescaped names and values.
    std::map<std::string, std::string> query{};
    /// The headers to sign. Names must be lower case. The client must send exactly these headers.
    std::map<std::string, std::string> headers{};
    std::string region;
};

/// Returns a URL for the request that is valid from `at` for `lifetime`. Amazon rejects more than
/// seven days.
std::string presigned_url(
    const AwsRequest& request, const AwsKeys& keys, WallTime at, Duration lifetime
);

/// A bucket and its credentials.
struct AwsBucket {
    /// The S3 endpoint's URL. If empty, Amazon's endpoint for the region is used.
    std::string endpoint{};
    std::string name;
    std::string region = "us-east-1";
    AwsKeys keys;
    /// True if the bucket is addressed as a subdomain of the endpoint instead of in the path.
    bool is_virtual_hosted{};
};

/// Validates a user-supplied endpoint. Returns an error message, or "" if it is valid.
std::string endpoint_problem(std::string_view endpoint);

/// Returns a presigned URL for an object, or for the bucket if `object` is empty.
std::string presigned_url(
    const AwsBucket& bucket,
    std::string method,
    std::string_view object,
    std::map<std::string, std::string> query,
    std::map<std::string, std::string> headers,
    WallTime at,
    Duration lifetime
);

}  // namespace nl::crypto
