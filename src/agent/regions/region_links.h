#pragma once
// This server's dealings with other regions. Owns the ways there (region_paths.h), the exchange of
// who their servers are (region_exchange.h) and that of jobs (region_jobs_host.h); both exchanges
// run on the leader's loop and end with it. Any thread.

#include "agent/consensus/consensus.h"
#include "agent/membership/founding.h"
#include "agent/membership/join_admission.h"
#include "agent/regions/region_exchange.h"
#include "agent/regions/region_jobs_host.h"
#include "agent/regions/region_paths.h"
#include "agent/server/contexts.h"

#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace nl::agent {

class ApiPump;

class RegionLinks {
public:
    struct Parts {
        const ServerOptions& options;
        io::EventLoop& loop;
        io::PeerClient& peers;
        JoinAdmission& admission;
        Consensus& consensus;
        Contexts& contexts;
        // As those of RegionExchange::Parts.
        std::function<std::vector<std::string>()> joins;
        std::function<void(const std::string& address, std::function<void(bool answered)>)> greet;
    };

    explicit RegionLinks(Parts parts);

    /// Before consensus runs. Other regions' APIs are asked through `pump`.
    void open(ApiPump& pump);
    /// Once it runs.
    void start();

    /// A server of another region has said who it is; `done` once that is kept.
    void met(const FoundingHello& theirs, const RegionExchange::Done& done);
    // As ApiBackend::region_servers and note_region_server.
    std::vector<std::string> servers(const std::string& region) const;
    void note_server(const std::string& address, bool reached);
    /// Of the server at that address; this one's if it is not known.
    std::string region_of(const std::string& address) const;
    /// With its own.
    std::size_t known_regions() const;
    /// Of other regions, as this server knows them.
    void add_metrics(api::Metrics& metrics, const std::string& host) const;

    // While consensus runs.
    RegionExchange& exchange() const { return *exchange_; }
    RegionJobsHost& jobs() const { return *jobs_; }
    /// A call of Founding::kRegionsMethod.
    void answer_greeting(
        const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder
    );
    /// One of Founding::kRegionJobsMethod.
    void answer_jobs(const io::InboundCall& call, const std::shared_ptr<io::Responder>& responder);

private:
    RegionExchange::Parts exchange_parts();
    RegionJobsHost::Parts jobs_parts(ApiPump& pump);
    io::PeerClient::Request request(
        const char* method,
        const std::string& address,
        const std::string& region,
        Bytes body,
        Duration timeout
    ) const;
    /// A server speaks for the region that its certificate names. Errors: PermissionDenied.
    Result<void> check_speaker(const io::InboundCall& call, const std::string& region) const;
    Result<RegionGreeting> greet_back(const io::InboundCall& call);
    Result<server::RegionReport> read_report(const io::InboundCall& call) const;

    Parts parts_;
    RegionPaths paths_;
    std::unique_ptr<RegionExchange> exchange_;
    std::unique_ptr<RegionJobsHost> jobs_;
};

}  // namespace nl::agent
