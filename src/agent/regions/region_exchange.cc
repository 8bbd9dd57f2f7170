#include "agent/regions/region_exchange.h"

#include "agent/config/addresses/addresses.h"
#include "agent/peers/server_info.h"
#include "io/clock.h"
#include "io/log.h"
#include "state/commands/records.h"

#include <algorithm>
#include <charconv>
#include <utility>

namespace nl::agent {
namespace {

/// Row tags: the version, the revision, the join port, and the Unix time of the last change to a
/// status other than "alive".
constexpr const char* kVersionTag = "nomad_lite";
constexpr const char* kRevisionTag = "revision";
constexpr const char* kSerfPortTag = "serf_port";
constexpr const char* kSinceTag = "since";
/// The Unix time at which a server that had left came back.
constexpr const char* kRejoinedTag = "rejoined";
/// Addresses of the configuration that are greeted in one round.
constexpr std::size_t kGreetingsMax = 8;

std::int64_t seconds_of(WallTime time) {
    constexpr std::int64_t kSecond = 1'000'000'000;
    return time.unix_ns / kSecond;
}

/// Returns 0 if the row lacks the tag.
std::int64_t time_in_tag(const state::ServerRow& row, const char* tag) {
    const auto found = row.tags.find(tag);
    std::int64_t seconds = 0;
    if (found != row.tags.end()) {
        const std::string& text = found->second;
        std::from_chars(text.data(), text.data() + text.size(), seconds);
    }
    return seconds;
}

bool is_older(const state::ServerRow& row, Duration age) {
    return static_cast<double>(seconds_of(io::wall_now()) - time_in_tag(row, kSinceTag)) >
           age.seconds();
}

void set_status(state::ServerRow& row, const char* status) {
    row.status = status;
    row.tags[kSinceTag] = fmt::format("{}", seconds_of(io::wall_now()));
}

/// Validates a row received from another region.
bool is_sound(const state::ServerRow& row, const std::string& region) {
    const auto fits = [](const std::string& text) {
        return text.size() <= RegionExchange::kTextMax;
    };
    return row.region == region && row.name.ends_with("." + region) &&
           port_in(row.rpc_address) > 0 && !is_unspecified_ip(host_of(row.rpc_address)) &&
           (row.status == kServerAlive || row.status == kServerFailed || row.status == kServerLeft
           ) &&
           fits(row.name) && fits(row.rpc_address) && fits(row.http_address) &&
           fits(row.datacenter) && fits(row.version);
}

/// Returns the known tags, preserving the timestamp if the status is unchanged.
StringMap tags_of(const state::ServerRow& told, const state::ServerRow* old) {
    StringMap out;
    for (const char* key : {kVersionTag, kSerfPortTag}) {
        const auto found = told.tags.find(key);
        if (found != told.tags.end() && found->second.size() <= RegionExchange::kTextMax) {
            out.emplace(key, found->second);
        }
    }
    if (old != nullptr && told.status != kServerLeft && old->status == kServerLeft) {
        out[kRejoinedTag] = fmt::format("{}", seconds_of(io::wall_now()));
    } else if (old != nullptr && told.status != kServerLeft && old->tags.contains(kRejoinedTag)) {
        out[kRejoinedTag] = old->tags.find(kRejoinedTag)->second;
    }
    if (told.status != kServerAlive) {
        const bool stays =
            old != nullptr && old->status == told.status && old->tags.contains(kSinceTag);
        out[kSinceTag] = stays ? old->tags.find(kSinceTag)->second
                               : fmt::format("{}", seconds_of(io::wall_now()));
    }
    return out;
}

bool is_same(const state::ServerRow& old, state::ServerRow fresh) {
    fresh.create_index = old.create_index;
    fresh.modify_index = old.modify_index;
    return old == fresh;
}

const state::ServerRow* find_row(const state::Snapshot& state, const std::string& name) {
    for (const state::ServerRow& row : state.servers()) {
        if (row.name == name) {
            return &row;
        }
    }
    return nullptr;
}

/// Returns check-and-set indexes, so an in-flight update cannot overwrite "left". Updates to "left"
/// are unconditional, because they are never repeated.
std::vector<Index> expected_of(
    const state::Snapshot* made_of, const std::vector<state::ServerRow>& rows
) {
    std::vector<Index> out;
    if (made_of != nullptr &&
        std::ranges::any_of(rows, [](const auto& row) { return row.status != kServerLeft; })) {
        for (const state::ServerRow& row : rows) {
            const state::ServerRow* old = find_row(*made_of, row.name);
            out.push_back(old == nullptr ? Index(0) : old->modify_index);
        }
    }
    return out;
}

std::set<std::string> regions_in(const state::Snapshot& state, const std::string& own) {
    std::set<std::string> out;
    for (const state::ServerRow& row : state.servers()) {
        if (row.region != own) {
            out.insert(row.region);
        }
    }
    return out;
}

}  // namespace

std::vector<state::ServerRow> rows_of(
    const std::string& region, const std::vector<raft::Member>& members
) {
    std::vector<state::ServerRow> out;
    for (const raft::Member& member : members) {
        state::ServerRow row;
        row.server = member.id;
        row.name = member.name;
        row.region = region;
        row.rpc_address = member.address;
        row.status = kServerAlive;
        if (const auto info = decode<ServerInfo>(member.info)) {
            row.datacenter = info->datacenter;
            row.http_address = info->http_address;
            row.version = info->version;
            row.tags = {
                {kVersionTag, info->own_version},
                {kRevisionTag, info->revision},
                {kSerfPortTag, fmt::format("{}", info->serf_port)}
            };
        }
        out.push_back(std::move(row));
    }
    return out;
}

RegionGreeting RegionExchange::greeting(const api::Context& context) const {
    RegionGreeting out{
        .region = parts_.region,
        .servers = {},
        .others = {},
        .leads = context.cluster.is_leader(),
        .leader = {}
    };
    if (const api::Peer* leader = context.cluster.leader_peer()) {
        out.leader = leader->address;
    }
    for (const api::Peer& peer : context.cluster.peers) {
        state::ServerRow row;
        row.server = peer.id;
        row.name = peer.name;
        row.region = parts_.region;
        row.datacenter = peer.datacenter;
        row.rpc_address = peer.address;
        row.http_address = peer.http_address;
        row.version = peer.version;
        row.status = leaves_ ? kServerLeft : peer.alive ? kServerAlive : kServerFailed;
        row.tags = {
            {kVersionTag, peer.own_version},
            {kRevisionTag, peer.revision},
            {kSerfPortTag, fmt::format("{}", peer.serf_port)}
        };
        out.servers.push_back(std::move(row));
    }
    if (context.state) {
        for (const state::ServerRow& row : context.state.servers()) {
            if (row.region != parts_.region) {
                out.others.push_back(row);
            }
        }
    }
    return out;
}

// ---- Incoming updates

void RegionExchange::change(
    std::vector<state::ServerRow> rows,
    std::vector<std::string> gone,
    const Done& done,
    const state::Snapshot* made_of
) {
    if (rows.empty() && gone.empty()) {
        done({});
        return;
    }
    if (rows.empty()) {
        const state::commands::ServerDelete command{.names = std::move(gone)};
        parts_.propose(state::make_command(command, io::wall_now()), done);
        return;
    }
    state::commands::ServerUpsert command{.expected = expected_of(made_of, rows)};
    command.rows = std::move(rows);
    parts_.propose(
        state::make_command(command, io::wall_now()),
        [this, gone = std::move(gone), done](Result<void> kept) {
            if (kept) {
                change({}, gone, done);
            } else {
                done(std::move(kept));
            }
        }
    );
}

void RegionExchange::learn(
    const std::string& region, std::vector<state::ServerRow> told, bool is_whole, const Done& done
) {
    const state::Snapshot state = parts_.context().state;
    if (!state || region.empty() || region == parts_.region) {
        done(fail(ErrorCode::Unavailable, "this server has not loaded the cluster state yet"));
        return;
    }
    const std::set<std::string> known = regions_in(state, parts_.region);
    if (!known.contains(region) && known.size() >= kRegionsMax) {
        done(fail(ErrorCode::ResourceExhausted, "too many regions (limit {})", kRegionsMax));
        return;
    }
    std::erase_if(told, [&](const state::ServerRow& row) { return !is_sound(row, region); });
    told.resize(std::min(told.size(), kServersMax));
    std::vector<std::string> gone;
    for (const state::ServerRow& row : state.servers()) {
        if (is_whole && !told.empty() && row.region == region &&
            std::ranges::find(told, row.name, &state::ServerRow::name) == told.end()) {
            gone.push_back(row.name);
        }
    }
    for (state::ServerRow& row : told) {
        row.tags = tags_of(row, find_row(state, row.name));
    }
    std::erase_if(told, [&](const state::ServerRow& row) {
        const state::ServerRow* old = find_row(state, row.name);
        // The greeting may have been in flight when the server was marked as left.
        const bool has_just_left =
            is_whole && old != nullptr && old->status == kServerLeft && !is_older(*old, kTimeout);
        return has_just_left || (old != nullptr && is_same(*old, row));
    });
    if (!known.contains(region) && !told.empty()) {
        io::log_info(
            "server", "region {} can be reached through {}", region, told.front().rpc_address
        );
    }
    change(std::move(told), std::move(gone), done, is_whole ? &state : nullptr);
}

void RegionExchange::learn_of_others(const std::vector<state::ServerRow>& told) {
    const state::Snapshot state = parts_.context().state;
    if (!state) {
        return;
    }
    const std::set<std::string> known = regions_in(state, parts_.region);
    std::map<std::string, std::vector<state::ServerRow>> fresh;
    std::vector<state::ServerRow> left;
    for (const state::ServerRow& row : told) {
        if (row.region == parts_.region || row.region.empty()) {
            continue;
        }
        if (!known.contains(row.region)) {
            // Discover regions only through live servers.
            if (row.status == kServerAlive) {
                fresh[row.region].push_back(row);
            }
        } else if (const state::ServerRow* own = find_row(state, row.name);
                   row.status == kServerLeft && own != nullptr && own->status == kServerFailed &&
                   // The other region may have missed its return.
                   time_in_tag(row, kSinceTag) > time_in_tag(*own, kRejoinedTag)) {
            left.push_back(*own);
            set_status(left.back(), kServerLeft);
        }
    }
    const Done ignore = [](const Result<void>&) {};
    for (auto& [region, rows] : fresh) {
        learn_if_known(region, std::move(rows), 0);
    }
    change(std::move(left), {}, ignore);
}

void RegionExchange::learn_if_known(
    const std::string& region, std::vector<state::ServerRow> rows, std::size_t next
) {
    if (next >= std::min(rows.size(), kTriesMax)) {
        return;
    }
    const std::string address = rows[next].rpc_address;
    parts_.expect_key(
        address,
        [this, region, rows = std::move(rows), next](const Result<void>& known) mutable {
            if (known) {
                learn(region, std::move(rows), false, [](const Result<void>&) {});
            } else {
                learn_if_known(region, std::move(rows), next + 1);
            }
        }
    );
}

Result<RegionGreeting> RegionExchange::answer(const RegionGreeting& theirs) {
    if (theirs.region.empty() || theirs.region == parts_.region) {
        return fail(
            ErrorCode::InvalidArgument,
            "invalid cross-region request: the sender's region \"{}\" is empty or is this region",
            theirs.region
        );
    }
    if (theirs.leads) {
        learn(theirs.region, theirs.servers, true, [](const Result<void>&) {});
        learn_of_others(theirs.others);
    }
    parts_.loop.must_post([this, region = theirs.region] { heard_[region] = io::now(); });
    return greeting(parts_.context());
}

bool RegionExchange::evict_server(const std::string& name, const Done& done) {
    const state::Snapshot state = parts_.context().state;
    const state::ServerRow* row = state ? find_row(state, name) : nullptr;
    if (row == nullptr || row->region == parts_.region) {
        return false;
    }
    state::ServerRow left = *row;
    set_status(left, kServerLeft);
    change({std::move(left)}, {}, done);
    return true;
}

// ---- rounds of the leader

void RegionExchange::start() {
    parts_.loop.must_post([this] { look(); });
}

void RegionExchange::look() {
    parts_.loop.run_at(io::now() + kInterval, [this] { look(); });
    const api::Context context = parts_.context();
    if (!context.cluster.is_leader() || !context.state) {
        heard_.clear();
        greeted_.clear();
        rejections_.clear();
        return;
    }
    greet_join_addresses(context);
    ask_all(context, nullptr);
    mark_silent_regions(context);
}

void RegionExchange::ask_all(const api::Context& context, const std::shared_ptr<void>& pending) {
    for (const std::string& region : regions_in(context.state, parts_.region)) {
        heard_.try_emplace(region, io::now());
        std::vector<std::string> addresses = parts_.paths.order(context.state, region, io::now());
        addresses.resize(std::min(addresses.size(), kTriesMax));
        std::ranges::reverse(addresses);
        ask({.region = region, .addresses = std::move(addresses), .pending = pending});
    }
}

void RegionExchange::announce_leave(std::function<void()> told) {
    leaves_ = true;
    const std::shared_ptr<void> pending(nullptr, [told = std::move(told)](void*) { told(); });
    parts_.loop.must_post([this, pending] {
        const api::Context context = parts_.context();
        if (context.state) {
            ask_all(context, pending);
        }
    });
}

void RegionExchange::greet_join_addresses(const api::Context& context) {
    std::size_t greetings = 0;
    for (const std::string& address : parts_.joins()) {
        const bool is_member =
            std::ranges::find(context.cluster.peers, address, &api::Peer::address) !=
            context.cluster.peers.end();
        if (is_member || greeted_.contains(address) || ++greetings > kGreetingsMax) {
            continue;
        }
        parts_.greet(address, [this, address](bool answered) {
            if (answered) {
                parts_.loop.must_post([this, address] { greeted_.insert(address); });
            }
        });
    }
}

void RegionExchange::ask(Call call) {
    if (call.addresses.empty()) {
        return;
    }
    const std::string address = std::move(call.addresses.back());
    call.addresses.pop_back();
    parts_.expect_key(
        address,
        [this, c = std::move(call), address](const Result<void>& known) mutable {
            parts_.loop.must_post([this, c = std::move(c), address, k = known]() mutable {
                if (k) {
                    greet(std::move(c), address);
                    return;
                }
                if (k.error().code == ErrorCode::PermissionDenied) {
                    turn_away(address);
                }
                parts_.paths.note(address, false, io::now());
                ask(std::move(c));
            });
        }
    );
}

void RegionExchange::turn_away(const std::string& address) {
    std::vector<state::ServerRow> left;
    const state::Snapshot state = parts_.context().state;
    for (const state::ServerRow& row : state.servers()) {
        if (row.rpc_address == address && row.status != kServerLeft) {
            left.push_back(row);
            set_status(left.back(), kServerLeft);
        }
    }
    change(std::move(left), {}, [](const Result<void>&) {});
}

void RegionExchange::greet(Call call, const std::string& address) {
    call.sent = io::now();
    // Built first, because the callback takes `call`.
    io::PeerClient::Request request =
        parts_.request(address, call.region, encode(greeting(parts_.context())), kTimeout);
    parts_.peers.call_unary(
        std::move(request),
        [this, c = std::move(call), address](Result<Bytes> response) mutable {
            const Instant heard = io::now();
            if (response && !c.asks_leader) {
                parts_.paths.measured(c.region, heard - c.sent);
            }
            parts_.loop.must_post([this, c = std::move(c), address, a = std::move(response)](
                                  ) mutable { answered(std::move(c), address, a); });
        }
    );
}

void RegionExchange::answered(
    Call call, const std::string& address, const Result<Bytes>& response
) {
    // A rejection, for example by an older version, still shows that the server is reachable.
    const bool is_there = response || (response.error().code != ErrorCode::Unavailable &&
                                       response.error().code != ErrorCode::Timeout);
    parts_.paths.note(address, is_there, io::now());
    if (!is_there) {
        ask(std::move(call));
        return;
    }
    if (!response && rejections_.insert(response.error().message).second) {
        io::log_warn(
            "server",
            "failed to get the server list of region {}: {}",
            call.region,
            response.error().message
        );
    }
    heard_[call.region] = io::now();
    const auto theirs =
        response ? decode<RegionGreeting>(*response) : std::unexpected(response.error());
    if (!theirs || theirs->region != call.region) {
        return;
    }
    if (theirs->leads) {
        parts_.paths.prefer(call.region, address);
        learn(call.region, theirs->servers, true, [](const Result<void>&) {});
        learn_of_others(theirs->others);
    } else if (!theirs->leader.empty() && !call.asks_leader) {
        ask(
            {.region = call.region,
             .addresses = {theirs->leader},
             .asks_leader = true,
             .pending = std::move(call.pending)}
        );
    }
}

void RegionExchange::mark_silent_regions(const api::Context& context) {
    std::vector<state::ServerRow> failed;
    std::vector<std::string> forgotten;
    std::set<std::string> silent;
    for (const state::ServerRow& row : context.state.servers()) {
        if (row.region == parts_.region) {
            // The row comes from a restored snapshot of another region.
            forgotten.push_back(row.name);
            continue;
        }
        const bool is_silent = io::now() - heard_[row.region] > kSilentMax;
        if (is_silent && row.status == kServerAlive) {
            failed.push_back(row);
            set_status(failed.back(), kServerFailed);
            silent.insert(row.region);
        } else if ((is_silent || row.status == kServerLeft) && is_older(row, kForgetAfter)) {
            forgotten.push_back(row.name);
        }
    }
    for (const std::string& region : silent) {
        io::log_warn("server", "region {} has not responded for {}", region, to_string(kSilentMax));
    }
    change(std::move(failed), std::move(forgotten), [](const Result<void>&) {}, &context.state);
}

}  // namespace nl::agent
