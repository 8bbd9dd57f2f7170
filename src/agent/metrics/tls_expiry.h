#pragma once
// When the certificates and authorities that this agent uses end: gauges for who watches metrics,
// and a line in the log once a day as the end comes near. One thread.

#include "api/cluster/metrics.h"
#include "base/time.h"

#include <string>
#include <vector>

namespace nl::agent {

class TlsExpiry {
public:
    /// From when on it is warned of, and how often.
    static constexpr Duration kWarnBefore = hours(24 * 30);
    static constexpr Duration kWarnEvery = hours(24);

    /// The files in use; others replace them. Those that cannot be read are left out: whoever uses
    /// them says so. "" is none.
    void watch(
        const std::vector<std::string>& certificates, const std::vector<std::string>& authorities
    );

    /// The certificates are renewed by the agent: one is a problem when that is long overdue.
    void expect_renewals() { is_renewed_ = true; }

    /// Nomad's gauges: the seconds until the first one of each kind ends, negative afterwards.
    void add_gauges(api::Metrics& to, WallTime now) const;
    /// One sentence for each that has ended or soon will.
    std::vector<std::string> problems(WallTime now) const;
    /// The same for the log: nothing until kWarnEvery after the last time.
    std::vector<std::string> warnings(WallTime now);

private:
    struct Watched {
        std::string file;
        std::string name;
        WallTime ends;
        bool is_authority{false};
        Duration lifetime;
    };
    std::vector<Watched> watched_;
    WallTime warned_;
    bool is_renewed_{false};
};

}  // namespace nl::agent
