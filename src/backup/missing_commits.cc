#include "backup/missing_commits.h"

namespace nl::backup {

bool asks_beyond_end(const CommitFacts& facts) {
    return !facts.is_as_is && (facts.wants_latest || facts.target > facts.end);
}

MissingCommits judge_missing_commits(const CommitFacts& facts) {
    if (!asks_beyond_end(facts)) {
        return MissingCommits::None;
    }
    // pg_resetwal also skips segments, but neither troubles the archiver nor begins a new archive.
    const bool suspects_gap = facts.is_caught_up || facts.is_archiving_failing;
    const bool is_ahead = facts.is_own && (facts.later_wal == LaterWal::Commits ||
                                           (facts.later_wal == LaterWal::Gap && suspects_gap));
    // An archive does not change while its database is idle, so only the archiver knows this.
    const bool is_reported =
        facts.replays_wal && facts.archived_until && facts.target <= *facts.archived_until;
    const bool has_open_end =
        facts.replays_wal && (facts.is_own ? !facts.is_caught_up : facts.is_archiving_failing);
    const bool may_be_missing =
        facts.wants_latest ? is_ahead : (is_ahead || has_open_end) && !is_reported;
    if (may_be_missing && !facts.is_forced) {
        return is_ahead ? MissingCommits::RefuseCertain : MissingCommits::RefusePossible;
    }
    const bool may_be_stale = facts.wants_latest && has_open_end && facts.is_archiving_failing;
    return may_be_missing || may_be_stale ? MissingCommits::Warn : MissingCommits::None;
}

}  // namespace nl::backup
