#include "cli/submit/submission.h"

#include "base/bytes.h"
#include "base/letters.h"
#include "base/size_text.h"
#include "base/strings.h"
#include "cli/submit/item_command.h"
#include "compose/hcl_text.h"
#include "io/entropy.h"
#include "model/job/resources.h"
#include "model/runs/submitted.h"
#include "model/runs/submitter.h"

#include <algorithm>
#include <charconv>
#include <cmath>

namespace nl::cli {
namespace {

constexpr std::int64_t kItemMebibyte = 1 << 20;
constexpr std::int64_t kItemScratchDiskMb = 300;
constexpr std::size_t kSubmissionNameMax = 24;
constexpr std::string_view kInputMark = "{}";
/// Nodes substitute it once, so the input's own characters have no meaning.
constexpr std::string_view kInputOnNode = "${NOMAD_EACH}";
/// Retries are counted over this time, so it has to be longer than all attempts together.
constexpr Duration kItemRetryInterval = hours(365 * 24);

/// `job shell` has only some of the flags.
bool has_limit_flag(const Context& context, std::string_view name) {
    return std::ranges::count(context.command().flags, name, &FlagSpec::name) > 0 &&
           context.flags().given(name);
}

Result<std::optional<std::int64_t>> count_flag(
    const Context& context, std::string_view name, std::int64_t least
) {
    if (!has_limit_flag(context, name)) {
        return std::nullopt;
    }
    const std::int64_t count = context.flags().integer(name);
    if (count < least) {
        return failure("flag -{} must be at least {}, not {}", name, least, count);
    }
    return count;
}

Result<void> read_cpus_flag(const Context& context, ItemLimits& out) {
    constexpr double kCpusMax = 1e6;
    if (!context.flags().given("cpus")) {
        return {};
    }
    const std::string text = context.text("cpus");
    double count = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
    const bool is_number =
        error == std::errc{} && end == text.data() + text.size() && count > 0 && count <= kCpusMax;
    const std::int64_t millicores =
        is_number ? std::llround(count * static_cast<double>(model::kMillicoresPerCore)) : 0;
    const bool is_fraction = millicores < model::kMillicoresPerCore;
    if (is_fraction ? millicores < model::kItemMillicoresMin
                    : millicores % model::kMillicoresPerCore != 0) {
        return failure(
            "flag -cpus must be at least 1 and whole, or a fraction from 0.01 to 0.99, not {}", text
        );
    }
    out.cpus = std::max<std::int64_t>(millicores / model::kMillicoresPerCore, 1);
    out.millicores = is_fraction ? std::optional(millicores) : std::nullopt;
    return {};
}

/// Reads a size in MiB. As in Docker and Slurm, every unit is a power of 1024.
Result<std::optional<std::int64_t>> mebibytes_flag(const Context& context, std::string_view name) {
    if (!has_limit_flag(context, name)) {
        return std::nullopt;
    }
    const std::string text = context.text(name);
    const bool has_unit = text.find_first_not_of("0123456789.") != std::string::npos;
    const auto bytes =
        parse_size(std::string(strings::trim_right(text, "iIbB")) + (has_unit ? "i" : "Mi"));
    if (!bytes || *bytes == 0) {
        return failure("flag -{} must be a size such as 512M or 4G, not \"{}\"", name, text);
    }
    return static_cast<std::int64_t>(*bytes - 1) / kItemMebibyte + 1;
}

/// Returns the object `key` of `parent`, or the first one if that is a list. It is made if needed.
Value::Map& object_in(Value::Map& parent, const std::string& key) {
    Value* found = &parent[key];
    if (Value::List* list = found->as_list(); list != nullptr && !list->empty()) {
        found = &list->front();
    }
    if (found->as_map() == nullptr) {
        *found = Value::Map{};
    }
    return *found->as_map();
}

/// Returns the command as a program and arguments, in the syntax that nodes interpolate.
std::vector<std::string> interpolated_command(const Submission& submission) {
    const auto escaped = [](std::string_view text) {
        return strings::replace_all(text, "${", "$${");
    };
    const bool is_array = !submission.inputs.empty();
    const InputSyntax syntax = InputSyntax::isolated();
    const std::vector<std::string> command =
        is_array ? with_appended_input(submission.command, syntax) : submission.command;
    if (command.size() == 1) {
        const std::string& line = command.front();
        return {"/bin/sh", "-c", escaped(is_array ? with_input_references(line, syntax) : line)};
    }
    std::vector<std::string> out;
    if (submission.image.empty()) {
        // The drivers would prefer an uploaded file to a program of the same name.
        out = {"/bin/sh", "-c", "exec \"$@\"", "sh"};
    }
    for (const std::string& word : command) {
        std::vector<std::string> parts;
        for (const std::string_view part :
             strings::split(word, kInputMark, is_array ? SIZE_MAX : 1)) {
            parts.push_back(escaped(part));
        }
        out.push_back(join(parts, kInputOnNode));
    }
    return out;
}

/// Returns the options of the task's driver.
Value::Map submission_config(const Submission& submission) {
    const std::vector<std::string> command = interpolated_command(submission);
    Value::Map out;
    if (!submission.image.empty()) {
        out["image"] = submission.image;
    }
    if (!submission.image.empty() && submission.command.size() == 1) {
        out["entrypoint"] = Value::List(command.begin(), command.end());
    } else {
        out["command"] = command.front();
        out["args"] = Value::List(command.begin() + 1, command.end());
    }
    if (submission.image.empty() || !submission.upload.empty() || !submission.collect.empty()) {
        out["work_dir"] = "${NOMAD_TASK_DIR}";
    }
    return out;
}

std::string verbatim_hcl_list(const std::vector<std::string>& items) {
    constexpr std::size_t kItemsOnOneLine = 8;
    std::vector<std::string> quoted;
    for (const std::string& item : items) {
        const std::string text = compose::hcl_raw_text(item);
        // The terminator of a heredoc must be alone on its line.
        quoted.push_back(text.starts_with("<<") ? text + "\n" : text);
    }
    return quoted.size() <= kItemsOnOneLine ? "[" + join(quoted, ", ") + "]"
                                            : "[\n" + join(quoted, ",\n") + ",\n]";
}

void write_spread(const Map<std::int64_t>& node_cores, compose::HclBody& spread) {
    // With more nodes, whole percentages are too coarse.
    constexpr std::size_t kWeightedNodesMax = 10;
    constexpr std::int64_t kWhole = 100;
    spread.set("attribute", "\"${node.unique.id}\"");
    std::int64_t total = 0;
    bool are_equal = true;
    for (const auto& [node, cores] : node_cores) {
        total += cores;
        are_equal = are_equal && cores == node_cores.begin()->second;
    }
    if (are_equal || total == 0 || node_cores.size() > kWeightedNodesMax) {
        return;
    }
    for (const auto& [node, cores] : node_cores) {
        spread.block("target", {node}).set("percent", std::to_string(cores * kWhole / total));
    }
}

/// Returns the task's variables, in the syntax that nodes interpolate.
Value::Map submission_environment(const Submission& submission) {
    Value::Map out;
    // The sandbox has no home directories. This one is outside the collected files.
    if (submission.driver == "exec") {
        out["HOME"] = "${NOMAD_ALLOC_DIR}/data";
    }
    for (const auto& [name, value] : submission.environment) {
        out[name] = strings::replace_all(value, "${", "$${");
    }
    return out;
}

void write_submission_task(const Submission& submission, compose::HclBody& task) {
    task.set_text("driver", submission.driver);
    compose::HclBody& config = task.block("config");
    for (const auto& [key, value] : submission_config(submission)) {
        config.set(
            key,
            value.as_list() != nullptr ? verbatim_hcl_list(texts(*value.as_list()))
                                       : compose::hcl_raw_text(Doc(value).text())
        );
    }
    if (const Value::Map variables = submission_environment(submission); !variables.empty()) {
        compose::HclBody& env = task.block("env");
        for (const auto& [name, value] : variables) {
            env.set(name, compose::hcl_raw_text(Doc(value).text()));
        }
    }
    if (!submission.upload.empty()) {
        compose::HclBody& artifact = task.block("artifact");
        artifact.set_text("source", "image::" + submission.upload);
        if (submission.driver == "exec") {
            // The command may write to the uploaded directories.
            task.set_text("user", "nobody");
            artifact.set("chown", "true");
        }
    }
    const ItemLimits& limits = submission.limits;
    if (!limits.cpus && !limits.memory_mb && !limits.gpus) {
        return;
    }
    compose::HclBody& resources = task.block("resources");
    if (limits.cpus) {
        resources.set("cores", std::to_string(*limits.cpus));
    }
    if (limits.memory_mb) {
        resources.set("memory", std::to_string(*limits.memory_mb));
    }
    if (limits.gpus) {
        resources.block("device", {"gpu"}).set("count", std::to_string(*limits.gpus));
    }
}

}  // namespace

Result<ItemLimits> read_item_limits(const Context& context) {
    ItemLimits out;
    NL_TRY_VOID(read_cpus_flag(context, out));
    NL_TRY(out.gpus, count_flag(context, "gpus", 1));
    NL_TRY(out.retries, count_flag(context, "retries", 0));
    NL_TRY(out.max_parallel, count_flag(context, "max-parallel", 0));
    NL_TRY(out.max_failures, count_flag(context, "max-failures", 0));
    NL_TRY(out.memory_mb, mebibytes_flag(context, "memory"));
    NL_TRY(out.disk_mb, mebibytes_flag(context, "disk"));
    if (context.flags().given("time")) {
        out.time = context.flags().duration("time");
        if (out.time->ns <= 0) {
            return failure("flag -time must be a positive duration, such as 30m");
        }
    }
    return out;
}

void change_item_limits(Value& job, const ItemLimits& limits) {
    NL_ASSERT(job.as_map() != nullptr);
    Value::Map& group = object_in(*job.as_map(), "TaskGroups");
    Value::Map& resources = object_in(object_in(group, "Tasks"), "Resources");
    if (limits.cpus) {
        resources["Cores"] = *limits.cpus;
        resources["CPU"] = 0;
        resources.erase("Millicores");
    }
    if (limits.millicores) {
        resources["Millicores"] = *limits.millicores;
    }
    if (limits.memory_mb) {
        resources["MemoryMB"] = *limits.memory_mb;
        resources.erase("MemoryMaxMB");
    }
    if (limits.memory_mb && limits.reserved_memory_mb) {
        resources["MemoryMB"] = *limits.reserved_memory_mb;
        resources["MemoryMaxMB"] = *limits.memory_mb;
    }
    if (limits.gpus) {
        resources["Devices"] =
            Value::List{Value(Value::Map{{"Name", "gpu"}, {"Count", *limits.gpus}})};
    }
    if (limits.disk_mb) {
        object_in(group, "EphemeralDisk")["SizeMB"] = *limits.disk_mb;
    }
    if (limits.max_parallel) {
        group["MaxParallel"] = *limits.max_parallel;
    }
    if (limits.max_failures == 0) {
        object_in(*job.as_map(), "Meta").erase(model::kMaxFailuresMeta);
    } else if (limits.max_failures) {
        object_in(*job.as_map(), "Meta")[model::kMaxFailuresMeta] =
            std::to_string(*limits.max_failures);
    }
    if (limits.time) {
        group["MaxRunDuration"] = limits.time->ns;
    }
    if (limits.retries) {
        Value::Map& reschedule = object_in(group, "ReschedulePolicy");
        reschedule["Attempts"] = *limits.retries;
        reschedule["Interval"] = kItemRetryInterval.ns;
    }
}

std::string submission_id(const std::vector<std::string>& command, std::string_view suffix) {
    const std::string line = join(command, " ");
    const auto words = strings::split(strings::trim(line), " ", 3);
    // "python3 fit.py" is better known by its script.
    const bool has_script = words.size() > 1 && !words[0].contains('.') && words[1].contains('.') &&
                            !words[1].starts_with('-');
    std::string_view program = strings::split(words[has_script ? 1 : 0], "/").back();
    program = program.substr(0, kSubmissionNameMax);
    std::string name;
    for (const char c : program) {
        const char lower = lower_case(c);
        if ((lower < 'a' || lower > 'z') && (c < '0' || c > '9')) {
            break;
        }
        name += lower;
    }
    return fmt::format("{}-{}", name.empty() ? "job" : name, suffix);
}

std::string new_submission_id(const std::vector<std::string>& command, const std::string& name) {
    constexpr std::size_t kSuffixBytes = 4;
    const std::string suffix = hex_encode(io::random_bytes(kSuffixBytes));
    return name.empty() ? submission_id(command, suffix) : name + "-" + suffix;
}

std::int64_t default_item_disk_mb(const Submission& submission) {
    return kItemScratchDiskMb + submission.upload_bytes / kItemMebibyte;
}

Result<std::string> submission_file(const Submission& submission) {
    const ItemLimits& limits = submission.limits;
    compose::HclBody file;
    compose::HclBody& job = file.block("job", {submission.id});
    job.set_text("type", "batch");
    compose::HclBody& meta = job.block("meta");
    meta.set_text(
        model::kSubmittedMeta,
        submission.waits ? model::kSubmittedToWait : model::kSubmittedDetached
    );
    if (submission.has_default_limit) {
        meta.set_text(model::kDefaultParallelMeta, std::to_string(limits.max_parallel.value_or(0)));
    }
    if (limits.max_failures.value_or(0) > 0) {
        meta.set_text(model::kMaxFailuresMeta, std::to_string(limits.max_failures.value_or(0)));
    }
    if (!submission.inputs.empty() || !submission.collect.empty()) {
        job.block("retain").set_text("age", short_duration(kSubmissionRetention));
    }
    compose::HclBody& group = job.block("group", {"run"});
    if (limits.time) {
        group.set_text("max_run_duration", short_duration(*limits.time));
    }
    std::vector<std::string> outputs;
    for (const std::string& pattern : submission.collect) {
        outputs.push_back("local/" + pattern);
    }
    if (!outputs.empty()) {
        group.set("output", verbatim_hcl_list(outputs));
    }
    if (!submission.inputs.empty()) {
        group.set("each", verbatim_hcl_list(submission.inputs));
    }
    if (limits.max_parallel.value_or(0) > 0) {
        group.set("max_parallel", std::to_string(limits.max_parallel.value_or(0)));
    }
    if (submission.node_cores.size() > 1) {
        write_spread(submission.node_cores, group.block("spread"));
    }
    compose::HclBody& restart = group.block("restart");
    restart.set("attempts", "0");
    restart.set_text("mode", "fail");
    // A retry gets a new allocation, and so a clean directory.
    compose::HclBody& reschedule = group.block("reschedule");
    reschedule.set("attempts", std::to_string(limits.retries.value_or(0)));
    if (limits.retries.value_or(0) > 0) {
        reschedule.set_text("interval", short_duration(kItemRetryInterval));
    }
    if (limits.disk_mb || submission.upload_bytes >= kItemMebibyte) {
        const std::int64_t size = limits.disk_mb.value_or(default_item_disk_mb(submission));
        group.block("ephemeral_disk").set("size", std::to_string(size));
    }
    write_submission_task(submission, group.block("task", {"run"}));
    return compose::formatted_job_file(file.str(), "the job file for this command");
}

Result<Value> submission_job(
    const Context& context, const Submission& submission, const std::string& file
) {
    JobText text;
    text.source = file;
    text.filename = submission.id + ".nomad.hcl";
    NL_TRY_OR(ParsedJob parsed, context.env().parse_job(text), "Error creating the job");
    // HCL normalizes Unicode, but a file is found only by the exact bytes of its name.
    NL_ASSERT(parsed.job.as_map() != nullptr);
    Value::Map& group = object_in(*parsed.job.as_map(), "TaskGroups");
    object_in(group, "Tasks")["Config"] = submission_config(submission);
    object_in(group, "Tasks")["Env"] = submission_environment(submission);
    if (!submission.inputs.empty()) {
        group["Each"] = Value::List(submission.inputs.begin(), submission.inputs.end());
    }
    return std::move(parsed.job);
}

}  // namespace nl::cli
