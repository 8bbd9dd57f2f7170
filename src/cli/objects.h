#pragma once
// The steps that commands on named objects have in common (ACLs, namespaces, node pools, quotas,
// volumes and the like): list, find, read for a change, write an example. Nomad words its
// messages a little differently for each kind, so callers bring theirs. `trouble` is what stands
// before the reason of a failure: "Error listing ACL roles".

#include "cli/context.h"

#include <string>
#include <string_view>
#include <vector>

namespace nl::cli {

struct Listing {
    ApiPath path;
    Query query{};
    std::string_view trouble;
    /// See Context::print_object.
    std::string_view shape{};
    /// Printed in place of an empty table.
    std::string_view none;
    std::vector<Column> columns;
    /// The command has -page-token.
    bool paged{false};
};

/// Prints the list as -json or -t ask, else as a table.
Result<int> list_objects(const Context& context, Api& api, const Listing& listing);

/// The columns of what has little more than a name.
std::vector<Column> name_and_description();

struct NameSearch {
    ApiPath path;
    std::string_view trouble;
    /// The reason where no name begins so.
    std::string none;
    std::string_view plural;
};

/// The entry of a list that has that name, or the only one whose name begins so.
Result<Value> find_by_name(Api& api, const std::string& name, const NameSearch& search);

/// The fields of an object that is to be changed. `missing` is the reason where the answer is none.
Result<Value::Map> read_fields(
    Api& api, const std::string& path, std::string_view trouble, std::string_view missing
);

/// Writes a new file. `noun` as in "<noun> "spec.hcl" already exists".
Result<void> write_example(
    const Context& context, const std::string& file, std::string_view noun, std::string_view text
);

}  // namespace nl::cli
