// The view of past and present jobs: sacct.

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/columns.h"
#include "slurm/reports.h"

#include <algorithm>
#include <cmath>

namespace nl::slurm {
namespace {

constexpr const char* kAccountFormat = "JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode";
/// It has those of Slurm's fields for --long that have a value here.
constexpr const char* kLongAccountFormat =
    "JobID,JobIDRaw,JobName,Partition,MaxRSS,NTasks,AllocCPUS,Elapsed,State,ExitCode,ReqMem,"
    "ReqTRES,AllocTRES";
constexpr std::string_view kSizeUnits = "KMGTP";

struct Record : JobRow {
    /// The place of --units in kSizeUnits, or npos.
    std::size_t unit{};

    std::string step_suffix() const { return is_step ? ".batch" : ""; }
    /// Slurm has some fields only for jobs, and others only for steps.
    std::string of_job(const std::string& value) const { return is_step ? "" : value; }
    std::string label(std::string_view name) const { return of_job(job->labels.text(name)); }

    std::string size(std::int64_t kibibytes, const std::string& without_unit) const {
        if (unit == std::string_view::npos) {
            return without_unit;
        }
        const double value =
            std::ldexp(static_cast<double>(kibibytes), -10 * static_cast<int>(unit));
        return fmt::format(
            "{:.{}f}{}", value, value == std::floor(value) ? 0 : 2, kSizeUnits[unit]
        );
    }
};
using Rec = const Record&;

std::string raw_id(Rec r) {
    return std::to_string(r.folded.empty() ? r.item->number : r.job->number) + r.step_suffix();
}

std::string account_state(Rec r) {
    return state_name(r.item->state == State::Completing ? State::Running : r.item->state);
}

std::string peak_memory(Rec r) {
    const std::int64_t kibibytes = r.item->peak_memory_bytes / 1024;
    return r.is_step && kibibytes > 0 ? r.size(kibibytes, fmt::format("{}K", kibibytes)) : "";
}

std::string requested_memory(Rec r) {
    return r.of_job(r.size(r.job->memory_mb * 1024, format_memory(r.job->memory_mb)));
}

std::string unless_unlimited(Rec r, const std::string& limit) {
    return r.of_job(r.job->time_limit == 0 ? "UNLIMITED" : limit);
}

std::string cpu_count(Rec r) {
    return std::to_string(r.job->cpus);
}

struct AccountField {
    std::string_view name;
    /// A negative width aligns to the left.
    std::int64_t width;
    std::string (*value)(Rec);
};

/// An abbreviation selects the first field that begins with it.
constexpr AccountField kAccountFields[] = {
    {"Account", 10, [](Rec r) { return r.job->labels.text("account"); }},
    {"AllocCPUS", 10, cpu_count},
    {"AllocNodes", 10, [](Rec) { return std::string("1"); }},
    {"AllocTRES", 10, [](Rec r) { return r.item->start > 0 ? r.resources() : ""; }},
    {"Cluster", 10, [](Rec) { return std::string(kClusterName); }},
    {"Comment", 14, [](Rec r) { return r.label("comment"); }},
    {"CPUTime", 10, [](Rec r) { return long_duration(r.elapsed() * r.job->cpus); }},
    {"CPUTimeRAW", 10, [](Rec r) { return std::to_string(r.elapsed() * r.job->cpus); }},
    {"Elapsed", 10, [](Rec r) { return long_duration(r.elapsed()); }},
    {"ElapsedRaw", 10, [](Rec r) { return std::to_string(r.elapsed()); }},
    {"End", 19, [](Rec r) { return r.clock->format(r.item->end); }},
    {"ExitCode", 8, [](Rec r) { return fmt::format("{}:{}", r.item->exit_code, r.item->signal); }},
    {"JobID", -12, [](Rec r) { return r.id() + r.step_suffix(); }},
    {"JobIDRaw", -12, raw_id},
    {"JobName", 10, [](Rec r) { return r.is_step ? "batch" : r.job->name(); }},
    {"MaxRSS", 10, peak_memory},
    {"NCPUS", 10, cpu_count},
    {"NNodes", 8, [](Rec) { return std::string("1"); }},
    {"NodeList", 15, [](Rec r) { return r.item->node.empty() ? "None assigned" : r.item->node; }},
    {"NTasks", 8, [](Rec r) { return std::string(r.is_step ? "1" : ""); }},
    {"Partition", 10, [](Rec r) { return r.of_job(r.job->partition); }},
    {"QOS", 10, [](Rec r) { return r.label("qos"); }},
    {"Reason", 22, [](Rec r) { return r.of_job(r.reason()); }},
    {"ReqCPUS", 8, cpu_count},
    {"ReqMem", 10, requested_memory},
    {"ReqNodes", 8, [](Rec) { return std::string("1"); }},
    {"ReqTRES", 10, [](Rec r) { return r.of_job(r.resources()); }},
    {"Start", 19, [](Rec r) { return r.clock->format(r.item->start); }},
    {"State", 10, account_state},
    {"Submit", 19, [](Rec r) { return r.clock->format(r.job->submit_time); }},
    {"Timelimit", 10, [](Rec r) { return unless_unlimited(r, long_duration(r.job->time_limit)); }},
    {"TimelimitRaw",
     10,
     [](Rec r) { return unless_unlimited(r, std::to_string(r.job->time_limit / 60)); }},
    {"TotalCPU", 10, [](Rec r) { return cpu_duration(r.item->cpu_time_ms); }},
    {"UID", 6, [](Rec r) { return r.of_job(r.job->uid); }},
    {"User", 9, [](Rec r) { return r.of_job(r.job->user); }},
    {"WCKey", 10, [](Rec r) { return r.label("wckey"); }},
    {"WorkDir", 20, [](Rec r) { return r.of_job(r.job->directory); }},
};

/// These are not measured or have no meaning here. Slurm also leaves such fields empty.
constexpr std::string_view kEmptyAccountFields =
    "AdminComment AssocID AveCPU AveCPUFreq AveDiskRead AveDiskWrite AvePages AveRSS AveVMSize "
    "BlockID Constraints ConsumedEnergy ConsumedEnergyRaw Container DBIndex Flags Layout "
    "MaxDiskRead MaxDiskReadNode MaxDiskReadTask MaxDiskWrite MaxDiskWriteNode MaxDiskWriteTask "
    "MaxPages MaxPagesNode MaxPagesTask MaxRSSNode MaxRSSTask MaxVMSize MaxVMSizeNode "
    "MaxVMSizeTask McsLabel MinCPU MinCPUNode MinCPUTask Priority QOSRAW ReqCPUFreq "
    "ReqCPUFreqGov ReqCPUFreqMax ReqCPUFreqMin Reservation ReservationId Suspended "
    "SystemComment SystemCPU TRESUsageInAve TRESUsageInMax TRESUsageInMaxNode "
    "TRESUsageInMaxTask TRESUsageInMin TRESUsageInMinNode TRESUsageInMinTask TRESUsageInTot "
    "TRESUsageOutAve TRESUsageOutMax TRESUsageOutMaxNode TRESUsageOutMaxTask TRESUsageOutMin "
    "TRESUsageOutMinNode TRESUsageOutMinTask TRESUsageOutTot UserCPU WCKeyID";
constexpr std::string_view kRefusedAccountFields =
    "DerivedExitCode Eligible GID Group Reserved ResvCPU ResvCPURAW SubmitLine";

/// The fields with a value come first, so that abbreviations select them.
std::vector<AccountField> account_fields() {
    constexpr std::int64_t kWidthMin = 10;
    std::vector<AccountField> out(std::begin(kAccountFields), std::end(kAccountFields));
    for (const std::string_view name : strings::split(kEmptyAccountFields, " ")) {
        const std::int64_t width = std::max<std::int64_t>(std::ssize(name), kWidthMin);
        out.push_back({name, width, [](Rec) { return std::string(); }});
    }
    return out;
}

Result<AccountField> parse_account_field(std::string_view entry) {
    const auto parts = strings::split(entry, "%", 2);
    const std::vector<AccountField> known = account_fields();
    const auto found = std::ranges::find_if(known, [&](const AccountField& field) {
        return !parts[0].empty() && lower_case(field.name).starts_with(lower_case(parts[0]));
    });
    const auto width = parse_number(strings::trim_left(parts.back(), "-"));
    if (found == known.end() || (parts.size() == 2 && width.value_or(0) == 0)) {
        return failure("the format field \"{}\" is unknown or not supported", entry);
    }
    AccountField out = *found;
    if (parts.size() == 2) {
        out.width = std::min(*width, kColumnWidthMax) * (parts[1].starts_with('-') ? -1 : 1);
    }
    return out;
}

class AccountTable {
public:
    AccountTable(const Options& options, std::vector<AccountField> fields)
        : fields_(std::move(fields)),
          is_padded_(!options.has("parsable") && !options.has("parsable2")),
          has_final_separator_(!options.has("parsable2")),
          separator_(is_padded_ ? " " : options.text("delimiter", "|")) {}

    std::string header() const {
        const std::string names = line([&](const AccountField& field) {
            return std::string(field.name.substr(0, is_padded_ ? width_of(field) : SIZE_MAX));
        });
        const auto rule = [](const AccountField& field) {
            return std::string(width_of(field), '-');
        };
        return is_padded_ ? names + line(rule) : names;
    }

    std::string row(Rec record) const {
        return line([&](const AccountField& field) { return field.value(record); });
    }

private:
    static std::size_t width_of(const AccountField& field) {
        return static_cast<std::size_t>(std::abs(field.width));
    }

    std::string line(const std::function<std::string(const AccountField&)>& value_of) const {
        std::vector<std::string> cells;
        for (const AccountField& field : fields_) {
            std::string& cell = cells.emplace_back(value_of(field));
            const std::size_t width = is_padded_ ? width_of(field) : cell.size();
            if (cell.size() > width) {
                cell = cell.substr(0, width - 1) + "+";
            }
            cell.insert(field.width < 0 ? cell.size() : 0, width - cell.size(), ' ');
        }
        return fmt::format(
            "{}{}\n", fmt::join(cells, separator_), has_final_separator_ ? separator_ : ""
        );
    }

    std::vector<AccountField> fields_;
    bool is_padded_;
    bool has_final_separator_;
    std::string separator_;
};

/// `-j 12.0` asks only for that step, and the steps of srun are not recorded.
bool shows_batch_step(const Options& options, const JobFilter& filter, const JobRow& row) {
    const auto asks_for_other_step = [&](const JobReference& reference) {
        return reference.number == row.job->number && !reference.step.empty() &&
               reference.step != "batch";
    };
    return !options.has("allocations") && row.item->start > 0 &&
           std::ranges::none_of(filter.jobs, asks_for_other_step);
}

}  // namespace

Result<JobFilter> sacct_filter(
    const Options& options, const std::string& user, const LocalClock& clock
) {
    if (!options.arguments.empty()) {
        return failure("\"{}\" is not an option: select jobs with --jobs", options.arguments[0]);
    }
    NL_TRY(JobFilter out, read_filter(options, user));
    if (out.states && std::ranges::count(*out.states, State::Running) > 0) {
        out.states->push_back(State::Completing);
    }
    if (options.has("starttime") || out.jobs.empty()) {
        NL_TRY_OR(out.since, clock.parse(options.text("starttime", "today")), "--starttime");
    }
    if (options.has("endtime")) {
        NL_TRY_OR(out.until, clock.parse(options.text("endtime")), "--endtime");
    }
    return out;
}

Result<std::string> print_sacct(
    const Options& options,
    const JobFilter& filter,
    const std::vector<Job>& jobs,
    const LocalClock& clock
) {
    const char* const format = options.has("brief")  ? "JobID,State,ExitCode"
                               : options.has("long") ? kLongAccountFormat
                                                     : kAccountFormat;
    std::vector<AccountField> fields;
    for (const std::string& entry : split_list(options.text("format", format))) {
        NL_TRY(const AccountField field, parse_account_field(entry));
        fields.push_back(field);
    }
    const std::string units = upper_case(options.text("units"));
    const std::size_t unit = units.size() == 1 ? kSizeUnits.find(units) : std::string_view::npos;
    if (options.has("units") && unit == std::string_view::npos) {
        return failure("--units: \"{}\" is not K, M, G, T or P", units);
    }
    const AccountTable table(options, std::move(fields));
    std::string out = options.has("noheader") ? "" : table.header();
    for (const JobRow& row : select_rows(jobs, filter, clock, true)) {
        Record record{row, unit};
        out += table.row(record);
        record.is_step = true;
        out += shows_batch_step(options, filter, row) ? table.row(record) : "";
    }
    return out;
}

std::vector<FieldSupport> sacct_fields() {
    std::vector<FieldSupport> out;
    for (const AccountField& field : account_fields()) {
        const bool has_value = out.size() < std::size(kAccountFields);
        out.push_back({std::string(field.name), has_value ? Support::Applied : Support::Accepted});
    }
    for (const std::string_view name : strings::split(kRefusedAccountFields, " ")) {
        out.push_back({std::string(name), Support::Refused});
    }
    return out;
}

}  // namespace nl::slurm
