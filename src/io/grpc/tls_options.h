#pragma once
// How a gRPC listener or channel proves itself and whom it trusts. Files are PEM, read when the
// listener or channel is made.

#include "base/error.h"

#include <string>

namespace nl::io {

struct TlsOptions {
    /// Authorities trusted for the other side; empty: the system's for clients.
    std::string ca_file;
    /// Own certificate chain and key; a client may leave them out where the server does not ask.
    std::string cert_file;
    std::string key_file;
    /// Listener only: refuse clients without a certificate signed by ca_file.
    bool require_client_certificate{false};
    /// Client only: the name expected in the server's certificate instead of the host's. Nomad
    /// servers share "server.<region>.nomad", the batch queue's "nomad-lite-cluster".
    std::string expected_name;
    /// For agents, which live longer than their certificates: replace_certificates() works, and
    /// without expected_name any certificate of the authority is accepted, whatever the host is
    /// called.
    bool live{false};
};

/// Listeners and channels made with the files of `was` use those of `now` for new connections,
/// within a second; connections that are open stay. Only with `live`. Errors: InvalidArgument,
/// naming the file, or FailedPrecondition; nothing has changed then.
Result<void> replace_certificates(const TlsOptions& was, const TlsOptions& now);

}  // namespace nl::io
