#include "cli/deploy/edited_job_file.h"

#include "base/bytes.h"
#include "base/strings.h"
#include "expr/capture_adapter.h"

#include <algorithm>
#include <set>
#include <vector>

namespace nl::cli {
namespace {

constexpr std::size_t kSettingHashDigits = 6;
constexpr std::size_t kDifferencesShownMax = 30;

/// A line of a job file that follows from the compose project.
struct JobSetting {
    /// The task or group that it belongs to.
    std::string owner;
    std::string line;
    std::string hash;
    std::size_t index{};
};

std::vector<JobSetting> settings_in(const std::string& text) {
    std::vector<JobSetting> out;
    std::string owner;
    std::size_t count = 0;
    for (std::string_view line : strings::split(text, "\n")) {
        ++count;
        line = strings::trim(line);
        if (const std::size_t comment = line.rfind(" # ");
            comment != std::string_view::npos && !line.substr(comment).contains('"')) {
            line = line.substr(0, comment);
        }
        std::string key(strings::trim_right(line, ", "));
        std::erase_if(key, [](char c) { return c == ' ' || c == '\t'; });
        if (key.starts_with("task\"") || key.starts_with("group\"")) {
            owner = strings::trim_right(line, "{ ");
        } else if (key.starts_with("labels=[")) {
            owner = "task " + key.substr(key.find('['));
        }
        // Users may rename groups, and the other settings of a group are the same in any project.
        const bool is_of_task = owner.starts_with("task");
        const bool is_relevant = is_of_task || key.starts_with("static=") ||
                                 key.starts_with("to=") || key.starts_with("count=");
        if (is_relevant && !key.starts_with('#') &&
            key.find_first_not_of("{}[]") != std::string::npos) {
            const std::string hash = fmt::format("{:08x}", crc32c((is_of_task ? owner : "") + key));
            out.push_back({owner, std::string(line), hash.substr(0, kSettingHashDigits), count - 1}
            );
        }
    }
    return out;
}

std::set<std::string> hashes_of(const std::vector<JobSetting>& settings) {
    std::set<std::string> out;
    for (const JobSetting& setting : settings) {
        out.insert(setting.hash);
    }
    return out;
}

std::set<std::string> split_hashes(const std::string& hashes) {
    std::set<std::string> out;
    for (std::size_t at = 0; at < hashes.size(); at += kSettingHashDigits) {
        out.insert(hashes.substr(at, kSettingHashDigits));
    }
    return out;
}

/// Without hashes, only the settings that users rarely edit in the job file are compared.
bool is_missing_without_hashes(
    const JobSetting& setting, const std::string& text, const ProjectChanges& changes
) {
    const auto is_read = [&](const std::string& item) {
        return text.contains("." + item + ".Value");
    };
    if (const std::string item = expr::first_capture(setting.line, R"(^\{\{ with \.(\w+) )");
        !item.empty()) {
        return !is_read(item) && !expr::contains_match(text, R"(\b)" + item + R"(\s*=)");
    }
    if (const std::string name = expr::first_capture(setting.line, R"(^([A-Z]\w*) +=)");
        !name.empty()) {
        return changes.has_changed_files && !is_read(name);
    }
    if (expr::contains_match(setting.line, "^image +=")) {
        return changes.has_changed_files || changes.has_variable_images;
    }
    return changes.has_changed_files &&
           expr::contains_match(setting.line, "^(args|entrypoint|static|to) +=");
}

}  // namespace

std::string hash_settings(const std::string& generated) {
    return fmt::format("{}", fmt::join(hashes_of(settings_in(generated)), ""));
}

release::MergeBase base_from_settings(
    const std::string& setting_hashes, const std::string& edited, const std::string& generated
) {
    const std::set<std::string> known = split_hashes(setting_hashes);
    release::MergeBase out;
    for (const auto& [text, lines] :
         {std::pair(&edited, &out.edited_lines), std::pair(&generated, &out.generated_lines)}) {
        for (const JobSetting& setting : settings_in(*text)) {
            (*lines)[setting.index] = known.contains(setting.hash);
        }
    }
    return out;
}

Result<void> check_edited_job_file(
    const JobFile& file,
    const detect::DeployOptions& earlier,
    const std::string& generated,
    const ProjectChanges& changes
) {
    const std::set<std::string> base = split_hashes(earlier.setting_hashes);
    const std::vector<JobSetting> edited = settings_in(file.text);
    const std::vector<JobSetting> wanted = settings_in(generated);
    const std::set<std::string> edited_hashes = hashes_of(edited);
    const std::set<std::string> wanted_hashes = hashes_of(wanted);
    std::vector<std::string> lines;
    for (const JobSetting& one : edited) {
        // Earlier releases wrote the default count.
        if (base.contains(one.hash) && !wanted_hashes.contains(one.hash) &&
            !expr::contains_match(one.line, R"(^count\s*=\s*1\s*$)")) {
            lines.push_back(fmt::format("  {}: - {}", one.owner, one.line));
        }
    }
    for (const JobSetting& one : wanted) {
        if (!edited_hashes.contains(one.hash) &&
            (base.empty() ? is_missing_without_hashes(one, file.text, changes)
                          : !base.contains(one.hash))) {
            lines.push_back(fmt::format("  {}: + {}", one.owner, one.line));
        }
    }
    if (lines.empty()) {
        return {};
    }
    if (lines.size() > kDifferencesShownMax) {
        lines.resize(kDifferencesShownMax);
        lines.emplace_back("  ...");
    }
    return failure(
        "the compose project has changed, but {0} was edited and cannot be merged with "
        "it:\n{1}\nMake "
        "these changes in {0}, or delete it to generate it again. To maintain it by yourself from "
        "now on, remove its line \"# Generated from {{...}}\"",
        file.name,
        fmt::join(lines, "\n")
    );
}

}  // namespace nl::cli
