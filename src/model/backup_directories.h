#pragma once
// The directories through which a backup task and the commands in a database's image exchange
// files.

namespace nl::model {

/// In PostgreSQL's data directory. pg_basebackup skips names that start with "pgsql_tmp", so it
/// does not copy its own output.
inline constexpr const char* kBaseBackupDirectory = "pgsql_tmp.nomad-backup";
/// In the allocation's shared directory.
inline constexpr const char* kScratchDirectory = "restored";
/// In that shared directory, or else in the data directory: the pipe that carries a base backup.
inline constexpr const char* kBaseBackupPipe = "pgsql_tmp.nomad-pipe";
/// In the shared directory: the application's password, while a restore is verified.
inline constexpr const char* kPasswordFile = "password";
/// In the helper's directory `secrets`: the variables and the settings that the database's job
/// gives PostgreSQL, as lines of NAME=VALUE.
inline constexpr const char* kCheckVariablesFile = "check-variables";
inline constexpr const char* kCheckSettingsFile = "check-settings";

}  // namespace nl::model
