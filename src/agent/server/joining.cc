// `server join` and what comes of it: servers of this region that are asked in, and other regions,
// whose servers tell of themselves from then on (region_exchange.h).
#include "agent/config/addresses.h"
#include "agent/requests/region_request.h"
#include "agent/server/server_host.h"
#include "io/clock.h"
#include "io/log.h"

#include <algorithm>
#include <atomic>

namespace nl::agent {
namespace {

constexpr Duration kHelloTimeout = seconds(3);
/// How long a server that was asked in may take to be one of us.
constexpr Duration kJoinWithin = seconds(8);
constexpr Duration kJoinPoll = milliseconds(20);

}  // namespace

/// One request to join several addresses.
struct ServerHost::Joining {
    std::function<void(api::ServerAnswered)> done;
    Instant deadline;
    std::mutex mutex;
    std::size_t open{0};
    std::int64_t joined{0};
    std::string problem;

    void end(const std::string& why) {
        std::function<void(api::ServerAnswered)> last;
        api::ServerAnswered answer;
        {
            const std::lock_guard lock(mutex);
            joined += why.empty() ? 1 : 0;
            problem = why.empty() ? problem : why;
            if (--open > 0) {
                return;
            }
            last = std::exchange(done, nullptr);
            answer.joined = joined;
            if (joined == 0) {
                answer.result = fail(ErrorCode::Unavailable, "{}", problem);
            }
        }
        last(std::move(answer));
    }
};

void ServerHost::join_servers(
    const std::vector<std::string>& addresses, std::function<void(api::ServerAnswered)> done
) {
    auto joining = std::make_shared<Joining>();
    joining->done = std::move(done);
    joining->deadline = io::now() + kJoinWithin;
    joining->open = addresses.size();
    joins_->guard().name(addresses);
    if (running_) {
        autopilot_->readmit_all();
    }
    // The servers named learn of this cluster and ask to be added.
    if (const std::string leads = leader().address; !leads.empty()) {
        const NamedServers named{addresses};
        peers_->call_unary(
            joins_->request(leads, Founding::kNameMethod, encode(named), kHelloTimeout),
            [](const Result<Bytes>&) {}
        );
    }
    for (const std::string& address : addresses) {
        say_hello(address, [this, joining, address](const Result<FoundingHello>& theirs) {
            if (!theirs) {
                joining->end(fmt::format("{}: {}", address, theirs.error().message));
            } else if (!running_) {
                // Without a cluster of our own we go to theirs.
                founding_->add_join(address);
                joining->end("");
            } else if (!theirs->region.empty() && theirs->region != options_.region) {
                met_other_region(*theirs, [joining, address](const Result<void>& kept) {
                    joining->end(kept ? "" : fmt::format("{}: {}", address, kept.error().message));
                });
            } else if (theirs->cluster &&
                       theirs->cluster->cluster != replica_->membership().cluster) {
                joining->end(fmt::format("{} belongs to another cluster", address));
            } else {
                leader_loop_.must_post([this, joining, id = theirs->self.id] {
                    await_member(joining, id);
                });
            }
        });
    }
}

void ServerHost::await_member(const std::shared_ptr<Joining>& joining, ServerId id) {
    const api::Context seen = context();
    const api::Peer* peer = seen.cluster.peer(id);
    if (peer != nullptr && peer->alive) {
        joining->end("");
        return;
    }
    if (io::now() >= joining->deadline) {
        joining->end(fmt::format("server {} was asked in and has not come yet", id));
        return;
    }
    leader_loop_.run_at(io::now() + kJoinPoll, [this, joining, id] { await_member(joining, id); });
}

void ServerHost::met_member(const FoundingHello& theirs) {
    if (!running_ || is_unspecified_ip(host_of(theirs.self.address))) {
        return;
    }
    const raft::Membership members = replica_->membership();
    if (theirs.cluster && theirs.cluster->cluster == members.cluster &&
        members.find(theirs.self.id) != nullptr) {
        replica_->note_address(theirs.self.id, theirs.self.address);
    }
}

void ServerHost::say_hello(
    const std::string& address, std::function<void(Result<FoundingHello>)> done
) {
    joins_->expect_key(
        *peers_,
        address,
        [this, address, done = std::move(done)](const Result<void>& known) {
            if (!known) {
                done(std::unexpected(known.error()));
                return;
            }
            FoundingHello hello = founding_->greeting();
            if (running_) {
                hello.cluster = replica_->membership();
            }
            peers_->call_unary(
                joins_->request(address, Founding::kHelloMethod, encode(hello), kHelloTimeout),
                [done](const Result<Bytes>& answer) {
                    done(answer ? decode<FoundingHello>(*answer) : std::unexpected(answer.error()));
                }
            );
        }
    );
}

void ServerHost::look_for_moved_members() {
    for (const std::string& address : founding_->joins()) {
        say_hello(address, [this](const Result<FoundingHello>& theirs) {
            if (theirs && theirs->region == options_.region) {
                met_member(*theirs);
            }
        });
    }
}

// ---- other regions

void ServerHost::met_other_region(
    const FoundingHello& theirs, const std::function<void(Result<void>)>& done
) {
    if (!running_) {
        done(std::unexpected(no_leader()));
        return;
    }
    const std::vector<raft::Member> members =
        theirs.cluster ? theirs.cluster->members : std::vector<raft::Member>{theirs.self};
    regions_->learn(
        theirs.region,
        rows_of(theirs.region, members),
        false,
        [region = theirs.region, done](Result<void> kept) {
            if (!kept) {
                io::log_warn(
                    "server", "the way to region {} is not kept: {}", region, kept.error().message
                );
            }
            done(std::move(kept));
        }
    );
}

std::unique_ptr<RegionExchange> ServerHost::make_regions() {
    return std::make_unique<RegionExchange>(RegionExchange::Parts{
        .loop = leader_loop_,
        .peers = *peers_,
        .paths = region_paths_,
        .region = options_.region,
        .context = [this] { return context(); },
        .request =
            [this](
                const std::string& address,
                const std::string& region,
                Bytes greeting,
                Duration timeout
            ) {
                io::PeerClient::Request request = joins_->request(
                    address, Founding::kRegionsMethod, std::move(greeting), timeout
                );
                request.expected_name = server_name(region);
                return request;
            },
        .expect_key = [this](
                          const std::string& address, RegionExchange::Done done
                      ) { joins_->expect_key(*peers_, address, std::move(done)); },
        .propose =
            [this](const state::Command& command, RegionExchange::Done done) {
                propose_request(
                    encode(command),
                    true,
                    [done = std::move(done)](const Result<Outcome>& outcome) {
                        done(outcome ? outcome->result : std::unexpected(outcome.error()));
                    }
                );
            },
        .joins = [this] { return founding_->joins(); },
        .greet =
            [this](const std::string& address, std::function<void(bool)> answered) {
                say_hello(
                    address,
                    [this, answered = std::move(answered)](const Result<FoundingHello>& theirs) {
                        if (theirs && !theirs->region.empty() &&
                            theirs->region != options_.region) {
                            met_other_region(*theirs, [](const Result<void>&) {});
                        }
                        answered(theirs.has_value());
                    }
                );
            }
    });
}

std::unique_ptr<RegionJobsHost> ServerHost::make_region_jobs() {
    return std::make_unique<RegionJobsHost>(RegionJobsHost::Parts{
        .loop = leader_loop_,
        .peers = *peers_,
        .paths = region_paths_,
        .region = options_.region,
        .context = [this] { return context(); },
        .leads = [this] { return leader().self; },
        .request =
            [this](
                const std::string& address,
                const std::string& region,
                Bytes report,
                Duration timeout
            ) {
                io::PeerClient::Request request = joins_->request(
                    address, Founding::kRegionJobsMethod, std::move(report), timeout
                );
                request.expected_name = server_name(region);
                return request;
            },
        .propose =
            [this](const state::Command& command, std::function<void(Result<void>)> done) {
                propose_internal(command, [done = std::move(done)](const Result<Outcome>& outcome) {
                    done(outcome ? outcome->result : std::unexpected(outcome.error()));
                });
            },
        .ask =
            [this](
                const std::string& region,
                api::Request request,
                Duration timeout,
                std::function<void(Result<api::Response>)> done
            ) {
                static_cast<void>(
                    ask_region(*pump_, region, std::move(request), timeout, std::move(done))
                );
            }
    });
}

std::vector<std::string> ServerHost::region_servers(const std::string& region) {
    return region_paths_.order(snapshot(), region, io::now());
}

void ServerHost::note_region_server(const std::string& address, bool reached) {
    region_paths_.note(address, reached, io::now());
}

std::size_t ServerHost::known_regions() const {
    std::set<std::string> out{options_.region};
    if (const state::Snapshot state = snapshot()) {
        for (const state::ServerRow& row : state.servers()) {
            if (row.status != kServerLeft) {
                out.insert(row.region);
            }
        }
    }
    return out.size();
}

void ServerHost::add_region_metrics(api::Metrics& metrics, const std::string& host) const {
    region_paths_.add_metrics(metrics, snapshot(), options_.region, host);
    if (running_) {
        region_jobs_->add_metrics(metrics, host);
    }
}

}  // namespace nl::agent
