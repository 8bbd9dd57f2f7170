#pragma once
// consul-template's functions that read from Consul (`key`, `ls`, `service`, `node` ...), answered
// from watches of the kind Consul. Pure. Source: consul-template's documentation.

#include "base/bytes.h"
#include "base/error.h"
#include "expr/template/template.h"
#include "model/node.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::client {

/// What one call may use; lives as long as the call.
struct ConsulSource {
    struct Told {
        /// The binary form of a protocol::ConsulAnswer; null while there is none.
        const Bytes* answer{};
        /// Why the servers give none, or "".
        std::string error;
    };

    const std::string& region;
    const model::Node& node;
    /// Makes the template depend on a subject (protocol/consul_watches.h).
    std::function<Told(std::string_view subject, const std::string& name)> ask;
    /// The template has to wait for this; what the call returns then is not written.
    std::function<void(std::string what)> miss;
    /// What `key` gave last: a key that is deleted keeps that value, as in consul-template.
    StringMap& last_keys;
};

/// Errors: InvalidArgument for arguments that consul-template refuses, and for the namespaces,
/// partitions and peers that only other Consuls have.
Result<expr::Dyn> call_consul_function(
    const ConsulSource& source, std::string_view function, const expr::TemplateArguments& arguments
);

}  // namespace nl::client
