#include "cli/deploy/postgres_upgrade.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "crypto/hash.h"
#include "release/environments.h"

#include <algorithm>
#include <charconv>

namespace nl::cli {
namespace {

/// Nodes return only the digest of a file, so PG_VERSION is compared with each of these versions.
constexpr int kOldestPostgresMajor = 10;
constexpr int kNewestPostgresMajor = 40;

constexpr const char* kDataDirectoryVariable = "PGDATA";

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
Value::List version_files(Doc task, const std::string& destination) {
    const std::string mount = strings::clean_path("/" + destination) + "/";
    if (const std::string chosen = task["Env"][kDataDirectoryVariable].text(); !chosen.empty()) {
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

/// Returns the task of that name in the `registered` job, or null.
Doc registered_task(Doc task, Doc registered) {
    for (const Doc old : tasks_of_job(registered)) {
        if (old["Name"].text() == task["Name"].text()) {
            return old;
        }
    }
    return {};
}

bool has_same_image_and_directory(Doc task, Doc old) {
    return old["Config"]["image"].text() == task["Config"]["image"].text() &&
           driver_map_option(old, "labels") == driver_map_option(task, "labels") &&
           old["Env"][kDataDirectoryVariable].text() == task["Env"][kDataDirectoryVariable].text();
}

std::int64_t wanted_task_count(Doc job) {
    std::int64_t count = 0;
    for (const Doc group : job["TaskGroups"].list()) {
        const bool is_off = !group["Count"].is_null() && group["Count"].integer() == 0;
        count += is_off ? 0 : std::ssize(group["Tasks"].list());
    }
    return count;
}

std::unexpected<Error> upgrade_steps(
    const Api& api,
    Doc job,
    const std::string& service,
    const std::string& volume,
    int old_major,
    int new_major
) {
    const std::string environment = release::split_environment_job(job["ID"].text()).environment;
    const std::string ns = api.settings().namespace_;
    const std::string id =
        (ns.empty() || ns == "default" ? "" : "-namespace=" + ns + " ") + job["ID"].text();
    return failure(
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
        "its data by itself, back up the volume, and deploy with -{6}",
        volume,
        old_major,
        new_major,
        id,
        service,
        job["Meta"]["database_of"].is_null()
            ? "nomad-lite deploy" + (environment.empty() ? "" : " -environment " + environment)
            : "Start only the database: nomad-lite job run ITS_JOB_FILE",
        kUpgradePostgresFlag
    );
}

Result<void> check_task(Api& api, Doc job, Doc group, Doc task, Doc old) {
    // Where the task looks for its data, and that together with where the data has been.
    Map<Value::List> own;
    Value::Map files;
    for (const Doc mount : task["VolumeMounts"].list()) {
        Value::List paths = version_files(task, mount["Destination"].text());
        if (!paths.empty() && !mount["ReadOnly"].flag()) {
            const std::string volume = group["Volumes"][mount["Volume"].text()]["Source"].text();
            own[volume] = paths;
            paths.append_range(version_files(old, mount["Destination"].text()));
            files[volume] = std::move(paths);
        }
    }
    if (files.empty()) {
        return {};
    }
    const std::string image = task["Config"]["image"].text();
    Value::List volumes;
    for (const auto& entry : files) {
        volumes.emplace_back(entry.first);
    }
    const Value::Map query{
        {"Images", Value::List(1, Value(image))}, {"Volumes", std::move(volumes)}, {"Files", files}
    };
    NL_TRY(const Value answers, or_empty_if_rejected(ask_engines(api, job["ID"].text(), query)));
    for (const Doc node : Doc(answers)["Nodes"].list()) {
        const int declared = leading_number(node["Images"][image]["PostgresMajor"].text());
        const int new_major = declared != 0 ? declared : major_in_tag(image);
        for (const auto& [volume, found] : node["Files"].map()) {
            std::vector<int> majors;
            bool has_other_directory = false;
            for (const auto& [path, digest] : Doc(found)["Contents"].map()) {
                const int major = major_with_digest(Doc(digest).text());
                if (major != 0 && std::ranges::contains(own[volume], Value(path))) {
                    majors.push_back(major);
                } else if (major != 0) {
                    has_other_directory = true;
                }
            }
            if (majors.empty() && has_other_directory && wanted_task_count(job) > 1) {
                return failure(
                    "{0} would start with an empty database next to its data in the volume {1}, "
                    "while other services use it, so nothing was changed. Change PGDATA back. To "
                    "move the data, follow docs/guides/postgres-upgrade.md, which starts {0} alone",
                    task["Name"].text(),
                    volume
                );
            }
            if (new_major != 0 && !majors.empty() && std::ranges::count(majors, new_major) == 0) {
                return upgrade_steps(
                    api, job, task["Name"].text(), volume, std::ranges::max(majors), new_major
                );
            }
        }
    }
    return {};
}

}  // namespace

Result<void> check_postgres_versions(const Context& context, Api& api, Doc job, Doc registered) {
    if (context.on(kUpgradePostgresFlag)) {
        return {};
    }
    for (const Doc group : job["TaskGroups"].list()) {
        for (const Doc task : group["Tasks"].list()) {
            const Doc old = registered_task(task, registered);
            if (task["Driver"].text() == "docker" && !has_same_image_and_directory(task, old)) {
                NL_TRY_VOID(check_task(api, job, group, task, old));
            }
        }
    }
    return {};
}

}  // namespace nl::cli
