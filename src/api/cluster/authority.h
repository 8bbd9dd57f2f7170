#pragma once
// The certificate authority that the servers of a cluster with `managed_tls` hold, as routes use
// it. Keys and certificates are PEM text. Any thread.

#include "base/bytes.h"
#include "base/error.h"
#include "base/time.h"

#include <string>

namespace nl::api {

class ClusterAuthority {
public:
    struct Facts {
        std::string certificate;
        /// Leaves a server only for one that joins by invitation.
        std::string key;
        /// "sha256:" and the certificate's fingerprint.
        std::string pin;
        /// How long the certificates of agents live.
        Duration certificate_ttl;
    };

    ClusterAuthority() = default;
    ClusterAuthority(const ClusterAuthority&) = delete;
    ClusterAuthority& operator=(const ClusterAuthority&) = delete;
    virtual ~ClusterAuthority() = default;

    virtual const Facts& facts() const = 0;
    /// A node's certificate for that key. Errors: InvalidArgument.
    virtual Result<std::string> certify_node(const std::string& public_key) const = 0;
    /// When `certificate` ends or has ended, if this authority made it and its key signed `text`.
    /// Errors: InvalidArgument, PermissionDenied.
    virtual Result<WallTime> check_holder(
        const std::string& certificate, BytesView text, BytesView signature
    ) const = 0;
};

}  // namespace nl::api
