#include "api/outcome.h"

#include "api/status.h"

#include <utility>

namespace nl::api {

NL_DEFINE_COPIES_AND_MOVES(ServerCall);
NL_DEFINE_COPIES_AND_MOVES(Wait);
NL_DEFINE_COPIES_AND_MOVES(WaitEnd);
NL_DEFINE_MOVES(Outcome);

Outcome::Outcome(Response&& response) : variant(std::move(response)) {}
Outcome::Outcome(const Response& response) : variant(response) {}
Outcome::Outcome(Parked&& parked) : variant(std::move(parked)) {}
Outcome::Outcome(Stream&& stream) : variant(std::move(stream)) {}
Outcome::Outcome(Session&& session) : variant(std::move(session)) {}
Outcome::Outcome(const std::unexpected<Error>& failure)
    : variant(error_response(failure.error())) {}
Outcome::Outcome(std::unexpected<Response>&& failure) : variant(std::move(failure).error()) {}

}  // namespace nl::api
