#pragma once
// A command of the API on its way through the log.

#include "agent/http/api_pump.h"

namespace nl::agent {

/// Proposes the command that `parked` waits for. Nothing of it can be taken back and its client has
/// nothing more to say, so it needs no loop: the answer is made and sent by the thread that tells
/// the outcome. Any thread.
void propose_and_answer(ApiPump& pump, Asker asker, api::Parked parked);

}  // namespace nl::agent
