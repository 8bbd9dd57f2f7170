#pragma once
// How a node learns of the store for outputs: it asks a server as any client does, with its own
// secret. Blocks its thread, which must be none of the agent's loops.

#include "agent/http/api_pump.h"
#include "protocol/output_calls.h"

#include <functional>
#include <memory>
#include <string>

namespace nl::agent {

/// `given_up` may be empty. Errors: what the server answers; Timeout, Cancelled.
Result<protocol::OutputPermit> ask_output_access(
    const std::function<void(api::Request, std::shared_ptr<AnswerSink>)>& ask,
    const Uuid& node,
    const Uuid& secret,
    const protocol::OutputAccess& access,
    const std::function<bool()>& given_up
);

/// A file that another node holds, written to `file`. Errors: what the server answers; Unavailable.
Result<void> read_held_output(
    const std::function<void(api::Request, std::shared_ptr<AnswerSink>)>& ask,
    const Uuid& node,
    const Uuid& secret,
    const protocol::OutputAccess& access,
    const std::string& file
);

}  // namespace nl::agent
