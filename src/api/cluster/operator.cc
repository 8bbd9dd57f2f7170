// Routes for operators: the Raft membership, scheduler and autopilot.
#include "model/operator.h"

#include "api/handling/access.h"
#include "api/cluster/snapshot_upload.h"
#include "api/handling/body.h"
#include "api/handling/json_text.h"
#include "api/handling/listing.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "state/commands/settings.h"
#include "wire/json.h"

#include <algorithm>
#include <charconv>

namespace nl::api {
namespace {

std::optional<std::uint64_t> parse_index(std::string_view text) {
    std::uint64_t value = 0;
    const auto [end, failed] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (failed != std::errc() || end != text.data() + text.size()) {
        return {};
    }
    return value;
}

Outcome raft_configuration(const Request&, const PathValues&, const Context& context) {
    model::RaftConfigurationResponse out;
    for (const Peer& peer : context.cluster.peers) {
        out.servers.push_back(
            {.id = fmt::format("{}", peer.id),
             .node = peer.name,
             .address = peer.address,
             .leader = peer.id == context.cluster.leader,
             .voter = peer.voter,
             .raft_protocol = "3"}
        );
    }
    return json_response(wire::to_json(out));
}

Outcome remove_peer(const Request& request, const PathValues&, const Context& context) {
    if (!text_param(request, "address").empty()) {
        return text_response(
            400, "Removing a peer by address is not supported in the current raft protocol version"
        );
    }
    const std::string id = text_param(request, "id");
    if (id.empty()) {
        return text_response(400, "Must specify the peer's ID to remove");
    }
    const auto number = parse_index(id);
    if (!number || context.cluster.peer(ServerId(*number)) == nullptr) {
        return text_response(
            500, fmt::format("id \"{}\" was not found in the Raft configuration", id)
        );
    }
    return ask_servers(
        {RemovePeer{ServerId(*number)}},
        [](const Context&, const ServerAnswered& answered) {
            return answered.result ? empty_response()
                                   : error_response(500, answered.result.error());
        }
    );
}

/// As `id` of a transfer: whichever server has most of the log.
constexpr std::string_view kAnyServer = "any";

StringMap id_and_address(const Peer* peer) {
    if (peer == nullptr) {
        return {{"ID", ""}, {"Address", ""}};
    }
    return {{"ID", fmt::format("{}", peer->id)}, {"Address", peer->address}};
}

Outcome transfer(const Request& request, const PathValues&, const Context& context) {
    const std::string id = text_param(request, "id");
    const std::string address = text_param(request, "address");
    if (id.empty() == address.empty()) {
        return text_response(
            400, id.empty() ? "must specify id or address" : "must specify either id or address"
        );
    }
    if (!address.empty() && address.find(':') == std::string::npos) {
        return text_response(400, "address must be in IP:port format: not an ip:port");
    }
    const bool is_any = id == kAnyServer;
    const Peer* to = nullptr;
    for (const Peer& peer : context.cluster.peers) {
        if (fmt::format("{}", peer.id) == id || (!address.empty() && peer.address == address)) {
            to = &peer;
        }
    }
    if (to == nullptr && !is_any) {
        return text_response(
            500,
            fmt::format(
                "{} \"{}\" was not found in the Raft configuration",
                id.empty() ? "address" : "id",
                id.empty() ? address : id
            )
        );
    }
    model::LeadershipTransferResponse out;
    out.from = id_and_address(context.cluster.leader_peer());
    out.to = id_and_address(to);
    out.noop = to != nullptr && to->id == context.cluster.leader;
    if (out.noop) {
        return json_response(wire::to_json(out));
    }
    return ask_servers(
        {TransferLeadership{to == nullptr ? ServerId{} : to->id}},
        [out](const Context&, const ServerAnswered& answered) -> Outcome {
            if (!answered.result) {
                return error_response(500, answered.result.error());
            }
            return json_response(wire::to_json(out));
        }
    );
}

// ---- snapshots

/// Opens the root keys of a snapshot file, which are not readable in it. Whoever has file and key
/// has the variables.
constexpr std::string_view kSnapshotKey = "X-Nomad-Lite-Snapshot-Key";
constexpr std::string_view kSnapshotKeyRead = "x-nomad-lite-snapshot-key";

/// Sends a DownloadSource, and cuts the connection if it fails.
class DownloadMachine final : public StreamMachine {
public:
    StreamStep on(const StreamInput& input, const Context&) override {
        StreamStep step;
        if (const auto* item = std::get_if<Item>(&input)) {
            step.bytes = item->bytes;
        } else if (const auto* ended = std::get_if<SourceEnded>(&input)) {
            step.end = ended->result.has_value();
            step.cut = !step.end;
        }
        return step;
    }
};

Outcome save_snapshot(const Request&, const PathValues&, const Context&) {
    return ask_servers(
        {SaveSnapshot{}},
        [](const Context& context, ServerAnswered answered) -> Outcome {
            if (!answered.result) {
                return error_response(500, answered.result.error());
            }
            std::vector<NameValue> headers{
                {"Content-Type", "application/x-gzip"},
                {"Content-Length", fmt::format("{}", answered.download.size)},
                {"Digest", std::move(answered.text)},
                {"X-Nomad-Index", fmt::format("{}", context.state.index())},
            };
            if (!answered.keys.empty()) {
                headers.push_back({std::string(kSnapshotKey), answered.keys.front()});
            }
            return Stream{
                .headers = std::move(headers),
                .source = std::move(answered.download),
                .machine = std::make_unique<DownloadMachine>()
            };
        }
    );
}

Outcome restore_snapshot(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& force, flag(request, "force"));
    NL_TRY(const auto& keep_tokens, flag(request, "keep_tokens"));
    const auto& token = caller_of(context).token;
    const auto offset = parse_index(request.header(kUploadOffsetHeader).value_or("0"));
    if (!offset) {
        return text_response(400, fmt::format("{} must be a number", kUploadOffsetHeader));
    }
    if (request.body.empty() && *offset == 0) {
        return text_response(400, "the body must be a snapshot file");
    }
    return ask_servers(
        {RestoreSnapshot{
            .archive = request.body,
            .key = std::string(request.header(kSnapshotKeyRead).value_or("")),
            .force = force,
            .keep_token = keep_tokens && token ? token->accessor_id : "",
            .upload = std::string(request.header(kUploadIdHeader).value_or("")),
            .offset = *offset,
            .has_more = request.header(kUploadMoreHeader).has_value()
        }},
        [](const Context&, const ServerAnswered& answered) -> Outcome {
            if (!answered.result) {
                const ErrorCode code = answered.result.error().code;
                const bool theirs = code == ErrorCode::InvalidArgument ||
                                    code == ErrorCode::Corruption ||
                                    code == ErrorCode::FailedPrecondition;
                return error_response(theirs ? 400 : 500, answered.result.error());
            }
            return write_response("{}", answered.index);
        }
    );
}

// ---- scheduler

constexpr Duration kFirstConfigsWait = seconds(5);

/// Calls `respond` once a new cluster's leader has stored its configured settings, or at the
/// deadline. A caller that read the built-in ones would write them back with its own change.
Outcome after_first_configs(
    const Context& context, Instant deadline, std::function<Outcome(const Context&)> respond
) {
    const bool are_stored = context.state.scheduler_config().modify_index != Index{} &&
                            context.state.autopilot_config().modify_index != Index{};
    if (are_stored || !context.agent->stores_first_configs || context.now >= deadline) {
        return respond(context);
    }
    Parked parked;
    parked.on = WaitChange{
        {state::watch_table(state::TableId::SchedulerConfig),
         state::watch_table(state::TableId::AutopilotConfig)},
        context.state.index(),
        deadline
    };
    parked.resume = [deadline, then = std::move(respond)](const Context& later, const WaitEnd&) {
        return after_first_configs(later, deadline, then);
    };
    return parked;
}

Outcome read_scheduler(const Request& request, const Context& context) {
    return read_envelope(
        request,
        context,
        [](const Context& c, const ReadOptions&) -> Result<Look> {
            const auto& config = c.state.scheduler_config();
            model::SchedulerConfigurationResponse out;
            out.scheduler_config = config;
            return Look{
                json_response(wire::to_json(out)),
                // 0 would make whoever waits for a change ask again and again.
                std::max(config.modify_index, Index(1)),
                {state::watch_table(state::TableId::SchedulerConfig)},
                {}
            };
        }
    );
}

Outcome get_scheduler(const Request& request, const PathValues&, const Context& context) {
    return after_first_configs(
        context,
        context.now + kFirstConfigsWait,
        [request](const Context& c) { return read_scheduler(request, c); }
    );
}

struct Check {
    bool wanted = false;
    Index index;
};
std::expected<Check, Response> check_of(const Request& request) {
    const std::string text = text_param(request, "cas");
    if (text.empty()) {
        return Check{};
    }
    const auto index = parse_index(text);
    if (!index) {
        return std::unexpected(text_response(
            400,
            fmt::format(
                "Error parsing cas value: strconv.ParseUint: parsing \"{}\": invalid syntax", text
            )
        ));
    }
    return Check{true, Index(*index)};
}

Outcome put_scheduler(const Request& request, const PathValues&, const Context& context) {
    const auto body = body_object(request);
    if (!body) {
        return text_response(400, "Error parsing scheduler config: " + body.error().message);
    }
    auto config = wire::from_value<model::SchedulerConfiguration>(*body);
    if (!config) {
        return text_response(
            400, fmt::format("Error parsing scheduler config: {}", config.error().message)
        );
    }
    NL_TRY(const auto& check, check_of(request));
    if (config->scheduler_algorithm.empty()) {
        config->scheduler_algorithm = "binpack";
    }
    if (config->scheduler_algorithm != "binpack" && config->scheduler_algorithm != "spread") {
        return text_response(
            400, fmt::format("invalid scheduler algorithm: {}", config->scheduler_algorithm)
        );
    }
    config->preemption_config.ensure();
    commands::SchedulerConfigSet command{std::move(*config), check.wanted, check.index};
    const auto answer = [](bool updated) {
        return [updated](const Context&, const Applied& applied) -> Outcome {
            return write_response(
                wire::to_json(model::SchedulerSetConfigurationResponse{updated}), applied.index
            );
        };
    };
    return propose(command, context, answer(true), answer(false));
}

// ---- autopilot

Outcome get_autopilot(const Request&, const PathValues&, const Context& context) {
    return after_first_configs(
        context,
        context.now + kFirstConfigsWait,
        [](const Context& c) -> Outcome {
            return json_response(wire::to_json(c.state.autopilot_config()));
        }
    );
}

Outcome put_autopilot(const Request& request, const PathValues&, const Context& context) {
    const auto body = body_object(request);
    if (!body) {
        return text_response(400, "Error parsing autopilot config: " + body.error().message);
    }
    auto config = wire::from_value<model::AutopilotConfiguration>(*body);
    if (!config) {
        return text_response(
            400, fmt::format("Error parsing autopilot config: {}", config.error().message)
        );
    }
    NL_TRY(const auto& check, check_of(request));
    commands::AutopilotConfigSet command{std::move(*config), check.wanted, check.index};
    const auto answer = [](bool updated) {
        return [updated](const Context&, const Applied&) -> Outcome {
            return json_response(updated ? "true" : "false");
        };
    };
    return propose(command, context, answer(true), answer(false));
}

Outcome autopilot_health(const Request&, const PathValues&, const Context& context) {
    model::OperatorHealthReply out;
    std::int64_t voters = 0;
    std::int64_t healthy_voters = 0;
    for (const Peer& peer : context.cluster.peers) {
        model::ServerHealth health;
        health.id = fmt::format("{}", peer.id);
        health.name = peer.name;
        health.address = peer.address;
        health.serf_status = peer.alive ? "alive" : "failed";
        health.version = peer.version;
        health.leader = peer.id == context.cluster.leader;
        health.last_contact = peer.last_contact;
        health.last_term = static_cast<std::int64_t>(context.cluster.term.value);
        health.last_index = peer.last_index;
        health.healthy = peer.is_healthy();
        health.voter = peer.voter;
        if (const auto& since = context.cluster.stable_since; since != nullptr) {
            const auto found = since->find(peer.id);
            health.stable_since = found == since->end() ? WallTime{} : found->second;
        }
        out.servers.push_back(health);
        if (peer.voter) {
            ++voters;
            healthy_voters += peer.is_healthy() ? 1 : 0;
            out.voters.push_back(health.id);
        }
        if (health.leader) {
            out.leader = health.id;
        }
    }
    const bool led = context.cluster.leader != ServerId{};
    out.healthy = led && healthy_voters == voters;
    // How many more may fail while a majority stays.
    out.failure_tolerance = std::max<std::int64_t>(0, healthy_voters - (voters / 2 + 1));
    Response response = json_response(wire::to_json(out));
    response.status = out.healthy ? 200 : 429;
    return response;
}

Outcome license(const Request&, const PathValues&, const Context&) {
    return Response{204, {}, {}};
}

/// Whether a task asks Vault without an identity of its own for the cluster it names.
bool uses_vault_token(const model::Task& task) {
    if (!task.vault) {
        return false;
    }
    const std::string wanted =
        "vault_" + (task.vault->cluster.empty() ? std::string("default") : task.vault->cluster);
    return std::ranges::none_of(task.identities, [&](const auto& identity) {
        return identity.name == wanted;
    });
}

/// Every node here knows workload identities, and no token of Vault's is ever kept by a server:
/// only jobs can be behind.
Outcome check_vault_identities(const Request& request, const PathValues&, const Context& context) {
    return read_envelope(
        request,
        context,
        [](const Context& c, const ReadOptions&) -> Result<Look> {
            std::vector<model::JobListStub> jobs;
            for (const auto& row : c.state.jobs()) {
                const bool old = !row.job->stop &&
                                 std::ranges::any_of(row.job->task_groups, [](const auto& group) {
                                     return std::ranges::any_of(group.tasks, uses_vault_token);
                                 });
                if (old) {
                    const auto* summary = c.state.job_summary(row.job->namespace_, row.job->id);
                    jobs.push_back(job_stub(*row.job, summary, false));
                }
            }
            return Look{
                json_response(fmt::format(
                    "{{\"JobsWithoutVaultIdentity\":{},\"OutdatedNodes\":[],\"VaultTokens\":null}}",
                    jobs.empty() ? "[]" : wire::to_json(jobs)
                )),
                c.state.index(),
                {},
                {}
            };
        }
    );
}

Outcome enterprise_only(const Request&, const PathValues&, const Context&) {
    return text_response(501, std::string(kEnterpriseOnly));
}

Outcome no_utilization(const Request& request, const PathValues&, const Context&) {
    return request.method == "POST" ? text_response(501, std::string(kEnterpriseOnly))
                                    : text_response(405, std::string(kInvalidMethod));
}

constexpr Route kOperatorRoutes[] = {
    {{kGet, "/v1/operator/raft/configuration", Where::Server, "management", ""},
     "Read the Raft configuration.",
     raft_configuration,
     {.answer = "RaftConfigurationResponse"}},
    {{kDelete, "/v1/operator/raft/peer", Where::Leader, "management", "id address"},
     "Remove a server.",
     remove_peer},
    {{kPut, "/v1/operator/raft/transfer-leadership", Where::Leader, "management", "id address"},
     "Transfer leadership.",
     transfer},
    {{kGet, "/v1/operator/snapshot", Where::Server, "management", ""},
     "Save a snapshot of the cluster state.",
     save_snapshot},
    {{kPut, "/v1/operator/snapshot", Where::Leader, "management", "force keep_tokens"},
     "Restore the cluster state from a snapshot.",
     restore_snapshot},
    {{kGet, "/v1/operator/scheduler/configuration", Where::Server, "operator:read", ""},
     "Read the scheduler configuration.",
     get_scheduler},
    {{kPut, "/v1/operator/scheduler/configuration", Where::Leader, "operator:write", "cas"},
     "Configure the scheduler.",
     put_scheduler,
     {.body = "SchedulerConfiguration"}},
    {{kGet, "/v1/operator/autopilot/configuration", Where::Server, "operator:read", ""},
     "Read the autopilot configuration.",
     get_autopilot,
     {.answer = "AutopilotConfiguration"}},
    {{kPut, "/v1/operator/autopilot/configuration", Where::Leader, "operator:write", "cas"},
     "Configure autopilot.",
     put_autopilot},
    {{kGet, "/v1/operator/autopilot/health", Where::Server, "operator:read", ""},
     "Read server health.",
     autopilot_health,
     {.answer = "OperatorHealthReply"}},
    {{kGet, "/v1/operator/license", Where::Local, "operator:read", ""}, "Licenses are not used.", license},
    {{kPut, "/v1/operator/license", Where::Local, "operator:write", ""},
     "Licenses are not used.",
     enterprise_only},
    {{kPut, "/v1/operator/utilization", Where::Local, "operator:write", ""},
     "Not available in this edition.",
     no_utilization},
    {{kGet, "/v1/operator/upgrade-check/vault-workload-identity", Where::Server, "operator:read", ""
     },
     "List objects that still use legacy Vault authentication.",
     check_vault_identities},
    {{kGet | kDelete | kPut, "/v1/recommendation", Where::Local, "management", ""},
     "Not available in this edition.",
     enterprise_only},
    {{kGet, "/v1/recommendation/{id}", Where::Local, "management", ""},
     "Not available in this edition.",
     enterprise_only},
    {{kPut, "/v1/recommendations/apply", Where::Local, "management", ""},
     "Not available in this edition.",
     enterprise_only},
    {{kGet | kDelete, "/v1/recommendations", Where::Local, "management", ""},
     "Not available in this edition.",
     enterprise_only},
};

}  // namespace

std::span<const Route> operator_routes() {
    return kOperatorRoutes;
}

}  // namespace nl::api
