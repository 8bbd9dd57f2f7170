#pragma once
// Reads the output of the items that have passed in a sequence (model/runs/sequence_files.h).

#include "api/outcome.h"
#include "protocol/node_calls.h"

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

namespace nl::api {

/// All that one item has written to one stream.
struct PassedOutput {
    std::uint32_t position{};
    std::uint32_t index{};
    /// "stdout" or "stderr".
    std::string_view type;
    WallTime time;
    std::string_view data;

    /// Returns the part that a request for a log asks for.
    protocol::FileFrame frame(const protocol::CallRequest& request) const;
};

/// Removes the first output from `log` if it is complete. The result points into the same bytes.
std::optional<PassedOutput> take_passed_output(std::string_view& log);

/// Returns true for the position at which the allocation's sequence has closed. That item's output
/// is in the task's own logs.
bool is_last_item(const state::AllocView& alloc, std::uint32_t position);

/// Returns the call that reads the whole log in which the wanted output is.
protocol::CallRequest passed_log_request(const Uuid& alloc, const std::string& task);

/// Gives `inner` the wanted output of the item at `position`, as if it had a log of its own.
std::unique_ptr<StreamMachine> passed_item_stream(
    std::uint32_t position, protocol::CallRequest wanted, std::unique_ptr<StreamMachine> inner
);

}  // namespace nl::api
