#include "cli/runs/raw_logs.h"

#include "base/strings.h"
#include "cli/follow/log_relay.h"
#include "cli/follow/task_log.h"
#include "cli/output/one_line.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/submit/item_files.h"
#include "cli/submit/item_watcher.h"
#include "cli/submit/read_submission.h"
#include "model/runs/item_sequence.h"

#include <algorithm>
#include <map>
#include <set>

namespace nl::cli {
namespace {

constexpr std::int64_t kMissingOutputsNamedMax = 10;
constexpr std::size_t kRawInputWidth = 100;

constexpr std::int64_t kErrorFileBytesMax = 1 << 20;

class RawLogPrinter {
public:
    RawLogPrinter(const Context& context, Api& api, const std::string& id, Doc job)
        : context_(context),
          api_(api),
          id_(id),
          job_(job),
          submission_(read_submission(job)),
          stream_(context.on("stderr") && !context.on("stdout") ? "stderr" : "stdout"),
          shows_both_(!context.on("raw") && context.on("stdout") == context.on("stderr")),
          watcher_(context, api, id, [&context](const std::string& line) {
              context.env().err(line + "\n");
          }) {}

    Result<void> print_error_files() {
        NL_TRY(items_, read_items(api_, id_, {{"failed", "true"}}));
        std::set<std::string> printed;
        for (const model::JobItem& item : items_.items) {
            const bool has_failed = item.outcome == "failed" || item.outcome == "timed out" ||
                                    item.outcome == "out of memory";
            const std::string path =
                item_file_path(submission_, file_of("stderr"), item, input_of(item));
            std::string text;
            const auto append = [&text](std::string_view bytes) { text += bytes; };
            if (!has_failed || !printed.insert(path).second ||
                !copy_item_file(submission_, path, {.bytes_max = kErrorFileBytesMax}, append) ||
                text.empty()) {
                continue;
            }
            const std::string source = context_.ui().cyan(path.substr(path.rfind('/') + 1));
            for (const std::string_view line :
                 strings::split(strings::trim_right(text, "\n"), "\n")) {
                context_.line("{}  {}", source, line);
            }
        }
        return {};
    }

    /// `groups` is empty for all items.
    Result<int> run(const std::vector<std::string>& groups) {
        NL_TRY_OR(items_, read_items(api_, id_), "Error waiting for job \"{}\"", id_);
        NL_TRY(const std::set<std::string> inputs, named_inputs());
        std::int64_t selected = 0;
        for (std::size_t position = 0; position < items_.items.size(); ++position) {
            const model::JobItem& item = item_at(position);
            if ((groups.empty() || std::ranges::count(groups, item.group) > 0) &&
                (inputs.empty() || inputs.contains(input_of(item)))) {
                NL_TRY_VOID(print_item(position));
                ++selected;
            }
        }
        if (selected == 0) {
            return failure(
                "job {} has no items{}",
                id_,
                groups.empty() ? "" : " in the group " + join(groups, ", ")
            );
        }
        if (failed_ > 0) {
            context_.ui().warn(fmt::format(
                "{} did not succeed, so the output may be incomplete.", plural(failed_, "item")
            ));
        }
        if (missing_ > kMissingOutputsNamedMax) {
            context_.error("The output of {} more is missing.", missing_ - kMissingOutputsNamedMax);
        }
        // Standard error is what one reads after a failure.
        return missing_ > 0 || (failed_ > 0 && stream_ == "stdout") ? 1 : 0;
    }

private:
    const model::JobItem& item_at(std::size_t position) const { return items_.items.at(position); }

    /// An item's record has only the start of a long input.
    std::string input_of(const model::JobItem& item) const {
        const Doc inputs = job_["TaskGroups"].at(0)["Each"];
        const Value& own = inputs.at(static_cast<std::size_t>(item.index)).value();
        return submission_.is_array && own.as_string() != nullptr ? *own.as_string() : item.input;
    }

    Result<std::set<std::string>> named_inputs() const {
        std::set<std::string> out;
        for (const std::string& typed : context_.flags().list("item")) {
            const std::string input = full_input(job_, typed);
            const auto has_input = [&](const model::JobItem& item) {
                return input_of(item) == input;
            };
            if (input.empty() || std::ranges::none_of(items_.items, has_input)) {
                const std::string first = items_.items.empty() ? "" : item_at(0).input;
                return failure(
                    "job {} has no item with the input \"{}\"{}",
                    id_,
                    one_line(typed, kRawInputWidth),
                    first.empty()
                        ? ""
                        : fmt::format(
                              "; its first input is \"{}\"", one_line(first, kRawInputWidth)
                          )
                );
            }
            out.insert(input);
        }
        return out;
    }

    /// Returns the template of the file that has the stream instead of a log, or "".
    const std::string& file_of(std::string_view stream) const {
        return stream == "stdout" ? submission_.stdout_file : submission_.stderr_file;
    }

    Result<void> copy_file(const model::JobItem& item, std::string_view stream, const LogSink& sink)
        const {
        const std::string path = item_file_path(submission_, file_of(stream), item, input_of(item));
        return copy_item_file(submission_, path, {}, sink);
    }

    void print_errors(const model::JobItem& item, const std::string& task) {
        if (file_of("stderr").empty() && !has_relayed_) {
            // A node retains no empty logs, so a missing one is expected.
            LogCursor cursor({item.alloc_id.str(), task, "stderr"});
            static_cast<void>(cursor.copy(context_.env(), api_, false, context_.env().err));
        } else if (!file_of("stderr").empty() && file_of("stderr") != file_of("stdout")) {
            if (const auto copied = copy_file(item, "stderr", context_.env().err); !copied) {
                context_.ui().warn(
                    fmt::format("Standard error is missing: {}.", copied.error().message)
                );
            }
        }
    }

    Result<std::string> task_of(const model::JobItem& item) const {
        for (const Doc group : job_["TaskGroups"].list()) {
            if (group["Name"].text() != item.group) {
                continue;
            }
            const Doc first = group["Tasks"].at(0);
            const std::string& file = file_of(stream_);
            if (!file.empty() && !context_.flags().given("item")) {
                return failure(
                    "job {} writes that output to \"{}\" in {}: read the files instead",
                    id_,
                    file,
                    submission_.directory
                );
            }
            if (group["Tasks"].list().size() == 1 && !context_.flags().given("task")) {
                return first["Name"].text();
            }
            for (const Doc task : group["Tasks"].list()) {
                if (task["Name"].text() == context_.text("task")) {
                    return task["Name"].text();
                }
            }
        }
        return failure("-raw needs -task with a task of the group {}", item.group);
    }

    Result<void> print_item(std::size_t position) {
        NL_TRY(const std::string task, task_of(item_at(position)));
        std::optional<Result<void>> printed;
        has_relayed_ = false;
        if (context_.on("f")) {
            NL_TRY(printed, follow(position, task));
        }
        const model::JobItem item = item_at(position);
        if (!printed) {
            printed = print_attempt(item, task);
        }
        if (shows_both_ && item.start_time != 0) {
            print_errors(item, task);
        }
        failed_ += context_.on("raw") && item.has_ended() && item.outcome != "succeeded" ? 1 : 0;
        if (!*printed && ++missing_ <= kMissingOutputsNamedMax) {
            context_.error(
                "The output of {} is missing: {}.",
                one_line(
                    item.input.empty() ? fmt::format("{}[{}]", item.group, item.index) : item.input,
                    kRawInputWidth
                ),
                printed->error().message
            );
        }
        return {};
    }

    Result<void> refresh_items(std::size_t from) {
        constexpr const char* kRefreshedItems = "2000";
        const Query query{{"from", std::to_string(from)}, {"per_page", kRefreshedItems}};
        NL_TRY_OR(
            auto page,
            decode_response<model::JobItems>(api_.get({"job", id_, "items"}, query)),
            "Error reading the job's items"
        );
        if (std::cmp_greater_equal(from, page.total)) {
            return failure("job {} was replaced while its output was being printed", id_);
        }
        // Earlier servers send all items. A running array may have got more.
        const std::size_t first = std::ssize(page.items) == page.total ? 0 : from;
        items_.items.resize(
            std::max(static_cast<std::size_t>(page.total), first + page.items.size())
        );
        std::ranges::move(page.items, items_.items.begin() + static_cast<std::ptrdiff_t>(first));
        return {};
    }

    /// Reads the output of a whole sequence at once. Returns null unless it has all of the item's.
    const std::string* passed_output(const model::JobItem& item, const std::string& task) {
        const auto place = model::sequence_place(item.alloc_id);
        if (!place) {
            return nullptr;
        }
        const std::string id = item.alloc_id.str();
        if (std::exchange(read_sequence_, place->alloc) != place->alloc) {
            auto read =
                read_job_logs(api_, id_, {{"alloc", id}, {"sequence", "true"}, {"type", stream_}});
            // Standard error has no recorded size. A failure has the allocation's own ID, and only
            // an item's own route tells a deleted log from an empty one.
            has_sequence_errors_ = stream_ == "stderr" && read &&
                                   !read->contains(place->alloc.str()) &&
                                   LogCursor({id, task, stream_})
                                       .copy(context_.env(), api_, false, [](std::string_view) {});
            sequence_output_ = for_display(std::move(read));
        }
        const std::string& output = sequence_output_[id];
        return has_sequence_errors_ || std::ssize(output) == size_of_output(item) ? &output
                                                                                  : nullptr;
    }

    /// Waits for the item's end, and copies its output meanwhile. Returns nullopt if no byte has
    /// been printed, and otherwise whether all have.
    Result<std::optional<Result<void>>> follow(std::size_t position, const std::string& task) {
        std::int64_t copied = 0;
        const auto copy = [&](std::string_view bytes) {
            copied += std::ssize(bytes);
            context_.env().out(bytes);
        };
        std::unique_ptr<LogRelay> relay;
        std::string followed;
        if (!item_at(position).has_ended()) {
            NL_TRY_VOID(refresh_items(position));
        }
        while (!item_at(position).has_ended()) {
            const model::JobItem item = item_at(position);
            const bool has_started = item.outcome == "running" && item.start_time != 0;
            if (has_started && item.alloc_id.str() != followed) {
                relay.reset();
                if (copied == 0 && file_of(stream_).empty()) {
                    has_relayed_ = true;
                    followed = item.alloc_id.str();
                    relay = std::make_unique<LogRelay>(
                        context_,
                        api_.settings(),
                        followed,
                        task,
                        sink_for("stdout", copy),
                        sink_for("stderr", copy)
                    );
                }
            }
            NL_TRY_VOID(watcher_.next());
            NL_TRY_VOID(refresh_items(position));
        }
        const Result<void> finished = relay ? relay->finish() : Result<void>();
        if (copied == 0) {
            return std::nullopt;
        }
        const model::JobItem item = item_at(position);
        if (item.alloc_id.str() != followed || copied > size_of_output(item).value_or(copied)) {
            return Result<void>(
                failure("a part of an earlier attempt was printed, so read it again without -f")
            );
        }
        return finished ? check_size(item, copied) : finished;
    }

    /// Progress bars are on standard error, so that stream is shown too, unless -stdout is given.
    LogSink sink_for(std::string_view stream, LogSink selected) const {
        if (stream == stream_) {
            return selected;
        }
        return stream == "stderr" && !context_.on("stdout") ? context_.env().err
                                                            : LogSink([](std::string_view) {});
    }

    std::optional<std::int64_t> size_of_output(const model::JobItem& item) const {
        return stream_ == "stdout" && item.has_ended() ? item.stdout_bytes : std::nullopt;
    }

    Result<void> check_size(const model::JobItem& item, std::int64_t copied) const {
        if (const std::int64_t size = size_of_output(item).value_or(copied); size != copied) {
            return failure("its node has only {} of {} bytes", copied, size);
        }
        return {};
    }

    Result<void> check_has_ended(const model::JobItem& item) const {
        if (context_.on("raw") && !item.has_ended()) {
            return failure("it is still running; pass -f to wait for it");
        }
        return {};
    }

    Result<void> print_attempt(const model::JobItem& item, const std::string& task) {
        if (item.outcome == "waiting") {
            return failure("it has yet to run; pass -f to wait for it");
        }
        if (item.start_time == 0) {
            return failure("it has not started");
        }
        if (!file_of(stream_).empty()) {
            NL_TRY_VOID(copy_file(item, stream_, context_.env().out));
            return check_has_ended(item);
        }
        // A node retains no empty logs, and a log may begin with an attempt that a reboot ended.
        const std::optional<std::int64_t> size = size_of_output(item);
        if (size == 0) {
            return {};
        }
        if (const std::string* output = passed_output(item, task)) {
            context_.env().out(*output);
            return {};
        }
        std::int64_t copied = 0;
        LogCursor cursor({item.alloc_id.str(), task, stream_}, size);
        NL_TRY_VOID(cursor.copy(context_.env(), api_, false, [&](std::string_view bytes) {
            copied += std::ssize(bytes);
            context_.env().out(bytes);
        }));
        if (cursor.has_gap()) {
            return failure("a node keeps only the newest log files; write large output with -stdout"
            );
        }
        NL_TRY_VOID(check_has_ended(item));
        return check_size(item, copied);
    }

    const Context& context_;
    Api& api_;
    const std::string id_;
    const Doc job_;
    const model::Submission submission_;
    const std::string stream_;
    /// Standard error is copied too, to standard error.
    const bool shows_both_;
    ItemWatcher watcher_;
    model::JobItems items_;
    Uuid read_sequence_;
    std::map<std::string, std::string> sequence_output_;
    /// True if that has all of the sequence's standard error.
    bool has_sequence_errors_{};
    std::int64_t missing_{};
    std::int64_t failed_{};
    /// Standard error of the current item has been shown while it ran.
    bool has_relayed_{};
};

}  // namespace

Result<void> print_error_files(const Context& context, Api& api, const std::string& id) {
    NL_TRY(const Value job, api.find_if_allowed({"job", id}));
    return job.is_null() || read_submission(job).stderr_file.empty()
               ? Result<void>()
               : RawLogPrinter(context, api, id, job).print_error_files();
}

Result<int> print_raw_logs(
    const Context& context, Api& api, const std::string& id, const std::vector<JobService>& services
) {
    const char* const mode = context.on("raw") ? "-raw" : "-item";
    for (const char* flag : {"since", "n", "timestamps", "failed", "access"}) {
        if (context.flags().given(flag)) {
            return failure(
                "{} prints all of the output as it is, so it cannot be combined with -{}",
                mode,
                flag
            );
        }
    }
    if (context.on("raw") && context.on("stdout") && context.on("stderr")) {
        return failure("-raw prints one stream, so pass only one of -stdout and -stderr");
    }
    NL_TRY_OR(Value job, api.get({"job", id}), "Error reading job \"{}\"", id);
    if (context.flags().given("item")) {
        NL_TRY(job, with_listed_inputs(api, std::move(job)));
    }
    if (Doc(job)["Type"].text() != "batch") {
        return failure("{} is for batch jobs; for one instance of {}, use `alloc logs`", mode, id);
    }
    std::vector<std::string> groups;
    for (const JobService& service : services) {
        if (!service.is_whole_group) {
            return failure("With {}, select the task \"{}\" with -task", mode, service.name);
        }
        groups.push_back(service.group);
    }
    return RawLogPrinter(context, api, id, job).run(groups);
}

}  // namespace nl::cli
