#include "cli/submit/result_collector.h"

#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/output/one_line.h"
#include "cli/runs/output_download.h"
#include "drivers/files/file_times.h"
#include "drivers/outputs/output_files.h"
#include "model/runs/omitted_links.h"
#include "model/runs/output.h"
#include "model/runs/submitted.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kResultPollInterval = seconds(1);
/// Listing all results loads the cluster, so the pause is this many times as long as the listing.
constexpr std::int64_t kResultPollPauseFactor = 10;
constexpr int kResultFinalPasses = 3;
constexpr std::size_t kResultLabelWidth = 40;
constexpr std::size_t kMissingResultsShown = 5;

std::string result_name(Doc file) {
    return std::string(model::output_short_name(file["Name"].text()));
}

bool is_result(Doc file) {
    return file["Name"].text() != model::kOmittedLinks &&
           file["Name"].text() != model::kOutputSummary;
}

/// Old outputs have neither attribute, and some file systems take neither.
void apply_stored_attributes(Doc stored, const std::string& path) {
    if (struct stat file{}; stored["Executable"].flag() && ::stat(path.c_str(), &file) == 0) {
        // Those whom the umask lets read the file may also run it.
        ::chmod(path.c_str(), file.st_mode | ((file.st_mode & 0444U) >> 2U));
    }
    if (!stored["ModifyTime"].is_null()) {
        drivers::set_modification_time(AT_FDCWD, path, WallTime{stored["ModifyTime"].integer()});
    }
}

}  // namespace

ResultCollector::ResultCollector(const Context& context, Api& api, Doc job, std::string directory)
    : context_(context),
      api_(api),
      job_(job["ID"].text()),
      group_(job["TaskGroups"].at(0)),
      directory_(std::move(directory)),
      record_(context.env(), job),
      files_(context, directory_) {}

ResultCollector::Attempt ResultCollector::attempt_of(Doc file) {
    return {
        parse_integer(file["Run"].text()).value_or(-1),
        parse_integer(file["Copy"].text()).value_or(0)
    };
}

ResultCollector::Attempt ResultCollector::attempt_of(const model::JobItem& item) {
    return {static_cast<std::int64_t>(item.job_version), item.index};
}

Result<ResultCollector::Listing> ResultCollector::list() {
    const auto files = api_.get({"job", job_, "outputs"}, {{"all", "true"}});
    Listing out;
    if (!files) {
        return files.error().reason == ErrorReason::OutputsUnreachable
                   ? Result<Listing>(out)
                   : std::unexpected(files.error());
    }
    for (const Value& entry : Doc(*files).list()) {
        const Doc file(entry);
        if (!file["Succeeded"].flag()) {
            continue;
        }
        // An item that wrote no result still has a summary.
        out[attempt_of(file)].push_back(entry);
    }
    return out;
}

std::string ResultCollector::path_of(std::int64_t index, const std::string& name) const {
    std::filesystem::path path = std::filesystem::path(directory_) / name;
    if (producers_.at(name).size() > 1) {
        const std::string input = group_["Each"].at(static_cast<std::size_t>(index)).text();
        path.replace_filename(fmt::format(
            "{}.{}-{}{}",
            path.stem().string(),
            index,
            one_line(std::filesystem::path(input).stem().string(), kResultLabelWidth),
            path.extension().string()
        ));
    }
    return path.string();
}

Result<void> ResultCollector::claim_paths(std::int64_t index, const Value::List& files) {
    for (const Doc file : files | std::views::filter(is_result)) {
        const std::string name = result_name(file);
        if (name.empty() || name.starts_with('/') || model::has_dot_component(name)) {
            return failure("the result \"{}\" is outside the working directory", name);
        }
        std::set<std::int64_t>& producers = producers_[name];
        const std::int64_t first = producers.empty() ? index : *producers.begin();
        const std::string before = producers.empty() ? "" : path_of(first, name);
        if (!producers.insert(index).second || producers.size() != 2 ||
            written_.erase(before) == 0) {
            continue;
        }
        // The first item's file was saved before its name turned out to be ambiguous.
        if (!files_.rename(before, path_of(first, name))) {
            complete_.erase(first);
        } else {
            written_.insert(path_of(first, name));
        }
    }
    return {};
}

Result<void> ResultCollector::note_omitted_links(Doc file) {
    NL_TRY(const std::string names, api_.get_text({"job", job_, "outputs"}, query_of_output(file)));
    for (const auto name : std::views::split(names, '\n')) {
        omitted_.emplace(model::output_short_name(std::string_view(name)));
    }
    omitted_.erase("");
    return {};
}

Result<Value::Map> ResultCollector::read_summary(const Value::List& files) {
    Value::Map out;
    for (const Doc file : files) {
        if (file["Name"].text() == model::kOutputSummary) {
            NL_TRY(const Value summary, api_.get({"job", job_, "outputs"}, query_of_output(file)));
            for (const Doc one : Doc(summary)["Files"].list()) {
                out[one["Name"].text()] = one.map();
            }
        }
    }
    return out;
}

Result<void> ResultCollector::download(
    std::int64_t index, const Value::List& files, bool keeps_existing
) {
    NL_TRY_VOID(claim_paths(index, files));
    NL_TRY(Value::Map summary, read_summary(files));
    Value::List recorded;
    for (const Doc file : files) {
        Value::Map& entry = *recorded.emplace_back(file.map()).as_map();
        if (file["Name"].text() == model::kOmittedLinks) {
            NL_TRY_VOID(note_omitted_links(file));
        }
        if (!is_result(file)) {
            continue;
        }
        const std::string path = path_of(index, result_name(file));
        const Doc stored(summary[file["Name"].text()]);
        std::string checksum = stored["SHA256"].text();
        const auto prepare = [&](const std::string& partial) -> Result<void> {
            NL_TRY(checksum, drivers::sha256_of_file(partial));
            apply_stored_attributes(stored, partial);
            return files_.prepare(partial, path, checksum);
        };
        if (!keeps_existing || drivers::sha256_of_file(path) != checksum) {
            NL_TRY_VOID(download_output(api_, job_, file, path, prepare));
            written_.insert(path);
        }
        entry["SHA256"] = checksum;
        entry["LocalPath"] = path;
    }
    record_.add(recorded);
    complete_.insert(index);
    return {};
}

void ResultCollector::find_local_copies(
    const std::vector<model::JobItem>& items, const Listing& stored
) {
    Listing known = stored;
    for (const Value& files : record_.read()) {
        if (const Attempt attempt = attempt_of(Doc(files).at(0)); !stored.contains(attempt)) {
            known[attempt] = Doc(files).list();
        }
    }
    std::vector<Attempt> candidates;
    for (const model::JobItem& item : items) {
        const Attempt attempt = attempt_of(item);
        // A file's path depends on the names that the other items return, so all come first.
        if (item.outcome == "succeeded" && known.contains(attempt) &&
            claim_paths(attempt.second, known[attempt]) && !stored.contains(attempt)) {
            candidates.push_back(attempt);
        }
    }
    for (const Attempt& attempt : candidates) {
        const auto is_intact = [&](Doc file) {
            return !is_result(file) ||
                   drivers::sha256_of_file(path_of(attempt.second, result_name(file))) ==
                       file["SHA256"].text();
        };
        if (std::ranges::all_of(known[attempt], is_intact)) {
            complete_.insert(attempt.second);
        }
    }
}

Result<std::vector<model::JobItem>> ResultCollector::find_lost(
    const std::vector<model::JobItem>& items
) {
    NL_TRY(const Listing stored, list());
    find_local_copies(items, stored);
    std::vector<model::JobItem> out;
    for (const model::JobItem& item : items) {
        const Attempt attempt = attempt_of(item);
        if (item.outcome == "succeeded" && !stored.contains(attempt) &&
            !complete_.contains(attempt.second)) {
            out.push_back(item);
        }
    }
    return out;
}

void ResultCollector::poll(std::uint64_t version) {
    const WallTime start = context_.env().now();
    if (group_["Output"].list().empty() || start < next_poll_) {
        return;
    }
    const Listing listing = list().value_or(Listing());
    const Duration took = context_.env().now() - start;
    for (const auto& [attempt, files] : listing) {
        if (std::cmp_equal(attempt.first, version) && !complete_.contains(attempt.second) &&
            !download(attempt.second, files, false)) {
            break;
        }
    }
    next_poll_ =
        context_.env().now() + std::max(kResultPollInterval, took * kResultPollPauseFactor);
}

std::vector<model::JobItem> ResultCollector::download_remaining(
    const std::vector<model::JobItem>& items
) {
    const auto listed = list();
    problem_ = listed ? "their node is unreachable, or has deleted them" : listed.error().message;
    const Listing listing = listed.value_or(Listing());
    find_local_copies(items, listing);
    std::vector<model::JobItem> missing;
    for (const model::JobItem& item : items) {
        const std::int64_t index = item.index;
        if (item.outcome != "succeeded" || complete_.contains(index)) {
            continue;
        }
        const auto files = listing.find(attempt_of(item));
        if (files == listing.end()) {
            missing.push_back(item);
            continue;
        }
        if (const auto done = download(index, files->second, item.reused); !done) {
            problem_ = done.error().message;
            missing.push_back(item);
        }
    }
    return missing;
}

bool ResultCollector::has_unmatched_pattern() const {
    bool has_one = false;
    for (const std::string& stored : texts(group_["Output"].list())) {
        const std::string_view pattern = model::output_short_name(stored);
        if (std::ranges::none_of(producers_, [&](const auto& entry) {
                return model::output_matches(pattern, entry.first);
            })) {
            context_.error("The command wrote no file that matches -collect \"{}\".", pattern);
            has_one = true;
        }
    }
    return has_one;
}

void ResultCollector::warn_of_empty_items() const {
    std::set<std::int64_t> empty = complete_;
    for (const auto& [name, items] : producers_) {
        for (const std::int64_t index : items) {
            empty.erase(index);
        }
    }
    if (empty.empty() || producers_.empty()) {
        return;
    }
    std::vector<std::string> inputs;
    for (const std::int64_t index : empty | std::views::take(kMissingResultsShown)) {
        inputs.push_back(
            group_["Each"].at(static_cast<std::size_t>(index)).text_or(std::to_string(index))
        );
    }
    context_.ui().warn(fmt::format(
        "These items returned no file: {}{}.",
        fmt::join(inputs, ", "),
        empty.size() > inputs.size() ? fmt::format(" and {} more", empty.size() - inputs.size())
                                     : ""
    ));
}

void ResultCollector::print_summary() const {
    if (!written_.empty()) {
        print_progress(
            context_,
            fmt::format(
                "Downloaded {} file{}{}.",
                written_.size(),
                written_.size() == 1 ? "" : "s",
                directory_ == "." ? "" : " to " + directory_
            )
        );
    }
    const auto shared =
        std::ranges::find_if(producers_, [](const auto& entry) { return entry.second.size() > 1; });
    if (shared != producers_.end()) {
        context_.ui().warn(fmt::format(
            "Several items wrote {}, so each has its own name, such as {}.",
            shared->first,
            path_of(*shared->second.begin(), shared->first)
        ));
    }
    if (!omitted_.empty()) {
        context_.ui().warn(fmt::format(
            "Symlinks that lead to no file in the working directory were not collected: {}{}. To "
            "collect what they lead to, have the command copy it with `cp -rL`.",
            fmt::join(omitted_ | std::views::take(kMissingResultsShown), ", "),
            omitted_.size() > kMissingResultsShown
                ? fmt::format(" and {} more", omitted_.size() - kMissingResultsShown)
                : ""
        ));
    }
    warn_of_empty_items();
}

bool ResultCollector::finish(const std::vector<model::JobItem>& items) {
    const auto has_succeeded = [](const model::JobItem& item) {
        return item.outcome == "succeeded";
    };
    if (group_["Output"].list().empty() || std::ranges::none_of(items, has_succeeded)) {
        return true;
    }
    std::vector<model::JobItem> missing = download_remaining(items);
    for (int pass = 1; pass < kResultFinalPasses && !missing.empty(); ++pass) {
        context_.env().sleep(kResultPollInterval);
        missing = download_remaining(items);
    }
    print_summary();
    if (missing.empty()) {
        return !has_unmatched_pattern();
    }
    std::string inputs;
    for (std::size_t i = 0; i < std::min(missing.size(), kMissingResultsShown); ++i) {
        inputs +=
            (i == 0 ? "" : ", ") + (missing[i].input.empty() ? "the command" : missing[i].input);
    }
    context_.error(
        "Cannot download the results of {}{}: {}.",
        inputs,
        missing.size() > kMissingResultsShown
            ? fmt::format(" and {} more", missing.size() - kMissingResultsShown)
            : "",
        problem_
    );
    is_incomplete_ = true;
    return false;
}

}  // namespace nl::cli
