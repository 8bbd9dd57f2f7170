#include "cli/deploy/preview.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "detect/label.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::size_t kHostLabelMax = 63;
/// Keeps "nomad/jobs/ID" within the length limit of a variable path.
constexpr std::size_t kPreviewIdMax = 117;

/// Returns mutable pointers to the objects under `key`, which may be a list or a single block.
std::vector<Value::Map*> objects_in(Value::Map& parent, std::string_view key) {
    std::vector<Value::Map*> out;
    const auto at = parent.find(key);
    if (at != parent.end() && at->second.as_map() != nullptr) {
        out.push_back(at->second.as_map());
    } else if (at != parent.end() && at->second.as_list() != nullptr) {
        for (Value& item : *at->second.as_list()) {
            if (item.as_map() != nullptr) {
                out.push_back(item.as_map());
            }
        }
    }
    return out;
}

Doc field_of(const Value::Map& object, std::string_view key) {
    const auto at = object.find(key);
    return at == object.end() ? Doc() : Doc(at->second);
}

/// A preview may read the job's volumes, and creates its own where the job does.
bool keeps_volume(Doc volume) {
    return volume["ReadOnly"].flag() || volume["Create"].flag();
}

class PreviewMaker {
public:
    PreviewMaker(std::string job, std::string id, std::string host)
        : job_(std::move(job)), id_(std::move(id)), host_(std::move(host)) {}

    Result<void> change(Value::Map& job) {
        for (Value::Map* group : objects_in(job, "TaskGroups")) {
            const bool is_private = field_of(*group, "Networks").at(0)["Mode"].text() == "bridge";
            change_services(*group, is_private);
            for (Value::Map* task : objects_in(*group, "Tasks")) {
                change_services(*task, is_private);
            }
        }
        for (Value::Map* group : objects_in(job, "TaskGroups")) {
            NL_TRY_VOID(change_group(*group));
        }
        return {};
    }

private:
    /// Renames the services, because services with the same name share traffic.
    void change_services(Value::Map& owner, bool is_private) {
        for (Value::Map* service : objects_in(owner, "Services")) {
            const std::string name = field_of(*service, "Name").text();
            // Empty names and names containing ${JOB} already derive from the job's name.
            if (!name.empty() && !name.contains("${JOB}") && !name.contains("${BASE}")) {
                // On the private network, the name "db" resolves to the service "JOB-db".
                const std::string prefix = detect::as_label(job_);
                const std::string whole = name == job_ ? id_
                                          : is_private && name.starts_with(prefix + "-")
                                              ? id_ + name.substr(prefix.size())
                                              : id_ + "-" + name;
                services_[name] =
                    whole.size() <= kHostLabelMax
                        ? whole
                        : fmt::format(
                              "{}-{:08x}", detect::as_label(whole, kHostLabelMax - 9), crc32c(whole)
                          );
                (*service)["Name"] = services_[name];
            }
            Value::List kept;
            for (Value::Map* publish : objects_in(*service, "Publish")) {
                if (uses_preview_host(*publish)) {
                    (*publish)["Hosts"] = Value::List{Value(host_)};
                    // These are the main job's names too.
                    publish->erase("RedirectFrom");
                    kept.emplace_back(*publish);
                }
            }
            (*service)["Publish"] = std::move(kept);
            for (Value::Map* check : objects_in(*service, "Checks")) {
                for (Value::Map* header : objects_in(*check, "Header")) {
                    if (header->contains("Host") && !host_.empty()) {
                        (*header)["Host"] = Value::List{Value(host_)};
                    }
                }
            }
            // Load balancers read the tags and would route the main job's traffic to the preview.
            service->erase("Tags");
            service->erase("CanaryTags");
        }
    }

    /// Makes the preview's services accept calls from the preview instead of the main job.
    void change_callers(Value::Map& owner) const {
        for (Value::Map* service : objects_in(owner, "Services")) {
            Value::List callers;
            for (const Doc entry : field_of(*service, "Allow").list()) {
                const auto renamed = services_.find(entry.text());
                callers.emplace_back(
                    entry.text() == "job:" + job_ ? "job:" + id_
                    : renamed != services_.end()  ? renamed->second
                                                  : entry.text()
                );
            }
            if (!callers.empty()) {
                (*service)["Allow"] = std::move(callers);
            }
        }
    }

    /// The preview's host name replaces the job's first host name, with all its paths.
    bool uses_preview_host(const Value::Map& publish) {
        if (host_.empty() || field_of(publish, "Port").integer() != 0) {
            return false;
        }
        const Value::List& hosts = field_of(publish, "Hosts").list();
        if (!first_host_) {
            first_host_ = hosts.empty() ? Value() : hosts.front();
        }
        return hosts.empty() ? first_host_->is_null() : std::ranges::count(hosts, *first_host_) > 0;
    }

    Result<void> change_group(Value::Map& group) {
        if (field_of(group, "Count").integer() > 1) {
            group["Count"] = 1;
        }
        group.erase("Scaling");
        change_callers(group);
        for (Value::Map* update : objects_in(group, "Update")) {
            if (field_of(*update, "Canary").integer() > 1) {
                (*update)["Canary"] = 1;
            }
        }
        const auto tasks = objects_in(group, "Tasks");
        const bool has_containers = std::ranges::all_of(tasks, [](const Value::Map* task) {
            return field_of(*task, "Config")["image"].text() != "";
        });
        free_ports(group, has_containers);
        for (Value::Map* task : tasks) {
            for (Value::Map* resources : objects_in(*task, "Resources")) {
                free_ports(*resources, false);
            }
            rewrite_references(*task);
            change_callers(*task);
            for (Value::Map* config : objects_in(*task, "Config")) {
                change_container_volumes(*config);
            }
            NL_TRY_VOID(replace_volume_mounts(*task, field_of(group, "Volumes")));
        }
        for (Value::Map* volumes : objects_in(group, "Volumes")) {
            std::erase_if(*volumes, [](const auto& entry) { return !keeps_volume(entry.second); });
            for (auto& [label, volume] : *volumes) {
                if (Doc(volume)["Create"].flag()) {
                    const std::string source = id_ + "_" + Doc(volume)["Source"].text();
                    (*volume.as_map())["Source"] = source;
                }
            }
        }
        return {};
    }

    static void free_ports(Value::Map& owner, bool are_mapped) {
        for (Value::Map* network : objects_in(owner, "Networks")) {
            const std::string mode = field_of(*network, "Mode").text();
            Value::List ports = field_of(*network, "DynamicPorts").list();
            for (Value::Map* port : objects_in(*network, "ReservedPorts")) {
                if ((are_mapped || (!mode.empty() && mode != "host")) &&
                    field_of(*port, "To").integer() == 0) {
                    (*port)["To"] = field_of(*port, "Value").integer();
                }
                (*port)["Value"] = 0;
                ports.emplace_back(*port);
            }
            (*network)["DynamicPorts"] = std::move(ports);
            network->erase("ReservedPorts");
        }
    }

    /// Rewrites references to the job's variables and services in templates and secrets.
    void rewrite_references(Value::Map& task) const {
        const std::string from = "nomad/jobs/" + job_;
        const std::string to = "nomad/jobs/" + id_;
        for (Value::Map* one : objects_in(task, "Templates")) {
            std::string text = field_of(*one, "EmbeddedTmpl").text();
            for (const char* end : {"\"", "`", "/"}) {
                text = strings::replace_all(text, from + end, to + end);
            }
            for (const auto& [before, after] : services_) {
                text = strings::replace_all(
                    text, fmt::format("ervice \"{}\"", before), fmt::format("ervice \"{}\"", after)
                );
            }
            (*one)["EmbeddedTmpl"] = std::move(text);
        }
        for (Value::Map* secret : objects_in(task, "Secrets")) {
            const std::string path = field_of(*secret, "Path").text();
            if (path == from || path.starts_with(from + "/")) {
                (*secret)["Path"] = to + path.substr(from.size());
            }
        }
    }

    /// Returns a directory in the allocation, relative to the task's directory.
    static std::string private_directory(std::string_view name) {
        return "../alloc/data/" + detect::as_label(name);
    }

    void change_container_volumes(Value::Map& config) const {
        for (const char* key : {"mount", "mounts"}) {
            for (Value::Map* mount : objects_in(config, key)) {
                const std::string source = field_of(*mount, "source").text();
                const std::string type = field_of(*mount, "type").text_or("volume");
                if (type == "volume" && !source.empty()) {
                    (*mount)["source"] = id_ + "_" + source;
                    // The options could point to the main job's data.
                    mount->erase("volume_options");
                } else if (type == "bind" && source.starts_with('/') &&
                           !field_of(*mount, "readonly").flag()) {
                    (*mount)["type"] = "volume";
                    (*mount)["source"] = id_ + "_" + detect::as_label(source);
                    mount->erase("bind_options");
                }
            }
        }
        const bool are_named = !field_of(config, "volume_driver").text().empty();
        Value::List volumes;
        for (const Value& volume : field_of(config, "volumes").list()) {
            const std::string text = Doc(volume).text();
            const auto parts = strings::split(text, ":");
            const bool is_written =
                parts.size() < 3 || std::ranges::count(strings::split(parts[2], ","), "ro") == 0;
            volumes.emplace_back(
                text.starts_with('/')
                    ? (is_written ? private_directory(parts[0]) + text.substr(parts[0].size())
                                  : text)
                : are_named ? id_ + "_" + text
                            : text
            );
        }
        if (!volumes.empty()) {
            config["volumes"] = std::move(volumes);
        }
    }

    static Result<void> replace_volume_mounts(Value::Map& task, Doc volumes) {
        Value::List kept;
        for (const Value::Map* mount : objects_in(task, "VolumeMounts")) {
            const std::string name = field_of(*mount, "Volume").text();
            if (keeps_volume(volumes[name])) {
                kept.emplace_back(*mount);
                continue;
            }
            const std::string driver = field_of(task, "Driver").text();
            if (driver != "docker" && driver != "podman") {
                return failure(
                    "a preview must not write to the volume {}, and the driver {} cannot give it a "
                    "separate one: use -file with a job that does not mount the volume",
                    name,
                    driver
                );
            }
            for (Value::Map* config : objects_in(task, "Config")) {
                Value::List binds = field_of(*config, "volumes").list();
                binds.emplace_back(
                    private_directory(name) + ":" + field_of(*mount, "Destination").text()
                );
                (*config)["volumes"] = std::move(binds);
            }
        }
        task["VolumeMounts"] = std::move(kept);
        return {};
    }

    std::string job_;
    std::string id_;
    std::string host_;
    std::optional<Value> first_host_;
    StringMap services_;
};

}  // namespace

std::string preview_id(std::string_view job, std::string_view branch) {
    return detect::as_label(fmt::format("{}-{}", job, branch), kPreviewIdMax);
}

Result<Value> preview_job(
    Value job, const std::string& id, const std::string& domain, Duration ttl
) {
    const std::string original = Doc(job)["ID"].text();
    Value::Map& fields = *job.as_map();
    Value::Map meta = Doc(job)["Meta"].map();
    meta[kPreviewOf] = original;
    fields["Meta"] = std::move(meta);
    fields["ID"] = id;
    fields["Name"] = id;
    fields["TTL"] = ttl.ns;
    PreviewMaker maker(
        original, id, domain.empty() ? "" : detect::as_label(id, kHostLabelMax) + "." + domain
    );
    NL_TRY_VOID(maker.change(fields));
    return job;
}

}  // namespace nl::cli
