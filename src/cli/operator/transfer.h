#pragma once
// Copies what people wrote (not what runs) from one cluster to another, Nomad's or ours, over the
// two HTTP APIs: everything is read and compared first, and each write says which state of the
// object it replaces, so that nobody's change in between is lost. The command is
// operator_import.cc.

#include "cli/requests/api.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::cli {

/// The two clusters, and whether what differs at the target is replaced.
struct Transfer {
    Api& from;
    Api& to;
    bool overwrite{false};
    /// Kinds and objects that were asked for ("job/default/web"). A stopped job is copied only when
    /// it is named.
    std::vector<std::string> only{};
};

/// One object, and what becomes of it.
struct TransferPiece {
    enum class Step : unsigned char { Create, Replace, Same, Keep, Leave, Refused };

    std::string kind;
    /// As `-only` and the table name it: "default/web".
    std::string name;
    std::string namespace_{};
    /// What the write sends.
    Value body{};
    Step step{Step::Create};
    /// Why it is left or refused.
    std::string why{};
    /// The state at the target that it replaces: a modify index, and a role's id there.
    std::int64_t replaces{0};
    std::string target_id{};
};

/// Quotas, namespaces, node pools, ACL policies and roles, variables and jobs, in the order in
/// which they need each other. Errors: what the source answered.
Result<std::vector<TransferPiece>> read_pieces(const Transfer& transfer);

/// Errors: the target's refusal, also of a state that is not `replaces` any more.
Result<void> write_piece(Api& to, TransferPiece& piece);

}  // namespace nl::cli
