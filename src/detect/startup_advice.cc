#include "detect/startup_advice.h"

#include "base/format.h"
#include "expr/capture_adapter.h"

namespace nl::detect {
namespace {

struct StartupSymptom {
    const char* pattern;
    /// {0} is the pattern's first group, and {1} is the job.
    const char* advice;
};

constexpr const char* kMissingVariableAdvice =
    "The application needs a setting: run nomad-lite var set nomad/jobs/{1} {0}=VALUE, and deploy "
    "again";

constexpr StartupSymptom kStartupSymptoms[] = {
    {R"((?:No module named '?|Cannot find (?:module|package) ')([\w@][\w@./-]{0,99}))",
     "The module {0} is missing: add it to the project's dependencies, or correct the import or "
     "the start command"},
    {R"((?:KeyError: '|Set the |UndefinedValueError: )([A-Z][A-Z0-9]*_[A-Z0-9_]{1,99})\b)",
     kMissingVariableAdvice},
    {R"(\b([A-Z][A-Z0-9]*_[A-Z0-9_]{1,99})\W{0,2} (?:environment variable )?(?:is not set|is not defined|is required|must be set|not set))",
     kMissingVariableAdvice},
    {R"(validation errors? for \w*(?:Settings|Config)\w*\n(\w{1,99})\n\s+[Ff]ield required)",
     kMissingVariableAdvice},
    {R"((?i)((?:connect|refused|dial|timeout).*\b(?:5432|3306|27017|6379)\b|can't connect to (?:local )?(?:mysql )?server|\.s\.PGSQL\.|ServerSelection(?:Timeout)?Error))",
     "The application cannot connect to its database, and localhost is its own container. Deploy "
     "with -with postgres or -with redis and read DATABASE_URL or REDIS_URL, or configure the "
     "address of another server"},
    {R"(no such table: (\w{1,99}))",
     "The table {0} does not exist: put the SQLite database in a -volume, and create its tables "
     "with -release COMMAND"},
};

}  // namespace

std::string startup_advice(std::string_view output, std::string_view job) {
    for (const StartupSymptom& symptom : kStartupSymptoms) {
        if (const std::string found = expr::first_capture(output, symptom.pattern);
            !found.empty()) {
            return fmt::format(fmt::runtime(symptom.advice), found, job);
        }
    }
    return "";
}

}  // namespace nl::detect
