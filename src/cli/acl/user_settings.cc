// `user settings` shows and sets the paths and names that a team's administrator declares.

#include "cli/context.h"
#include "cli/output/format.h"
#include "cli/requests/decode.h"
#include "model/runs/team_settings.h"
#include "slurm/values.h"

namespace nl::cli {
namespace {

Result<int> run_user_settings(Context& context, Api& api) {
    NL_TRY_VOID(context.check_one_form());
    Value::Map change;
    for (const auto& [flag, field] :
         {std::pair("shared", "SharedDirectories"),
          std::pair("installed", "InstalledPaths"),
          std::pair("partitions", "Partitions"),
          std::pair("accounts", "Accounts")}) {
        if (context.flags().given(flag)) {
            const std::vector<std::string> entries = slurm::split_list(context.text(flag));
            change[field] = Value::List(entries.begin(), entries.end());
        }
    }
    NL_TRY_OR(Value response, api.get({"submitter", "settings"}), "Error reading the settings");
    if (!change.empty()) {
        NL_TRY_VOID_OR(
            api.put({"submitter", "settings"}, {}, std::move(change)), "Error changing the settings"
        );
        NL_TRY_OR(response, api.get({"submitter", "settings"}), "Error reading the settings");
    }
    if (context.wants_object()) {
        return context.print_object(response);
    }
    NL_TRY(const auto settings, decode_response<model::TeamSettings>(response));
    context.ui().line(key_values(
        {{"Shared Directories", join(settings.shared_directories, ",")},
         {"Installed Paths", join(settings.installed_paths, ",")},
         {"Partitions", join(settings.partitions, ",")},
         {"Accounts", join(settings.accounts, ",")}}
    ));
    return 0;
}

}  // namespace

void add_user_settings_commands(Registry& registry) {
    registry.add("user settings", "Show or set what a team's machines share", run_user_settings)
        .help(
            "Shows the paths and names that are declared for a team. Changing them requires a "
            "management token. Each flag replaces its list, whose entries are separated by commas. "
            "A change applies to the jobs that are submitted from now on.\n\n"
            "A job that is submitted in a shared directory runs on any trusted node that proves to "
            "have the same directory. A program or environment on a local disk keeps it on the "
            "submitter's machine, unless it is in /usr, /bin or an installed path."
        )
        .example("user settings -shared /home,/data -installed /opt/conda")
        .example("user settings -partitions gpu,short -accounts physics")
        .text_flag("shared", "The directories that are the same on all trusted nodes, or ''.")
        .text_flag("installed", "The paths whose programs are installed on all of them, or ''.")
        .text_flag("partitions", "The partitions that sbatch takes without a warning, or ''.")
        .text_flag("accounts", "The accounts that sbatch takes without a warning, or ''.")
        .flags(object_flags());
}

}  // namespace nl::cli
