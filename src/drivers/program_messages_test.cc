// Real messages of the programs that drivers run.

#include "drivers/artifacts/ssh_messages.h"
#include "drivers/containerd/runtime_messages.h"
#include "drivers/processes/supervisor_messages.h"

#include <gtest/gtest.h>

namespace nl::drivers {
namespace {

TEST(ProgramMessages, Runc) {
    for (const char* message :
         {R"(OCI runtime exec failed: exec failed: unable to start container process: exec: "nope": executable file not found in $PATH: unknown)",
          R"(OCI runtime exec failed: exec failed: unable to start container process: exec: "/nope": stat /nope: no such file or directory: unknown)"
         }) {
        EXPECT_EQ(reason_of_runtime_error(message), ErrorReason::CommandNotFound) << message;
    }
    EXPECT_EQ(
        reason_of_runtime_error("cannot exec in a stopped state: unknown"), ErrorReason::None
    );
}

TEST(ProgramMessages, OpenSsh) {
    EXPECT_EQ(
        reason_of_ssh_error(
            "Host key verification failed.\nfatal: Could not read from remote repository."
        ),
        ErrorReason::UnknownHostKey
    );
    EXPECT_EQ(reason_of_ssh_error("git@host: Permission denied (publickey)."), ErrorReason::None);
}

TEST(ProgramMessages, Supervisor) {
    EXPECT_EQ(
        reason_of_spawn_error("cannot enter the working directory: Permission denied"),
        ErrorReason::DirectoryNotEntered
    );
    EXPECT_EQ(
        reason_of_spawn_error("cannot execute the command: No such file or directory"),
        ErrorReason::CommandNotStarted
    );
    EXPECT_EQ(
        reason_of_spawn_error("cannot enter the cgroup: Permission denied"), ErrorReason::None
    );
}

}  // namespace
}  // namespace nl::drivers
