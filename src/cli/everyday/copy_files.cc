// `cp` copies between this machine and a running task.
#include "cli/alloc/task_stream.h"
#include "cli/everyday/instance.h"
#include "cli/output/tables.h"
#include "drivers/files/tree_copy.h"
#include "io/unique_fd.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <future>
#include <system_error>

namespace nl::cli {
namespace {

/// Returns the position of the colon in SERVICE:PATH, or npos for a local path.
std::size_t service_colon(const std::string& word) {
    return word.starts_with('/') || word.starts_with('.') ? std::string::npos : word.find(':');
}

/// A task chooses the names of its files, which could control the terminal.
std::string without_controls(std::string text) {
    std::ranges::replace_if(
        text, [](char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }, '?'
    );
    return text;
}

Result<void> upload_tree(
    const std::string& source, int socket, const drivers::OnSkipped& on_skipped
) {
    const auto sent = drivers::send_tree(source, socket, {socket, on_skipped});
    ::shutdown(socket, SHUT_WR);
    const auto received = drivers::receive_copy_result(socket);
    return !sent && sent.error().code != ErrorCode::Aborted ? sent : received;
}

struct FileCopy {
    std::string source;
    std::string destination;
    /// The path in the task.
    std::string path;
    bool uploads{};
};

Result<void> copy_with(
    Context& context, Api& api, const RunningInstance& instance, const FileCopy& copy
) {
    const auto& [source, destination, path, uploads] = copy;
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return failure("Cannot create a socket: {}", std::generic_category().message(errno));
    }
    const io::UniqueFd session_end(ends[0]);
    const io::UniqueFd files_end(ends[1]);
    static_cast<void>(std::signal(SIGPIPE, SIG_IGN));
    std::int64_t skipped_links = 0;
    const drivers::OnSkipped on_skipped = [&](const std::string& skipped, bool is_link) {
        skipped_links += is_link ? 1 : 0;
        context.ui().warn(fmt::format(
            "Skipped {}, which is {}.",
            without_controls(skipped),
            is_link ? "a link that leads out of the copy" : "a device, a socket or a FIFO"
        ));
    };
    const Connection connection = stream_connection(context, api);
    Query query{{"task", instance.task}, {"path", path}};
    if (uploads) {
        query.emplace_back("name", drivers::copied_name(source));
    } else {
        ::shutdown(files_end.get(), SHUT_WR);
    }
    auto session = std::async(std::launch::async, [&] {
        StreamEnd end = run_task_stream(
            connection,
            instance.allocation,
            uploads ? "upload" : "download",
            query,
            session_end.get()
        );
        ::shutdown(session_end.get(), SHUT_RDWR);
        return end;
    });
    const Result<void> copied =
        uploads ? upload_tree(source, files_end.get(), on_skipped)
                : drivers::receive_tree(
                      files_end.get(), {destination, drivers::copied_name(path), true, on_skipped}
                  );
    ::shutdown(files_end.get(), SHUT_RDWR);
    const StreamEnd end = session.get();
    if (!copied) {
        const bool has_session_failed =
            copied.error().code == ErrorCode::Aborted && !end.failure.empty();
        return failure(
            "Error copying {}: {}",
            source,
            without_controls(has_session_failed ? end.failure : copied.error().message)
        );
    }
    if (skipped_links > 0) {
        return failure("Copied {} without {}", source, plural(skipped_links, "link"));
    }
    return {};
}

Result<int> run_copy_files(Context& context, Api& api) {
    std::vector<std::string> names = context.arguments();
    const std::string source = names[names.size() - 2];
    const std::string destination = names.back();
    names.resize(names.size() - 2);
    const bool uploads = service_colon(destination) != std::string::npos;
    if (uploads == (service_colon(source) != std::string::npos)) {
        return context.usage_error(
            "Exactly one of the paths must be SERVICE:PATH. Start a local path that contains a "
            "colon with ./"
        );
    }
    const std::string& remote = uploads ? destination : source;
    const std::size_t colon = service_colon(remote);
    const std::string path = colon + 1 == remote.size() ? "." : remote.substr(colon + 1);
    if ((uploads ? source : destination) == "-") {
        return context.usage_error(fmt::format(
            "`cp` copies only files and directories. For a stream, use `{} exec -T`",
            context.program()
        ));
    }
    if (colon > 0) {
        names.push_back(remote.substr(0, colon));
    }
    NL_TRY(InstanceFinder finder, InstanceFinder::open(context, api, names));
    NL_TRY(std::vector<RunningInstance> instances, finder.find_all());
    instances.resize(uploads ? instances.size() : 1);
    for (const RunningInstance& instance : instances) {
        const auto copied = copy_with(context, api, instance, {source, destination, path, uploads});
        if (!copied && instances.size() > 1) {
            return failure("In allocation {:.8}: {}", instance.allocation, copied.error().message);
        }
        NL_TRY_VOID(copied);
    }
    return 0;
}

}  // namespace

void add_copy_files_command(Registry& registry) {
    registry.add("cp", "Copy files into or out of a service", run_copy_files)
        .usage("[options] [<job>] <service>:<path> <local> | <local> <service>:<path>")
        .arguments(2, 3, "two or three arguments: [<job>] <source> <destination>")
        .help(
            "Copies a file or a directory, with its modes, between this machine and a running "
            "instance. An upload goes to all of the service's instances. The job defaults to this "
            "directory's project. Before the colon, you can "
            "also "
            "name a job that has only one service, or an allocation's ID.\n\n"
            "If the destination is a directory, the copy goes into it. A source that ends with /. "
            "stands for the directory's contents. A relative path starts at a container's root, or "
            "in the working directory of a task without a container.\n\n"
            "It needs the same permission as `exec`, and nothing inside the image. It reads and "
            "writes with the task's rights. A download skips links that lead out of the copy, and "
            "then exits with 1."
        )
        .example("cp web:/app/report.csv .")
        .example("cp uploads/. web:/data/uploads")
        .example("cp shop db:/tmp/dump.sql dump.sql")
        .text_flag("task", "The name of the task, if the service has several.")
        .flag(environment_flag())
        .flag(project_file_flag());
}

}  // namespace nl::cli
