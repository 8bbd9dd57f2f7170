#pragma once
// Carries what the leaders of the regions tell each other about jobs that several regions have, and
// the commands that follow (server/regions/region_jobs.h). A duty of the leader, on its loop. Also
// asks other regions, and waits for them, on behalf of the API (api::AskRegions,
// api::AwaitRegions).

#include "agent/regions/region_paths.h"
#include "api/cluster/metrics.h"
#include "api/context.h"
#include "api/outcome.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"
#include "server/regions/region_jobs.h"
#include "state/snapshot.h"

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

class RegionJobsHost {
public:
    /// Between two looks at the state while nobody says anything.
    static constexpr Duration kLook = milliseconds(250);
    static constexpr Duration kTimeout = seconds(4);
    /// Registrations that wait for other regions at once.
    static constexpr std::size_t kWaitingMax = 1024;

    using Answered = std::function<void(api::ServerAnswered)>;
    struct Parts {
        io::EventLoop& loop;
        io::PeerClient& peers;
        RegionPaths& paths;
        std::string region;
        std::function<api::Context()> context;
        std::function<bool()> leads;
        /// A call of Founding::kRegionJobsMethod to a server of that region.
        std::function<io::PeerClient::Request(
            const std::string& address, const std::string& region, Bytes request, Duration timeout
        )>
            request;
        std::function<void(const state::Command&, std::function<void(Result<void>)>)> propose;
        /// As agent/requests/region_request.h.
        std::function<void(
            const std::string& region,
            api::Request request,
            Duration timeout,
            std::function<void(Result<api::Response>)> done
        )>
            ask;
    };
    explicit RegionJobsHost(Parts parts);

    /// Begins to look whether this server leads, on the loop.
    void start();
    /// Looks at once: this server leads from now on. Any thread.
    void wake();
    /// Another region's leader reports; `done` comes on the loop. Any thread.
    void answer(
        server::RegionReport theirs, std::function<void(Result<server::RegionReport>)> done
    );
    /// Takes a call that is about other regions; false for any other. Any thread.
    bool take(api::WaitServer& call, const Answered& done);
    /// Jobs that other regions lack. Any thread.
    void add_metrics(api::Metrics& to, const std::string& host) const;

private:
    struct Waiting {
        api::AwaitRegions call;
        Instant began;
        Instant until;
        Answered done;
    };
    void look();
    void act();
    void tell(const std::string& region, const state::Snapshot& snapshot);
    void answered(
        const std::string& region,
        const std::string& address,
        Instant sent,
        const Result<Bytes>& answer
    );
    void settle(const state::Snapshot& snapshot);
    void count(const state::Snapshot& snapshot);
    void ask_all(api::AskRegions call, const Answered& done);

    Parts parts_;
    // The loop's own.
    std::optional<server::RegionJobs> jobs_;
    std::set<std::string> calls_;
    std::vector<Waiting> waiting_;
    std::set<std::string> refusals_;

    mutable std::mutex mutex_;
    /// By region, while this server leads.
    std::map<std::string, std::size_t> lacking_;
};

}  // namespace nl::agent
