#include "agent/data_files.h"

#include "agent/consensus/applier_host.h"
#include "agent/consensus/saved_lists.h"
#include "client/local_state.h"
#include "drivers/files/blob_store.h"
#include "io/files.h"
#include "io/storage/file_snapshot_store.h"
#include "io/storage/rocksdb_log_store.h"
#include "server/replica/saved_state.h"
#include "state/command.h"
#include "storage/log.h"
#include "wire/json.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

namespace nl::agent {
namespace {

constexpr std::size_t kReadBytes = 4 << 20;

/// The log of a stopped server.
struct OpenLog {
    std::string path;
    std::unique_ptr<io::RocksDbLogStore> store;
    env::Recovered found;
};

Result<std::string> raft_directory(const std::string& path) {
    for (const std::string_view below : {"/server/raft", "/raft", ""}) {
        std::string directory = path + std::string(below);
        if (io::exists(directory + "/log/CURRENT")) {
            return directory;
        }
    }
    return fail(ErrorCode::NotFound, "{} holds no log of a server", path);
}

Result<OpenLog> open_log(const std::string& path) {
    NL_TRY(std::string directory, raft_directory(path));
    OpenLog out;
    out.store = std::make_unique<io::RocksDbLogStore>(
        io::RocksDbLogStore::Options{.directory = directory + "/log"},
        [](const std::vector<env::Completion>&) {}
    );
    NL_TRY(out.found, out.store->recover());
    out.path = std::move(directory);
    return out;
}

/// Calls `visit` for the entries from `first` to `last`, until it says false.
Result<void> each_entry(
    OpenLog& log, Index first, Index last, const std::function<bool(raft::Entry)>& visit
) {
    while (first <= last) {
        NL_TRY(const auto records, log.store->read(first, last, kReadBytes));
        for (const env::LogRecord& record : records) {
            NL_TRY(raft::Entry entry, storage::decode_record(record));
            if (!visit(std::move(entry))) {
                return {};
            }
        }
        first = records.back().index.next();
    }
    return {};
}

std::string_view log_type(raft::EntryKind kind) {
    switch (kind) {
        case raft::EntryKind::Noop:
            return "LogNoop";
        case raft::EntryKind::Command:
            return "LogCommand";
        case raft::EntryKind::Membership:
            return "LogConfiguration";
    }
    return "";
}

Value describe_entry(const raft::Entry& entry) {
    Value::Map out{
        {"LogType", std::string(log_type(entry.kind))},
        {"Term", static_cast<std::int64_t>(entry.term.value)},
        {"Index", static_cast<std::int64_t>(entry.index.value)},
        {"Size", static_cast<std::int64_t>(entry.data.size())}
    };
    if (entry.kind == raft::EntryKind::Command) {
        if (ApplierHost::restored_state(entry.data)) {
            out.emplace("CommandType", "snapshot restore");
        } else if (const auto command = decode<state::Command>(entry.data)) {
            out.emplace("CommandType", std::string(state::to_string(command->type)));
            out.emplace("Time", to_rfc3339(command->time));
        }
    }
    return out;
}

/// As the applier carries entries out, without anybody who waits for them.
class Replay {
public:
    Result<void> load(const std::string& directory) {
        if (!io::exists(directory + "/snapshots")) {
            return {};
        }
        NL_TRY(auto snapshots, io::FileSnapshotStore::open(directory + "/snapshots"));
        NL_TRY(const auto newest, snapshots->latest());
        if (!newest) {
            return {};
        }
        NL_TRY(auto reader, snapshots->open(newest->index));
        NL_TRY(auto saved, server::load_saved([&](std::size_t max) { return reader->read(max); }));
        store_ = std::move(saved.store);
        requests_ = std::move(saved.requests);
        shift_ = saved.index_shift;
        covered_ = newest->index;
        return {};
    }

    Result<void> apply(const raft::Entry& entry) {
        const Index index = entry.index + shift_;
        if (entry.kind != raft::EntryKind::Command ||
            requests_.judge(entry.request, entry.born).verdict !=
                server::RequestWindow::Verdict::Fresh) {
            store_.skip(index);
            return {};
        }
        if (const auto restored = ApplierHost::restored_state(entry.data)) {
            NL_TRY(const Bytes saved, *restored);
            BytesView left = saved;
            NL_TRY(auto loaded, state::Store::load([&](std::size_t max) -> Result<Bytes> {
                       Bytes part(left.substr(0, max));
                       left.remove_prefix(part.size());
                       return part;
                   }));
            const Index now = std::max(index, loaded.index().next());
            shift_ = now - entry.index;
            store_ = std::move(loaded);
            store_.replaced(now);
            return {};
        }
        NL_TRY(const auto command, decode<state::Command>(entry.data));
        state::Effects effects = store_.apply(index, command);
        if (!entry.request.is_nil()) {
            server::RequestWindow::Outcome outcome{
                .index = entry.index, .code = 0, .message = {}, .conflict_index = {}
            };
            if (!effects.result) {
                outcome.refuse(effects.result.error());
            }
            requests_.remember(entry.request, std::move(outcome));
        }
        return {};
    }

    Index covered() const { return covered_; }
    state::Snapshot snapshot() { return store_.snapshot(); }

private:
    state::Store store_;
    server::RequestWindow requests_;
    std::uint64_t shift_{0};
    Index covered_;
};

}  // namespace

Result<LogSummary> summarize_log(const std::string& path) {
    NL_TRY(const OpenLog log, open_log(path));
    LogSummary out{
        .path = log.path, .first = log.found.first, .last = log.found.last, .snapshot = {}
    };
    if (io::exists(log.path + "/snapshots")) {
        NL_TRY(auto snapshots, io::FileSnapshotStore::open(log.path + "/snapshots"));
        NL_TRY(const auto newest, snapshots->latest());
        out.snapshot = newest ? newest->index : Index();
    }
    return out;
}

Result<void> list_log(const std::string& path, const std::function<bool(Value)>& entry) {
    NL_TRY(OpenLog log, open_log(path));
    return each_entry(log, log.found.first, log.found.last, [&](const raft::Entry& one) {
        return entry(describe_entry(one));
    });
}

Result<Value::Map> replay_log(const std::string& path, std::int64_t last) {
    NL_TRY(OpenLog log, open_log(path));
    Replay replay;
    NL_TRY_VOID(replay.load(log.path));
    Index end = log.found.last;
    if (last > 0) {
        end = std::min(end, Index(static_cast<std::uint64_t>(last)));
    } else {
        end = end - std::min(end.value, static_cast<std::uint64_t>(-last));
    }
    if (log.found.first > replay.covered().next()) {
        return fail(
            ErrorCode::Corruption,
            "the log begins at {}, behind what the newest snapshot covers ({})",
            log.found.first,
            replay.covered()
        );
    }
    Result<void> applied;
    NL_TRY_VOID(each_entry(log, replay.covered().next(), end, [&](const raft::Entry& entry) {
        applied = replay.apply(entry);
        return applied.has_value();
    }));
    NL_TRY_VOID(applied);
    return list_state(replay.snapshot());
}

Result<Value> list_client_state(const std::string& path) {
    std::string directory;
    for (const std::string_view below : {"/client/state", "/state", ""}) {
        if (directory.empty() && io::exists(path + std::string(below) + "/state.log")) {
            directory = path + std::string(below);
        }
    }
    if (directory.empty()) {
        return fail(ErrorCode::NotFound, "{} holds no state of a client", path);
    }
    NL_TRY(auto blobs, drivers::FileBlobStore::open(directory));
    NL_TRY(const env::BlobsLoaded loaded, blobs->load());
    const client::RestoredState state = client::restore(loaded);
    Value::Map allocs;
    for (const auto& [id, alloc] : state.allocs) {
        Value::Map tasks;
        for (const auto& [name, task] : alloc.tasks) {
            Value::Map local;
            if (task.handle) {
                local.emplace("Attempt", static_cast<std::int64_t>(task.attempt));
            }
            Value::List hooks;
            for (const std::string& hook : task.hooks_done) {
                hooks.emplace_back(hook);
            }
            local.emplace("Hooks", std::move(hooks));
            tasks.emplace(
                name,
                Value::Map{
                    {"LocalState", std::move(local)}, {"RemoteState", wire::to_value(task.state)}
                }
            );
        }
        allocs.emplace(
            id.str(),
            Value::Map{
                {"Alloc", wire::to_value(*alloc.alloc)},
                {"DeployStatus", Value::Map{{"Reported", alloc.health_reported}}},
                {"Tasks", std::move(tasks)}
            }
        );
    }
    Value::List damaged;
    for (const std::string& key : state.damaged) {
        damaged.emplace_back(key);
    }
    Value::Map out{{"Allocations", std::move(allocs)}};
    if (!damaged.empty()) {
        out.emplace("Damaged", std::move(damaged));
    }
    return Value(std::move(out));
}

}  // namespace nl::agent
