#include "cli/deploy/data_facts.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "base/value_access.h"
#include "cli/deploy/engine_query.h"
#include "cli/requests/decode.h"
#include "crypto/hash.h"
#include "jobspec/canonicalize.h"
#include "jobspec/size_limits.h"
#include "release/job_parts.h"

#include <algorithm>
#include <charconv>
#include <span>

namespace nl::cli {
namespace {

/// Nodes return only the digest of a file, so PG_VERSION is compared with each of these versions.
constexpr int kOldestPostgresMajor = 10;
constexpr int kNewestPostgresMajor = 40;

std::string data_directory_of(const model::Task* task) {
    return task != nullptr && task->env.contains("PGDATA") ? task->env.at("PGDATA") : "";
}

int leading_number(std::string_view text) {
    int out = 0;
    std::from_chars(text.data(), text.data() + text.size(), out);
    return out;
}

/// For an image that no node has yet. Returns 0 unless it is like "postgres:18-alpine" or
/// "pgvector/pgvector:pg18".
int major_in_tag(const std::string& image) {
    const std::string reference = image.substr(0, image.find('@'));
    const std::string name = reference.substr(reference.rfind('/') + 1);
    const auto parts = strings::split(name, ":");
    if (parts.size() != 2) {
        return 0;
    }
    if (parts.front() == "postgres" || parts.front() == "postgis") {
        return leading_number(parts.back());
    }
    const auto words = strings::split(parts.back(), "-");
    const auto found =
        std::ranges::find_if(words, [](std::string_view word) { return word.starts_with("pg"); });
    return found == words.end() ? 0 : leading_number(found->substr(2));
}

int major_with_digest(const std::string& digest) {
    for (int major = kOldestPostgresMajor; major <= kNewestPostgresMajor; ++major) {
        if (digest == hex_encode(crypto::sha256(fmt::format("{}\n", major)))) {
            return major;
        }
    }
    return 0;
}

/// Returns the paths in a mounted volume at which the task may expect PG_VERSION.
Value::List version_files(const model::Task* task, const std::string& destination) {
    const std::string mount = strings::clean_path("/" + destination) + "/";
    if (const std::string chosen = data_directory_of(task); !chosen.empty()) {
        const std::string file = strings::clean_path(chosen + "/PG_VERSION");
        return file.starts_with(mount) ? Value::List(1, Value(file.substr(mount.size())))
                                       : Value::List();
    }
    if (!mount.starts_with("/var/lib/postgresql/")) {
        return {};
    }
    // From version 18 on, the official image has a directory for each version, and so would not
    // even look at the old data.
    Value::List out{"PG_VERSION", "data/PG_VERSION"};
    for (int major = kOldestPostgresMajor; major <= kNewestPostgresMajor; ++major) {
        out.emplace_back(fmt::format("{}/docker/PG_VERSION", major));
    }
    return out;
}

bool has_same_image_and_directory(const model::Task& task, const model::Task* old) {
    return old != nullptr && release::image_of(*old) == release::image_of(task) &&
           value_or_null_at(old->config, {"labels"}) == value_or_null_at(task.config, {"labels"}) &&
           data_directory_of(old) == data_directory_of(&task);
}

/// Maps the volumes in which the task may have PostgreSQL's data to their mount points.
StringMap data_mounts(const model::Job* job, const model::Task* task) {
    StringMap out;
    for (const model::TaskGroup& group :
         job != nullptr ? std::span(job->task_groups) : std::span<const model::TaskGroup>()) {
        if (std::ranges::none_of(group.tasks, [&](const model::Task& one) {
                return &one == task;
            })) {
            continue;
        }
        for (const release::TaskMount& mount : release::mounts_of(group, *task)) {
            if (mount.volume != nullptr && mount.is_writable &&
                !version_files(task, mount.target).empty()) {
                out[mount.source] = strings::clean_path("/" + mount.target);
            }
        }
    }
    return out;
}

/// `files` has the paths to look at in each volume.
Result<Value> ask_about_files(
    Api& api, const std::string& job, const Value::Map& files, Value::List images = {}
) {
    Value::List volumes;
    for (const auto& entry : files) {
        volumes.emplace_back(entry.first);
    }
    return files.empty() ? Value()
                         : or_empty_if_rejected(ask_engines(
                               api,
                               job,
                               {{"Images", std::move(images)},
                                {"Volumes", std::move(volumes)},
                                {"Files", files}}
                           ));
}

Result<void> add_postgres_data(
    Api& api,
    const model::Job& job,
    const model::Job* registered,
    const model::Task& task,
    std::vector<release::PostgresData>& out
) {
    const model::Task* old = release::find_task(registered, task.name);
    const StringMap mounts = data_mounts(&job, &task);
    const StringMap old_mounts = data_mounts(registered, old);
    if (mounts.empty() || (mounts == old_mounts && has_same_image_and_directory(task, old))) {
        return {};
    }
    // Where the task looks for its data, and that together with where the data has been.
    Map<Value::List> own;
    for (const auto& [volume, target] : mounts) {
        own[volume] = version_files(&task, target);
    }
    Value::Map files(own.begin(), own.end());
    for (const auto& [volume, target] : old_mounts) {
        files.try_emplace(volume, Value::List())
            .first->second.as_list()
            ->append_range(version_files(old, target));
    }
    // The image chooses the directory, which a moved mount turns into another one of the volume.
    const auto has_moved = [&](const std::string& volume) {
        return data_directory_of(&task).empty() && data_directory_of(old).empty() &&
               mounts.contains(volume) && old_mounts.contains(volume) &&
               mounts.at(volume) != old_mounts.at(volume);
    };
    const std::string image = release::image_of(task);
    NL_TRY(const Value answers, ask_about_files(api, job.id, files, Value::List(1, Value(image))));
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        const int declared = leading_number(node["Images"][image]["PostgresMajor"].text());
        for (const auto& [volume, found] : node["Files"].map()) {
            release::PostgresData data{
                task.name, volume, declared != 0 ? declared : major_in_tag(image)
            };
            for (const auto& [path, digest] : Doc(found)["Contents"].map()) {
                const int major = major_with_digest(Doc(digest).text());
                if (major != 0 && std::ranges::contains(own[volume], Value(path)) &&
                    !(major == data.image_major && has_moved(volume))) {
                    data.majors.push_back(major);
                } else if (major != 0) {
                    data.other_major = major;
                }
            }
            out.push_back(std::move(data));
        }
    }
    return {};
}

/// Calls `visit` with the task and the mount of each anonymous volume of the job's containers.
/// `writes` are the mount points whose files the nodes look at.
Result<void> visit_anonymous_volumes(
    Api& api,
    const std::string& job,
    const Value::List& writes,
    const std::function<void(const std::string&, Doc)>& visit
) {
    NL_TRY(const Value answers, or_empty_if_rejected(ask_engines(api, job, {{"Writes", writes}})));
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        for (const Doc container : node["Containers"].list()) {
            for (const Doc mount : container["Mounts"].list()) {
                if (container["InCluster"].flag() && mount["Anonymous"].flag()) {
                    visit(container["Service"].text(), mount);
                }
            }
        }
    }
    return {};
}

}  // namespace

Result<model::Job> typed_job(const Value& parsed) {
    NL_TRY(const model::JobSpec spec, wire::from_value<model::JobSpec>(parsed));
    NL_TRY_VOID(jobspec::check_size_limits(spec));
    return jobspec::to_job(spec);
}

Result<std::optional<model::Job>> typed_registered_job(const Value& registered) {
    NL_TRY(model::Job job, decode_response<model::Job>(registered));
    return registered.is_null() ? std::nullopt : std::optional(std::move(job));
}

Result<std::vector<release::PostgresData>> find_postgres_data(
    const Context& context, Api& api, const model::Job& job, const model::Job* registered
) {
    std::vector<release::PostgresData> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            if (task.driver == "docker" && !context.on(kUpgradePostgresFlag)) {
                NL_TRY_VOID(add_postgres_data(api, job, registered, task, out));
            }
        }
    }
    return out;
}

Result<std::vector<release::WrittenImageVolume>> find_written_image_volumes(
    Api& api, const model::Job& registered
) {
    // The job's own volumes may be Docker's too, and may be large.
    std::set<std::string> mounted;
    bool has_container = false;
    for (const model::TaskGroup& group : registered.task_groups) {
        for (const model::Task& task : group.tasks) {
            has_container = has_container || task.driver == "docker";
            for (const release::TaskMount& mount : release::mounts_of(group, task)) {
                mounted.insert(mount.target);
            }
        }
    }
    Value::List paths;
    std::vector<release::WrittenImageVolume> out;
    const auto add_path = [&](const std::string&, Doc mount) {
        if (const std::string path = mount["Target"].text();
            !mounted.contains(path) && !release::is_scratch_directory(path)) {
            paths.emplace_back(path);
        }
    };
    const auto add_written = [&](const std::string& task, Doc mount) {
        if (mount["Written"].flag()) {
            out.push_back({task, mount["Target"].text(), mount["HasImageFiles"].flag()});
        }
    };
    NL_TRY_VOID(
        has_container ? visit_anonymous_volumes(api, registered.id, {}, add_path) : Result<void>()
    );
    NL_TRY_VOID(
        paths.empty() ? Result<void>()
                      : visit_anonymous_volumes(api, registered.id, paths, add_written)
    );
    return out;
}

Result<std::set<std::string>> find_database_volumes(Api& api, const model::Job& job) {
    Value::Map files;
    for (const std::string& volume : release::volumes_of_both_versions(job)) {
        files[volume] = Value::List{
            "PG_VERSION", "pgdata/PG_VERSION", "ibdata1", "WiredTiger.wt", "appendonlydir"
        };
    }
    NL_TRY(const Value answers, ask_about_files(api, job.id, files));
    std::set<std::string> out;
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        for (const auto& [volume, found] : node["Files"].map()) {
            if (std::ranges::any_of(Doc(found)["Contents"].map(), [](const auto& file) {
                    return !Doc(file.second).text().empty();
                })) {
                out.insert(volume);
            }
        }
    }
    return out;
}

}  // namespace nl::cli
