#pragma once
// Consul's keys as pieces of `operator import`, from a running Consul or from what
// `consul kv export` has written. Each becomes a variable (model/consul_kv.h).

#include "cli/operator/transfer.h"

#include <string_view>
#include <vector>

namespace nl::cli {

inline constexpr std::string_view kConsulKeyKind = "key";

/// `json`: an export, or the answer of `/v1/kv/?recurse`. Errors: it is neither; what the target
/// answered.
Result<std::vector<TransferPiece>> read_exported_keys(
    std::string_view json, Api& to, bool overwrite
);

/// All keys of `transfer.from`, and the names of its service defaults. Errors: what either side
/// answered.
Result<std::vector<TransferPiece>> read_consul_pieces(const Transfer& transfer);

/// Errors: as write_piece.
Result<void> write_consul_key(Api& to, const TransferPiece& piece);

}  // namespace nl::cli
