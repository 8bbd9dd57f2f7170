#include "model/allocation/alloc_list_stub.h"
#include "model/allocation/alloc_metric.h"
#include "model/allocation/allocation.h"
#include "model/allocation/evaluation.h"
#include "model/allocation/task_state.h"
#include "wire/json_codec.h"

#include <utility>

namespace nl::wire {
namespace {

using Lifecycles = Map<model::TaskLifecycleConfig>;

const JsonType& lifecycle_map_type() {
    static const JsonMap
        kType(codec::detail::kMap<Lifecycles>, json_type<model::TaskLifecycleConfig>);
    return kType;
}

/// The lifecycles of an allocation's tasks: Nomad names each task, and writes null for one that has
/// none.
class LifecyclesByTask final : public JsonType {
public:
    void append(std::string& out, const void* object, bool written, const JsonField* how)
        const override {
        const auto& lifecycles = *static_cast<const Lifecycles*>(object);
        if (lifecycles.empty()) {
            lifecycle_map_type().append(out, object, written, how);
            return;
        }
        char before = '{';
        for (const auto& [task, lifecycle] : lifecycles) {
            out += std::exchange(before, ',');
            append_json_string(out, task);
            out += ':';
            if (lifecycle.hook.empty()) {
                out += "null";
            } else {
                json_type<model::TaskLifecycleConfig>().append(out, &lifecycle, written, nullptr);
            }
        }
        out += '}';
    }
    Result<void> read(const Value& value, void* object, std::string_view where) const override {
        return lifecycle_map_type().read(value, object, where);
    }
    bool is_default(const void* object) const override {
        return lifecycle_map_type().is_default(object);
    }
    std::string schema(JsonSchemas& all, bool duration_text) const override {
        return "{\"type\":\"object\",\"nullable\":true,\"additionalProperties\":{\"nullable\":true,"
               "\"allOf\":[" +
               json_type<model::TaskLifecycleConfig>().schema(all, duration_text) + "]}}";
    }
};

}  // namespace

template <>
const JsonType& json_type<Lifecycles>() {
    static const LifecyclesByTask kType;
    return kType;
}

}  // namespace nl::wire

NL_WIRE_BOTH(nl::model::AllocatedCpuResources)
NL_WIRE_BOTH(nl::model::AllocatedMemoryResources)
NL_WIRE_BOTH(nl::model::AllocatedDeviceResource)
NL_WIRE_BOTH(nl::model::AllocatedTaskResources)
NL_WIRE_BOTH(nl::model::AllocatedPortMapping)
NL_WIRE_BOTH(nl::model::AllocatedSharedResources)
NL_WIRE_BOTH(nl::model::AllocatedResources)
NL_WIRE_BOTH(nl::model::DesiredTransition)
NL_WIRE_BOTH(nl::model::AllocState)
NL_WIRE_BOTH(nl::model::AllocDeploymentStatus)
NL_WIRE_BOTH(nl::model::RescheduleEvent)
NL_WIRE_BOTH(nl::model::RescheduleTracker)
NL_WIRE_BOTH(nl::model::AllocNetworkStatus)
NL_WIRE_BOTH(nl::model::AllocRollout)
NL_WIRE_BOTH(nl::model::Allocation)
NL_WIRE_BOTH(nl::model::AllocListStub)
NL_WIRE_BOTH(nl::model::NodeScoreMeta)
NL_WIRE_BOTH(nl::model::AllocMetric)
NL_WIRE_BOTH(nl::model::TaskEvent)
NL_WIRE_BOTH(nl::model::TaskState)
NL_WIRE_BOTH(nl::model::EvaluationStub)
NL_WIRE_BOTH(nl::model::Evaluation)
