#include "api/operations/operation_steps.h"

#include "api/backups/backup_schedules.h"
#include "api/handling/writing.h"
#include "api/host_volumes/volume_moves.h"
#include "api/operations/operation_handlers.h"
#include "api/operations/operation_record.h"
#include "api/status.h"
#include "api/volumes/volume_nodes.h"
#include "base/check.h"
#include "wire/value_json.h"

#include <utility>

namespace nl::api {
namespace {

constexpr std::int64_t kPermanentStepFailure = 400;
constexpr std::int64_t kTemporaryStepFailure = 503;

Outcome step_succeeded(const Context&) {
    return empty_response();
}

Response step_result(Bytes bytes) {
    return {.status = 200, .headers = {}, .body = std::move(bytes)};
}

/// Runs a route's handler without its access check.
Outcome put_as_leader(std::string path, const Value& body, const Context& context) {
    Request request;
    request.method = "PUT";
    request.path = std::move(path);
    request.body = wire::write_json(body);
    const Found found = find_route(request.method, request.path);
    NL_ASSERT(found.route != nullptr);
    return found.route->handler(request, found.values, context);
}

struct StepExecutor {
    const Context& context;

    Outcome operator()(const server::step::Wait&) const { return empty_response(); }

    Outcome operator()(const server::step::Store& step) const {
        const auto update = [changed = step.operation](
                                server::OperationList& list, const Context& c
                            ) { return list.update(changed, c.wall); };
        return change_operations(context, update, step_succeeded);
    }

    Outcome operator()(const server::step::Propose& step) const {
        return propose_command(
            step.command,
            [](const Context& c, const Applied&) { return step_succeeded(c); },
            [](const Context&, const Applied& applied) -> Outcome {
                const Error& error = applied.result.error();
                return text_response(
                    error.code == ErrorCode::Conflict ? kTemporaryStepFailure
                                                      : kPermanentStepFailure,
                    error.message
                );
            }
        );
    }

    Outcome operator()(const server::step::CallNode& step) const {
        return call_node_for_item(
            context,
            step.node.str(),
            step.request,
            [](const Context&, Bytes item) -> Outcome { return step_result(std::move(item)); }
        );
    }

    Outcome operator()(const server::step::MoveSchedule& step) const {
        return step.from_node_id == step.volume.node_id
                   ? step_succeeded(context)
                   : move_backup_schedule(step.volume, step.from_node_id, context, step_succeeded);
    }

    Outcome operator()(const server::step::RecordLocation& step) const {
        const model::Node* node = context.state.node(step.node);
        return node == nullptr || !node->host_volumes.contains(step.volume.name)
                   ? step_succeeded(context)
                   : record_volume_node(step.volume, *node, context);
    }

    Outcome operator()(const server::step::ReadBackups& step) const {
        const model::HostVolume& volume = step.volume;
        NL_TRY(
            BackupRecord record,
            backup_record(context, backup_repository_name(volume.namespace_, "host", volume.name))
        );
        NL_TRY(const BackupKeys keys, backup_keys(context));
        const BackupSeries& series = record.series[volume.id];
        server::KnownBackups out{
            .has_store = backup_store(context).has_value() && !keys.keys.empty(),
            .recorded_id = is_missing(record, series.backup_id) ? "" : series.backup_id,
            .was_empty = was_always_empty(series)
        };
        for (const model::VolumeBackup& backup : record.backups) {
            if (backup.series == volume.id && !is_missing(record, backup.id)) {
                out.listed_id = backup.id;
            }
        }
        return step_result(encode(out));
    }

    Outcome operator()(const server::step::StartBackupJob& step) const {
        return register_backup_job(
            step.namespace_,
            step.job_id,
            step.order,
            context,
            [](const Context& c, const Uuid&, Index) { return step_succeeded(c); }
        );
    }

    Outcome operator()(const server::step::ReleaseServer& step) const {
        NL_TRY(const auto successor, successor_of_server(context, step.id));
        if (!successor || fmt::format("{}", context.cluster.self) != step.id) {
            return step_succeeded(context);
        }
        // The next leader continues the operation.
        return ask_servers(
            {TransferLeadership{*successor}},
            [](const Context&, const ServerAnswered& answered) -> Outcome {
                return text_response(
                    kTemporaryStepFailure,
                    answered.result ? "another server is becoming the leader"
                                    : answered.result.error().message
                );
            }
        );
    }

    Outcome operator()(const server::step::Revoke& step) const {
        return put_as_leader("/v1/cluster/revoke", Value::Map{{"ID", step.id}}, context);
    }

    Outcome operator()(const server::step::RemoveVote& step) const {
        const std::size_t servers = context.cluster.peers.size();
        for (const Peer& peer : context.cluster.peers) {
            if (fmt::format("{}", peer.id) != step.id) {
                continue;
            }
            return ask_servers(
                {RemovePeer{peer.id}},
                [servers](const Context&, const ServerAnswered& answered) -> Outcome {
                    return answered.result
                               ? step_result(fmt::format("{}", servers - 1))
                               : text_response(
                                     kTemporaryStepFailure, answered.result.error().message
                                 );
                }
            );
        }
        return step_result(fmt::format("{}", servers));
    }

    Outcome operator()(const server::step::RotateCa&) const {
        return put_as_leader("/v1/cluster/ca/rotate", Value::Map{}, context);
    }
};

}  // namespace

Outcome perform_operation_step(const server::OperationStep& step, const Context& context) {
    return std::visit(StepExecutor{context}, step);
}

Result<Bytes> result_of_operation_step(Response response) {
    if (response.status == 200) {
        return std::move(response.body);
    }
    const bool is_permanent = response.status == kPermanentStepFailure || response.status == 403;
    return fail(
        is_permanent ? ErrorCode::InvalidArgument : ErrorCode::Unavailable, "{}", response.body
    );
}

}  // namespace nl::api
