#include "release/data_rules.h"

#include "release/environments.h"
#include "release/images.h"
#include "release/job_parts.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

namespace nl::release {
namespace {

bool is_in_any(const std::string& path, std::initializer_list<std::string_view> prefixes) {
    return std::ranges::any_of(prefixes, [&](std::string_view one) {
        return (path + "/").starts_with(one);
    });
}

std::unexpected<Error> postgres_upgrade_steps(
    const model::Job& job, const std::string& namespace_, const PostgresData& data
) {
    const std::string environment = split_environment_job(job.id).environment;
    return fail(
        ErrorCode::Conflict,
        "the volume {0} has the data of PostgreSQL {1}, which PostgreSQL {2} cannot read, so the "
        "database was left as it is. To change the version:\n"
        "  1. Change the image back for now, and stop whatever writes to the database. In a "
        "Compose file, give the other services `profiles: [paused]`, and deploy.\n"
        "  2. nomad-lite exec -T {3} {4} sh -c 'pg_dumpall -c --if-exists -U "
        "${{POSTGRES_USER:-postgres}}' > dump.sql\n"
        "  3. Set the new image, and set PGDATA to a new directory in that volume, such as one "
        "named {2}.\n"
        "  4. {5}\n"
        "  5. nomad-lite exec -T {3} {4} sh -c 'psql -q -U ${{POSTGRES_USER:-postgres}} postgres' "
        "< dump.sql\n"
        "  6. Start the application again.\n"
        "docs/guides/postgres-upgrade.md has the details, and the way back. If the image upgrades "
        "its data by itself, back up the volume, and deploy with -upgrade-postgres",
        data.volume,
        std::ranges::max(data.majors),
        data.image_major,
        (namespace_.empty() || namespace_ == "default" ? "" : "-namespace=" + namespace_ + " ") +
            job.id,
        data.task,
        job.meta.contains("database_of")
            ? "Start only the database: nomad-lite job run ITS_JOB_FILE"
            : "nomad-lite deploy" + (environment.empty() ? "" : " -environment " + environment)
    );
}

std::vector<TaskMount> mounts_of_both_versions(const model::Job& job) {
    std::vector<TaskMount> out;
    for (const model::TaskGroup& group : job.task_groups) {
        for (const model::Task& task : group.tasks) {
            for (const TaskMount& mount : mounts_of(group, task)) {
                if (group.update && group.update->canary > 0 && mount.volume != nullptr &&
                    mount.is_writable) {
                    out.push_back(mount);
                }
            }
        }
    }
    return out;
}

}  // namespace

Result<void> check_postgres_data(
    const model::Job& job, const std::string& namespace_, const std::vector<PostgresData>& found
) {
    std::size_t wanted_tasks = 0;
    for (const model::TaskGroup& group : job.task_groups) {
        wanted_tasks += group.count == 0 ? 0 : group.tasks.size();
    }
    for (const PostgresData& data : found) {
        const bool finds_data = std::ranges::any_of(found, [&](const PostgresData& one) {
            return one.task == data.task && !one.majors.empty();
        });
        if (!finds_data && data.other_major != 0 &&
            (wanted_tasks > 1 || data.other_major == data.image_major)) {
            return fail(
                ErrorCode::Conflict,
                "{0} would start with an empty database next to its data in the volume {1}, "
                "so nothing was changed. Change PGDATA or the mount back. For a new major version, "
                "follow docs/guides/postgres-upgrade.md, which starts {0} alone. If you have "
                "copied the data yourself, or want an empty database, pass -upgrade-postgres",
                data.task,
                data.volume
            );
        }
        if (data.image_major != 0 && !data.majors.empty() &&
            !std::ranges::contains(data.majors, data.image_major)) {
            return postgres_upgrade_steps(job, namespace_, data);
        }
    }
    return {};
}

bool is_scratch_directory(const std::string& path) {
    return is_in_any(
        path, {"/tmp/", "/run/", "/var/tmp/", "/var/run/", "/var/cache/", "/var/log/"}
    );
}

bool keeps_image_volume(const ImageVolumeFacts& facts, const std::string& path) {
    const bool has_only_data =
        std::ranges::any_of(facts.written, [&](const WrittenImageVolume& one) {
            return one.path == path && !one.has_image_files;
        });
    return (is_data_directory(path) || (has_only_data && !is_scratch_directory(path))) &&
           !std::ranges::contains(facts.discarded_paths, path);
}

Result<void> check_written_image_volumes(
    const model::Job& job, const std::set<std::string>& replaced, const ImageVolumeFacts& facts
) {
    for (const model::TaskGroup& group : job.task_groups) {
        // Replicas cannot share a volume, so each has its own files.
        if (group.count > 1 || !replaced.contains(group.name)) {
            continue;
        }
        for (const WrittenImageVolume& volume : facts.written) {
            const auto task = std::ranges::find(group.tasks, volume.task, &model::Task::name);
            if (task == group.tasks.end() || is_scratch_directory(volume.path) ||
                std::ranges::contains(facts.discarded_paths, volume.path) ||
                std::ranges::contains(mounts_of(group, *task), volume.path, &TaskMount::target)) {
                continue;
            }
            return fail(
                ErrorCode::Conflict,
                "{0} has written to {1}, a VOLUME of its image{2}, so nothing was changed.\n"
                "To keep those files{3}: deploy with -volume {1}\n"
                "To start each version with the image's files there: deploy with -discard {1}",
                volume.task,
                volume.path,
                volume.has_image_files ? ", which also has files of its own there" : "",
                volume.has_image_files ? ", which then hide those of later images" : ""
            );
        }
    }
    return {};
}

std::set<std::string> volumes_of_both_versions(const model::Job& job) {
    std::set<std::string> out;
    for (const TaskMount& mount : mounts_of_both_versions(job)) {
        out.insert(mount.source);
    }
    return out;
}

Result<void> check_no_shared_database(
    const model::Job& job, const std::set<std::string>& database_volumes
) {
    for (const TaskMount& mount : mounts_of_both_versions(job)) {
        if (database_volumes.contains(mount.source) || is_in_any(
                                                           mount.target,
                                                           {"/var/lib/postgresql/",
                                                            "/var/lib/mysql/",
                                                            "/var/lib/mongodb/",
                                                            "/var/lib/redis/",
                                                            "/data/db/"}
                                                       )) {
            return fail(
                ErrorCode::Conflict,
                "the volume {} at {} is a database's, which two versions would corrupt: deploy "
                "with "
                "-start-first=false, and remove any `order: start-first` or `canary` of its "
                "service",
                mount.source,
                mount.target
            );
        }
    }
    return {};
}

}  // namespace nl::release
