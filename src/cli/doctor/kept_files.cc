#include "cli/doctor/kept_files.h"

#include "agent/stopped_agent.h"
#include "backup/confined_directory.h"
#include "backup/volume_copy.h"
#include "backup/volume_directory.h"
#include "base/byte_size.h"
#include "base/shell_quote.h"
#include "io/files.h"

#include <algorithm>

namespace nl::cli {

void check_kept_files(const std::string& name, const std::string& path, DoctorReport& report) {
    const auto kept =
        backup::ConfinedDirectory::open(path, std::string(backup::kKeptFilesDirectory));
    if (!kept) {
        return;
    }
    for (const std::string& entry : kept->list().value_or(std::vector<std::string>())) {
        const std::string directory =
            fmt::format("{}/{}/{}", path, backup::kKeptFilesDirectory, entry);
        const auto names_it = [&](const model::NodeProblem& one) {
            // Only formats text: a directory is not reported twice.
            return one.message.contains(directory) || one.fix.contains(directory);
        };
        if (std::ranges::any_of(report.problems, names_it)) {
            continue;
        }
        const auto survey = backup::survey_volume(directory).value_or(backup::VolumeSurvey{});
        const std::string size = binary_size(static_cast<std::uint64_t>(survey.disk_bytes));
        if (entry == backup::kWalSpoolDirectory) {
            report.problems.push_back(
                {"kept-files",
                 fmt::format(
                     "A restore has kept {} of WAL that the store lacks in {}. The archiver of the "
                     "volume \"{}\" uploads and deletes it once the store works.",
                     size,
                     directory,
                     name
                 )}
            );
            continue;
        }
        report.problems.push_back(
            {"kept-files",
             fmt::format(
                 "A restore has kept {} of old files in the volume \"{}\". They are in no backup, "
                 "and may have later data. Delete them once you do not need them.",
                 size,
                 name
             ),
             "sudo rm -r " + shell_word(directory)}
        );
    }
}

void check_kept_files(
    const agent::Config& config, const std::string& data_dir, DoctorReport& report
) {
    if (!config.client) {
        return;
    }
    for (const auto& [name, volume] : config.client->host_volume) {
        check_kept_files(name, volume.path.value_or(""), report);
    }
    const std::string root = config.client->host_volumes_dir.value_or(data_dir + "/host_volumes");
    for (const std::string& parent : {root, root + "/private"}) {
        for (const std::string& id :
             io::list_directory(parent).value_or(std::vector<std::string>())) {
            if (io::exists(fmt::format("{}/{}/{}", parent, id, backup::kKeptFilesDirectory))) {
                const auto names = agent::stored_volume_names(data_dir);
                check_kept_files(
                    names && names->contains(id) ? names->at(id) : id, parent + "/" + id, report
                );
            }
        }
    }
}

}  // namespace nl::cli
