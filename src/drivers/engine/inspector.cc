#include "drivers/engine/inspector.h"

#include "base/percent_encoding.h"
#include "base/value_access.h"
#include "drivers/engine/named_volumes.h"
#include "drivers/oci/directory_volumes.h"
#include "io/clock.h"
#include "io/files.h"

#include <algorithm>

namespace nl::drivers {
namespace {

constexpr Duration kInspectionTimeout = seconds(15);
constexpr std::size_t kInspectorThreads = 2;
constexpr std::size_t kRememberedPullsMax = 256;

bool query_lists(const Value& query, const char* key, const std::string& text) {
    return std::ranges::count(list_at(query, {key}), Value(text)) > 0;
}

bool writes_queried_data(const Value& query, const ListedContainer& container) {
    const std::vector<std::string> paths = text_list_at(query, {"Paths"});
    return std::ranges::any_of(container.mounts, [&](const ListedMount& mount) {
        return mount.is_writable && (query_lists(query, "Volumes", mount.volume) ||
                                     std::ranges::any_of(paths, [&](const std::string& path) {
                                         return is_path_within(mount.source, path);
                                     }));
    });
}

/// `origins` is keyed by the mount points.
Value describe_container(
    const ListedContainer& container, bool starts_at_boot, Map<VolumeOrigins> origins
) {
    Value::List mounts;
    for (const ListedMount& mount : container.mounts) {
        mounts.emplace_back(Value::Map{
            {"Volume", mount.volume},
            {"Source", mount.source},
            {"Target", mount.target},
            {"Writable", mount.is_writable},
            {"Anonymous", is_anonymous_volume(mount.volume)},
            {"Written", origins[mount.target].is_written},
            {"HasImageFiles", origins[mount.target].has_image_files}
        });
    }
    return Value::Map{
        {"Name", container.name},
        {"Project", container.project},
        {"Service", container.service},
        {"InCluster", !container.allocation.empty()},
        {"Running", container.is_running},
        {"StartsAtBoot", starts_at_boot},
        {"Mounts", std::move(mounts)}
    };
}

Value describe_image(const Value& image, WallTime tagged_by_user) {
    Value::List volumes;
    if (const Value::Map* declared = value_or_null_at(image, {"Config", "Volumes"}).as_map()) {
        for (const auto& entry : *declared) {
            volumes.emplace_back(entry.first);
        }
    }
    // The official image of PostgreSQL sets this, and so do the images that build on it.
    constexpr std::string_view kMajorVariable = "PG_MAJOR=";
    std::string major;
    for (const std::string& variable : text_list_at(image, {"Config", "Env"})) {
        major =
            variable.starts_with(kMajorVariable) ? variable.substr(kMajorVariable.size()) : major;
    }
    const WallTime tagged =
        std::max(parse_rfc3339(text_at(image, {"Created"})).value_or(WallTime{}), tagged_by_user);
    return Value::Map{
        {"ID", text_at(image, {"Id"})},
        {"Layers", list_at(image, {"RootFS", "Layers"})},
        {"Digests", list_at(image, {"RepoDigests"})},
        {"Volumes", std::move(volumes)},
        {"PostgresMajor", std::move(major)},
        {"Tagged", tagged.unix_ns}
    };
}

Result<Value::Map> describe_volume_files(const Value& query) {
    Value::Map out;
    const Value::Map* wanted = value_or_null_at(query, {"Files"}).as_map();
    if (wanted == nullptr) {
        return out;
    }
    for (const auto& [name, volume] : *wanted) {
        const std::string directory = text_at(volume, {"Directory"});
        Value::Map contents;
        for (const std::string& path : text_list_at(volume, {"Paths"})) {
            NL_TRY(contents[path], content_at(directory, path));
        }
        out[name] = Value::Map{
            {"Entries", count_volume_entries(directory)}, {"Contents", std::move(contents)}
        };
    }
    return out;
}

}  // namespace

EngineInspector::EngineInspector(
    const EngineClient& engine, const EnginePolicy& policy, Images& images, const EngineCancel& stop
)
    : engine_(engine),
      policy_(policy),
      images_(images),
      stop_(stop),
      pullers_("image-pulls", kInspectorThreads),
      workers_("inspector", kInspectorThreads) {}

void EngineInspector::inspect(Value query, std::function<void(Result<Value>)> done) {
    workers_.post([this, asked = std::move(query), respond = std::move(done)] {
        respond(answer(asked));
    });
}

Result<Value> EngineInspector::get(const std::string& target) const {
    return engine_.call("GET", target, {}, kInspectionTimeout, &stop_);
}

Result<Value> EngineInspector::answer(const Value& query) {
    Value::Map out;
    if (value_at(query, {"NeededImages"}) != nullptr) {
        images_.note_needed(text_list_at(query, {"NeededImages"}));
        images_.note_purged(text_list_at(query, {"PurgedImages"}));
        const bool collects = flag_at(query, {"CollectImages"});
        images_.remove_spare(
            collects ? Images::Occasion::Collection : Images::Occasion::Deployment, stop_
        );
    }
    // A pull that is reported as done must have its image in the same answer.
    NL_TRY(out["Pulls"], pulls(query));
    NL_TRY(out["Images"], images(query));
    NL_TRY(out["Containers"], containers(query));
    NL_TRY(out["Volumes"], volumes(query));
    NL_TRY(out["Files"], describe_volume_files(query));
    std::vector<std::string> paths = text_list_at(query, {"Paths"});
    std::erase_if(paths, [&](const std::string& path) {
        return !policy_.volumes_enabled || !io::exists(path);
    });
    out["Paths"] = Value::List(paths.begin(), paths.end());
    return Value(std::move(out));
}

Result<Value::List> EngineInspector::containers(const Value& query) const {
    Value::List out;
    const std::string project = text_at(query, {"Project"});
    if (project.empty()) {
        return out;
    }
    NL_TRY(auto all, list_containers(engine_, kInspectionTimeout, stop_));
    for (ListedContainer& one : all) {
        const bool is_outside = one.allocation.empty();
        if (is_outside ? one.project != project && !writes_queried_data(query, one)
                       : !query_lists(query, "Allocations", one.allocation)) {
            continue;
        }
        Map<VolumeOrigins> origins;
        for (ListedMount& mount : one.mounts) {
            if (!is_anonymous_volume(mount.volume)) {
                continue;
            }
            // The list has no source for an anonymous volume.
            const Value volume = get("/volumes/" + mount.volume).value_or(Value());
            mount.source = text_at(volume, {"Mountpoint"});
            if (!is_outside && query_lists(query, "Keep", mount.target)) {
                NL_TRY_VOID(
                    hold_volume(engine_, policy_.call_timeout, stop_, mount.volume, one.image)
                );
            }
            if (!is_outside && query_lists(query, "Writes", mount.target)) {
                const WallTime created =
                    parse_rfc3339(text_at(
                                      get("/containers/" + one.id + "/json").value_or(Value()),
                                      {"Created"}
                                  ))
                        .value_or(WallTime{});
                origins[mount.target] = find_volume_origins(mount.source, created);
            }
        }
        const Value details =
            is_outside ? get("/containers/" + one.id + "/json").value_or(Value()) : Value();
        out.push_back(describe_container(
            one,
            text_at(details, {"HostConfig", "RestartPolicy", "Name"}) == "always",
            std::move(origins)
        ));
    }
    return out;
}

Result<Value::Map> EngineInspector::volumes(const Value& query) const {
    Value::Map out;
    for (const std::string& name : text_list_at(query, {"Volumes"})) {
        const auto volume = get("/volumes/" + percent_encode(name));
        if (!volume && volume.error().code != ErrorCode::NotFound) {
            return std::unexpected(volume.error());
        }
        if (volume && is_plain_local_volume(*volume)) {
            out[name] = text_at(*volume, {"Mountpoint"});
        }
    }
    return out;
}

Result<Value::Map> EngineInspector::images(const Value& query) const {
    Value::Map out;
    for (const std::string& name : text_list_at(query, {"Images"})) {
        auto image = get("/images/" + percent_encode(name) + "/json");
        // In the containerd image store, an image whose tag has moved is known only by its digest.
        if (const std::size_t at = name.find("@sha256:"); !image && at != std::string::npos) {
            image = get("/images/" + percent_encode(name.substr(at + 1)) + "/json");
        }
        if (image) {
            out[name] = describe_image(*image, images_.user_tag_time(*image));
        } else if (image.error().code != ErrorCode::NotFound &&
                   image.error().code != ErrorCode::InvalidArgument) {
            return std::unexpected(image.error());
        }
    }
    return out;
}

Result<Value::Map> EngineInspector::pulls(const Value& query) {
    Value::Map out;
    const std::scoped_lock lock(mutex_);
    for (const std::string& image : text_list_at(query, {"Pull"})) {
        const std::string key = text_at(query, {"PullID"}) + "/" + image;
        if (const auto known = pulls_.find(key); known != pulls_.end()) {
            if (known->second) {
                out[image] = known->second.value_or("");
            }
            continue;
        }
        if (pulls_.size() >= kRememberedPullsMax) {
            std::erase_if(pulls_, [](const auto& entry) { return entry.second.has_value(); });
        }
        if (pulls_.size() >= kRememberedPullsMax) {
            return fail(
                ErrorCode::ResourceExhausted,
                "the node is already pulling {} images; try again later",
                kRememberedPullsMax
            );
        }
        pulls_[key] = std::nullopt;
        pullers_.post([this, key, image] { pull(key, image); });
    }
    return out;
}

void EngineInspector::pull(const std::string& key, const std::string& image) {
    ContainerPlan plan;
    plan.image = image;
    plan.force_pull = true;
    plan.pull_timeout = policy_.image_pull_timeout;
    const auto pulled = images_.acquire(plan, key, [](const std::string&) {}, stop_);
    // Unless a task starts to use the image, it is removed after the usual delay.
    images_.release(key, io::now());
    const std::scoped_lock lock(mutex_);
    pulls_[key] = pulled ? "" : pulled.error().message;
}

}  // namespace nl::drivers
