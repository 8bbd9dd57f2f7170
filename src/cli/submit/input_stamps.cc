#include "cli/submit/input_stamps.h"

#include "base/bytes.h"
#include "base/letters.h"
#include "base/strings.h"
#include "cli/output/one_line.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "io/files.h"
#include "model/answers/job_answers.h"
#include "model/runs/submit_marks.h"

#include <sys/stat.h>

#include <filesystem>
#include <ranges>

namespace nl::cli {
namespace {

constexpr std::size_t kChecksummedBytesMax = 1U << 20;
constexpr std::size_t kNamedTouchedFilesMax = 10;
constexpr std::size_t kTouchedNameWidth = 200;

/// A stamp is a list with these elements. A large file has no checksum.
enum StampPart : unsigned char { kStampSize, kStampTime, kStampChecksum };

std::int64_t nanoseconds_of(const timespec& time) {
    return seconds(time.tv_sec).ns + time.tv_nsec;
}

std::string path_of_input(const SubmittedFiles& files, const std::string& input) {
    return std::filesystem::path(files.directory) / input;
}

/// A command that runs in this directory may change its own input, which is then no news.
bool has_changed_after(const std::string& path, const model::JobItem& item) {
    struct stat file{};
    // Unlike the modification time, this one is also new for an older file that was moved here.
    return ::stat(path.c_str(), &file) != 0 || nanoseconds_of(file.st_ctim) > item.end_time;
}

}  // namespace

Value::Map stamp_inputs(const SubmittedFiles& files) {
    Value::Map out;
    for (const std::string& input : files.inputs) {
        const std::string path = path_of_input(files, input);
        struct stat file{};
        if (files.source.flag != "each" || ::stat(path.c_str(), &file) != 0 ||
            !S_ISREG(file.st_mode)) {
            continue;
        }
        Value::List stamp{std::int64_t{file.st_size}, nanoseconds_of(file.st_mtim)};
        if (std::cmp_less_equal(file.st_size, kChecksummedBytesMax)) {
            if (const auto bytes = io::read_file(path, kChecksummedBytesMax)) {
                stamp.emplace_back(std::int64_t{crc32c(*bytes)});
            }
        }
        out[input] = std::move(stamp);
    }
    return out;
}

Result<EditedInputs> find_edited_inputs(
    Api& api, const SubmittedJob& submitted, const SubmittedFiles& files
) {
    EditedInputs out{.stamps = stamp_inputs(files)};
    if (out.stamps.empty()) {
        return out;
    }
    const std::string& id = submitted.spec.id;
    NL_TRY(auto scale, decode_response<model::JobScaleStatus>(api.get({"job", id, "scale"})));
    const Value recorded = model::input_stamps(scale.task_groups[submitted.group().name].events);
    NL_TRY(const auto items, read_items(api, id));
    const bool is_here = model::runs_as_submitter(submitted.group());
    for (const model::JobItem& item : items.items) {
        const auto stamp = out.stamps.find(item.input);
        const Doc old = Doc(recorded)[item.input];
        if (stamp != out.stamps.end() && item.outcome == "running" && !old.is_null()) {
            // It may have the earlier contents, which a later -reread then finds out.
            stamp->second = old.value();
        }
        if (stamp == out.stamps.end() || item.outcome != "succeeded" ||
            (is_here && !has_changed_after(path_of_input(files, item.input), item))) {
            continue;
        }
        const Doc now(stamp->second);
        const auto differs = [&](StampPart part) {
            return old.at(part).integer() != now.at(part).integer();
        };
        const bool has_checksums =
            !old.at(kStampChecksum).is_null() && !now.at(kStampChecksum).is_null();
        if (old.is_null()) {
            if (now.at(kStampTime).integer() > item.start_time) {
                out.touched.push_back(item);
            }
        } else if (differs(kStampSize) || (has_checksums && differs(kStampChecksum))) {
            out.changed.push_back(item);
        } else if (!has_checksums && differs(kStampTime)) {
            out.touched.push_back(item);
        }
    }
    return out;
}

Result<void> decide_touched_inputs(const Context& context, EditedInputs& edited) {
    std::string choice = context.text("touched");
    if (!edited.touched.empty() && choice.empty()) {
        std::string text = "These files have a new time, but their contents cannot be compared:\n";
        for (const model::JobItem& item :
             edited.touched | std::views::take(kNamedTouchedFilesMax)) {
            text += fmt::format("  {}\n", one_line(item.input, kTouchedNameWidth));
        }
        if (edited.touched.size() > kNamedTouchedFilesMax) {
            text += fmt::format("  and {} more\n", edited.touched.size() - kNamedTouchedFilesMax);
        }
        const Environment& env = context.env();
        std::string answer;
        if (env.in_is_terminal && env.err_is_terminal) {
            env.err(std::exchange(text, "") + "Run them again (y), or keep their results (n)? ");
            answer = lower_case(strings::trim(env.read_line().value_or("")));
        }
        if (answer != "y" && answer != "n") {
            return failure(
                "{}Nothing was changed. To run them again, add -touched=run. To keep their "
                "results, add -touched=keep.",
                text
            );
        }
        choice = answer == "y" ? "run" : "keep";
    }
    if (choice == "run") {
        edited.changed.append_range(edited.touched);
    }
    edited.touched.clear();
    return {};
}

}  // namespace nl::cli
