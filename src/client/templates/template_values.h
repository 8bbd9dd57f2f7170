#pragma once
// What templates see of the servers' variables and services: the questions they write, as
// consul-template reads them, and the answers as its objects. Pure. Source: consul-template's
// documentation of nomadVar, nomadVarList, nomadService and nomadServices.

#include "base/error.h"
#include "expr/dyn.h"
#include "model/service_registration.h"
#include "model/variable.h"
#include "protocol/node_watches.h"

#include <string>

namespace nl::client {

/// "path@namespace.region"
struct VariableQuery {
    std::string path;
    std::string namespace_;
    std::string region;
    /// For messages.
    std::string text() const;
};
/// `own` is the namespace of who asks; `prefix`: the end counts as it is written. Errors:
/// InvalidArgument.
Result<VariableQuery> variable_query(
    const std::string& text, const std::string& own, bool prefix = false
);

/// "tag.name@region"
struct ServiceQuery {
    std::string tag;
    std::string name;
    std::string region;
};
Result<ServiceQuery> service_query(const std::string& text);
/// Those that have the tag; all for "".
expr::DynList with_tag(const expr::DynList& services, const std::string& tag);

struct SeenAnswer {
    bool found{};
    expr::Dyn value;
};
Result<SeenAnswer> read_answer(protocol::WatchKind kind, const Bytes& data);

}  // namespace nl::client
