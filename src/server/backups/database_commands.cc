#include "server/backups/database_commands.h"

#include "model/backup_directories.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace nl::server {
namespace {

constexpr std::string_view kPostgresPrelude = R"sh(
for bin in /usr/lib/postgresql/*/bin; do PATH="$PATH:$bin"; done
[ ! -r "$POSTGRES_USER_FILE" ] || read -r POSTGRES_USER < "$POSTGRES_USER_FILE" || :
export PGUSER="${PGUSER:-${POSTGRES_USER:-postgres}}" PGCONNECT_TIMEOUT=10
export PGPASSWORD="${PGPASSWORD:-$POSTGRES_PASSWORD}"
sql() { psql -XqAtw -v ON_ERROR_STOP=1 -d postgres "$@"; }
)sh";

// Commands in the database's own task use `exec` and start no child. A server that is process 1
// would inherit such a child, and take its death for a crash.
constexpr std::string_view kStreamScript = R"sh(
exec pg_basebackup -w -D - --format=tar --wal-method=none --checkpoint=fast --no-manifest > "$1/$work"
)sh";

// The backup task relays the server's socket. Its absolute path may be too long.
constexpr std::string_view kRelayPrelude = R"sh(
cd "$NOMAD_ALLOC_DIR"
unset PGHOSTADDR
export PGHOST=/proc/self/cwd PGPORT=5432
set -- .
)sh";

// PostgreSQL itself gives up the slot when its WAL exceeds the limit, so the disk cannot fill even
// if nothing else runs. The limit is a quarter of the available space, from 64 MiB to 10 GiB.
// A reload also ends the wal_keep_size of a recovery, so it waits until the slot covers that WAL.
constexpr std::string_view kSlotScript = R"sh(
exec psql -XqAtw -v ON_ERROR_STOP=1 -d postgres -v position="$1" -v free="$2" -v switch="$3" > /dev/null <<'END'
select pg_drop_replication_slot(slot_name) from pg_replication_slots
  where slot_name = 'nomad_lite_archive' and wal_status = 'lost';
select count(*) = 0 as is_new, coalesce(max(restart_lsn) <= :'position', false) as covers,
    least(10240, greatest(64, (:'free'::bigint +
      coalesce(max(pg_current_wal_lsn() - restart_lsn), 0) / 1048576) / 4))::int as megabytes
  from pg_replication_slots where slot_name = 'nomad_lite_archive' \gset
select source <> 'command line' and (setting = '-1' or :'covers'::bool) and
    setting::int not between :megabytes / 2 and :megabytes * 2 as is_stale
  from pg_settings where name = 'max_slot_wal_keep_size' \gset
\if :is_stale
alter system set max_slot_wal_keep_size = :megabytes;
\endif
select pg_reload_conf() from pg_settings where name = 'wal_keep_size' and (:'is_stale'::bool or
  :'covers'::bool and source = 'configuration file' and name not in (select name
    from pg_file_settings where name is not null));
select pg_create_physical_replication_slot('nomad_lite_archive', true) where :'is_new'::bool;
select pg_replication_slot_advance(slot_name, :'position') from pg_replication_slots
  where slot_name = 'nomad_lite_archive' and restart_lsn < :'position';
select pg_switch_wal() where :'switch'::bool;
END
)sh";

constexpr std::string_view kReleaseScript = R"sh(
exec psql -XqAtw -d postgres -c "select pg_drop_replication_slot(slot_name)
  from pg_replication_slots where slot_name = 'nomad_lite_archive'"
)sh";

// Only the standard error of a command is reported. While `obstacle` is set, a failure is not the
// backup's fault. A node that runs out of memory kills these processes first.
constexpr std::string_view kHelperPrelude = R"sh(
exec >&2
obstacle="the helper task cannot use the restored files"
clean_up() { :; }
trap 'code=$?; set +e; clean_up
  [ $code = 0 ] || [ -z "$obstacle" ] || printf "%s%.300s\n" "$not_run" "$obstacle"; exit $code' EXIT
{ echo 1000 > /proc/self/oom_score_adj; } 2> /dev/null || :
cd "$NOMAD_ALLOC_DIR/$work"
data=$PWD/$1
shift
[ ! -r "$variables" ] || while IFS= read -r line; do export "$line"; done < "$variables"
obstacle=
)sh";

// The copy must not act as the original, so it has no network, archiving or subscriptions. The
// job's settings come first, so that these override them. If they name a file that the helper
// lacks, or end the server before it reads the data, the data directory's own configuration may
// still do. Only PGOPTIONS outranks the settings of a database or a role.
constexpr std::string_view kScratchServerPrelude = R"sh(
obstacle="the helper task cannot write to /tmp"
owner=$(stat -c %u:%g "$data")
as_owner() {
  if [ "$(id -u)" != 0 ]; then "$@"
  elif switch=$(command -v gosu || command -v su-exec); then "$switch" "$owner" "$@"
  else setpriv --reuid "${owner%:*}" --regid "${owner#*:}" --clear-groups "$@"; fi
}
unset PGHOSTADDR PGDATABASE
PGHOST=$(mktemp -d /tmp/postgres.XXXXXX)
export PGHOST PGPORT=5432
echo 'local all all trust' > "$PGHOST/hba"
log=$PGHOST/log
[ "$(id -u)" != 0 ] || chown -R "$owner" "$PGHOST"
obstacle=
server() {
  [ ! -r "$settings" ] || while IFS= read -r line; do set -- "$@" -c "$line"; done < "$settings"
  as_owner postgres "$@" -D "$data" -c data_directory="$data" -h '' -k "$PGHOST" -p "$PGPORT" \
    -c hba_file="$PGHOST/hba" -c external_pid_file="$PGHOST/pid" -c ssl=off -c fsync=off \
    -c archive_mode=off -c archive_cleanup_command= -c max_logical_replication_workers=0 \
    -c synchronous_standby_names= -c wal_keep_size=256MB -c restart_after_crash=off \
    -c statement_timeout=0 -c default_transaction_read_only=off -c logging_collector=off \
    -c log_destination=stderr -c log_line_prefix= -c log_min_messages=warning -c lc_messages=C \
    -c lock_timeout=0 $if_supported $single
}
single= if_supported=
has_configuration() { server -C port > /dev/null 2> "$log"; }
has_configuration || settings=
! server -C transaction_timeout > /dev/null 2>&1 || if_supported='-c transaction_timeout=0'
export PGOPTIONS="$PGOPTIONS -c statement_timeout=0 -c lock_timeout=0 $if_supported \
  -c idle_in_transaction_session_timeout=0 -c default_transaction_read_only=off"
first_fatal() {
  grep -E '(FATAL|PANIC): |terminated by signal' "$log" | grep -v 'the database system is' | head -n 1
}
start() {
  rm -f "$data/postmaster.pid"
  server < /dev/null > "$log" 2>&1 &
  until pg_isready -q -d postgres; do
    if ! kill -0 $! 2> /dev/null; then
      [ -r "$settings" ] && ! grep -q 'database system was' "$log" || { explain_exit; return 1; }
      settings=
      start
      return
    fi
    sleep 0.2
  done
}
explain_exit() {
  fatal=$(first_fatal)
  library=$(printf %s "$fatal" | sed -n 's/.*could not access file "\(.*\)".*/\1/p')
  if [ -n "$library" ] && grep -hs '^[^#]*_libraries' "$data"/*.conf | grep -qF -e "$library"; then
    printf '%.400s\n' "$fatal"
    return
  fi
  case $fatal in
    '') obstacle="PostgreSQL exited: $(tail -n 1 "$log")" ;;
    *'Permission denied'* | *'wrong ownership'* | *'shared memory'* | *semaphores* | \
      *'could not load'* | *'could not access file'* | *'configuration file'* | \
      *'maximum number of'* | *'parameter settings'* | *'too many replication slots'*) obstacle=$fatal ;;
    *) printf '%.400s\n' "$fatal" ;;
  esac
}
stop() { as_owner pg_ctl stop -s -t 86400 -D "$data" -m "$1"; }
clean_up() {
  limits='by signal 9|No space left|quota exceeded|out of memory|Cannot allocate memory'
  obstacle=${obstacle:-$(grep -E "$limits" "$log" | head -n 1)}
  stop immediate 2> /dev/null
  rm -r "$PGHOST"
}
)sh";

// The job may take the role's name from a source that the servers cannot read, such as Vault. The
// role with the OID 10 is the superuser that initdb has created.
constexpr std::string_view kSuperuserPrelude = R"sh(
become_superuser() {
  [ "$(sql -c 'show is_superuser' 2> /dev/null)" != on ] || return 0
  stop fast
  role=$(single=template1; echo 'select rolname from pg_authid where oid = 10' |
    server --single 2> "$log" | sed -n 's/.*rolname = "\(.*\)".*/\1/p')
  PGUSER=${role:-$PGUSER}
  start
}
lacks_files() { echo "PostgreSQL does not start without its job's own files: $(head -n 1 "$log")"; }
)sh";

constexpr std::string_view kPostgresCheckScript = R"sh(
has_configuration || { obstacle=$(lacks_files); exit 1; }
start
become_superuser
pg_amcheck --all --install-missing --heapallindexed
"$@"
)sh";

// Unlike an obstacle, the file `unverified` means that the restored files are still usable.
constexpr std::string_view kLoginScript = R"sh(
cannot_tell() { echo "$1" > "$NOMAD_ALLOC_DIR/unverified"; exit 0; }
has_configuration || cannot_tell "$(lacks_files)"
password=$(cat "$NOMAD_ALLOC_DIR/password" 2> /dev/null) || :
database=${POSTGRES_DB:-$PGUSER}
[ -z "$password" ] || printf 'local template1 all trust\nlocal all all md5\n' > "$PGHOST/hba"
start
[ -n "$password" ] || become_superuser
query() { PGDATABASE=$1 psql -XqAtw -c 'select count(*) from information_schema.tables' > /dev/null; }
if [ -n "$password" ]; then
  export PGPASSWORD="$password"
  query "$database" 2> /dev/null || psql -Xqw -v ON_ERROR_STOP=1 -d template1 <<'END'
\set password `printf %s "$PGPASSWORD"`
alter role current_user password :'password';
END
  query "$database"
elif names=$(sql -c 'select datname from pg_database where datallowconn'); then
  echo "$names" | while IFS= read -r name; do query "$name" || exit; done
else
  stop fast
  cannot_tell "it has recovered, but its superuser cannot log in to the database postgres"
fi
stop fast
)sh";

constexpr std::string_view kRedisCheckScript = R"sh(
if [ -d appendonlydir ]; then redis-check-aof appendonlydir/*.manifest
else redis-check-rdb dump.rdb; fi
"$@"
)sh";

// The dump has no roles. They change rarely, so they are read from the copied files.
constexpr std::string_view kLoadDumpScript = R"sh(
database=${POSTGRES_DB:-$PGUSER}
start 2> /dev/null || { obstacle=; as_owner pg_resetwal -f "$data"; start; }
pg_dumpall --roles-only > "$PGHOST/roles.sql"
names=$(sql -c "select datname from pg_database where not datistemplate and datname <> 'postgres'")
if [ -n "$names" ] && [ "$names" != "$database" ]; then
  echo "the dump has only the database $database, but the backup has:" $names
  exit 1
fi
segment=$(sql -c "select setting::int / 1048576 from pg_settings where name = 'wal_segment_size'")
stop immediate
mv "$data" "$data.copied"
as_owner initdb -N --wal-segsize="$segment" -U "$PGUSER" -D "$data" > "$PGHOST/initdb" 2>&1 ||
  { cat "$PGHOST/initdb"; exit 1; }
cp -p "$data.copied"/*.conf "$data"
rm -r "$data.copied"
start
psql -Xq -d postgres -f "$PGHOST/roles.sql" > /dev/null 2>&1
[ "$database" = postgres ] || createdb "$database"
sql -d "$database" -f dump.sql -c analyze > /dev/null
stop fast
)sh";

std::vector<std::string> database_script(
    std::string_view work,
    std::initializer_list<std::string_view> parts,
    const std::vector<std::string>& arguments
) {
    std::vector<std::string> out{
        "/bin/sh", "-ec", fmt::format("work={}{}", work, fmt::join(parts, "")), "sh"
    };
    out.insert(out.end(), arguments.begin(), arguments.end());
    return out;
}

}  // namespace

std::vector<std::string> postgres_command(
    std::string_view which, const std::vector<std::string>& arguments
) {
    if (which == "stream") {
        return database_script(
            model::kBaseBackupPipe, {kPostgresPrelude, kStreamScript}, arguments
        );
    }
    const std::string_view script = which == "slot"      ? kSlotScript
                                    : which == "release" ? kReleaseScript
                                                         : "";
    return script.empty() ? std::vector<std::string>()
                          : database_script(
                                model::kBaseBackupDirectory, {kPostgresPrelude, script}, arguments
                            );
}

std::vector<std::string> helper_command(
    std::string_view which,
    std::string_view database,
    const std::string& data,
    const std::vector<std::string>& check
) {
    std::vector<std::string> arguments{data};
    arguments.insert(arguments.end(), check.begin(), check.end());
    if (which == "stream") {
        return database_script(
            model::kBaseBackupPipe, {kRelayPrelude, kPostgresPrelude, kStreamScript}, {}
        );
    }
    if (which != "load" && which != "check" && which != "login") {
        return {};
    }
    const std::string names = fmt::format(
        " not_run='{}' variables=$NOMAD_SECRETS_DIR/{} settings=$NOMAD_SECRETS_DIR/{}",
        which == "load" ? "" : model::kCheckNotRunPrefix,
        model::kCheckVariablesFile,
        model::kCheckSettingsFile
    );
    if (database == model::kPostgres) {
        const std::string_view script = which == "load"    ? kLoadDumpScript
                                        : which == "login" ? kLoginScript
                                                           : kPostgresCheckScript;
        return database_script(
            model::kScratchDirectory,
            {names,
             kHelperPrelude,
             kPostgresPrelude,
             kScratchServerPrelude,
             kSuperuserPrelude,
             script},
            arguments
        );
    }
    const std::string_view script = database == model::kRedis ? kRedisCheckScript : "\"$@\"";
    return database_script(model::kScratchDirectory, {names, kHelperPrelude, script}, arguments);
}

}  // namespace nl::server
