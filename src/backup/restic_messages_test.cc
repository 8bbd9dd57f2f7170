// The messages are those of restic 0.14.

#include "backup/restic_messages.h"

#include <gtest/gtest.h>

namespace nl::backup {
namespace {

TEST(ResticMessages, Failures) {
    const std::pair<const char*, ErrorReason> cases[] = {
        {"Fatal: unable to open config file: stat /srv/b/config: no such file or directory\n"
         "Is there a repository at the following location?\n",
         ErrorReason::RepositoryMissing},
        {"Fatal: unable to open config file: Stat: The specified key does not exist.\n",
         ErrorReason::RepositoryMissing},
        {"Fatal: unable to open config file: client.GetObject: Bucket name cannot be shorter than "
         "3 "
         "characters\nIs there a repository at the following location?\n",
         ErrorReason::RepositoryUnreachable},
        {"Fatal: wrong password or no key found\n", ErrorReason::WrongKey},
        {"unknown flag: --sparse\n", ErrorReason::SparseFilesUnsupported},
        {"unable to create lock in backend: repository is already locked by PID 7915 on a by "
         "root\n",
         ErrorReason::RepositoryLocked},
        {"Fatal: unable to save snapshot: snapshot is empty\n", ErrorReason::None},
    };
    for (const auto& [errors, reason] : cases) {
        EXPECT_EQ(reason_of_restic_errors(errors), reason) << errors;
    }
}

TEST(ResticMessages, AMissingPack) {
    const ResticFindings checked =
        restic_findings("pack 3551dfc4: does not exist\nFatal: repository contains errors\n");
    EXPECT_TRUE(checked.has_missing_packs);
    EXPECT_TRUE(checked.has_damage);
    EXPECT_FALSE(checked.has_unlisted_packs);
    EXPECT_TRUE(restic_findings("removing not found pack file 3551dfc4\n").has_dropped_packs);
}

TEST(ResticMessages, AFullDisk) {
    EXPECT_TRUE(reports_full_disk("write /srv/v/data: no space left on device"));
    EXPECT_TRUE(reports_full_disk("could not write to file \"pg_wal/x\": No space left on device"));
    EXPECT_FALSE(reports_full_disk("write /srv/v/data: input/output error"));
}

}  // namespace
}  // namespace nl::backup
