#pragma once
// A request that must be decided from a state that holds all that anybody was told before it was
// asked, on a leader whose state does not at the moment: it is handled when what is committed is
// applied. Where the lease has run out, a quorum is asked first whether this server still leads.

#include "agent/http/api_pump.h"

#include <memory>

namespace nl::agent {

class ConfirmedRequest final : public std::enable_shared_from_this<ConfirmedRequest> {
public:
    /// Any thread.
    static void begin(ApiPump& pump, Asker asker, api::Request request);

    ConfirmedRequest(ApiPump& pump, Asker asker, api::Request request)
        : pump_(pump), asker_(std::move(asker)), request_(std::move(request)) {}

private:
    /// A request whose grant has run out each time it was looked at is given up.
    static constexpr int kTriesMax = 20;

    void ask();
    void handle(Instant valid_until);
    void not_confirmed();

    ApiPump& pump_;
    Asker asker_;
    api::Request request_;
    int tries_{0};
};

}  // namespace nl::agent
