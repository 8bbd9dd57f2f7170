// The driver for volume backup jobs (model/volume_backup.h). Its task runs this binary
// (src/backup/) as the agent's user, which in turn runs restic.
#include "model/volume_backup.h"

#include "drivers/driver_setup.h"
#include "drivers/processes/command.h"
#include "drivers/processes/run_program.h"
#include "drivers/processes/supervised_driver.h"
#include "io/files.h"
#include "io/program_lookup.h"

#include <unistd.h>

#include <filesystem>
#include <utility>

namespace nl::drivers {
namespace {

constexpr std::size_t kBackupFailureBytesMax = 4096;
/// A backup reserves almost no memory, so the OOM killer should choose it first.
constexpr std::int64_t kBackupOomScoreAdj = 1000;
constexpr const char* kNoRestic =
    "restic is not installed; on Debian, run `apt-get install restic` and the agent will detect it "
    "within a minute";

/// If an upgrade has replaced the file, the running binary is still available through /proc.
std::string agent_program() {
    std::error_code error;
    const std::string path = std::filesystem::read_symlink("/proc/self/exe", error).string();
    return io::exists(path) ? path : fmt::format("/proc/{}/exe", ::getpid());
}

class VolumeBackupDriver final : public SupervisedDriver {
public:
    VolumeBackupDriver(const RegistryOptions& options, Supervised& tasks)
        : SupervisedDriver(std::string(model::kBackupDriver), tasks),
          directory_(options.state_dir + "/backups"),
          state_dir_(options.state_dir) {
        // Pass restic only the variables that it needs to reach the repository.
        for (const char* name :
             {"HTTP_PROXY",
              "HTTPS_PROXY",
              "NO_PROXY",
              "http_proxy",
              "https_proxy",
              "no_proxy",
              "SSL_CERT_FILE",
              "SSL_CERT_DIR",
              "PATH"}) {
            if (const auto at = options.host_env.find(name); at != options.host_env.end()) {
                inherited_env_.insert(*at);
            }
        }
        tasks.add_exit_note([this](const client::TaskId& id, client::ExitResult& result) {
            if (!result.succeeded() && result.error.empty()) {
                result.error = io::read_file(failure_file(id), kBackupFailureBytesMax).value_or("");
            }
        });
    }

    void fingerprint(Ticket ticket) override {
        const StringMap features{
            {std::string(model::kDatabaseBackupsAttribute), "true"},
            {std::string(model::kStreamedBackupsAttribute), "true"},
            {std::string(model::kFileRestoresAttribute), "true"}
        };
        report_fingerprint(
            ticket, io::find_program("restic").empty() ? undetected(kNoRestic) : healthy(features)
        );
    }
    void start(const client::TaskSpec& task, Ticket ticket) override {
        start_process(task, make_spec(task), ticket);
    }
    void destroy(const client::TaskId& id, Ticket ticket) override {
        ::unlink(failure_file(id).c_str());
        SupervisedDriver::destroy(id, ticket);
    }

private:
    /// Returns the file where the task writes its error, for its last event and for notifications.
    std::string failure_file(const client::TaskId& id) const {
        return directory_ + "/failures/" + instance_name(id);
    }

    Result<supervisor::SpawnSpec> make_spec(const client::TaskSpec& task) const {
        const std::string restic = io::find_program("restic");
        if (restic.empty()) {
            return fail(ErrorCode::NotFound, "{}", kNoRestic);
        }
        NL_TRY_VOID(io::make_directories(directory_ + "/failures", 0700));
        NL_TRY_VOID(io::make_directories(directory_ + "/cache", 0700));
        StringMap env = inherited_env_;
        // The absolute path may exceed the length limit for socket paths.
        env["NOMAD_ADDR"] = "unix:///proc/self/cwd/secrets/api.sock";
        env["NOMAD_NAMESPACE"] = task.namespace_;
        if (const auto token = task.env.find("NOMAD_TOKEN"); token != task.env.end()) {
            env.insert(*token);
        }
        env["TMPDIR"] = task.task_dir + "/tmp";
        supervisor::SpawnSpec spec;
        spec.path = agent_program();
        spec.argv = {
            "nomad-lite",
            std::string(model::kBackupTaskCommand),
            "-restic=" + restic,
            "-cache=" + directory_ + "/cache",
            "-state=" + state_dir_,
            "-mount=" + (task.mounts.empty() ? "" : task.mounts.front().host_path),
            "-failure=" + failure_file(task.id),
        };
        spec.env = make_env({}, {}, env);
        spec.cwd = task.task_dir;
        spec.oom_score_adj = kBackupOomScoreAdj;
        set_log_files(task, spec);
        return spec;
    }

    std::string directory_;
    std::string state_dir_;
    StringMap inherited_env_;
};

}  // namespace

Result<void> add_volume_backup(DriverSetup& setup) {
    setup.add(std::make_unique<VolumeBackupDriver>(setup.options(), setup.supervised()));
    return {};
}

}  // namespace nl::drivers
