#pragma once
// The questions that templates write for Consul: "tag.name?ns=x@datacenter~near|state,state". Pure.
// Source: consul-template's documentation.

#include "base/error.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::client {

struct ConsulQuery {
    /// A key, a prefix, a service or a node.
    std::string name;
    std::string tag;
    std::string datacenter;
    /// A node's name, or "_agent".
    std::string near;
    /// States of health that are wanted; "passing" unless the question names some.
    std::vector<std::string> states;
};

enum class ConsulForm : unsigned char { Key, Service, Services, Node, Nodes };

/// `what` begins the messages, "health.service". Errors: InvalidArgument.
Result<ConsulQuery> consul_query(ConsulForm form, std::string_view what, const std::string& text);

}  // namespace nl::client
