#include "api/verdicts/conditions.h"

#include "api/backups/backup_conditions.h"
#include "api/operations/operation_record.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>

namespace nl::api {
namespace {

/// A restart of an agent is shorter.
constexpr Duration kServerDownAfter = seconds(8);

constexpr const char* kServerDiskHelp =
    "Free space on that machine, or enlarge its disk. The server then continues by itself.";

void add_unhealthy_servers(const Context& c, std::vector<server::Condition>& out) {
    for (const Peer& peer : c.cluster.peers) {
        if (peer.id != c.cluster.self && peer.alive && !peer.stores_entries) {
            out.push_back(server::make_condition(
                server::ConditionKind::ServerDiskFull,
                {.id = peer.name,
                 .reason = "it stores no writes, as when its disk is full, so it does not count "
                           "toward the quorum",
                 .help = kServerDiskHelp}
            ));
        }
        if (!c.cluster.is_leader() || peer.alive || peer.last_contact < kServerDownAfter) {
            continue;
        }
        out.push_back(server::make_condition(
            server::ConditionKind::ServerDown,
            {.id = peer.name,
             .reason = fmt::format("the leader cannot reach it at {}", peer.address),
             .help = fmt::format(
                 "Check that the machine is on, and that its agent runs and can reach the servers. "
                 "If the machine is lost, remove it: nomad-lite node remove {}",
                 peer.name.substr(0, peer.name.rfind('.'))
             )}
        ));
    }
}

}  // namespace

std::vector<server::Condition> own_conditions(const Context& c) {
    std::vector<server::Condition> out;
    const Peer* self = c.cluster.peer(c.cluster.self);
    if (self == nullptr || c.cluster.draining) {
        return out;
    }
    if (c.cluster.leader == ServerId{}) {
        std::vector<std::string> away;
        for (const Peer& peer : c.cluster.peers) {
            if (!peer.alive) {
                away.push_back(peer.name);
            }
        }
        out.push_back(server::make_condition(
            server::ConditionKind::NoQuorum,
            {.id = "servers",
             .title = "the cluster",
             // It cannot know whether the others have a leader among themselves.
             .reason = fmt::format(
                 "server \"{}\" has no leader{}{}",
                 self->name,
                 away.empty() ? "" : ", and cannot reach ",
                 fmt::join(away, ", ")
             ),
             .help = "Start the servers that are down, or repair the network between them. Writes "
                     "and scheduling need a majority that can reach each other. Only if a majority "
                     "is lost for good, run on a remaining one: sudo nomad-lite server recover"}
        ));
    }
    if (c.cluster.is_disk_full) {
        out.push_back(server::make_condition(
            server::ConditionKind::ServerDiskFull,
            {.id = self->name,
             .reason = c.cluster.is_leader()
                           ? "its disk is full, so writes and scheduling have stopped, and other "
                             "statuses may be out of date"
                           : "its disk is full, so it does not count toward the quorum",
             .help = kServerDiskHelp}
        ));
    }
    return out;
}

bool is_own_condition(const server::Condition& condition) {
    return condition.kind == server::ConditionKind::NoQuorum ||
           condition.kind == server::ConditionKind::ServerDiskFull;
}

std::vector<server::Condition> open_conditions(
    const Context& c, const server::ConditionQuery& query
) {
    // A server that cannot decrypt the record yet still shows everything else.
    const auto operations = stored_operations(c).value_or(server::OperationList{});
    std::vector<server::Condition> out =
        server::state_conditions(c.state, operations, c.wall, query);
    add_unhealthy_servers(c, out);
    std::ranges::move(own_conditions(c), std::back_inserter(out));
    std::ranges::move(backup_conditions(c), std::back_inserter(out));
    if (c.cluster.reported) {
        std::ranges::copy(*c.cluster.reported, std::back_inserter(out));
    }
    return out;
}

}  // namespace nl::api
