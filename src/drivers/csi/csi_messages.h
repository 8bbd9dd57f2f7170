#pragma once
// The calls of the Container Storage Interface in protobuf's form (proto/csi.proto): requests are
// made and answers read here, and nowhere else. No input or output.

#include "base/bytes.h"
#include "base/error.h"
#include "client/csi/csi_call.h"

#include <functional>
#include <string>
#include <string_view>

namespace nl::drivers {

/// One call: "/csi.v1.Node/NodeStageVolume" and the request, to the answer.
using CsiExchange = std::function<Result<Bytes>(const std::string& method, BytesView request)>;

/// Errors: those of `exchange`, after the name of the call; Corruption for an answer that cannot be
/// read. What is to go and is not there is no error.
Result<protocol::CsiAnswer> ask_plugin(
    const protocol::CsiRequest& request, const CsiExchange& exchange
);
/// Errors: the same, and Unavailable if it is not ready.
Result<model::CSIInfo> probe_plugin(const client::ProbePlugin& probe, const CsiExchange& exchange);

}  // namespace nl::drivers
