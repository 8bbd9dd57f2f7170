#include "drivers/submitter/user_task_config.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "client/lifecycle/signals.h"
#include "drivers/programs/launcher.h"
#include "drivers/submitter/task_limits.h"
#include "model/runs/submitter_notes.h"

#include <algorithm>

namespace nl::drivers {
namespace {

/// Linux limits each variable to 128 KiB.
constexpr std::size_t kScriptPartBytes = 100'000;

}  // namespace

Result<void> add_submitter_variables(
    const std::string& encoded, const StringMap& of_task, supervisor::SpawnSpec& spec
) {
    NL_TRY(const Bytes entries, base64_decode(encoded));
    for (const std::string_view entry : strings::split(entries, {"\0", 1})) {
        const std::string name(entry.substr(0, entry.find('=')));
        if (name == model::kSubmitterGroupVariable) {
            add_launcher_setting(spec, launcher::kCurrentGroup, entry.substr(entry.find('=') + 1));
        } else if (name == model::kSubmittedScriptVariable) {
            for (std::size_t at = name.size() + 1; at < entry.size(); at += kScriptPartBytes) {
                add_launcher_setting(spec, launcher::kScript, entry.substr(at, kScriptPartBytes));
            }
        } else if (!entry.empty() && !of_task.contains(name) && name != kCudaVariable) {
            spec.env.push_back(fmt::format("{}{}", launcher::kUserVariable, entry));
        }
    }
    for (const auto& [name, value] : of_task) {
        spec.env.push_back(fmt::format("{}{}={}", launcher::kUserVariable, name, value));
    }
    return {};
}

Result<void> add_item_options(const UserTaskConfig& config, supervisor::SpawnSpec& spec) {
    const bool appends = config.file_mode == "append";
    if (!appends && config.file_mode != "truncate" && !config.file_mode.empty()) {
        return fail(ErrorCode::InvalidArgument, "file_mode must be \"truncate\" or \"append\"");
    }
    const bool continues_errors = config.file_mode.empty() && config.is_retry;
    add_launcher_setting(spec, launcher::kProof, config.proof);
    add_launcher_setting(spec, launcher::kOutlastsSession, config.outlasts_session ? "1" : "");
    add_launcher_setting(spec, launcher::kFailsOnBackground, config.fails_on_background ? "1" : "");
    add_launcher_setting(spec, launcher::kStdin, config.stdin_file);
    add_launcher_setting(spec, launcher::kStdout, config.stdout_file);
    add_launcher_setting(spec, launcher::kStderr, config.stderr_file);
    add_launcher_setting(spec, launcher::kKeepsStdout, appends ? "1" : "");
    add_launcher_setting(spec, launcher::kKeepsStderr, appends || continues_errors ? "1" : "");
    add_launcher_setting(spec, launcher::kSharesStdout, config.file_mode);
    add_launcher_setting(spec, launcher::kTimeLimit, std::to_string(config.time_limit_ms));
    if (!config.warning_signal.empty() && config.time_limit_ms > 0) {
        NL_TRY(const int signal, client::parse_targeted_signal(config.warning_signal));
        const std::int64_t lead =
            std::clamp<std::int64_t>(config.warning_ms, 0, config.time_limit_ms);
        add_launcher_setting(
            spec, launcher::kWarning, fmt::format("{} {}", signal, config.time_limit_ms - lead)
        );
    }
    return {};
}

std::string sequence_file(const UserTaskConfig& config) {
    std::string out;
    for (const FollowingItemConfig& item : config.following) {
        std::vector<std::string> entries;
        for (const auto* words : {&config.shell, &item.args}) {
            for (const std::string& word : *words) {
                entries.push_back(launcher::kArgumentMark + word);
            }
        }
        for (const auto& [name, value] : item.variables) {
            entries.push_back(fmt::format("{}{}={}", launcher::kUserVariable, name, value));
        }
        entries.push_back(fmt::format("{}={}", launcher::kStdin, item.stdin_file));
        entries.push_back(fmt::format("{}={}", launcher::kStdout, item.stdout_file));
        entries.push_back(fmt::format("{}={}", launcher::kStderr, item.stderr_file));
        // The rest of such an entry would be read as a setting. Alone, the item gets a clear error.
        if (std::ranges::any_of(entries, [](const std::string& one) {
                return one.contains('\0');
            })) {
            break;
        }
        for (const std::string& entry : entries) {
            out.append(entry) += '\0';
        }
        out += '\0';
    }
    return out;
}

}  // namespace nl::drivers
