#pragma once
// How regions know each other's servers without gossip. Each region is a cluster of its own and
// keeps the others' servers in its state (state::ServerRow), so that any server passes requests on.
// Its leader tells the leader of each other region, every few seconds, who its own servers are and
// how they do, and hears the same; what a region says of itself counts, and what it says of third
// ones only makes them known. With server.encrypt a server has to show the key before it counts. A
// region that nobody has heard of for a while counts as failed, and is forgotten after a day.

#include "agent/regions/region_paths.h"
#include "api/context.h"
#include "base/codec.h"
#include "io/grpc/peer_client.h"
#include "io/loop.h"
#include "raft/message.h"
#include "state/command.h"
#include "state/rows.h"

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace nl::agent {

/// What a server tells one of another region, and is answered.
struct RegionGreeting {
    std::string region;
    /// The servers of that region, as its leader sees them.
    std::vector<state::ServerRow> servers;
    /// Servers of third regions.
    std::vector<state::ServerRow> others;
    /// Whether the sender leads its region; only then are `servers` the last word.
    bool leads{};
    /// RPC address of the region's leader; "" if there is none.
    std::string leader;
    NL_FIELDS(RegionGreeting, (1, region), (2, servers), (3, others), (4, leads), (5, leader))
};

class RegionExchange {
public:
    static constexpr Duration kInterval = seconds(5);
    static constexpr Duration kTimeout = seconds(4);
    /// Servers that are asked in one round, if those before them don't answer.
    static constexpr std::size_t kTriesMax = 2;
    /// A region that was silent for this long counts as failed.
    static constexpr Duration kSilentMax = seconds(30);
    /// How long servers that failed or left are remembered.
    static constexpr Duration kForgetAfter = hours(24);
    static constexpr std::size_t kRegionsMax = 64;
    static constexpr std::size_t kServersMax = 64;
    /// Of a name, an address or a version.
    static constexpr std::size_t kTextMax = 255;

    using Done = std::function<void(Result<void>)>;
    struct Parts {
        io::EventLoop& loop;
        io::PeerClient& peers;
        RegionPaths& paths;
        std::string region;
        std::function<api::Context()> context;
        /// A call of Founding::kRegionsMethod to a server of that region.
        std::function<io::PeerClient::Request(
            const std::string& address, const std::string& region, Bytes request, Duration timeout
        )>
            request;
        /// As JoinAdmission::expect_key.
        std::function<void(const std::string& address, Done)> expect_key;
        /// Any server's, whoever leads.
        std::function<void(const state::Command&, Done)> propose;
        /// Servers that the configuration says to join; they may be of another region.
        std::function<std::vector<std::string>()> joins;
        /// Says hello to one; `answered` comes on any thread, with false if it was not reached.
        std::function<void(const std::string& address, std::function<void(bool answered)>)> greet;
    };
    explicit RegionExchange(Parts parts) : parts_(std::move(parts)) {}

    /// Begins the rounds, on the loop.
    void start();

    /// Keeps what a region says of its own servers. Any thread; `done` once it is kept, or was
    /// known. `is_whole`: its leader's greeting; servers that it does not name are no longer there.
    void learn(
        const std::string& region,
        std::vector<state::ServerRow> told,
        bool is_whole,
        const Done& done
    );
    /// Another region's leader tells of itself. Any thread. Errors: InvalidArgument.
    Result<RegionGreeting> answer(const RegionGreeting& theirs);
    /// An operator says that a server of another region is gone; false if there is none of that
    /// name.
    bool send_away(const std::string& name, const Done& done);
    /// The region's last server ends for good: the others hear so, and then `told` is called, on
    /// any thread. Any thread.
    void take_leave(std::function<void()> told);

private:
    struct Call {
        std::string region;
        /// The next one last.
        std::vector<std::string> addresses;
        Instant sent{};
        bool asks_leader{false};
        /// Gone once the call has ended, whatever came of it.
        std::shared_ptr<void> pending{};
    };
    RegionGreeting greeting(const api::Context& context) const;
    void look();
    void ask_all(const api::Context& context, const std::shared_ptr<void>& pending);
    void look_for_joins(const api::Context& context);
    void ask(Call call);
    void greet(Call call, const std::string& address);
    /// A server that does not know the key for joining is none of a region that we know.
    void turn_away(const std::string& address);
    /// Learns of a region that a third one tells of, once one of its servers has shown the key.
    void learn_if_known(
        const std::string& region, std::vector<state::ServerRow> rows, std::size_t next
    );
    void answered(Call call, const std::string& address, const Result<Bytes>& answer);
    void learn_of_others(const std::vector<state::ServerRow>& told);
    void judge_silent(const api::Context& context);
    /// Puts and removes rows, the first before the others; either may be none. With `made_of`,
    /// nothing changes if one of the rows has changed since that state: the next round looks again.
    void change(
        std::vector<state::ServerRow> rows,
        std::vector<std::string> gone,
        const Done& done,
        const state::Snapshot* made_of = nullptr
    );

    Parts parts_;
    std::atomic<bool> leaves_{false};
    // The loop's own.
    /// Since this server leads: when each region was heard of last.
    std::map<std::string, Instant> heard_;
    /// Addresses to join that have said who they are.
    std::set<std::string> greeted_;
    /// That were logged.
    std::set<std::string> refusals_;
};

/// A region's servers as its members describe themselves: what the first hello of a join tells.
std::vector<state::ServerRow> rows_of(
    const std::string& region, const std::vector<raft::Member>& members
);

}  // namespace nl::agent
