#include "api/jobs/nomad_clients.h"

#include "base/letters.h"
#include "base/value_access.h"
#include "wire/json.h"
#include "wire/names.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <set>

namespace nl::api {
namespace {

/// A member of a job's JSON that contains objects with added fields.
struct NestedObjects {
    std::string_view parent;
    std::string_view key;
    std::string_view type;
};
constexpr auto kNestedObjects = std::to_array<NestedObjects>({
    {"Job", "TaskGroups", "TaskGroup"},
    {"Job", "Periodic", "PeriodicConfig"},
    {"Job", "ParameterizedJob", "ParameterizedJobConfig"},
    {"Job", "Multiregion", "Multiregion"},
    {"TaskGroup", "Tasks", "Task"},
    {"TaskGroup", "Services", "Service"},
    {"TaskGroup", "Volumes", "VolumeRequest"},
    {"TaskGroup", "Migrate", "MigrateStrategy"},
    {"TaskGroup", "Disconnect", "DisconnectStrategy"},
    {"Task", "Services", "Service"},
});

/// Converts "MaxRunDuration" to "max_run_duration", and "TTL" to "ttl".
std::string field_of_key(std::string_view key) {
    const std::string lower = lower_case(key);
    std::string out;
    for (std::size_t i = 0; i < key.size(); ++i) {
        if (i > 0 && key[i] != lower[i] && key[i - 1] == lower[i - 1]) {
            out += '_';
        }
        out += lower[i];
    }
    return out;
}

bool is_service_exposed(const Value& service) {
    return !list_at(service, {"Publish"}).empty() || !list_at(service, {"Allow"}).empty();
}

/// Returns the objects in a member, which is a list, a map of volumes, or one object.
template <class V>
std::vector<V*> objects_in(V& parent, const NestedObjects& nested) {
    std::vector<V*> out;
    auto* members = parent.as_map();
    if (members == nullptr || !members->contains(nested.key)) {
        return out;
    }
    V& member = members->find(nested.key)->second;
    if (auto* list = member.as_list()) {
        for (V& item : *list) {
            out.push_back(&item);
        }
    } else if (auto* map = member.as_map(); map != nullptr && nested.key == "Volumes") {
        for (auto& entry : *map) {
            out.push_back(&entry.second);
        }
    } else if (map != nullptr) {
        out.push_back(&member);
    }
    return out;
}

class DroppedFields {
public:
    explicit DroppedFields(bool keeps_all) : keeps_all_(keeps_all) {}

    /// `submitted` is null if the object has no counterpart. The depth is that of kNestedObjects.
    void restore(Value* submitted, const Value& stored, std::string_view type) {
        if (submitted != nullptr && submitted->as_map() != nullptr && stored.as_map() != nullptr) {
            copy_fields(*submitted->as_map(), stored, type);
        } else if (type == "Service" && is_service_exposed(stored)) {
            lost_.insert(text_at(stored, {"Name"}));
        }
        for (const NestedObjects& nested : kNestedObjects) {
            if (nested.parent != type) {
                continue;
            }
            const auto candidates =
                submitted != nullptr ? objects_in(*submitted, nested) : std::vector<Value*>();
            for (const Value* old : objects_in(stored, nested)) {
                const auto found = std::ranges::find_if(candidates, [&](const Value* one) {
                    return text_at(*one, {"Name"}) == text_at(*old, {"Name"});
                });
                restore(found != candidates.end() ? *found : nullptr, *old, nested.type);
            }
        }
    }

    std::vector<std::string> warnings() const {
        std::vector<std::string> out;
        if (!kept_.empty()) {
            out.push_back(fmt::format(
                "this client does not know publish and allow, so they were kept for these "
                "services: "
                "{}; to change them, use `nomad-lite job run`",
                fmt::join(kept_, ", ")
            ));
        }
        if (!lost_.empty()) {
            out.push_back(fmt::format(
                "these services have publish or allow, and the new version removes or renames "
                "them, "
                "which ends both: {}; to set them again, use `nomad-lite job run`",
                fmt::join(lost_, ", ")
            ));
        }
        return out;
    }

private:
    void copy_fields(Value::Map& submitted, const Value& stored, std::string_view type) {
        for (const auto& [key, value] : *stored.as_map()) {
            const bool is_exposure = type == "Service" && (key == "Publish" || key == "Allow");
            const bool is_wanted =
                is_exposure || (keeps_all_ && wire::is_addition(type, field_of_key(key)));
            // A client that sends the key knows it.
            if (is_wanted && submitted.emplace(key, value).second && is_exposure &&
                is_service_exposed(stored)) {
                kept_.insert(text_at(stored, {"Name"}));
            }
        }
    }

    bool keeps_all_;
    std::set<std::string> kept_;
    std::set<std::string> lost_;
};

bool has_scaling_block(const model::Job& job) {
    return std::ranges::any_of(job.task_groups, [](const model::TaskGroup& group) {
        return static_cast<bool>(group.scaling);
    });
}

}  // namespace

bool is_from_nomad_library(const Request& request) {
    return request.header("user-agent").value_or("").starts_with("Go-http-client");
}

std::vector<std::string> keep_dropped_fields(Value& submitted, const model::Job& stored) {
    DroppedFields dropped(int_at(submitted, {"JobModifyIndex"}) > 0);
    dropped.restore(&submitted, wire::to_value(stored), "Job");
    return dropped.warnings();
}

std::optional<model::JobSubmission> source_for_nomad_start(
    const state::Snapshot& snapshot,
    const std::string& ns,
    const std::string& id,
    std::uint64_t version
) {
    const auto job = snapshot.job(ns, id);
    if (job == nullptr || !job->stop || job->version != version || !has_scaling_block(*job)) {
        return std::nullopt;
    }
    // Stopping a job disables its policies, so the version before has them as they were submitted.
    const auto before = version > 0 ? snapshot.job_version(ns, id, version - 1) : nullptr;
    return model::JobSubmission{
        .source = wire::to_json(before != nullptr ? *before : *job),
        .format = "json",
        .namespace_ = ns,
        .job_id = id,
        .version = version,
        .job_modify_index = job->job_modify_index
    };
}

}  // namespace nl::api
