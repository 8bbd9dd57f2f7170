#include "cli/deploy/databases.h"

#include "base/strings.h"
#include "cli/backup/backup.h"
#include "cli/deploy/data_facts.h"
#include "cli/deploy/database_password.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/preview.h"
#include "cli/deploy/project_files.h"
#include "cli/deploy/rollout.h"
#include "cli/deploy/secrets.h"
#include "compose/hcl_text.h"
#include "detect/application.h"
#include "detect/database_url.h"
#include "detect/templates.h"
#include "io/files.h"
#include "release/job_outline.h"

#include <algorithm>

namespace nl::cli {
namespace {

constexpr std::size_t kDatabaseNameMax = 63;
/// The plain tag moves to each new Debian release, whose collations can corrupt existing indexes.
constexpr const char* kPostgresImage = "postgres:17-trixie";
constexpr const char* kPlainPostgresImage = "postgres:17";
constexpr std::int64_t kDatabaseBackupsRetained = 14;

struct DatabaseKind {
    std::string_view name;
    const char* check;
    /// Writes a consistent copy of the data to the volume, unless the cluster makes base backups.
    const char* dump;
};

constexpr DatabaseKind kDatabaseKinds[] = {
    {"postgres",
     "exec psql -XAtw -h 127.0.0.1 -U app -c 'select 1' app",
     "pg_dump -U app --clean --if-exists -f /var/lib/postgresql/data/dump.sql app"},
    {"redis", "redis-cli ping | grep -q PONG", "redis-cli save | grep -q OK"},
};

const DatabaseKind* find_database_kind(std::string_view name) {
    const auto* found = std::ranges::find(kDatabaseKinds, name, &DatabaseKind::name);
    return found == std::end(kDatabaseKinds) ? nullptr : found;
}

class DatabaseStarter {
public:
    DatabaseStarter(const Context& context, Api& api, const DatabaseKind& kind, Doc application)
        : context_(context),
          api_(api),
          kind_(kind),
          url_(detect::database_url(kind.name)),
          application_(application),
          owner_(application["ID"].text()),
          id_(fmt::format("{}-{}", owner_, kind.name)) {}

    Result<void> start(const std::string& directory, const std::string& name) {
        if (id_.size() > kDatabaseNameMax) {
            return failure(
                "the database's name {} is longer than {} characters: choose a shorter -name or "
                "-preview=NAME",
                id_,
                kDatabaseNameMax
            );
        }
        NL_TRY_OR(before_, api_.find({"job", id_}), "cannot read the job {}", id_);
        if (!before_.is_null() && Doc(before_)["Meta"]["database_of"].text() != owner_) {
            return failure(
                "job {} already exists and is not the database of {}: choose another -name",
                id_,
                owner_
            );
        }
        NL_TRY(const auto registered, typed_registered_job(before_));
        if (registered && !registered->stop && registered->task_groups[0].count == 0) {
            print_progress(
                context_,
                fmt::format(
                    "{0} keeps its count of 0. To start it: nomad-lite job scale {0} 1", id_
                )
            );
            return {};
        }
        NL_TRY(const bool has_data, finds_data());
        // A token that may only submit jobs can deploy once the database exists.
        if (auto stocked = store_password(has_data);
            !stocked &&
            (before_.is_null() || stocked.error().code != ErrorCode::PermissionDenied)) {
            return stocked;
        }
        NL_TRY(Value job, load_job(directory, name, has_data));
        NL_TRY_VOID(check_data(job, registered ? &*registered : nullptr));
        const bool adopts_data = before_.is_null() && has_data;
        NL_TRY_VOID(run(std::move(job)));
        if (adopts_data && kind_.name == "postgres") {
            NL_TRY_VOID(apply_password());
        }
        NL_TRY_VOID(check_address());
        return is_preview() ? Result<void>() : schedule_backups();
    }

private:
    bool is_preview() const { return !application_["Meta"][kPreviewOf].is_null(); }
    bool is_private() const {
        return application_["TaskGroups"].at(0)["Networks"].at(0)["Mode"].text() == "bridge";
    }

    Result<void> check_data(const Value& job, const model::Job* registered) {
        NL_TRY(const model::Job next, typed_job(job));
        NL_TRY(const auto found, find_postgres_data(context_, api_, next, registered));
        return release::check_postgres_data(next, api_.settings().namespace_, found);
    }

    Result<bool> finds_data() {
        NL_TRY(const Value volumes, api_.find_if_allowed({"volumes"}, {{"type", "host"}}));
        return !before_.is_null() || std::ranges::any_of(Doc(volumes).list(), [&](Doc volume) {
            return volume["Name"].text() == id_ + "_data";
        });
    }

    /// Each job can read only its own variable, so there are two copies. Either restores the other.
    Result<void> store_password(bool has_data) {
        NL_TRY(StringMap own, read_job_secrets(api_, id_));
        NL_TRY(StringMap shared, read_job_secrets(api_, owner_));
        const std::string known =
            detect::first_nonempty({own["password"], shared[url_.password_item]});
        if (known.empty() && has_data) {
            return failure(
                "the database {0} has data, but its password was deleted. {1} with: "
                "nomad-lite var set nomad/jobs/{0} password=...",
                id_,
                before_.is_null() ? "Set the old one or a new one" : "Restore it"
            );
        }
        NL_TRY(
            own,
            add_job_secrets(
                context_,
                api_,
                id_,
                {{"password", detect::first_nonempty({known, generate_secret()})}}
            )
        );
        NL_TRY(
            shared, add_job_secrets(context_, api_, owner_, {{url_.password_item, own["password"]}})
        );
        if (shared[url_.password_item] != own["password"]) {
            return failure(
                "{} in nomad/jobs/{} differs from the password in nomad/jobs/{}: correct one of "
                "them with nomad-lite var set, or finish the change with nomad-lite "
                "rotate-password",
                url_.password_item,
                owner_,
                id_
            );
        }
        if (shared.contains(url_.variable)) {
            context_.ui().warn(fmt::format(
                "{} in nomad/jobs/{} overrides the address of {}.", url_.variable, owner_, id_
            ));
        }
        return {};
    }

    /// Existing data keeps the image of earlier releases, and so do nodes that may have no
    /// registry.
    Result<std::string> choose_image(bool has_data) {
        if (has_data || kind_.name != "postgres") {
            return kPlainPostgresImage;
        }
        const Value::List names{Value(kPostgresImage), Value(kPlainPostgresImage)};
        NL_TRY(
            const Value answers, or_empty_if_rejected(ask_engines(api_, id_, {{"Images", names}}))
        );
        bool was_loaded = false;
        for (const Doc node : Doc(answers)["Nodes"].list()) {
            if (!node["Images"][kPostgresImage].is_null()) {
                return kPostgresImage;
            }
            // The containerd image store gives a loaded image its ID as a digest.
            const Doc plain = node["Images"][kPlainPostgresImage];
            const auto is_own = [&](Doc digest) {
                return digest.text().ends_with(plain["ID"].text());
            };
            was_loaded |= !plain.is_null() && std::ranges::all_of(plain["Digests"].list(), is_own);
        }
        if (was_loaded) {
            print_progress(
                context_,
                fmt::format(
                    "The database uses the nodes' {}. Never replace that image with one for "
                    "another "
                    "Debian release, whose collations differ.",
                    kPlainPostgresImage
                )
            );
        }
        return was_loaded ? kPlainPostgresImage : kPostgresImage;
    }

    Result<Value> load_job(const std::string& directory, const std::string& name, bool has_data) {
        const std::string original = fmt::format("{}-{}", name, kind_.name);
        file_.name = original + std::string(kJobFileSuffix);
        const std::string path = directory + "/" + file_.name;
        if (io::exists(path)) {
            NL_TRY(file_.text, io::read_user_text(path));
        } else if (!before_.is_null()) {
            // Today's template could undo the user's changes, or have another major version.
            return before_;
        } else {
            NL_TRY(const std::string image, choose_image(has_data));
            NL_TRY(file_.text, database_job_text(name, kind_.name, is_private(), image));
            // The file is production's too.
            NL_TRY_VOID(
                is_preview() ? Result<void>() : io::write_file_atomic(path, file_.text, 0644)
            );
            print_progress(
                context_,
                fmt::format(
                    "{}The application receives {}.{}",
                    is_preview() ? "" : fmt::format("Wrote {}. ", file_.name),
                    url_.variable,
                    is_private() ? ""
                                 : " Without the private network, the database listens on a port "
                                   "of its node, protected by its password."
                )
            );
        }
        std::string text = strings::replace_all(file_.text, original, id_);
        text = strings::replace_all(text, "\"job:" + name + "\"", "\"job:" + owner_ + "\"");
        const ScopedWorkingDirectory working(directory);
        NL_TRY_OR(
            ParsedJob parsed,
            context_.env().parse_job({.source = text, .filename = file_.name}),
            "cannot parse {}",
            file_.name
        );
        if (Doc(parsed.job)["ID"].text() != id_) {
            return failure("the job in {} must be named {}", file_.name, original);
        }
        for (const Doc group : Doc(parsed.job)["TaskGroups"].list()) {
            for (const auto& [label, volume] : group["Volumes"].map()) {
                if (is_preview() && !Doc(volume)["Source"].text().starts_with(id_)) {
                    return failure(
                        "a preview must not use the volume {}: in {}, volume names must start with "
                        "{}",
                        Doc(volume)["Source"].text(),
                        file_.name,
                        original
                    );
                }
            }
        }
        return std::move(parsed.job);
    }

    Result<void> run(Value job) {
        Value::Map meta = Doc(job)["Meta"].map();
        meta["database_of"] = owner_;
        Value::Map& fields = *job.as_map();
        fields["Meta"] = std::move(meta);
        fields["Stop"] = false;
        if (is_preview()) {
            fields["TTL"] = application_["TTL"].value();
        }
        NL_TRY(const Value deployment, api_.find_if_allowed({"job", id_, "deployment"}));
        NL_TRY(const bool is_healthy, has_healthy_instance());
        if (Doc(deployment)["Status"].text() == "failed" && !is_healthy) {
            // Only a new version gets a new deployment.
            NL_TRY_VOID(api_.remove({"job", id_}));
        }
        NL_TRY_OR(
            const Value reply,
            api_.put({"jobs"}, {}, Value::Map{{"Job", std::move(job)}}),
            "failed to register the database {}",
            id_
        );
        if (const std::string warnings = Doc(reply)["Warnings"].text(); !warnings.empty()) {
            context_.ui().warn(warnings);
        }
        NL_TRY(const Value stored, api_.get({"job", id_}));
        const std::int64_t version = Doc(stored)["Version"].integer();
        if (!before_.is_null() && Doc(before_)["Version"].integer() == version && is_healthy) {
            return {};
        }
        NL_TRY(
            const RolloutOutcome followed,
            follow_version(context_, api_, file_, {id_, version, Doc(reply)["EvalID"].text()})
        );
        return followed.as_result();
    }

    /// Existing data, such as that from another cluster's backup, may have another password.
    Result<void> apply_password() {
        NL_TRY(const StringMap shared, or_empty_if_rejected(read_job_secrets(api_, owner_)));
        if (shared.contains(url_.variable)) {
            return {};
        }
        NL_TRY_VOID_OR(
            set_postgres_password(context_, api_, id_, "db", ""),
            "the existing data of {0} could not be given the password in nomad/jobs/{0}; if it has "
            "that password already, deploy again",
            id_
        );
        return {};
    }

    Result<bool> has_healthy_instance() {
        NL_TRY(const Value instances, api_.find_if_allowed({"job", id_, "services"}));
        return std::ranges::any_of(Doc(instances).list(), [](Doc one) {
            return !one["Unhealthy"].flag();
        });
    }

    Result<void> check_address() {
        NL_TRY(const Value instances, api_.find_if_allowed({"job", id_, "services"}));
        const std::string address = Doc(instances).at(0)["Address"].text();
        const Doc task = application_["TaskGroups"].at(0)["Tasks"].at(0);
        if (!is_private() && (address.starts_with("127.") || address == "::1") &&
            task["Driver"].text() == "docker" && task["Config"]["network_mode"].text() != "host") {
            return failure(
                "the database {} listens on {}, which a container cannot reach: set "
                "network_interface in its node's client block",
                id_,
                address
            );
        }
        return {};
    }

    Result<void> schedule_backups() {
        const std::string volume = id_ + "_data";
        NL_TRY(const Value response, api_.find_if_allowed({"volume", "backup", volume}));
        const Doc status(response);
        // The servers make base backups of such a volume, and schedule them once they have a store.
        const bool archives = status["Database"].text() == "postgres";
        const bool is_scheduled = !status["Schedule"].text().empty();
        if (!before_.is_null() && (is_scheduled || status.is_null())) {
            return {};
        }
        Value::Map plan{{"Schedule", "0 3 * * *"}, {"Keep", kDatabaseBackupsRetained}};
        if (!archives) {
            plan["Before"] = Value::List{"/bin/sh", "-c", kind_.dump};
        }
        const auto scheduled = is_scheduled
                                   ? Result<Value>()
                                   : api_.put({"volume", "backup", volume, "schedule"}, {}, plan);
        if (scheduled) {
            print_progress(
                context_,
                fmt::format(
                    "{} is backed up {}. Keep the encryption key outside the cluster: nomad-lite "
                    "{}",
                    volume,
                    archives ? "continuously" : "every night at 03:00 UTC",
                    key_export_command(api_)
                )
            );
            return {};
        }
        std::string why = scheduled.error().message;
        if (scheduled.error().reason == ErrorReason::NoBackupStore) {
            why = fmt::format(
                "configure a store with nomad-lite operator store apply, and {}.",
                archives ? "backups start by themselves" : "deploy again"
            );
        }
        context_.ui().warn(fmt::format("{} is not backed up: {}", id_, why));
        return {};
    }

    const Context& context_;
    Api& api_;
    const DatabaseKind& kind_;
    const detect::DatabaseUrl url_;
    Doc application_;
    /// The job IDs of the application and of the database.
    std::string owner_;
    std::string id_;
    JobFile file_;
    /// The database's job before this deployment; null if it is new.
    Value before_;
};

}  // namespace

Result<void> check_database_kind(std::string_view kind) {
    if (find_database_kind(kind) == nullptr) {
        return failure("unknown database \"{}\": -with accepts postgres and redis", kind);
    }
    return {};
}

bool is_database_job_file(std::string_view text) {
    return release::outline_job_file(text).meta_keys.contains("database_of");
}

Result<std::string> database_job_text(
    const std::string& application, std::string_view kind, bool is_private, const std::string& image
) {
    const DatabaseKind& database = *find_database_kind(kind);
    StringMap values{
        {"owner", application},
        {"image", image},
        {"job", fmt::format("{}-{}", application, kind)},
        {"port", detect::database_url(kind).port},
        {"check", database.check},
        {"mode", is_private ? "mode = \"bridge\"" : ""},
        {"allow", is_private ? "allow = [\"job:" + application + "\"]" : ""}
    };
    values["task"] =
        detect::fill_placeholders(deploy_template(fmt::format("{}.hcl", kind)), values);
    return compose::formatted_job_file(
        detect::fill_placeholders(deploy_template("database.hcl"), values), application
    );
}

Result<void> start_database(
    const Context& context,
    Api& api,
    const std::string& directory,
    const std::string& name,
    Doc job,
    const std::string& kind
) {
    NL_TRY_VOID(check_database_kind(kind));
    return DatabaseStarter(context, api, *find_database_kind(kind), job).start(directory, name);
}

Result<void> stop_preview_databases(Api& api, Doc preview) {
    for (const std::string& kind : comma_list(preview["Meta"][detect::kDatabasesMeta].text())) {
        const std::string id = preview["ID"].text() + "-" + kind;
        NL_TRY_VOID_OR(api.remove({"job", id}), "failed to stop the database {}", id);
    }
    return {};
}

}  // namespace nl::cli
