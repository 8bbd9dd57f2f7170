#pragma once
// HCL 1: the language of everything but jobs, that is of agents' configurations, ACL policies and
// the specifications of namespaces, quotas, volumes and variables. Against HCL 2 it has no
// expressions: `${...}` is text; names may be quoted and hold dots; items need no line of their
// own, and commas between them are allowed. The tree is the same.
// Source: the README of HCL 1 ("Syntax").

#include "hcl/source.h"
#include "hcl/syntax/ast.h"

#include <string_view>

namespace nl::hcl {

/// A whole document. It ends at the first mistake, which is the only one told.
Body parse_hcl1(std::string_view source, std::uint32_t file, Diagnostics& diagnostics);

}  // namespace nl::hcl
