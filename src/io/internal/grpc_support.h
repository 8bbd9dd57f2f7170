#pragma once
// What every gRPC source of io needs: credentials from files, channel settings, errors to status
// and back. Includes grpcpp, so only the .cc files of io/grpc and io/internal may include it.

#include "base/bytes.h"
#include "base/error.h"
#include "io/grpc/tls_options.h"

#include <grpcpp/grpcpp.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace nl::io {

class LiveCertificates;

struct ChannelSettings {
    std::shared_ptr<::grpc::ChannelCredentials> credentials;
    std::string expected_name;
    /// In place of credentials, with TlsOptions::live.
    std::shared_ptr<LiveCertificates> live{};

    /// `name` is expected instead of expected_name, if names are looked at.
    std::shared_ptr<::grpc::Channel> connect(
        const std::string& address, const std::string& name = ""
    ) const;
};

/// The texts of TlsOptions' files, parsed once to see that they are what they should be. Those of
/// files that are not named are empty.
struct CertificateFiles {
    Bytes authority;
    Bytes certificate;
    Bytes key;
};
/// Errors: InvalidArgument, naming the file.
Result<CertificateFiles> read_certificates(const TlsOptions& tls);

/// In Frame::channel of an answer's pieces: the data goes on in the next frame.
inline constexpr std::uint32_t kMoreFollows = 1;

/// Keeps gRPC's callback threads for as long as the process lives; call it before the first call
/// with callbacks. Otherwise they end with the last channel, and when that one is dropped by a
/// callback, a thread waits for itself and goes on with freed memory (seen with 1.51).
void hold_callback_threads();

Result<std::shared_ptr<::grpc::ServerCredentials>> make_server_credentials(
    const std::optional<TlsOptions>& tls
);

/// The one table from our codes to gRPC's; what the batch queue's clients see.
::grpc::Status to_status(const Error& error);
/// As to_status, with our own code beside it, for our own clients.
::grpc::Status to_exact_status(const Error& error);
/// The code that was given where the other side is ours, else the nearest. `address` is named when
/// the server cannot be reached.
Error to_error(const ::grpc::Status& status, const std::string& address);

/// Common name and alternative names of the caller's verified certificate.
std::vector<std::string> names_of(const ::grpc::AuthContext* context);

/// "ip:port" out of gRPC's "ipv4:127.0.0.1:80".
std::string peer_address(const std::string& peer);

}  // namespace nl::io
