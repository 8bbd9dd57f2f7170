#pragma once
// What the rules of services, of their checks and of Consul Connect have in common. Not part of the
// module's interface.

#include "jobspec/validate/findings.h"

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace nl::jobspec {

inline bool needs_port(const model::ServiceCheck& c) {
    return one_of(c.type, {"grpc", "http", "tcp"});
}

/// A port as a whole number, if it is one.
std::optional<std::int64_t> as_number(std::string_view port);

/// Of its ports.
std::set<std::string_view> labels_of(const model::NetworkResource& network);

/// The checks of the service.
void check_checks(const model::Service& service, Mistakes& out);

/// "" or the first mistake of the block.
std::string connect_problem(const model::ConsulConnect& connect);

}  // namespace nl::jobspec
