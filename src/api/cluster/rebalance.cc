// Routes for rebalancing plans, runs and configuration, which Nomad does not have. See
// sched/rebalance and server/rebalancer.

#include "sched/rebalance.h"

#include "api/handling/body.h"
#include "api/handling/params.h"
#include "api/handling/reading.h"
#include "api/handling/writing.h"
#include "api/routes.h"
#include "api/status.h"
#include "expr/cron.h"
#include "expr/zone.h"
#include "state/commands/rebalance.h"
#include "state/queries/rebalancing.h"
#include "wire/json.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <memory>
#include <string>
#include <utility>

namespace nl::api {
namespace {

constexpr std::int64_t kMovesPerHourMax = 3600;
constexpr std::int64_t kMovesAtOnceMax = 100;

// ---- the plan

struct Planning {
    state::Snapshot snapshot;
    WallTime now;
    model::RebalancePlan plan;

    void work() {
        const model::Evaluation none;
        plan =
            sched::plan_rebalance({.eval = none, .snapshot = snapshot, .now = now, .rng = Rng(1)});
        // Release the snapshot, so that the waiting request does not pin it.
        snapshot = {};
    }
};

Outcome get_plan(const Request&, const PathValues&, const Context& context) {
    auto planning = std::make_shared<Planning>(
        Planning{.snapshot = context.state, .now = context.wall, .plan = {}}
    );
    return ask_servers(
        {RunAside{[planning] { planning->work(); }}},
        [planning](const Context&, const ServerAnswered& reply) -> Outcome {
            return reply.result ? json_response(wire::to_json(planning->plan))
                                : error_response(500, reply.result.error());
        }
    );
}

// ---- runs

Result<Look> get_progress(const Context& c, const Query&) {
    const model::RebalanceProgress& progress = state::rebalancing(c.state).progress;
    return Look{
        json_response(wire::to_json(progress)),
        // An index of 0 would make blocking clients poll in a busy loop.
        std::max(progress.modify_index, Index(1)),
        {state::watch_table(state::TableId::SchedulerConfig)},
        {}
    };
}

/// The state rejects a command that conflicts with the current run, and its error explains why.
Outcome refused(const Context&, const Applied& applied) {
    return error_response(409, applied.result.error());
}

Outcome start_run(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, optional_body(request));
    const std::int64_t max = int_member(body, "MaxMoves").value_or(0);
    if (max < 0) {
        return text_response(400, fmt::format("MaxMoves must not be negative, got {}", max));
    }
    model::RebalanceRun run;
    run.id = new_id(context);
    run.started_by = model::kByOperator;
    run.max_moves = max;
    commands::RebalanceRunSet command;
    command.start = run;
    return propose(
        command,
        context,
        [](const Context& c, const Applied& applied) -> Outcome {
            const auto& begun = state::rebalancing(c.state).progress.run;
            return write_response(begun ? wire::to_json(*begun) : "{}", applied.index);
        },
        refused
    );
}

Outcome stop_run(const Request&, const PathValues&, const Context& context) {
    return propose(
        commands::RebalanceRunSet{},
        context,
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{}", applied.index);
        },
        refused
    );
}

// ---- the configuration

Result<Look> get_config(const Context& c, const Query&) {
    const model::RebalanceConfiguration& config = state::rebalancing(c.state).config;
    return Look{
        json_response(wire::to_json(config)),
        std::max(config.modify_index, Index(1)),
        {state::watch_table(state::TableId::SchedulerConfig)},
        {}
    };
}

Result<void> check_number(std::string_view name, std::int64_t value, std::int64_t max) {
    if (value < 1 || value > max) {
        return fail(
            ErrorCode::InvalidArgument, "{} must be from 1 to {}, got {}", name, max, value
        );
    }
    return {};
}

Result<void> check_config(const model::RebalanceConfiguration& config, const Context& context) {
    NL_TRY_VOID(check_number("MovesPerHour", config.moves_per_hour, kMovesPerHourMax));
    NL_TRY_VOID(check_number("MovesAtOnce", config.moves_at_once, kMovesAtOnceMax));
    if (!config.schedule.empty()) {
        if (const auto cron = expr::Cron::parse(config.schedule); !cron) {
            return fail(
                ErrorCode::InvalidArgument,
                "Schedule \"{}\" is not a valid cron expression: {}",
                config.schedule,
                cron.error().message
            );
        }
    }
    const bool is_known =
        expr::is_utc(config.time_zone) || (context.agent->zones != nullptr &&
                                           context.agent->zones->find(config.time_zone) != nullptr);
    if (!is_known) {
        return fail(ErrorCode::InvalidArgument, "unknown time zone {}", config.time_zone);
    }
    return {};
}

Outcome put_config(const Request& request, const PathValues&, const Context& context) {
    NL_TRY(const auto& body, body_object(request));
    auto config = wire::from_value<model::RebalanceConfiguration>(body);
    if (!config) {
        return text_response(
            400, fmt::format("Error parsing rebalancing config: {}", config.error().message)
        );
    }
    // Apply defaults for omitted fields.
    if (member(body, "MovesPerHour") == nullptr) {
        config->moves_per_hour = state::kRebalanceMovesPerHour;
    }
    if (member(body, "MovesAtOnce") == nullptr) {
        config->moves_at_once = state::kRebalanceMovesAtOnce;
    }
    NL_TRY_VOID(check_config(*config, context));
    commands::RebalanceConfigSet command{.config = std::move(*config)};
    if (const std::string cas = text_param(request, "cas"); !cas.empty()) {
        std::uint64_t index = 0;
        const auto [end, failed] = std::from_chars(cas.data(), cas.data() + cas.size(), index);
        if (failed != std::errc() || end != cas.data() + cas.size()) {
            return text_response(400, fmt::format("cas must be an index, got \"{}\"", cas));
        }
        command.check = true;
        command.check_index = Index(index);
    }
    return propose(
        command,
        context,
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{\"Updated\":true}", applied.index);
        },
        [](const Context&, const Applied& applied) -> Outcome {
            return write_response("{\"Updated\":false}", applied.index);
        }
    );
}

constexpr Route kRebalanceRoutes[] = {
    {{kGet, "/v1/operator/rebalance/plan", Where::Server, "operator:read", ""},
     "List the allocations that rebalancing would move.",
     get_plan,
     {.answer = "RebalancePlan"}},
    {{kGet, "/v1/operator/rebalance/configuration", Where::Server, "operator:read", ""},
     "Read the automatic rebalancing configuration.",
     reads<get_config>,
     {.answer = "RebalanceConfiguration"}},
    {{kPut, "/v1/operator/rebalance/configuration", Where::Leader, "operator:write", "cas"},
     "Configure automatic rebalancing.",
     put_config,
     {.body = "RebalanceConfiguration"}},
    {{kGet, "/v1/operator/rebalance", Where::Server, "operator:read", ""},
     "Read the progress of the latest rebalancing run.",
     reads<get_progress>,
     {.answer = "RebalanceProgress"}},
    {{kPut, "/v1/operator/rebalance", Where::Leader, "operator:write", ""},
     "Rebalance now.",
     start_run,
     {.answer = "RebalanceRun"}},
    {{kDelete, "/v1/operator/rebalance", Where::Leader, "operator:write", ""},
     "Stop rebalancing. Moves in progress are completed.",
     stop_run},
};

}  // namespace

std::span<const Route> rebalance_routes() {
    return kRebalanceRoutes;
}

}  // namespace nl::api
