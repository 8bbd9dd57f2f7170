#include "io/internal/grpc_support.h"

#include "crypto/openssl_ptr.h"
#include "io/files.h"
#include "io/grpc/frame.h"
#include "io/grpc/grpc_transport.h"
#include "io/internal/client_stream.h"
#include "io/internal/grpc_messages.h"
#include "io/internal/live_certificates.h"
#include "io/log.h"
#include "request/remote_errors.h"

#include <google/protobuf/stubs/logging.h>
#include <grpc/support/log.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <charconv>
#include <mutex>

namespace nl::io {

namespace {

constexpr std::string_view kDetailsPrefix = "nl:";
/// Room for the fields around the data of a frame.
constexpr std::size_t kFrameOverhead = 1024 * 1024;
/// A TCP and TLS handshake that takes longer is given up.
constexpr int kConnectMs = 2'000;

/// What the libraries have to say about one connection is told to us as a status too, so it goes to
/// our own log, for who asks for details, and not to stderr.
void take_over_logs() {
    static std::once_flag once;
    std::call_once(once, [] {
        gpr_set_log_verbosity(GPR_LOG_SEVERITY_ERROR);
        gpr_set_log_function([](gpr_log_func_args* line) {
            log_debug("grpc", "{}:{}: {}", line->file, line->line, line->message);
        });
        google::protobuf::SetLogHandler(
            [](google::protobuf::LogLevel, const char*, int, const std::string& message) {
                log_debug("protobuf", "{}", message);
            }
        );
    });
}

using Bio = crypto::OpensslPtr<BIO>;
using Certificate = crypto::OpensslPtr<X509>;
using Key = crypto::OpensslPtr<EVP_PKEY>;

Bio open_text(const Bytes& text) {
    return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

/// gRPC notices a broken file only when somebody connects, so it is looked at here.
Result<Certificate> parse_certificate(const Bytes& pem, const std::string& path) {
    const Bio bio = open_text(pem);
    Certificate certificate(PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr));
    ERR_clear_error();
    if (!certificate) {
        return fail(ErrorCode::InvalidArgument, "\"{}\" does not contain a PEM certificate", path);
    }
    return certificate;
}

struct Pair {
    Bytes certificate;
    Bytes key;
};
Result<Pair> read_pair(const TlsOptions& tls) {
    NL_TRY(auto certificate, read_file(tls.cert_file));
    NL_TRY(auto key, read_file(tls.key_file));
    NL_TRY(const auto parsed, parse_certificate(certificate, tls.cert_file));
    const Bio bio = open_text(key);
    const Key private_key(PEM_read_bio_PrivateKey(bio.get(), nullptr, nullptr, nullptr));
    const bool is_match =
        private_key && X509_check_private_key(parsed.get(), private_key.get()) == 1;
    ERR_clear_error();
    if (!private_key) {
        return fail(
            ErrorCode::InvalidArgument, "\"{}\" does not contain a PEM private key", tls.key_file
        );
    }
    if (!is_match) {
        return fail(
            ErrorCode::InvalidArgument,
            "the key \"{}\" does not match the certificate \"{}\"",
            tls.key_file,
            tls.cert_file
        );
    }
    return Pair{std::move(certificate), std::move(key)};
}
Result<Bytes> read_authorities(const TlsOptions& tls) {
    if (tls.ca_file.empty()) {
        return Bytes();
    }
    NL_TRY(auto pem, read_file(tls.ca_file));
    NL_TRY(const auto parsed, parse_certificate(pem, tls.ca_file));
    return pem;
}
Error as_argument(Error error) {
    error.code = ErrorCode::InvalidArgument;
    return error;
}

Result<::grpc::SslCredentialsOptions> client_options(const TlsOptions& tls) {
    ::grpc::SslCredentialsOptions options;
    NL_TRY(options.pem_root_certs, read_authorities(tls));
    if (!tls.cert_file.empty() || !tls.key_file.empty()) {
        NL_TRY(auto pair, read_pair(tls));
        options.pem_cert_chain = std::move(pair.certificate);
        options.pem_private_key = std::move(pair.key);
    }
    return options;
}
Result<::grpc::SslServerCredentialsOptions> server_options(const TlsOptions& tls) {
    auto request = GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE;
    if (tls.require_client_certificate) {
        if (tls.ca_file.empty()) {
            return fail(
                ErrorCode::InvalidArgument,
                "client certificates are required, but no CA is configured to verify them"
            );
        }
        request = GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY;
    } else if (!tls.ca_file.empty()) {
        request = GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY;
    }
    ::grpc::SslServerCredentialsOptions options(request);
    NL_TRY(options.pem_root_certs, read_authorities(tls));
    NL_TRY(auto pair, read_pair(tls));
    options.pem_key_cert_pairs.push_back({std::move(pair.key), std::move(pair.certificate)});
    return options;
}

::grpc::StatusCode status_code(ErrorCode code) {
    switch (code) {
        case ErrorCode::NotFound:
            return ::grpc::StatusCode::NOT_FOUND;
        case ErrorCode::AlreadyExists:
            return ::grpc::StatusCode::ALREADY_EXISTS;
        case ErrorCode::InvalidArgument:
        case ErrorCode::TooLarge:
            return ::grpc::StatusCode::INVALID_ARGUMENT;
        case ErrorCode::FailedPrecondition:
        case ErrorCode::NotLeader:
            return ::grpc::StatusCode::FAILED_PRECONDITION;
        case ErrorCode::Conflict:
        case ErrorCode::Aborted:
            return ::grpc::StatusCode::ABORTED;
        case ErrorCode::Cancelled:
            return ::grpc::StatusCode::CANCELLED;
        case ErrorCode::Unauthenticated:
            return ::grpc::StatusCode::UNAUTHENTICATED;
        case ErrorCode::PermissionDenied:
            return ::grpc::StatusCode::PERMISSION_DENIED;
        case ErrorCode::ResourceExhausted:
            return ::grpc::StatusCode::RESOURCE_EXHAUSTED;
        case ErrorCode::Unavailable:
            return ::grpc::StatusCode::UNAVAILABLE;
        case ErrorCode::Timeout:
            return ::grpc::StatusCode::DEADLINE_EXCEEDED;
        case ErrorCode::Corruption:
            return ::grpc::StatusCode::DATA_LOSS;
        case ErrorCode::Unimplemented:
            return ::grpc::StatusCode::UNIMPLEMENTED;
        case ErrorCode::Internal:
            return ::grpc::StatusCode::INTERNAL;
    }
    return ::grpc::StatusCode::INTERNAL;
}

ErrorCode error_code(::grpc::StatusCode code) {
    switch (code) {
        case ::grpc::StatusCode::NOT_FOUND:
            return ErrorCode::NotFound;
        case ::grpc::StatusCode::ALREADY_EXISTS:
            return ErrorCode::AlreadyExists;
        case ::grpc::StatusCode::INVALID_ARGUMENT:
        case ::grpc::StatusCode::OUT_OF_RANGE:
            return ErrorCode::InvalidArgument;
        case ::grpc::StatusCode::FAILED_PRECONDITION:
            return ErrorCode::FailedPrecondition;
        case ::grpc::StatusCode::ABORTED:
            return ErrorCode::Aborted;
        case ::grpc::StatusCode::CANCELLED:
            return ErrorCode::Cancelled;
        case ::grpc::StatusCode::UNAUTHENTICATED:
            return ErrorCode::Unauthenticated;
        case ::grpc::StatusCode::PERMISSION_DENIED:
            return ErrorCode::PermissionDenied;
        case ::grpc::StatusCode::RESOURCE_EXHAUSTED:
            return ErrorCode::ResourceExhausted;
        case ::grpc::StatusCode::UNAVAILABLE:
            return ErrorCode::Unavailable;
        case ::grpc::StatusCode::DEADLINE_EXCEEDED:
            return ErrorCode::Timeout;
        case ::grpc::StatusCode::DATA_LOSS:
            return ErrorCode::Corruption;
        case ::grpc::StatusCode::UNIMPLEMENTED:
            return ErrorCode::Unimplemented;
        case ::grpc::StatusCode::OK:
        case ::grpc::StatusCode::UNKNOWN:
        case ::grpc::StatusCode::INTERNAL:
        case ::grpc::StatusCode::DO_NOT_USE:
            return ErrorCode::Internal;
    }
    return ErrorCode::Internal;
}

/// The last and most telling part of gRPC's nested connection errors.
std::string_view shorten(std::string_view message) {
    // Only formats text: this shortens it.
    const auto colon = message.rfind(": ");
    return colon == std::string_view::npos ? message : message.substr(colon + 2);
}

}  // namespace

Result<CertificateFiles> read_certificates(const TlsOptions& tls) {
    CertificateFiles out;
    const auto authority = read_authorities(tls);
    if (!authority) {
        return std::unexpected(as_argument(authority.error()));
    }
    out.authority = *authority;
    if (!tls.cert_file.empty() || !tls.key_file.empty()) {
        const auto pair = read_pair(tls);
        if (!pair) {
            return std::unexpected(as_argument(pair.error()));
        }
        out.certificate = pair->certificate;
        out.key = pair->key;
    }
    return out;
}

bool is_host_name(const std::string& address) {
    const std::string host = address.substr(0, address.rfind(':'));
    return !host.starts_with('[') &&
           host.find_first_not_of("0123456789.") != std::string::npos && !host.starts_with("unix");
}

std::vector<std::string> names_of(const ::grpc::AuthContext* context) {
    std::vector<std::string> out;
    if (context == nullptr || !context->IsPeerAuthenticated()) {
        return out;
    }
    for (const char* property : {GRPC_X509_CN_PROPERTY_NAME, GRPC_X509_SAN_PROPERTY_NAME}) {
        for (const ::grpc::string_ref& name : context->FindPropertyValues(property)) {
            out.emplace_back(name.data(), name.size());
        }
    }
    return out;
}

std::shared_ptr<::grpc::Channel> ChannelSettings::connect(
    const std::string& address, const std::string& name
) const {
    ::grpc::ChannelArguments arguments;
    // Every channel has a connection of its own; gRPC would otherwise share one between channels to
    // the same address, and heartbeats would wait behind appends.
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, GrpcTransport::kReconnectMinMs);
    arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, GrpcTransport::kReconnectMaxMs);
    arguments.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, kConnectMs);
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, GrpcTransport::kKeepaliveMs);
    arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, GrpcTransport::kKeepaliveMs);
    arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    arguments.SetMaxReceiveMessageSize(static_cast<int>(kFrameBytesMax + kFrameOverhead));
    arguments.SetMaxSendMessageSize(static_cast<int>(kFrameBytesMax + kFrameOverhead));
    if (live) {
        const std::string& wanted = expected_name.empty() || name.empty() ? expected_name : name;
        return ::grpc::CreateCustomChannel(address, live->for_channel(wanted), arguments);
    }
    if (!expected_name.empty()) {
        arguments.SetSslTargetNameOverride(expected_name);
    }
    return ::grpc::CreateCustomChannel(address, credentials, arguments);
}

Result<std::shared_ptr<const ChannelSettings>> make_channel_settings(
    const std::optional<TlsOptions>& tls
) {
    take_over_logs();
    auto settings = std::make_shared<ChannelSettings>();
    if (!tls) {
        settings->credentials = ::grpc::InsecureChannelCredentials();
        return settings;
    }
    if (tls->live) {
        NL_TRY(settings->live, LiveCertificates::open(*tls));
        settings->expected_name = tls->expected_name;
        return settings;
    }
    const auto options = client_options(*tls);
    if (!options) {
        return std::unexpected(as_argument(options.error()));
    }
    settings->credentials = ::grpc::SslCredentials(*options);
    settings->expected_name = tls->expected_name;
    return settings;
}

Result<std::shared_ptr<::grpc::ServerCredentials>> make_server_credentials(
    const std::optional<TlsOptions>& tls
) {
    take_over_logs();
    if (!tls) {
        return ::grpc::InsecureServerCredentials();
    }
    if (tls->live) {
        if (tls->ca_file.empty() && tls->require_client_certificate) {
            return fail(
                ErrorCode::InvalidArgument,
                "tls.ca_file is not set; a CA is required to verify other agents"
            );
        }
        NL_TRY(const auto live, LiveCertificates::open(*tls));
        return live->for_listener(tls->require_client_certificate);
    }
    const auto options = server_options(*tls);
    if (!options) {
        return std::unexpected(as_argument(options.error()));
    }
    return ::grpc::SslServerCredentials(*options);
}

::grpc::Status to_status(const Error& error) {
    return {status_code(error.code), error.message};
}

::grpc::Status to_exact_status(const Error& error) {
    return {
        status_code(error.code),
        error.message,
        fmt::format("{}{}", kDetailsPrefix, static_cast<int>(error.code))
    };
}

Error to_error(const ::grpc::Status& status, const std::string& address) {
    Error error{error_code(status.error_code()), status.error_message()};
    const std::string details = status.error_details();
    if (details.starts_with(kDetailsPrefix)) {
        unsigned code = 0;
        std::from_chars(
            details.data() + kDetailsPrefix.size(), details.data() + details.size(), code
        );
        if (code <= static_cast<unsigned>(ErrorCode::Internal)) {
            error.code = static_cast<ErrorCode>(code);
        }
        error.reason = request::received_reason("", error.message);
        return error;
    }
    error.reason = reason_of_grpc_status(error.code, error.message);
    if (error.reason == ErrorReason::NoLeader) {
        error.code = ErrorCode::NotLeader;
    } else if (error.reason == ErrorReason::CannotConnect) {
        error.message =
            fmt::format("cannot reach the server at {}: {}", address, shorten(error.message));
    } else if (error.reason == ErrorReason::NoResponse) {
        error.message = fmt::format("the server at {} did not respond in time", address);
    }
    return error;
}

std::string peer_address(const std::string& peer) {
    const auto colon = peer.find(':');
    std::string address = colon == std::string::npos ? peer : peer.substr(colon + 1);
    // gRPC writes the brackets of IPv6 percent-encoded.
    for (const auto& [from, to] : {std::pair("%5B", "["), std::pair("%5D", "]")}) {
        const auto at = address.find(from);
        if (at != std::string::npos) {
            address.replace(at, 3, to);
        }
    }
    return address;
}

}  // namespace nl::io
