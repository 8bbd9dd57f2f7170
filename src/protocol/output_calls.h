#pragma once
// Calls about kept outputs (model/runs/output.h), apart from the others (node_calls.h) because few
// need them, and what a node asks a server for: the cluster's store, and the right to one request
// there. Nodes hold no key of the store. Plain values, no behaviour.

#include "base/codec.h"
#include "base/fields.h"
#include "base/uuid.h"
#include "model/runs/output.h"
#include "protocol/node_calls.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::protocol {

// Numbers of CallMethod. `path` is an OutputQuery, encoded.
inline constexpr auto kOutputList = static_cast<CallMethod>(50);  // model::OutputEntry, one each
inline constexpr auto kOutputRead = static_cast<CallMethod>(51);  // raw bytes
// Removes the run of the query from what this node itself holds.
inline constexpr auto kOutputRemove = static_cast<CallMethod>(53);
// Takes the outputs of an ended allocation to the store, once more. Raw bytes: what was kept, in
// words.
inline constexpr auto kOutputKeep = static_cast<CallMethod>(52);

/// Those that name no allocation.
constexpr bool is_about_kept_outputs(CallMethod method) {
    return method == kOutputList || method == kOutputRead || method == kOutputRemove;
}

/// Good for reading below one prefix until it expires. Servers sign it with what they alone know,
/// so that a node which reads for a user asks for no more than the user may see.
struct OutputGrant {
    std::string prefix;
    WallTime expires;
    Bytes proof;
    NL_FIELDS(OutputGrant, (1, prefix), (2, expires), (3, proof))
};

struct OutputQuery {
    OutputGrant grant;
    /// Of one file.
    std::string run;
    std::string step;
    std::string copy;
    std::string attempt;
    std::string name;
    /// Of what this node itself holds, where nodes keep outputs: all below the grant's prefix,
    /// which the server has checked.
    bool here{};
    NL_FIELDS(
        OutputQuery, (1, grant), (2, run), (3, step), (4, copy), (5, attempt), (6, name), (7, here)
    )
};

/// What a node asks for: `PUT /v1/node/ID/outputs`, with its secret. In the name of an
/// allocation of its own, or with a grant.
struct OutputAccess {
    Uuid alloc;
    OutputGrant grant;
    /// "": only which store there is.
    std::string method;
    std::string object;
    StringMap query;
    StringMap headers;
    /// Where the object lies, if nodes keep outputs.
    Uuid node;
    NL_FIELDS(
        OutputAccess,
        (1, alloc),
        (2, grant),
        (3, method),
        (4, object),
        (5, query),
        (6, headers),
        (7, node)
    )
};

/// The kind of store where nodes keep outputs themselves.
inline constexpr std::string_view kStoreOfNodes = "nodes";
// OutputAccess::method there; nodes reach what others hold through the servers.
inline constexpr std::string_view kKeepHere = "keep";     // `PUT /v1/node/ID/outputs/keep`
inline constexpr std::string_view kListOutputs = "list";  // all of the job's, as `entries`
inline constexpr std::string_view kReadOutput = "read";   // the answer is the file
inline constexpr std::string_view kRemoveRun = "remove";  // of a run: "NAMESPACE/JOB/RUN/"

struct OutputPermit {
    /// "volume", "s3" or "nodes".
    std::string kind;
    /// The host volume.
    std::string volume;
    /// What the names of objects begin with in lists.
    std::string prefix;
    std::string url;
    std::vector<model::OutputEntry> entries{};
    /// Names of nodes that hold some of them, too, but could not be asked.
    std::vector<std::string> away{};
    NL_FIELDS(OutputPermit, (1, kind), (2, volume), (3, prefix), (4, url), (5, entries), (6, away))
};

}  // namespace nl::protocol
