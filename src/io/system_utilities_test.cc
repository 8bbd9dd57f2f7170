#include "io/files.h"
#include "io/program_lookup.h"
#include "io/spawn.h"
#include "io/tcp_sockets.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <fstream>

namespace nl::io {
namespace {

struct AnonymousFile {
    UniqueFd fd{::memfd_create("test", 0)};
    std::string path{fmt::format("/proc/self/fd/{}", fd.get())};
};

int run_shell_script(const std::string& script, const SpawnOptions& options = {}) {
    const auto child = spawn_process(find_program("sh"), {"sh", "-c", script}, options);
    return child ? wait_for_child(*child) : -1;
}

TEST(UniqueFd, OnlyTheLastOwnerCloses) {
    UniqueFd owner;
    EXPECT_FALSE(owner);
    owner = AnonymousFile().fd;
    const int fd = owner.get();
    EXPECT_GE(::fcntl(fd, F_GETFD), 0);
    owner = UniqueFd();
    EXPECT_EQ(::fcntl(fd, F_GETFD), -1);
}

TEST(Spawn, ReportsExitCodesSignalsAndMissingPrograms) {
    EXPECT_EQ(run_shell_script("exit 3"), 3);
    EXPECT_EQ(run_shell_script("kill -TERM $$", {.new_process_group = true}), 128 + SIGTERM);
    EXPECT_EQ(spawn_process("", {"missing"}).error(), ENOENT);
}

TEST(Spawn, SetsTheEnvironmentDirectoryAndStreams) {
    const AnonymousFile file;
    const SpawnOptions options{
        .environment = std::vector<std::string>{"A=b"},
        .directory = "/",
        .input = SpawnOptions::kDevNull,
        .output = file.fd.get()
    };
    EXPECT_EQ(run_shell_script("read line; echo $A$HOME$line; pwd", options), 0);
    EXPECT_EQ(read_file(file.path).value(), "b\n/\n");
}

TEST(Spawn, ClosesOtherDescriptorsOnRequest) {
    const AnonymousFile file;
    EXPECT_EQ(run_shell_script("test -e " + file.path), 0);
    EXPECT_EQ(run_shell_script("test -e " + file.path, {.close_other_fds = true}), 1);
}

long reads_of_this_thread() {
    std::ifstream counters("/proc/thread-self/io");
    std::string name;
    long count = 0;
    while (counters >> name >> count && name != "syscr:") {
    }
    return count;
}

// Otherwise, clients that give up keep a busy server from ever reaching those that still wait.
TEST(PeerAccount, AnAbandonedConnectionCostsNoMoreThanAnOpenOne) {
    sockaddr_in address{.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    auto* const generic = reinterpret_cast<sockaddr*>(&address);
    socklen_t size = sizeof address;
    const UniqueFd listener(::socket(AF_INET, SOCK_STREAM, 0));
    UniqueFd client(::socket(AF_INET, SOCK_STREAM, 0));
    ASSERT_EQ(::bind(listener.get(), generic, size), 0);
    ASSERT_EQ(::listen(listener.get(), 1), 0);
    ASSERT_EQ(::getsockname(listener.get(), generic, &size), 0);
    ASSERT_EQ(::connect(client.get(), generic, size), 0);
    const UniqueFd accepted(::accept(listener.get(), nullptr, nullptr));

    const long at_first = reads_of_this_thread();
    EXPECT_EQ(peer_account(accepted.get()), ::geteuid());
    const long when_open = reads_of_this_thread();
    client = UniqueFd();
    EXPECT_EQ(peer_account(accepted.get()), std::nullopt);
    EXPECT_LE(reads_of_this_thread() - when_open, when_open - at_first);
}

TEST(ProgramLookup, FindsOnlyExecutableFiles) {
    EXPECT_EQ(find_program("sh", "/nonexistent::/bin:/usr/bin"), "/bin/sh");
    EXPECT_EQ(find_program("passwd", "/etc"), "");
    EXPECT_EQ(find_program("bin", "/usr"), "");
}

TEST(ProgramLookup, SearchesAbsolutePathEntriesFirst) {
    const char* inherited = std::getenv("PATH");
    const std::string saved = inherited == nullptr ? "" : inherited;
    ::setenv("PATH", ".:/opt/tools::bin", 1);
    EXPECT_EQ(program_search_path(), fmt::format("/opt/tools:{}", kSystemProgramPath));
    ::setenv("PATH", saved.c_str(), 1);
}

TEST(ReadUserText, DecodesWhatEditorsSave) {
    const auto decoded = [](std::string_view bytes) {
        const AnonymousFile file;
        EXPECT_EQ(::write(file.fd.get(), bytes.data(), bytes.size()), std::ssize(bytes));
        return read_user_text(file.path).value_or("rejected");
    };
    EXPECT_EQ(decoded("\xEF\xBB\xBFtoken"), "token");
    EXPECT_EQ(decoded({"\xFF\xFEo\0k\0", 6}), "ok");
    EXPECT_EQ(decoded("caf\xE9"), "caf\xE9");
    EXPECT_EQ(decoded({"a\0b", 3}), "rejected");
}

}  // namespace
}  // namespace nl::io
