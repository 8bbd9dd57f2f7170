#pragma once
// Files that stay when a step of a workflow has ended: what a node is told to keep, and the names
// that they have in the cluster's store, whichever kind that is:
//     NAMESPACE/JOB/RUN/STEP/COPY/ATTEMPT/FILE
// JOB is the parent's id for the children of periodic and parameterized jobs. Runs and attempts
// begin with their time, so that the order of names is that of time. Each attempt ends with
// summary.json: without that it does not count.

#include "base/codec.h"
#include "base/time.h"
#include "base/uuid.h"
#include "base/value.h"

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace nl::model {

/// The last object of an attempt: exit codes, times, and the files with sizes and SHA-256.
inline constexpr std::string_view kOutputSummary = "summary.json";
/// Beside the steps of a run that is being removed: nobody reads it any more, and the removal is
/// taken up again until nothing is left.
inline constexpr std::string_view kOutputRemoval = "removed";
/// COPY of a step that has no copies.
inline constexpr std::string_view kOutputOnlyCopy = "-";
/// How the source of an artifact begins that names outputs: "from::STEP/PATTERN".
inline constexpr std::string_view kOutputSource = "from::";
/// Runs kept of a job that says nothing else.
inline constexpr std::int64_t kOutputRunsDefault = 10;

struct OutputOrder {
    std::string namespace_{};
    /// As it stands in names: output_job().
    std::string job{};
    std::string run{};
    std::string step{};
    std::string copy{};
    std::string attempt{};
    /// Of a step that failed only its logs are kept.
    bool succeeded{};
    std::vector<std::string> patterns{};
    std::vector<std::string> tasks{};
    /// A JSON object, to which the node adds what it has kept.
    std::string summary{};
    /// Older runs of the job go when this one is there; 0: none for that reason.
    std::int64_t keep_runs{};
    Duration keep_age{};
    /// Bytes of all runs together; 0: no bound.
    std::int64_t keep_bytes{};

    NL_FIELDS(
        OutputOrder,
        (1, namespace_),
        (2, job),
        (3, run),
        (4, step),
        (5, copy),
        (6, attempt),
        (7, succeeded),
        (8, patterns),
        (9, tasks),
        (10, summary),
        (11, keep_runs),
        (12, keep_age),
        (13, keep_bytes)
    )
};

/// One kept file, as a list shows it.
struct OutputEntry {
    std::string run{};
    std::string step{};
    std::string copy{};
    std::string attempt{};
    std::string name{};
    std::int64_t size{};
    /// Where it lies, if nodes keep outputs.
    Uuid node{};

    NL_FIELDS(
        OutputEntry, (1, run), (2, step), (3, copy), (4, attempt), (5, name), (6, size), (7, node)
    )

    /// Whether the step's attempt succeeded.
    bool good() const { return attempt.ends_with("-succeeded"); }
};

/// A job's id as one part of a name: "a/b" is "a%2Fb".
std::string output_part(std::string_view text);
/// The reverse.
std::string output_text(std::string_view part);

/// The name of a run: the job's version, or of a child what follows its parent's id.
std::string output_run_name(std::string_view id, std::string_view parent, std::uint64_t version);
/// RUN of a job's version or of a child: its time and its name.
std::string output_run(
    WallTime submitted, std::string_view id, std::string_view parent, std::uint64_t version
);
/// Whether the run is that of this version or child ("3", "periodic-1700000000").
bool output_run_is(std::string_view run, std::string_view name);
std::string output_attempt(WallTime ended, std::string_view alloc, bool succeeded);

/// Whether a part of the name is "." or "..": where names are paths it is another place than it
/// seems.
bool leads_elsewhere(std::string_view name);

/// The name of the object, below NAMESPACE/JOB/.
std::string output_name(const OutputEntry& entry);
/// Splits the name of an object below NAMESPACE/JOB/; of a run that is being removed only `run` and
/// `name` are set. False: it is none of ours.
bool read_output_name(std::string_view name, OutputEntry& to);

/// What there is to read of all that lies below NAMESPACE/JOB/: of each copy of each step of a run
/// the newest attempt that has its summary, and that succeeded if `only_good`. In the order of runs
/// and names.
std::vector<OutputEntry> readable_outputs(std::vector<OutputEntry> all, bool only_good);

/// A file's name without what only its node knows: "alloc/a.csv" and "local/a.csv" are "a.csv".
std::string_view output_short_name(std::string_view file);

/// Whether the file matches: `*` and `?` within one part, `**` across parts; a name alone also
/// matches all that lies below it.
bool output_matches(std::string_view pattern, std::string_view file);

}  // namespace nl::model
