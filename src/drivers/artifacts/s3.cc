#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/artifacts/object_store.h"
#include "io/files.h"
#include "io/s3/s3_objects.h"
#include "io/s3/s3_response.h"
#include "io/url.h"
#include "wire/value_json.h"

#include <unistd.h>

#include <sstream>
#include <utility>

namespace nl::drivers {
namespace {

constexpr Duration kRoleTimeout = seconds(5);

struct AwsKeys {
    std::string id;
    std::string secret;
    std::string token;
};

std::string variable(const ArtifactOptions& options, const char* name) {
    const auto at = options.environment.find(name);
    return at == options.environment.end() ? "" : at->second;
}

/// Reads a profile's keys from an AWS credentials file.
Result<AwsKeys> keys_of_profile(const std::string& file, const std::string& profile) {
    NL_TRY(const Bytes text, io::read_user_text(file, 1U << 20));
    std::istringstream lines(text);
    AwsKeys out;
    bool ours = false;
    for (std::string line; std::getline(lines, line);) {
        std::erase_if(line, [](char c) { return c == ' ' || c == '\t' || c == '\r'; });
        if (line.starts_with('[')) {
            ours = line == "[" + profile + "]" || line == "[profile" + profile + "]";
            continue;
        }
        const std::size_t equals = line.find('=');
        if (!ours || equals == std::string::npos) {
            continue;
        }
        const std::string name = line.substr(0, equals);
        std::string* to = name == "aws_access_key_id"       ? &out.id
                          : name == "aws_secret_access_key" ? &out.secret
                          : name == "aws_session_token"     ? &out.token
                                                            : nullptr;
        if (to != nullptr) {
            *to = line.substr(equals + 1);
        }
    }
    if (out.id.empty() || out.secret.empty()) {
        return fail(ErrorCode::NotFound, "{} has no keys for the profile \"{}\"", file, profile);
    }
    return out;
}

/// Switches to another region. On AWS this also changes the host.
void move_to(S3Location& place, const std::string& region) {
    const std::string host = "://s3.";
    const std::size_t at = place.endpoint.find(host + place.region + ".amazonaws.com");
    if (at != std::string::npos) {
        place.endpoint.replace(at + host.size(), place.region.size(), region);
    }
    place.region = region;
}

class S3 final : public ObjectStore {
public:
    S3(S3Location place,
       std::string version,
       std::string folder,
       const ArtifactOptions& options,
       const Stop& stop)
        : place_(std::move(place)),
          version_(std::move(version)),
          directory_(std::move(folder)),
          options_(options),
          stop_(stop) {}

    Result<void> log_in(const ArtifactSource& source) {
        NL_TRY(keys_, find_keys(source));
        return {};
    }

    const std::string& key() const override { return place_.key; }

    Result<void> get(const std::string& key, const std::string& file) override {
        const std::string version =
            version_.empty() || key != place_.key ? "" : "?versionId=" + percent_encode(version_);
        return fetch("/" + percent_encode(key, "/") + version, file);
    }

    Result<std::vector<std::string>> list(const std::string& prefix) override {
        NL_TRY(auto objects, io::s3_list(prefix, [this](const io::S3Request& request) {
                   return page_of_list(request);
               }));
        std::vector<std::string> out;
        for (io::S3Object& object : objects) {
            if (object.name.starts_with(prefix)) {
                out.push_back(std::move(object.name));
            }
        }
        return out;
    }

private:
    Result<Bytes> page_of_list(const io::S3Request& request) {
        constexpr std::size_t kPageMax = 16U << 20;
        // The signature requires parameters to be sorted by name.
        std::string query;
        for (const auto& [name, value] : request.query) {
            query += (query.empty() ? "?" : "&") + name + "=" + percent_encode(value);
        }
        const std::string page = directory_ + "/list";
        NL_TRY_VOID(fetch(query, page));
        return io::read_file(page, kPageMax);
    }

    /// Downloads a path in the bucket. Retries once if the store reports a different region.
    Result<void> fetch(const std::string& what, const std::string& file) {
        for (bool is_moved = false;; is_moved = true) {
            DownloadRefusal rejection;
            S3Login login;
            if (!keys_.id.empty()) {
                login = {
                    .user = keys_.id + ":" + keys_.secret,
                    .signature = "aws:amz:" + place_.region + ":s3",
                    .token = keys_.token
                };
            }
            const auto got = download(
                {.url = place_.endpoint + "/" + place_.bucket + what,
                 .file = file,
                 .timeout = options_.s3_timeout,
                 .login = std::move(login),
                 .refusal = &rejection},
                options_,
                stop_
            );
            if (got) {
                return {};
            }
            const io::S3Response reported =
                io::parse_s3_response(rejection.status, rejection.body, rejection.bucket_region);
            if (!is_moved && !reported.region.empty() && reported.region != place_.region) {
                move_to(place_, reported.region);
                continue;
            }
            return fail(
                got.error().code,
                "{}{}{}",
                got.error().message,
                reported.code.empty() ? "" : " " + reported.code,
                reported.region.empty()
                    ? ""
                    : fmt::format("; the bucket is in the region \"{}\"", reported.region)
            );
        }
    }

    /// Returns credentials from the job, a profile, the environment variables that the operator
    /// passed through, or the instance role, in that order. Empty keys mean anonymous access.
    Result<AwsKeys> find_keys(const ArtifactSource& source) const {
        if (const std::string id = source.option("aws_access_key_id"); !id.empty()) {
            return AwsKeys{
                id, source.option("aws_access_key_secret"), source.option("aws_access_token")
            };
        }
        if (const std::string profile = source.option("aws_profile"); !profile.empty()) {
            std::string file = variable(options_, "AWS_SHARED_CREDENTIALS_FILE");
            if (file.empty() && !options_.has_node_logins) {
                return fail(ErrorCode::PermissionDenied, "aws_profile reads the agent's own files");
            }
            if (file.empty()) {
                const std::string home = variable(options_, "HOME");
                file = (home.empty() ? "/root" : home) + "/.aws/credentials";
            }
            return keys_of_profile(file, profile);
        }
        if (const std::string id = variable(options_, "AWS_ACCESS_KEY_ID"); !id.empty()) {
            return AwsKeys{
                id,
                variable(options_, "AWS_SECRET_ACCESS_KEY"),
                variable(options_, "AWS_SESSION_TOKEN")
            };
        }
        return options_.aws_metadata.empty() ? Result<AwsKeys>(AwsKeys{}) : keys_of_role();
    }

    Result<Bytes> query_role_metadata(
        const std::string& path, const std::string& token, const std::string& method = ""
    ) const {
        StringMap headers;
        if (token.empty()) {
            headers["X-aws-ec2-metadata-token-ttl-seconds"] = "60";
        } else {
            headers["X-aws-ec2-metadata-token"] = token;
        }
        return download_text(
            {.url = options_.aws_metadata + "/latest/" + path,
             .file = directory_ + "/role",
             .timeout = kRoleTimeout,
             .headers = std::move(headers),
             .method = method,
             .own = true},
            options_,
            stop_
        );
    }

    Result<AwsKeys> keys_of_role() const {
        constexpr const char* kRoles = "meta-data/iam/security-credentials/";
        const auto token = query_role_metadata("api/token", "", "PUT");
        const auto role = token ? query_role_metadata(kRoles, *token) : token;
        if (!role && role.error().code != ErrorCode::NotFound) {
            return fail(
                ErrorCode::Unavailable,
                "cannot get credentials for this machine's IAM role: {}",
                role.error().message
            );
        }
        // An instance without a role uses anonymous access.
        if (!role || role->empty()) {
            return AwsKeys{};
        }
        NL_TRY(
            const Bytes text,
            query_role_metadata(kRoles + role->substr(0, role->find('\n')), *token)
        );
        NL_TRY(const Value response, wire::parse_json(text));
        if (response.as_map() == nullptr) {
            return fail(
                ErrorCode::Unavailable,
                "the credentials for this machine's IAM role are not a JSON object"
            );
        }
        return AwsKeys{
            text_at(*response.as_map(), {"AccessKeyId"}),
            text_at(*response.as_map(), {"SecretAccessKey"}),
            text_at(*response.as_map(), {"Token"})
        };
    }

    S3Location place_;
    std::string version_;
    std::string directory_;
    const ArtifactOptions& options_;
    const Stop& stop_;
    AwsKeys keys_;
};

std::vector<std::string> labels_of(const std::string& host) {
    std::vector<std::string> out;
    std::istringstream parts(host);
    for (std::string part; std::getline(parts, part, '.');) {
        out.push_back(std::move(part));
    }
    return out;
}

}  // namespace

Result<S3Location> parse_s3_location(const ArtifactSource& source) {
    NL_TRY(const io::Url url, io::parse_url(source.url));
    S3Location out;
    std::string path = percent_decode_lenient(url.path).substr(1);
    std::string domain;
    for (const char* one : {".amazonaws.com", ".amazonaws.com.cn"}) {
        domain = url.host.ends_with(one) ? one : domain;
    }
    if (!domain.empty()) {
        // The host is bucket.s3.region, bucket.s3-region, s3.region, s3-region or s3. The label
        // "dualstack" is an endpoint type, not a region.
        const std::vector<std::string> labels =
            labels_of(url.host.substr(0, url.host.size() - domain.size()));
        std::size_t at = labels.size();
        while (at > 0 && labels[at - 1] != "s3" && !labels[at - 1].starts_with("s3-")) {
            --at;
        }
        if (at == 0) {
            return fail(ErrorCode::InvalidArgument, "{} is not a valid S3 URL", source.url);
        }
        out.region = labels[at - 1].size() > 3 ? labels[at - 1].substr(3) : "";
        for (std::size_t i = at; i < labels.size() && out.region.empty(); ++i) {
            out.region = labels[i] == "dualstack" ? "" : labels[i];
        }
        for (std::size_t i = 0; i + 1 < at; ++i) {
            out.bucket += (i == 0 ? "" : ".") + labels[i];
        }
    }
    if (const std::string reported = source.option("region"); !reported.empty()) {
        out.region = reported;
    }
    if (out.region.empty() || out.region == "external-1" || out.region == "accelerate") {
        out.region = "us-east-1";
    }
    if (out.bucket.empty()) {
        const std::size_t slash = std::min(path.find('/'), path.size());
        out.bucket = path.substr(0, slash);
        path.erase(0, slash + 1);
    }
    out.key = path;
    out.endpoint = domain.empty() ? fmt::format("{}://{}:{}", url.scheme, url.host, url.port)
                                  : fmt::format("{}://s3.{}{}", url.scheme, out.region, domain);
    if (out.bucket.empty()) {
        return fail(
            ErrorCode::InvalidArgument, "the S3 URL {} does not specify a bucket", source.url
        );
    }
    return out;
}

Result<std::unique_ptr<ObjectStore>> open_s3(
    const ArtifactSource& source,
    const std::string& directory,
    const ArtifactOptions& options,
    const Stop& stop
) {
    NL_TRY(S3Location place, parse_s3_location(source));
    auto out =
        std::make_unique<S3>(std::move(place), source.option("version"), directory, options, stop);
    NL_TRY_VOID(out->log_in(source));
    return out;
}

}  // namespace nl::drivers
