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

constexpr const char* kUnreachableDatabase =
    R"((?i)((?:connect|refused|dial|timeout).*\b(?:5432|3306|27017|6379)\b|can't connect to (?:local )?(?:mysql )?server|\.s\.PGSQL\.|ServerSelection(?:Timeout)?Error))";
constexpr const char* kMissingModule =
    R"((?:No module named '?|Cannot find (?:module|package) ')([\w@][\w@./-]{0,99}))";
constexpr const char* kUndefinedSetting =
    R"re((got "undefined"|Received undefined|environment variable is missing|not 'NoneType'|must be an instance of str|Either 'SQLALCHEMY_DATABASE_URI'))re";
constexpr const char* kMissingVariableAdvice =
    "The application needs a setting: run nomad-lite var set nomad/jobs/{1} {0}=VALUE, and deploy "
    "again";

constexpr StartupSymptom kStartupSymptoms[] = {
    {kMissingModule,
     "The module {0} is missing: add it to the project's dependencies, or correct the import or "
     "the start command"},
    {R"((?:KeyError: '|Set the |UndefinedValueError: |(?i:missing (?:required )?(?:env\w* )?(?:value|var\w*|key)):? \W?)([A-Z][A-Z0-9]*_[A-Z0-9_]{1,99})\b)",
     kMissingVariableAdvice},
    {R"(\b([A-Z][A-Z0-9]*_[A-Z0-9_]{1,99})\W{0,2} (?:environment variable )?(?:is not set|is missing|is not defined|is required|must be set|not set))",
     kMissingVariableAdvice},
    {R"(validation errors? for \w*(?:Settings|Config)\w*\n(\w{1,99})\n\s+[Ff]ield required)",
     kMissingVariableAdvice},
    {kUnreachableDatabase,
     "The application cannot connect to its database, and localhost is its own container. Deploy "
     "with -with postgres or -with redis and read DATABASE_URL or REDIS_URL, or configure the "
     "address of another server"},
    {R"(no such table: (\w{1,99}))",
     "The table {0} does not exist: put the SQLite database in a -volume, and create its tables "
     "with -release COMMAND"},
    {kUndefinedSetting,
     "A setting may be missing. Files such as .env are not uploaded, so set each value with "
     "nomad-lite var set nomad/jobs/{1} NAME=VALUE"},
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

std::string build_advice(std::string_view output) {
    if (expr::contains_match(output, kUnreachableDatabase)) {
        return "The build connects to a database, but has none. If that step is a migration, "
               "remove "
               "it from the build, and pass it to -release.";
    }
    if (expr::contains_match(
            output, "(?i)(to build|failed building) wheel( did not| for)|gyp ERR!"
        )) {
        return "A dependency had to be compiled. Upgrade it, or change the Dockerfile's FROM line: "
               "choose an older version, or remove -slim if the stage has no compiler.";
    }
    if (expr::contains_match(output, kUndefinedSetting)) {
        return "A build step may need a setting, but .env and the job's variable are not part of "
               "the build. Pass a placeholder with -build-arg NAME=VALUE, and the real value with "
               "nomad-lite var set.";
    }
    const std::string module = expr::first_capture(output, kMissingModule);
    return module.empty()
               ? ""
               : fmt::format(
                     "The module {} is missing: add it to the project's dependencies.", module
                 );
}

std::string local_service_in_source(const SourceTree& tree, std::string_view extensions) {
    const std::string source = source_text(tree, extensions);
    // The address may be only the default of a variable, or belong to the settings for development.
    if (expr::contains_match(
            source,
            R"((?:env|environ|[gG]etenv|config)\S{0,12}\s*\W?(\w*(?:DATABASE|DB|REDIS|MONGO)\w*))"
        )) {
        return "";
    }
    // Pages can work without the queue of background tasks.
    for (const std::string& line : expr::all_captures(
             source,
             R"re(^([^#/*\n]*[=:(] *["'`](?:postgres|mysql|mongodb|redis)[\w+]*://(?:[^"'/@\n]*@)?(?:localhost|127\.0\.0\.1)\b))re"
         )) {
        if (!expr::contains_match(line, "(?i)(env|config\\(|celery|broker)")) {
            return expr::first_capture(line, R"((postgres|mysql|mongodb|redis)[\w+]*://)");
        }
    }
    return "";
}

}  // namespace nl::detect
