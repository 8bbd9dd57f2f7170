#pragma once
// Certificates for all published names, as one leader orders and renews them in its term. Its
// inputs are the ledger, the ends of its calls and the time; its outputs are requests and writes
// (effects.h). Every write names the version that it replaces, and comes before the step that
// relies on it: so a leader may fall at any moment, and the next one goes on with a new Orders.
// Pure. Source: RFC 8555, RFC 8737, RFC 9773.

#include "acme/authorities.h"
#include "acme/name_care.h"

#include <cstdint>
#include <string>
#include <vector>

namespace nl::acme {

class Orders {
public:
    /// `renew` needs `force` where a name has had so many certificates in a week.
    static constexpr std::size_t kRenewalsUnasked = 2;
    /// For the authorities to say which certificates are due.
    static constexpr Duration kDueWithin = seconds(20);

    /// Both outlive it. The ledger changes only between its functions.
    Orders(const Ledger& ledger, Keys& keys, Rng rng);
    Orders(const Orders&) = delete;
    Orders& operator=(const Orders&) = delete;

    /// After any change, and at the last Effects::wake.
    Effects advance(WallTime now);
    /// Once for each call.
    void ended(std::uint64_t call, const CallEnd& end, WallTime now);

    // Effects::replies has the ticket later, once.
    /// Errors: NotFound: it is not published; InvalidArgument: it is not ordered; Conflict: without
    /// `force`; those of the write.
    void renew(std::uint64_t ticket, const std::string& name, bool force, WallTime now);
    /// Asks for every renewal window now. Errors: InvalidArgument: nothing is ordered; Timeout.
    void renew_due(std::uint64_t ticket, WallTime now);

private:
    NameCare& care_of(const std::string& name);
    Result<void> check_renewal(const std::string& name, bool force) const;
    void keep_answers();
    void answer_due();

    Shared shared_;
    Authorities authorities_;
    Map<NameCare> names_;
    /// Tickets, and how long they wait.
    std::vector<std::pair<std::uint64_t, WallTime>> due_;
    bool is_writing_answers_{false};
    std::int64_t failed_writes_{0};
    WallTime next_write_;
};

}  // namespace nl::acme
