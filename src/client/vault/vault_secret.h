#pragma once
// A secret of Vault as templates see it, and how long it is good for. Pure. Source:
// consul-template's documentation of `secret` and `pkiCert`; Vault's HTTP API.

#include "base/rng.h"
#include "base/time.h"
#include "client/vault/vault_answer.h"
#include "expr/dyn.h"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace nl::client {

/// .Data .LeaseID .LeaseDuration .Renewable .Warnings .Auth .WrapInfo
expr::Dyn make_vault_secret(const expr::Dyn& body);

struct VaultLease {
    /// "" for none.
    std::string id;
    Duration length;
    bool renewable{};
    /// After this it is asked for again, or its lease is renewed; nullopt: the answer says nothing
    /// of an end.
    std::optional<Duration> look_after;
};
/// What an answer says of the time it is good for. `rng` keeps many readers apart.
VaultLease read_vault_lease(const expr::Dyn& body, WallTime now, Rng& rng);
/// When most of `whole` is over: at 85 to 95 percent.
Duration most_of(Duration whole, Rng& rng);

/// A certificate with its key, as `pkiCert` gives it.
struct VaultCertificate {
    /// .Cert .Key .CA .CAChain
    expr::Dyn value;
    /// How long it need not be replaced; nullopt: it is nearly over.
    std::optional<Duration> good_for;
};
/// From any text with PEM blocks; nullopt without a certificate and its key.
std::optional<VaultCertificate> read_vault_certificate(
    std::string_view text, WallTime now, Rng& rng
);
/// The texts in an answer's data, one after another.
std::string texts_of_data(const expr::Dyn& body);

/// Where version 2 of the KV store keeps what is written as `path`: below MOUNT/data/, or
/// MOUNT/metadata/ for a list.
std::string kv2_path(std::string_view path, std::string_view mount, std::string_view folder);

}  // namespace nl::client
