#include "cli/runs/job_logs.h"

#include "base/bytes.h"
#include "cli/everyday/forward.h"
#include "cli/everyday/target.h"
#include "cli/output/tables.h"
#include "cli/requests/decode.h"
#include "cli/requests/items.h"
#include "cli/requests/lookup.h"
#include "cli/requests/wait.h"
#include "cli/runs/item_order.h"
#include "cli/runs/raw_logs.h"
#include "cli/runs/since.h"
#include "cli/submit/read_submission.h"
#include "cli/usage/usage_errors.h"
#include "model/allocation/alloc_list_stub.h"
#include "model/answers/item_responses.h"
#include "model/log_position.h"
#include "request/remote_errors.h"

#include <algorithm>
#include <charconv>
#include <map>
#include <set>
#include <tuple>
#include <utility>

namespace nl::cli {

namespace {

/// If there is more output than this, it is sorted and printed in several parts.
constexpr std::size_t kSortedLogBytesMax = 256U << 20;
constexpr std::size_t kLogWriteBytes = 64U << 10;
/// Longer lines are split.
constexpr std::size_t kJobLogLineBytesMax = 16U << 20;

/// How long -f tries to connect again. An upgrade or a reboot of the agent's machine fits in it.
constexpr Duration kLogsReconnectFor = minutes(5);

/// The longest input that is shown in place of an item's index.
constexpr std::size_t kInputLabelMax = 60;

/// Maps allocations to names such as "table[3]". The index is omitted for a step with one instance.
class StepNames {
public:
    StepNames(Api& api, std::string job, bool only_failed)
        : api_(api), job_(std::move(job)), only_failed_(only_failed) {}

    const std::string& of(const std::string& allocation) {
        if (!names_.contains(allocation)) {
            load();
        }
        return names_[allocation];
    }
    /// Records the group of an allocation that was garbage-collected, or of an item of a sequence.
    void note(const std::string& allocation, const std::string& group, Doc index) {
        if (!index.is_null() && !only_failed_) {
            names_[allocation] = fmt::format("{}[{}]", group, index.integer());
            groups_[allocation] = group;
        } else if (!group.empty() && index.is_null()) {
            names_.try_emplace(allocation, group);
            groups_.try_emplace(allocation, group);
        }
    }
    const std::string& group_of(const std::string& allocation) {
        static_cast<void>(of(allocation));
        return groups_[allocation];
    }
    bool has_several_tasks(const std::string& allocation) const {
        return with_several_tasks_.contains(allocation);
    }
    bool failed(const std::string& allocation) {
        static_cast<void>(of(allocation));
        return failed_[allocation];
    }

    /// Errors: a request failed, so -failed or a selection of services may have left out
    /// allocations.
    const Result<void>& status() const { return status_; }

private:
    void note_failure(const Error& error) {
        if (is_temporary(error)) {
            status_ = std::unexpected(error);
        }
    }

    void load() {
        const auto list = decode_rows<model::AllocListStub>(api_.get({"job", job_, "allocations"}));
        if (!list) {
            note_failure(list.error());
            return;
        }
        std::map<std::string, int> copies;
        for (const model::AllocListStub& alloc : *list) {
            copies[alloc.task_group] += alloc.name.ends_with("[0]") ? 0 : 1;
        }
        for (const model::AllocListStub& alloc : *list) {
            const std::string& group = alloc.task_group;
            const std::size_t index = alloc.name.rfind('[');
            const std::string id = alloc.id.str();
            groups_[id] = group;
            names_[id] = copies[group] == 0 || index == std::string::npos
                             ? group
                             : group + alloc.name.substr(index);
            if (alloc.task_states.size() > 1) {
                with_several_tasks_.insert(id);
            }
            failed_[id] = alloc.client_status == model::AllocClientStatus::Failed;
        }
        if (only_failed_) {
            load_failed_items(*list);
        }
    }

    /// Of a batch job, only the latest run counts, and its items are named by their inputs.
    void load_failed_items(const std::vector<model::AllocListStub>& allocs) {
        std::set<std::string> names;
        for (const model::AllocListStub& alloc : allocs) {
            names.insert(alloc.name);
        }
        std::map<std::string, model::JobItem> by_name;
        std::uint64_t version = 0;
        // Services have no items.
        const auto answer = visit_item_pages(api_, job_, {}, [&](const model::JobItems& page) {
            version = page.job_version;
            for (const model::JobItem& item : page.items) {
                if (const std::string name = fmt::format("{}.{}[{}]", job_, item.group, item.index);
                    names.contains(name)) {
                    by_name.emplace(name, item);
                }
            }
        });
        if (!answer) {
            note_failure(answer.error());
            return;
        }
        for (const model::AllocListStub& alloc : allocs) {
            const auto item = by_name.find(alloc.name);
            if (item == by_name.end()) {
                continue;
            }
            const std::string id = alloc.id.str();
            const bool has_timed_out =
                item->second.alloc_id.str() == id && item->second.outcome == "timed out";
            failed_[id] = (failed_[id] || has_timed_out) && alloc.job_version == version;
            const std::string& input = item->second.input;
            if (!input.empty() && input.size() <= kInputLabelMax && !input.contains('\n')) {
                names_[id] = fmt::format("{}[{}]", alloc.task_group, input);
            }
        }
    }

    Api& api_;
    std::string job_;
    bool only_failed_;
    std::map<std::string, std::string> names_;
    std::map<std::string, std::string> groups_;
    std::map<std::string, bool> failed_;
    Result<void> status_;
    std::set<std::string> with_several_tasks_;
};

/// Finds a garbage-collected job whose logs the nodes have retained.
Result<std::optional<FoundJob>> find_job_with_retained_logs(Api& api, const std::string& typed) {
    const auto known = api.probe({"jobs"}, {{"prefix", typed}, {"per_page", "1"}});
    if (typed.empty() || !known || !Doc(*known).list().empty()) {
        return std::nullopt;
    }
    NL_TRY(const Value kept, api.find_if_allowed({"kept-logs"}, {{"job", typed}}));
    if (Doc(kept).list().empty()) {
        return std::nullopt;
    }
    return FoundJob{.id = typed, .namespace_ = {}, .stub = {}, .by_prefix = false};
}

Result<int> print_access_log(Context& context, Api& api, bool has_services) {
    for (const char* flag : {"since", "n", "task", "stdout", "stderr", "timestamps"}) {
        if (context.flags().given(flag)) {
            return fail(ErrorCode::InvalidArgument, "-access cannot be combined with -{}", flag);
        }
    }
    if (context.on("failed") || !context.argument(1).empty() || has_services) {
        return fail(
            ErrorCode::InvalidArgument, "-access cannot be combined with -failed or a step"
        );
    }
    NL_TRY(const FoundJob job, find_job(context, api, context.argument(0)));
    std::string offset;
    std::set<std::string> reported;
    Wait wait(context.env(), context.on("f") ? &api : nullptr, {.subject = "the access log"});
    while (true) {
        wait.next_round();
        NL_TRY(
            const auto response,
            api.get({"job", job.id, "logs"}, {{"type", "access"}, {"offset", offset}})
        );
        const Doc log(response);
        for (const Value& line : log["Lines"].list()) {
            context.line("{}", Doc(line).text());
        }
        for (const Value& node : log["UnreachableNodes"].list()) {
            if (reported.insert(Doc(node).text()).second) {
                context.error("Node {} did not return its access log.", Doc(node).text());
            }
        }
        if (!context.on("f")) {
            return 0;
        }
        offset = log["Offset"].text();
        wait.pace(milliseconds(log["Lines"].list().empty() ? 500 : 50));
    }
}

bool shows_log_times(const Context& context) {
    return context.flags().given("timestamps")
               ? context.on("timestamps")
               : context.flags().given("since") || context.env().out_is_terminal;
}

bool needs_log_times(const Context& context) {
    return shows_log_times(context) || context.flags().given("since") || context.flags().given("n");
}

/// Assembles frames into lines. Unless they are followed, they are sorted by item and by time.
class JobLogPrinter {
public:
    /// `services` is empty if the servers have made the whole selection.
    JobLogPrinter(
        const Context& context, StepNames& names, std::vector<JobService> services, ItemOrder order
    )
        : context_(context),
          names_(names),
          services_(std::move(services)),
          order_(std::move(order)),
          shows_times_(shows_log_times(context)),
          sorts_(
              (needs_log_times(context) || (order_.sorts && !order_.positions.empty())) &&
              !context.on("f")
          ) {}

    void add_frame(Doc frame) {
        if (const std::int64_t limit = frame["StreamLimit"].integer(); limit > 0) {
            warn_once(fmt::format(
                "Only the newest {} log streams are shown. Select a group, -task, -stdout or "
                "-stderr to see others.",
                limit
            ));
        }
        const std::string allocation = frame["AllocID"].text();
        names_.note(allocation, frame["TaskGroup"].text(), frame["Index"]);
        if (allocation.empty() || (context_.on("failed") && !names_.failed(allocation))) {
            return;
        }
        if (order_.is_replaced(allocation) || !is_selected(allocation, frame["Task"].text())) {
            return;
        }
        Line& partial = partial_[allocation + frame["Task"].text() + "/" + frame["Type"].text()];
        partial.source = names_.of(allocation);
        if (const auto at = order_.positions.find(allocation);
            order_.sorts && at != order_.positions.end()) {
            partial.item = at->second;
            // An item's index changes if the inputs before it do.
            if (const std::size_t index = partial.source.rfind('[');
                index != std::string::npos && !context_.on("failed")) {
                partial.source.replace(
                    index, std::string::npos, fmt::format("[{}]", at->second.first)
                );
            }
        }
        if (names_.has_several_tasks(allocation) || frame["GroupTasks"].integer() > 1) {
            partial.source += "/" + frame["Task"].text();
        }
        const std::string error = frame["Error"].text();
        // A frame has no field for the reason.
        const ErrorReason reason = request::received_reason("", error);
        if (reason == ErrorReason::UnknownAllocation || reason == ErrorReason::LogsDeleted) {
            has_error_ = true;
            (reason == ErrorReason::LogsDeleted ? deleted_logs_ : without_logs_).insert(allocation);
        } else if (!error.empty()) {
            has_error_ = true;
            warn_once(fmt::format(
                "Cannot read the logs of {} (allocation {}): {}",
                partial.source,
                short_id(allocation, IdLength::Short),
                error
            ));
        }
        Bytes data = base64_decode(frame["Data"].text()).value_or("");
        const std::size_t repeated =
            partial.position.advance(frame["File"].text(), frame["Offset"].integer(), data.size());
        if (repeated > 0 && repeated == data.size()) {
            return;
        }
        data.erase(0, repeated);
        note_file(partial, frame["File"].text());
        for (std::size_t at = 0, end = 0; at < data.size(); at = end + 1) {
            end = std::min(data.find('\n', at), data.size());
            if (partial.text.empty()) {
                partial.time = WallTime{frame["Time"].integer()};
            }
            partial.text.append(data, at, end - at);
            if (end < data.size() || partial.text.size() >= kJobLogLineBytesMax) {
                complete(partial);
            }
        }
        flush();
    }

    /// Call before the logs are requested again.
    void expect_replay() {
        for (auto& entry : partial_) {
            entry.second.position.expect_replay();
        }
    }

    /// Prints the remaining lines. Returns false if there were errors and no output.
    bool finish() {
        for (auto& [stream, partial] : partial_) {
            if (!partial.text.empty()) {
                complete(partial);
            }
        }
        print_sorted();
        if (!with_gaps_.empty()) {
            warn_once(fmt::format(
                "Some output of {}{} is missing, because a node keeps only the newest log files. "
                "Write large output to a file instead.",
                *with_gaps_.begin(),
                with_gaps_.size() > 1 ? fmt::format(" and {} more", with_gaps_.size() - 1) : ""
            ));
        }
        if (!order_.replaced.empty()) {
            warn_once(fmt::format(
                "Omitted {0} that -resume replaced. To read one: {1} alloc logs {2}{3}",
                plural(std::ssize(order_.replaced), "attempt"),
                context_.program(),
                short_id(*order_.replaced.begin(), IdLength::Short),
                order_.replaced.size() > 1 ? "\n`job allocs` lists the others." : ""
            ));
        }
        if (!deleted_logs_.empty()) {
            warn_once(fmt::format(
                "The nodes have deleted the logs of {} of the allocations to free disk space.",
                deleted_logs_.size()
            ));
        }
        if (!without_logs_.empty()) {
            warn_once(fmt::format(
                "The nodes have no logs of {} of the allocations, which printed nothing or whose "
                "logs have expired.",
                without_logs_.size()
            ));
        }
        return has_output_ || !has_error_;
    }

private:
    struct Line {
        ItemOrder::Position item;
        WallTime time;
        std::string source;
        std::string text;
        /// The number of the stream's latest log file, or -1 before the first.
        std::int64_t file{-1};
        model::LogPosition position{};
    };

    bool is_selected(const std::string& allocation, const std::string& task) {
        return services_.empty() || std::ranges::any_of(services_, [&](const JobService& service) {
                   return service.group == names_.group_of(allocation) && service.has_task(task);
               });
    }

    /// A stream's files are numbered from 0, and rotation deletes the oldest.
    void note_file(Line& stream, std::string_view path) {
        const std::string_view suffix = path.substr(path.rfind('.') + 1);
        std::int64_t number = 0;
        if (std::from_chars(suffix.begin(), suffix.end(), number).ec != std::errc()) {
            return;
        }
        const bool starts_later =
            stream.file < 0 && (context_.flags().given("since") || context_.flags().given("n"));
        if (number > stream.file + 1 && !starts_later) {
            with_gaps_.insert(stream.source);
        }
        stream.file = std::max(stream.file, number);
    }

    void warn_once(const std::string& message) {
        if (warnings_.insert(message).second) {
            context_.ui().warn(message);
        }
    }

    void complete(Line& line) {
        has_output_ = true;
        if (has_since_ && line.time.is_zero()) {
            warn_once("Some lines have no recorded time, and may be older than -since.");
        }
        if (sorts_) {
            buffered_bytes_ += sizeof(line) + line.source.size() + line.text.size();
            buffered_.push_back(line);
        } else {
            print(line);
        }
        line.text.clear();
        if (buffered_bytes_ > kSortedLogBytesMax) {
            warn_once("The output is too large to sort as a whole. Use -since or -n to reduce it.");
            print_sorted();
        }
    }

    void print_sorted() {
        std::ranges::stable_sort(buffered_, {}, [](const Line& line) {
            return std::tie(line.item, line.time);
        });
        const std::int64_t count = std::ssize(buffered_);
        const std::int64_t shown =
            context_.flags().given("n") ? std::min(count, context_.flags().integer("n")) : count;
        std::for_each(buffered_.end() - shown, buffered_.end(), [&](const Line& line) {
            print(line);
        });
        flush();
        buffered_.clear();
        buffered_bytes_ = 0;
    }

    void print(const Line& line) {
        if (shows_times_) {
            unwritten_.append(line.time.is_zero() ? "-" : context_.time(line.time)).append("  ");
        }
        unwritten_.append(context_.ui().cyan(line.source)).append("  ").append(line.text) += '\n';
        if (unwritten_.size() >= kLogWriteBytes) {
            flush();
        }
    }

    void flush() {
        if (!unwritten_.empty()) {
            context_.ui().raw(unwritten_);
            unwritten_.clear();
        }
    }

    const Context& context_;
    StepNames& names_;
    const std::vector<JobService> services_;
    const ItemOrder order_;
    const bool shows_times_;
    const bool sorts_;
    const bool has_since_{context_.flags().given("since")};
    /// The unterminated line of each stream.
    std::map<std::string, Line> partial_;
    std::vector<Line> buffered_;
    std::size_t buffered_bytes_ = 0;
    std::string unwritten_;
    std::set<std::string> warnings_;
    std::set<std::string> without_logs_;
    std::set<std::string> deleted_logs_;
    std::set<std::string> with_gaps_;
    bool has_output_ = false;
    bool has_error_ = false;
};

Result<Query> job_logs_query(const Context& context) {
    if (context.flags().integer("n") < 0) {
        return failure("flag -n must be a number of lines, which cannot be negative");
    }
    Query query = context.query({{"task", "task"}, {"n", "lines"}});
    query.emplace_back("follow", context.on("f") ? "true" : "false");
    if (context.on("failed")) {
        query.emplace_back("unsuccessful", "true");
    }
    if (context.on("stdout") != context.on("stderr")) {
        query.emplace_back("type", context.on("stdout") ? "stdout" : "stderr");
    }
    if (context.flags().given("since")) {
        NL_TRY(const WallTime since, parse_since_flag(context));
        query.emplace_back("since", to_rfc3339(since));
    }
    if (needs_log_times(context)) {
        query.emplace_back("timestamps", "true");
    }
    return query;
}

/// Returns what the argument after the job selects. Logs outlive a group, so one that only earlier
/// versions or allocations have counts too.
Result<std::vector<JobService>> services_named(
    Api& api, const std::string& job, const std::string& name
) {
    const std::vector<JobService> group{{.name = name, .group = name, .is_whole_group = true}};
    const auto history = api.get({"job", job, "versions"});
    if (!history && history.error().code == ErrorCode::PermissionDenied) {
        // A token may read the logs without the job.
        return group;
    }
    if (!history && history.error().code != ErrorCode::NotFound) {
        return failure_of(history.error(), "Error retrieving job versions");
    }
    const Doc versions = history ? Doc(*history)["Versions"] : Doc();
    if (std::ranges::any_of(versions.list(), [&](Doc one) {
            return !job_group(one, name).is_null();
        })) {
        return group;
    }
    const auto is_of_group = [&](Doc alloc) { return alloc["TaskGroup"].text() == name; };
    NL_TRY(const Value allocs, api.find_if_allowed({"job", job, "allocations"}));
    if (std::ranges::any_of(Doc(allocs).list(), is_of_group)) {
        return group;
    }
    if (std::vector<JobService> tasks = find_services(versions.at(0), name); !tasks.empty()) {
        return tasks;
    }
    NL_TRY(const Value kept, api.find_if_allowed({"kept-logs"}, {{"job", job}}));
    if (std::ranges::any_of(Doc(kept).list(), is_of_group)) {
        return group;
    }
    if (versions.list().empty()) {
        return failure("The retained logs of job \"{}\" have no group \"{}\"", job, name);
    }
    return unknown_service(versions.at(0), name);
}

/// Lets the servers make as much of the selection as they can, because they limit the streams.
/// Returns true if that is all of it.
bool select_in_query(
    const Context& context, const std::vector<JobService>& services, Query& query
) {
    if (services.size() != 1) {
        return services.empty();
    }
    const JobService& service = services.front();
    query.emplace_back("group", service.group);
    const bool is_one_task =
        !service.is_whole_group && service.tasks.size() == 1 && context.text("task").empty();
    if (is_one_task) {
        query.emplace_back("task", service.tasks.front());
    }
    return service.is_whole_group || is_one_task;
}

/// Passes the frames to the printer. With -f, it connects again after a lost connection.
Result<void> stream_job_logs(
    const Context& context, Api& api, const std::string& job, Query query, JobLogPrinter& printer
) {
    const WallTime began = context.env().now();
    bool is_established = false;
    Result<void> done;
    const WaitOptions options{.timeout = kLogsReconnectFor, .interval = seconds(1)};
    for (Wait wait(context.env(), nullptr, options); wait.next_round();) {
        std::string rest;
        bool has_frames = false;
        done = api.stream({"job", job, "logs"}, query, [&](std::string_view bytes) {
            rest += bytes;
            std::size_t at = 0;
            for (std::size_t end = 0; (end = rest.find('\n', at)) != std::string::npos;
                 at = end + 1) {
                printer.add_frame(
                    parse_json(std::string_view(rest).substr(at, end - at)).value_or(Value())
                );
                has_frames = true;
            }
            rest.erase(0, at);
            return true;
        });
        const bool is_refused = !done && (done.error().code == ErrorCode::PermissionDenied ||
                                          done.error().code == ErrorCode::NotFound);
        if (done || is_refused || !context.on("f") || !(is_established || has_frames)) {
            break;
        }
        if (!has_frames) {
            continue;
        }
        context.ui().warn(fmt::format(
            "The connection was lost. Trying again for up to {}.", to_string(kLogsReconnectFor)
        ));
        wait.extend();
        printer.expect_replay();
        // The last lines are others by now. A stream of which nothing was printed was empty, unless
        // no lines were wanted.
        std::erase_if(query, [](const auto& item) { return item.first == "lines"; });
        if (!std::exchange(is_established, true) && context.flags().given("n") &&
            context.flags().integer("n") == 0) {
            std::erase_if(query, [](const auto& item) { return item.first == "since"; });
            query.emplace_back("since", to_rfc3339(began));
        }
    }
    return done;
}

Result<int> print_job_logs(Context& context, Api& api, std::vector<JobService> services) {
    const bool is_plain = context.on("raw") || context.flags().given("item");
    if (context.on("access") && !is_plain) {
        return print_access_log(context, api, !services.empty());
    }
    NL_TRY(Query query, job_logs_query(context));
    NL_TRY(auto found, find_job_with_retained_logs(api, context.argument(0)));
    if (!found) {
        NL_TRY(found, find_job(context, api, context.argument(0)));
    }
    NL_TRY(const auto other, context.open_api());
    other->use_namespace(api.settings().namespace_);
    NL_TRY_VOID(choose_run(context, api, *found));
    if (const std::string name = context.argument(1); !name.empty()) {
        auto named = services_named(api, found->id, name);
        if (!named && !is_temporary(named.error())) {
            NL_TRY(Value job, api.find_if_allowed({"job", found->id}));
            NL_TRY(job, with_listed_inputs(api, std::move(job)));
            // -item explains an unknown input better than the list of groups would.
            if (names_input(job, name) ||
                (read_submission(job).is_array && flag_name(name).empty())) {
                std::vector<std::string> flags = scope_flags(api);
                flags.push_back("-item=" + name);
                return run_forwarded(context, "job logs", flags, {found->id});
            }
        }
        if (!named && !flag_name(name).empty()) {
            return report_unknown_flag(context, name);
        }
        NL_TRY(services, std::move(named));
    }
    if (is_plain) {
        return print_raw_logs(context, api, found->id, services);
    }
    if (select_in_query(context, services, query)) {
        services.clear();
    }
    StepNames names(*other, found->id, context.on("failed"));
    ItemOrder order;
    if (Doc(found->stub)["Type"].text() == "batch" && !context.on("f")) {
        NL_TRY_OR(
            order,
            read_item_order(api, found->id, context.on("failed")),
            "Error reading the job's items"
        );
    }
    if (context.on("failed")) {
        // That flag selects the attempts itself.
        order.replaced.clear();
    }
    if (context.on("timestamps") || context.flags().given("since") || context.flags().given("n")) {
        order.sorts = false;
    }
    JobLogPrinter printer(context, names, services, std::move(order));
    const auto done = stream_job_logs(context, api, found->id, std::move(query), printer);
    const bool is_readable = printer.finish();
    NL_TRY_VOID_OR(done, "Error reading logs");
    if (context.on("failed")) {
        NL_TRY_VOID_OR(names.status(), "Error finding the failed allocations");
    }
    const bool shows_errors = context.on("stderr") || !context.on("stdout");
    const bool is_limited = context.flags().given("since") || context.flags().given("n");
    if (context.on("failed") && shows_errors && !is_limited) {
        NL_TRY_VOID_OR(print_error_files(context, api, found->id), "Error reading the job's items");
    }
    if (!services.empty()) {
        NL_TRY_VOID_OR(names.status(), "Error finding the services' allocations");
    }
    return is_readable ? 0 : 1;
}

Result<int> run_job_logs(Context& context, Api& api) {
    return print_job_logs(context, api, {});
}

}  // namespace

Result<int> print_service_logs(Context& context, const std::vector<JobService>& services) {
    NL_TRY(Api* const api, context.api());
    return print_job_logs(context, *api, services);
}

void add_job_logs_commands(Registry& registry) {
    registry.add("job logs", "Show the output of all tasks of a job", run_job_logs)
        .usage("[options] <job> [<group> | <input>]")
        .arguments(1, 2, "one or two arguments: <job> [<group>]")
        .help(
            "Prints the logs of a job's tasks. Each line is prefixed with its group or step, and "
            "with the instance number and the task if there are several. For a periodic or "
            "parameterized job, it uses the latest run. The items of an array are in the order of "
            "their inputs, unless you pass -f, -n, -since or -timestamps."
        )
        .example("job logs -f -n 20 web")
        .example("job logs -since 12h -stderr web")
        .example("job logs -failed etl load")
        .example("job logs fit-3fa9c2d1 data/b.csv")
        .example("job logs -raw fit-3fa9c2d1 > all.csv")
        .bool_flag(
            "raw",
            "Print only the bytes of each item's standard output, from its latest attempt and in "
            "the order of the inputs. It fails if any are missing, or if an item has failed. With "
            "-f, it waits for them, and also shows their standard error."
        )
        .list_flag(
            "item",
            "Print only the output of the item with this input, from its latest attempt and "
            "without prefixes."
        )
        .bool_flag("access", "Show the load balancer's access log instead.")
        .text_flag(
            "since",
            "Show only output newer than a duration (30m, 2d) or a time (2026-03-01T22:00)."
        )
        .integer_flag(
            "n", "Show only this many of the last lines. With -f, the limit applies to each stream."
        )
        .text_flag("task", "Show only the tasks with this name.")
        .bool_flag("stdout", "Show only standard output.")
        .bool_flag("stderr", "Show only standard error.")
        .bool_flag(
            "timestamps",
            "Show when each line was written, and sort by that time. It is the default on a "
            "terminal and with -since."
        )
        .bool_flag("f", "Follow the output as it is written.")
        .bool_flag(
            "failed",
            "Show only the logs of failed allocations. For a batch job, those of its latest run."
        );
}

}  // namespace nl::cli
