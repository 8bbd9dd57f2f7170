#include "cli/deploy/database_password.h"

#include "cli/alloc/exec_session.h"
#include "cli/requests/wait.h"

#include <algorithm>
#include <utility>

namespace nl::cli {
namespace {

constexpr Duration kDatabaseStartTimeout = minutes(5);

/// Loopback clients need no password. The new one arrives on standard input, because the audit log
/// records a command's arguments.
constexpr const char* kSetPasswordScript = R"sh(
IFS= read -r NEW_PASSWORD
export NEW_PASSWORD="${NEW_PASSWORD:-$POSTGRES_PASSWORD}"
[ -n "$NEW_PASSWORD" ] || exit 0
for try in $(seq 1500); do pg_isready -qh 127.0.0.1; case $? in 1|2) ;; *) break ;; esac; sleep 0.2; done
exec psql -Xqw -h 127.0.0.1 -U "${POSTGRES_USER:-postgres}" -v ON_ERROR_STOP=1 -d template1 <<'END'
\set password `printf %s "$NEW_PASSWORD"`
alter role current_user password :'password';
END
)sh";

Result<std::string> await_running_task(
    const Context& context, Api& api, const std::string& job, const std::string& task
) {
    for (Wait wait(
             context.env(), &api, {.subject = "the database", .timeout = kDatabaseStartTimeout}
         );
         wait.next_round();) {
        NL_TRY(const Value allocs, wait.watch({"job", job, "allocations"}));
        for (const Doc alloc : Doc(allocs).list()) {
            if (alloc["DesiredStatus"].text() == "run" &&
                alloc["TaskStates"][task]["State"].text() == "running") {
                return alloc["ID"].text();
            }
        }
    }
    return failure("the database does not run. More: {} explain {}", context.program(), job);
}

}  // namespace

Result<void> set_postgres_password(
    const Context& context,
    Api& api,
    const std::string& job,
    const std::string& task,
    const std::string& password
) {
    NL_TRY(const std::string alloc, await_running_task(context, api, job, task));
    std::optional<std::string> input = password + "\n";
    const TerminalAccess terminal{
        .read_available = [&input] { return std::exchange(input, std::nullopt); },
        .raw_mode = [] { return std::shared_ptr<void>(); },
        .size = [] { return TerminalSize(); }
    };
    NL_TRY(
        const int code,
        run_exec_session(
            context,
            terminal,
            api_path({"client", "allocation", alloc, "exec"}),
            {{"task", task},
             {"namespace", api.settings().namespace_},
             {"tty", "false"},
             {"command",
              write_json(Value::List{"/bin/sh", "-c", kSetPasswordScript}, JsonStyle::Compact)}},
            {.escape = 0}
        )
    );
    return code == 0 ? Result<void>() : failure("psql exited with {}", code);
}

}  // namespace nl::cli
