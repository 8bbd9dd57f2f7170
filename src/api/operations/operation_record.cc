#include "api/operations/operation_record.h"

#include "api/cluster/internal_record.h"
#include "api/handling/access.h"
#include "api/handling/writing.h"
#include "wire/json.h"

#include <algorithm>
#include <utility>

namespace nl::api {

Result<server::OperationList> stored_operations(const Context& context) {
    NL_TRY(const std::string json, read_internal_record(context, server::kOperationsPath));
    return wire::from_json<server::OperationList>(json);
}

state::WatchKey watch_operations() {
    return state::watch_row(TableId::Variables, "default", server::kOperationsPath);
}

Index operations_index(const Context& context) {
    const state::VariableRow* row = context.state.variable("default", server::kOperationsPath);
    return row == nullptr ? Index(1) : row->meta.modify_index;
}

bool may_see_operation(const Context& context, const model::Operation& operation) {
    return may_manage(context) ||
           (operation.type != model::kRemoveOperation &&
            std::ranges::all_of(operation.volumes, [&](const model::OperationVolume& volume) {
                return may(context, volume.original.namespace_, policy::Capability::HostVolumeRead);
            }));
}

Outcome change_operations(
    const Context& context,
    std::function<Result<void>(server::OperationList&, const Context&)> change,
    AfterOperationWrite then
) {
    const auto make = [change = std::move(change)](const Context& c) -> Result<std::string> {
        NL_TRY(server::OperationList list, stored_operations(c));
        NL_TRY_VOID(change(list, c));
        return wire::to_json(list);
    };
    return write_internal_record({server::kOperationsPath, make, std::move(then)}, context);
}

Outcome change_operation(
    const std::string& id,
    const Context& context,
    std::function<void(model::Operation&)> change,
    AfterOperationWrite then
) {
    const auto change_list = [id, change = std::move(change)](
                                 server::OperationList& list, const Context& c
                             ) -> Result<void> {
        const model::Operation* stored = list.find(id);
        if (stored == nullptr) {
            return fail(ErrorCode::NotFound, "operation not found");
        }
        model::Operation changed = *stored;
        change(changed);
        return list.update(std::move(changed), c.wall);
    };
    return change_operations(context, change_list, std::move(then));
}

Result<model::Operation> new_operation(
    std::string_view type, std::string_view phase, const model::Node* target, const Context& context
) {
    model::Operation out;
    out.id = new_id(context).str();
    out.type = type;
    out.phase = phase;
    if (target != nullptr) {
        out.target_id = target->id.str();
        out.target_name = target->name;
    }
    return out;
}

Outcome add_operation(
    const model::Operation& operation, const Context& context, AfterOperationWrite then
) {
    const auto add = [operation](server::OperationList& list, const Context& c) {
        return list.add(operation, c.wall);
    };
    return change_operations(context, add, std::move(then));
}

AfterOperationWrite respond_with_operation(std::string id) {
    return [id = std::move(id)](const Context& context) -> Outcome {
        NL_TRY(const server::OperationList list, stored_operations(context));
        const model::Operation* operation = list.find(id);
        if (operation == nullptr) {
            return fail(ErrorCode::NotFound, "operation not found");
        }
        return write_response(wire::to_json(*operation), operations_index(context));
    };
}

}  // namespace nl::api
