#include "backup/restore_advice.h"

#include "backup/restorability.h"
#include "base/shell_quote.h"

namespace nl::backup {
namespace {

/// Returns the command that repeats the session's restore with `flags`.
std::string repeated_restore(const BackupSession& session, const std::string& flags) {
    const model::BackupOrder& order = session.permit.order;
    std::string out = "nomad-lite volume restore";
    const StringMap& environment = session.host.environment;
    if (const auto ns = environment.find("NOMAD_NAMESPACE");
        ns != environment.end() && ns->second != "default") {
        out += " -namespace=" + shell_word(ns->second);
    }
    const std::string node = shell_word(session.permit.node);
    if (session.facts.restore.replaces_lost) {
        out += " -to " + node;
    } else {
        out += order.type == "host" ? " -replace -node " + node : " -replace -type csi";
    }
    out += order.from_name == order.name ? "" : " -from " + shell_word(order.from_name);
    out += order.from_type == order.type ? "" : " -from-type " + order.from_type;
    return fmt::format("{} {} {}", out, flags, shell_word(order.name));
}

}  // namespace

void print_restore_choices(
    const BackupSession& session,
    const std::vector<ResticSnapshot>& all,
    const model::VolumeBackup& refused
) {
    if (const auto* good = newest_restorable(all, refused.series, Restorability::Consistent)) {
        session.host.line(
            "To restore the consistent backup of {}:\n    {}",
            session.host.time(WallTime{good->backup.time}),
            repeated_restore(session, "-backup " + good->backup.id)
        );
    }
    if (const auto* good = newest_restorable(all, refused.series, Restorability::FromDump);
        good != nullptr && good->backup.id != refused.id &&
        restorability(*good) == Restorability::FromDump) {
        session.host.line(
            "To restore the backup of {}, which has a dump:\n    {}",
            session.host.time(WallTime{good->backup.time}),
            repeated_restore(session, "-backup " + good->backup.id)
        );
    }
    session.host.line(
        "To restore the files of {}, which may be corrupt:\n    {}",
        session.host.time(WallTime{refused.time}),
        repeated_restore(session, "-as-is -backup " + refused.id)
    );
}

std::string describe_database_histories(
    const BackupSession& session, const std::vector<DatabaseHistory>& histories
) {
    std::string out;
    for (const DatabaseHistory& one : histories) {
        out += fmt::format(
            "\nTo restore the database that was backed up from {} to {}:\n    {}",
            session.host.time(one.first),
            session.host.time(one.last),
            repeated_restore(session, "-backup " + one.selector)
        );
    }
    return out;
}

}  // namespace nl::backup
