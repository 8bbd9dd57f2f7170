#pragma once
// Host names as certificates have them: in lower case, and "*.example.org" for every name one label
// below example.org. Pure. Source: RFC 6125 6.4, RFC 6761, RFC 8375.

#include <string>
#include <string_view>

namespace nl::acme {

/// Letters, digits and hyphens in labels of 1 to 63 characters, 253 in all.
bool is_host_name(std::string_view name);
bool is_wildcard(std::string_view name);
/// Not addresses, names without a dot, and names below localhost, local, internal and home.arpa.
bool can_be_ordered(std::string_view name);
/// The wildcard that covers the name; "" for a wildcard and a name without a dot.
std::string wildcard_of(std::string_view name);

}  // namespace nl::acme
