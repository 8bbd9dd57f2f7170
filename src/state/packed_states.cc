#include "state/packed_states.h"

#include "base/check.h"
#include "model/allocation/instance_data.h"
#include "model/allocation/task_event_words.h"
#include "model/allocation/unreleased_image.h"
#include "model/stored_phrases.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <limits>
#include <new>

namespace nl::state {
namespace {

struct TaskStates {
    Map<model::TaskState> tasks{};
    NL_FIELDS(TaskStates, (1, tasks))
};

/// A type's position plus one stands for it. Stored: new ones go to the end, up to 31.
constexpr std::array<std::string_view, 21> kTypes{
    "Received",
    "Task Setup",
    "Building Task Directory",
    "Downloading Artifacts",
    "Driver",
    "Started",
    "Terminated",
    "Restarting",
    "Not Restarting",
    "Killing",
    "Killed",
    "Signaling",
    "Setup Failure",
    "Driver Failure",
    "Restart Signaled",
    "Sibling Task Failed",
    "Waiting for shutdown delay",
    "Leader Task Dead",
    "Main Tasks Dead",
    "Template",
    "Failed Artifact Download",
};

void pack_type(std::string& type) {
    const auto known = std::ranges::find(kTypes, type);
    if (known != kTypes.end()) {
        type.assign(1, static_cast<char>(known - kTypes.begin() + 1));
    }
}

void unpack_type(std::string& type) {
    if (type.size() == 1 && type[0] > 0 && static_cast<std::size_t>(type[0]) <= kTypes.size()) {
        type = kTypes[static_cast<std::size_t>(type[0]) - 1];
    }
}

bool is_eventful(const Map<model::TaskState>& tasks) {
    return std::ranges::any_of(tasks, [](const auto& entry) {
        const model::TaskState& task = entry.second;
        // Every task is received and set up.
        constexpr std::size_t kUsualEvents = 2;
        return task.failed || task.restarts > 0 || task.trouble || !task.paused.empty() ||
               (task.state == "pending" && task.events.size() > kUsualEvents) ||
               (task.state == "pending" && task.events.size() == kUsualEvents &&
                task.events.back().type == "Waiting") ||
               std::ranges::any_of(task.events, [](const model::TaskEvent& event) {
                   return event.type == model::kDataReplacedEvent ||
                          model::reports_unreleased_image(event);
               });
    });
}

}  // namespace

PackedStates::PackedStates(const Map<model::TaskState>& tasks) {
    if (tasks.empty()) {
        return;
    }
    TaskStates packed{tasks};
    for (auto& [name, state] : packed.tasks) {
        for (model::TaskEvent& event : state.events) {
            pack_type(event.type);
        }
    }
    hold(encode(packed), is_eventful(tasks));
}

Result<PackedStates> PackedStates::from_bytes(BytesView bytes) {
    PackedStates states;
    if (!bytes.empty()) {
        NL_TRY(const TaskStates checked, decode<TaskStates>(bytes));
        states.hold(bytes, is_eventful(checked.tasks));
    }
    return states;
}

void PackedStates::hold(BytesView bytes, bool eventful) {
    constexpr std::uint32_t kSizeMax = std::numeric_limits<std::int32_t>::max();
    NL_ASSERT(bytes.size() <= kSizeMax);
    NL_ASSERT(data_ == nullptr);
    data_ = new (::operator new(sizeof(Head) + bytes.size()))
        Head{1, static_cast<std::uint32_t>(bytes.size()) & kSizeMax, eventful};
    std::memcpy(data_ + 1, bytes.data(), bytes.size());
}

PackedStates::PackedStates(const PackedStates& other) : data_(other.data_) {
    if (data_ != nullptr) {
        ++data_->count;
    }
}

PackedStates::~PackedStates() {
    if (data_ != nullptr && --data_->count == 0) {
        ::operator delete(data_);
    }
}

BytesView PackedStates::bytes() const {
    if (data_ == nullptr) {
        return {};
    }
    return {reinterpret_cast<const char*>(data_ + 1), data_->size};
}

Map<model::TaskState> PackedStates::tasks() const {
    if (data_ == nullptr) {
        return {};
    }
    // The bytes were encoded here or checked by from_bytes(). A task state holds no free-form value,
    // so its depth is fixed and no report of a node can make this fail.
    auto states = decode<TaskStates>(bytes());
    NL_ASSERT(states.has_value());
    for (auto& [name, state] : states->tasks) {
        for (model::TaskEvent& event : state.events) {
            unpack_type(event.type);
            event.display_message = model::display_message(event);
        }
    }
    return std::move(states->tasks);
}

}  // namespace nl::state
