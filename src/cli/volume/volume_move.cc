// volume move: repeats the servers' step (api/host_volumes/volume_moves.h) until the move is done.
#include "cli/volume/volume_move.h"

#include "cli/requests/lookup.h"
#include "cli/requests/older_servers.h"
#include "model/docker_volumes.h"

#include <algorithm>
#include <set>
#include <utility>

namespace nl::cli {
namespace {

/// Long enough for an election or the restart of an agent.
constexpr Duration kMoveRetryFor = seconds(30);
constexpr Duration kMoveRetryPause = milliseconds(500);
constexpr Duration kMoveWaitPause = milliseconds(100);
constexpr Duration kMoveProgressEvery = seconds(10);
/// A shorter argument is more likely a mistyped name than the beginning of an ID.
constexpr std::size_t kMovedIdPrefixMin = 8;

Result<Value> find_volume_to_move(const Context& context, Api& api) {
    const std::string typed = context.argument(0);
    NL_TRY(const Value listed, api.get({"volumes"}, {{"type", "host"}, {"prefix", typed}}));
    Value::List found = Doc(listed).list();
    const bool is_name = std::ranges::any_of(found, [&](const Value& one) {
        return Doc(one)["Name"].text() == typed;
    });
    std::erase_if(found, [&](const Value& one) {
        return is_name
                   ? Doc(one)["Name"].text() != typed
                   : typed.size() < kMovedIdPrefixMin || !Doc(one)["ID"].text().starts_with(typed);
    });
    if (found.empty()) {
        return failure(
            "There is no dynamic host volume \"{}\"; `volume status -type host` lists them", typed
        );
    }
    if (found.size() > 1) {
        std::vector<std::string> choices;
        for (const Doc one : found) {
            choices.push_back(fmt::format(
                "{} on node {}", one["ID"].text(), short_id(one["NodeID"].text(), IdLength::Short)
            ));
        }
        return failure(
            "Several volumes match \"{}\". Give the ID of one:\n{}", typed, join(choices, "\n")
        );
    }
    const Doc stub(found.front());
    api.use_namespace(stub["Namespace"].text());
    return api.get({"volume", "host", stub["ID"].text()});
}

class VolumeMove {
public:
    VolumeMove(Context& context, Api& api, std::string node_id)
        : context_(context), api_(api), node_id_(std::move(node_id)) {}

    /// Returns the ID and Name of the volume and of all volumes that must move with it.
    Result<Value::List> plan(const std::string& id) {
        NL_TRY(const Value response, step("PUT", id, "planned"));
        return Doc(response)["Volumes"].list();
    }

    /// `method` is DELETE to cancel.
    Result<void> advance(
        const Value::List& volumes, const char* until, const char* method = "PUT"
    ) {
        for (const Doc volume : volumes) {
            for (bool done = false; !done;) {
                NL_TRY(const Value response, step(method, volume["ID"].text(), until));
                report(volume["Name"].text(), response);
                done = Doc(response)["Done"].flag();
            }
        }
        return {};
    }

    std::string copied_size() const {
        return binary_size(static_cast<std::uint64_t>(copied_bytes_));
    }

private:
    Result<Value> step(const char* method, const std::string& id, const char* until) {
        constexpr int kFirstServerError = 500;
        const Value body =
            Value::Map{{"NodeID", node_id_}, {"Until", until}, {"Force", context_.on("force")}};
        const std::string path = api_path({"volume", "host", id, "move"});
        std::optional<WallTime> deadline;
        while (true) {
            const auto reply =
                std::string_view(method) == "PUT"
                    ? api_.exchange(method, path, {}, write_json(body, JsonStyle::Compact))
                    : api_.exchange(method, path, {{"until", until}}, "");
            if (reply && reply->status == 200) {
                return parse_json(reply->body);
            }
            if (const std::string older = reply ? explain_older_servers(api_, *reply) : "";
                !older.empty()) {
                return failure("{}", older);
            }
            const std::string why = reply ? reply->body : reply.error().message;
            const WallTime now = context_.env().now();
            if ((reply && reply->status < kFirstServerError && reply->status != 429) ||
                (deadline && now >= *deadline)) {
                return failure("{}", why);
            }
            if (!deadline) {
                context_.error("Retrying for {}: {}", to_string(kMoveRetryFor), why);
                deadline = now + kMoveRetryFor;
            }
            context_.env().sleep(kMoveRetryPause);
        }
    }

    void report(const std::string& name, Doc response) {
        if (const std::string warnings = response["Warnings"].text(); !warnings.empty()) {
            context_.ui().warn(warnings);
        }
        copied_bytes_ += response["CopiedBytes"].integer();
        const std::string phase = response["Phase"].text();
        const std::string job = response["JobID"].text();
        const std::string line =
            phase == "copying" ? fmt::format("Copying \"{}\" while its jobs run", name)
            : phase == "waiting"
                ? fmt::format("Waiting for job \"{}\", which uses \"{}\", to finish", job, name)
            : phase == "stopping" ? fmt::format("Stopping job \"{}\"", job)
            : phase == "verifying"
                ? fmt::format("Copying the last changes of \"{}\" and verifying it", name)
                : "";
        const WallTime now = context_.env().now();
        if (!line.empty() && line != last_line_) {
            context_.line("{}", line);
            last_line_ = line;
            reported_at_ = now;
        } else if (response["CopiedBytes"].integer() > 0 &&
                   now >= reported_at_ + kMoveProgressEvery) {
            context_.line("Copied {} so far", copied_size());
            reported_at_ = now;
        }
        if (!job.empty()) {
            context_.env().sleep(kMoveWaitPause);
        }
    }

    Context& context_;
    Api& api_;
    std::string node_id_;
    std::int64_t copied_bytes_{};
    std::string last_line_;
    WallTime reported_at_;
};

std::string quoted_volume_names(const Value::List& volumes) {
    std::vector<std::string> names;
    for (const Doc volume : volumes) {
        names.push_back(fmt::format("\"{}\"", volume["Name"].text()));
    }
    return join(names, ", ");
}

Result<int> cancel_volume_move(Context& context, Api& api, Doc volume) {
    const std::string target = volume["MoveNodeID"].text();
    if (target.empty() && volume["StaleNodeID"].text().empty()) {
        return failure("Volume \"{}\" is not being moved", volume["Name"].text());
    }
    VolumeMove move(context, api, target.empty() ? volume["StaleNodeID"].text() : target);
    // Without the target node, which may have left the cluster, the others cannot be determined.
    const Value::List volumes =
        move.plan(volume["ID"].text()).value_or(Value::List{volume.value()});
    for (const char* until : {"switched", "moved"}) {
        NL_TRY_VOID_OR(move.advance(volumes, until, "DELETE"), "Error cancelling the move");
    }
    context.line(
        "No move of {} is in progress any more; the data is on node {}",
        quoted_volume_names(volumes),
        short_id(volume["NodeID"].text(), IdLength::Short)
    );
    return 0;
}

/// Returns recovery advice after a failure; empty if the move has not started.
std::string unfinished_move_advice(const Context& context, Api& api, const Value::List& volumes) {
    bool has_started = false;
    bool is_stopped = false;
    for (const Doc one : volumes) {
        const auto volume = api.get({"volume", "host", one["ID"].text()});
        has_started = has_started || !volume || !Doc(*volume)["MoveNodeID"].text().empty() ||
                      !Doc(*volume)["StaleNodeID"].text().empty();
        is_stopped = is_stopped || (volume && Doc(*volume)["State"].text() == "moving");
    }
    if (!has_started) {
        return "";
    }
    return fmt::format(
        "\n"
        "No data is lost.{} Run the same command to continue, or cancel the move with: {} volume "
        "move -cancel {}",
        is_stopped ? " The volume's jobs stay stopped until the move finishes or is cancelled."
                   : "",
        context.program(),
        context.argument(0)
    );
}

Result<int> run_volume_move(Context& context, Api& api) {
    if (context.arguments().size() != (context.on("cancel") ? 1U : 2U)) {
        return context.usage_error("Give a volume and a node, or -cancel and a volume");
    }
    NL_TRY(const Value volume, find_volume_to_move(context, api));
    if (context.on("cancel")) {
        return cancel_volume_move(context, api, volume);
    }
    NL_TRY(const Value node, find_volume_node(api, context.argument(1)));
    VolumeMove move(context, api, Doc(node)["ID"].text());
    NL_TRY_OR(const Value::List volumes, move.plan(Doc(volume)["ID"].text()), "Error moving");
    const std::string names = quoted_volume_names(volumes);
    if (volumes.size() > 1) {
        context.line("Moving {} together, because one group uses them", names);
    }
    for (const char* until : {"copied", "verified", "switched", "moved"}) {
        if (const auto reached = move.advance(volumes, until); !reached) {
            return failure(
                "Error moving {}: {}{}",
                names,
                reached.error().message,
                unfinished_move_advice(context, api, volumes)
            );
        }
    }
    const bool was_there = Doc(volume)["NodeID"].text() == Doc(node)["ID"].text();
    if (was_there && volumes.size() == 1) {
        context.line("Volume {} is on node \"{}\"", names, Doc(node)["Name"].text());
    } else {
        context.line(
            "Moved {} to node \"{}\" ({} copied). Jobs that use the data start there now",
            names,
            Doc(node)["Name"].text(),
            move.copied_size()
        );
    }
    return 0;
}

/// The Docker volume that keeps an imported compose project on its node; empty if there is none.
std::string pinning_docker_volume(Doc job, Doc group) {
    const bool is_imported =
        group["Name"].text() == job["ID"].text() &&
        std::ranges::any_of(group["Constraints"].list(), [](const Value& constraint) {
            return Doc(constraint)["LTarget"].text() == model::kImportedProjectConstraint;
        });
    for (const Doc task : group["Tasks"].list()) {
        for (const Doc mount : task["Config"]["mount"].list()) {
            if (is_imported && mount["type"].text() == "volume" &&
                !mount["source"].text().empty() &&
                mount["volume_options"].at(0)["driver_config"].is_null()) {
                return mount["source"].text();
            }
        }
    }
    return "";
}

}  // namespace

Result<Value> find_volume_node(Api& api, const std::string& typed) {
    NL_TRY(const Value nodes, api.get({"nodes"}));
    Value::List named;
    Value::List prefixed;
    for (const Value& node : Doc(nodes).list()) {
        if (Doc(node)["Name"].text() == typed) {
            named.push_back(node);
        } else if (!typed.empty() && Doc(node)["ID"].text().starts_with(typed)) {
            prefixed.push_back(node);
        }
    }
    if (named.size() > 1) {
        // A replaced machine often has the name of its predecessor.
        std::erase_if(named, [](const Value& node) {
            return Doc(node)["Status"].text() == "down";
        });
    }
    const Value::List& found = named.empty() ? prefixed : named;
    if (found.size() != 1) {
        return found.empty() ? failure("there is no node \"{}\"", typed)
                             : failure("several nodes match \"{}\": give the ID of one", typed);
    }
    return found.front();
}

void warn_of_pinned_jobs(const Context& context, Api& api, Doc node) {
    if (node["HostVolumes"].map().empty() &&
        node["Attributes"]["driver.docker.volumes.enabled"].is_null()) {
        return;
    }
    const Value allocations = api.get({"node", node["ID"].text(), "allocations"}).value_or(Value());
    std::set<std::string> warnings;
    for (const Doc alloc : Doc(allocations).list()) {
        const Doc job = alloc["Job"];
        const std::string status = alloc["ClientStatus"].text();
        if ((status != "running" && status != "pending") || job["Type"].text() != "service") {
            continue;
        }
        const Doc group = job_group(job, alloc["TaskGroup"].text());
        const std::string instance = alloc["Name"].text();
        const std::string index = instance.substr(std::min(instance.rfind('['), instance.size()));
        const std::string ns = alloc["Namespace"].text();
        for (const auto& [label, value] : group["Volumes"].map()) {
            const Doc request(value);
            const std::string name =
                request["Source"].text() + (request["PerAlloc"].flag() ? index : "");
            if (request["Type"].text() == "host" &&
                !node["HostVolumes"][name]["ID"].text().empty()) {
                warnings.insert(fmt::format(
                    "Job \"{}\" has its data in the volume \"{}\" on this node. Move both with: {} "
                    "volume move {}{} NODE",
                    job["ID"].text(),
                    name,
                    context.program(),
                    ns == "default" ? "" : "-namespace " + ns + " ",
                    name
                ));
            }
        }
        if (const std::string name = pinning_docker_volume(job, group); !name.empty()) {
            warnings.insert(fmt::format(
                "Job \"{}\" has its data in the Docker volume \"{}\" on this node, and cannot "
                "leave. Generate its job file again and run it; `volume move` can then move it.",
                job["ID"].text(),
                name
            ));
        }
    }
    for (const std::string& warning : warnings) {
        context.ui().warn(warning);
    }
}

void add_volume_move_commands(Registry& registry) {
    registry.add("volume move", "Move a host volume to another node", run_volume_move)
        .usage("[options] <volume> <node>")
        .arguments(1, 2, "two arguments: <volume> <node>")
        .help(
            "Copies a dynamic host volume to the node while its jobs run. Then it stops them, "
            "copies the last changes, verifies the copy, and starts them there. Volumes that one "
            "group uses move together. If the command is interrupted, run it again to continue."
        )
        .example("volume move db node2")
        .example("volume move -cancel db")
        .bool_flag("cancel", "Cancel an unfinished move, and keep the volume where it is.")
        .bool_flag("force", "Move it even if its jobs cannot run on that node now.");
}

}  // namespace nl::cli
