#include "cli/volume/volume_restore.h"

#include "cli/operations/follow_operation.h"
#include "cli/operations/restored_jobs.h"
#include "cli/volume/volume_move.h"

#include <algorithm>
#include <utility>

namespace nl::cli {
namespace {

Result<int> cancel_lost_volume_restore(Context& context, Api& api, Doc volume) {
    const auto restores_it = [&](Doc operation) {
        return is_running_operation(operation) && operation["Type"].text() == "restore" &&
               std::ranges::any_of(operation["Volumes"].list(), [&](Doc one) {
                   return one["Original"]["ID"].text() == volume["ID"].text();
               });
    };
    NL_TRY(const Value running, find_operation(api, restores_it));
    if (running.is_null()) {
        return failure(
            "No `volume restore -to` of \"{}\" is in progress. Any other restore is a job, which "
            "`job stop` cancels.",
            volume["Name"].text()
        );
    }
    NL_TRY_VOID_OR(cancel_operation(context, api, running), "Error cancelling the restore");
    context.line("Cancelled the restore of \"{}\"", volume["Name"].text());
    return 0;
}

}  // namespace

Result<int> restore_lost_volume(Context& context, Api& api, Value::Map source) {
    for (const char* flag : {"create", "from", "from-type", "node"}) {
        if (context.flags().given(flag)) {
            return context.usage_error(
                fmt::format("-to and -cancel cannot be combined with -{}", flag)
            );
        }
    }
    NL_TRY(const Value volume, find_host_volume(api, context.argument(0)));
    if (context.on("cancel")) {
        return cancel_lost_volume_restore(context, api, volume);
    }
    NL_TRY(const Value node, find_volume_node(api, context.text("to")));
    source["VolumeIDs"] = Value::List{Doc(volume)["ID"].value()};
    source["NodeID"] = Doc(node)["ID"].value();
    NL_TRY_OR(Value started, request_operation(api, "restore", source), "Error restoring");
    if (context.on("detach")) {
        context.line("Started the restore; run this command without -detach to follow it");
        return 0;
    }
    NL_TRY(const Value ended, follow_operation(context, api, std::move(started)));
    NL_TRY_VOID_OR(operation_result(ended), "Error restoring");
    NL_TRY_VOID_OR(await_unchecked_databases(context, ended), "Error");
    return 0;
}

}  // namespace nl::cli
