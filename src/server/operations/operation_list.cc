#include "server/operations/operation_list.h"

#include "server/verdicts/evidence.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

namespace nl::server {
namespace {

bool involves_volume(const model::Operation& operation, std::string_view id) {
    return std::ranges::any_of(operation.volumes, [&](const model::OperationVolume& volume) {
        return volume.original.id == id;
    });
}

bool operations_overlap(const model::Operation& added, const model::Operation& other) {
    const auto same = [](const std::string& a, const std::string& b) {
        return !a.empty() && a == b;
    };
    // The quorum check of one server's removal does not account for another's.
    return (!added.server_id.empty() && !other.server_id.empty()) ||
           same(added.node_id, other.node_id) || same(added.target_id, other.node_id) ||
           (added.drain && same(added.node_id, other.target_id)) ||
           std::ranges::any_of(added.volumes, [&](const model::OperationVolume& volume) {
               return involves_volume(other, volume.original.id);
           });
}

/// Returns true if `other` needs a node that `added` treats as lost.
bool replaces_operation(const model::Operation& added, const model::Operation& other) {
    if (added.type == model::kMoveOperation || added.drain) {
        return false;
    }
    if (other.type == model::kMoveOperation) {
        return true;
    }
    return other.drain &&
           (added.node_id == other.node_id ||
            std::ranges::any_of(added.volumes, [&](const model::OperationVolume& volume) {
                return volume.original.node_id == other.node_id;
            }));
}

}  // namespace

const model::Operation* OperationList::find(std::string_view id) const {
    const auto found = std::ranges::find(operations, id, &model::Operation::id);
    return found == operations.end() ? nullptr : &*found;
}

const model::Operation* OperationList::last_of_volume(std::string_view volume_id) const {
    const model::Operation* out = nullptr;
    for (const model::Operation& operation : operations) {
        out = involves_volume(operation, volume_id) ? &operation : out;
    }
    return out;
}

Result<void> OperationList::add(model::Operation operation, WallTime now) {
    for (const model::Operation& other : operations) {
        if (is_running(other) && operations_overlap(operation, other) &&
            !replaces_operation(operation, other)) {
            return fail(
                ErrorCode::Conflict,
                "{} is in progress: wait for it, or cancel it with `{}`",
                describe_operation(other),
                cancel_command(other)
            );
        }
    }
    if (std::cmp_greater_equal(
            std::ranges::count_if(operations, is_running), kRunningOperationsMax
        )) {
        return fail(
            ErrorCode::ResourceExhausted,
            "{} moves, restores and removals are in progress, which is the limit: wait for one",
            kRunningOperationsMax
        );
    }
    for (model::Operation& other : operations) {
        if (is_running(other) && operations_overlap(operation, other)) {
            other.status = model::operation_status::kFailed;
            other.error = fmt::format("it was replaced by {}", describe_operation(operation));
            other.problem.clear();
            other.modify_time = now.unix_ns;
            ++other.revision;
        }
    }
    while (std::cmp_greater(
        std::ssize(operations) - std::ranges::count_if(operations, is_running),
        kFinishedOperationsMax
    )) {
        operations.erase(std::ranges::min_element(operations, {}, [](const model::Operation& one) {
            return std::pair(is_running(one), one.modify_time);
        }));
    }
    operation.create_time = operation.modify_time = now.unix_ns;
    operations.push_back(std::move(operation));
    return {};
}

Result<void> OperationList::update(model::Operation changed, WallTime now) {
    const auto found = std::ranges::find(operations, changed.id, &model::Operation::id);
    if (found == operations.end() || found->revision != changed.revision) {
        return fail(ErrorCode::Conflict, "the operation has changed meanwhile");
    }
    *found = std::move(changed);
    found->modify_time = now.unix_ns;
    ++found->revision;
    return {};
}

bool is_running(const model::Operation& operation) {
    return operation.status == model::operation_status::kRunning;
}

std::string describe_operation(const model::Operation& operation) {
    if (operation.type == model::kRemoveOperation) {
        return fmt::format("the removal of \"{}\"", operation.machine_name);
    }
    std::vector<std::string_view> names;
    names.reserve(operation.volumes.size());
    for (const model::OperationVolume& volume : operation.volumes) {
        names.push_back(volume.original.name);
    }
    return fmt::format(
        "the {} of \"{}\" to node \"{}\"",
        operation.type,
        fmt::join(names, "\", \""),
        operation.target_name
    );
}

std::string cancel_command(const model::Operation& operation) {
    using verdicts::quote_hint_argument;
    if (operation.type == model::kRemoveOperation || operation.volumes.empty()) {
        return "nomad-lite node remove -cancel " + quote_hint_argument(operation.machine_name);
    }
    const model::HostVolume& volume = operation.volumes.front().original;
    return fmt::format(
        "nomad-lite volume {} -cancel{} {}",
        operation.type,
        volume.namespace_ == "default" ? ""
                                       : " -namespace=" + quote_hint_argument(volume.namespace_),
        volume.id
    );
}

void add_operation_message(model::Operation& operation, model::OperationMessage message) {
    message.number = operation.messages.empty() ? 1 : operation.messages.back().number + 1;
    operation.messages.push_back(std::move(message));
    if (operation.messages.size() > kOperationMessagesMax) {
        operation.messages.erase(operation.messages.begin());
    }
}

}  // namespace nl::server
