#pragma once
// Keeps a node's certificate from admitting another node. Releases before 0.6.0 allowed that, so
// the servers record each registered node that still shows such a certificate.

#include "api/context.h"
#include "api/outcome.h"
#include "base/value.h"
#include "model/node.h"

#include <optional>
#include <string>
#include <vector>

namespace nl::api {

/// Returns the ID of the node that a certificate with these names is bound to, if there is one.
std::optional<Uuid> node_of_certificate(const std::vector<std::string>& names);

/// Checks that `node` may open a session with a verified certificate that has these names. Errors:
/// PermissionDenied if the node is not registered, and the certificate is another node's.
Result<void> check_certificate_admits(
    const state::Snapshot& state, const std::vector<std::string>& names, const model::Node& node
);

/// Returns true if the registered node `node` shows another node's certificate, and that has yet
/// to be recorded. The certificate is the only evidence, so it is not replaced until then.
bool has_unrecorded_copy(
    const state::Snapshot& state, const std::vector<std::string>& names, const Uuid& node
);
Outcome record_copied_certificate(
    const std::vector<std::string>& names, const Uuid& node, const Context& context
);

/// Returns the ID and the name of each recorded node that is still registered, and the path of its
/// record.
Value::List nodes_with_copied_certificates(const Context& context);

}  // namespace nl::api
