#include "agent/server/snapshot_files.h"

#include "agent/consensus/restore_proposer.h"
#include "agent/consensus/snapshot_keys.h"
#include "io/clock.h"
#include "io/storage/snapshot_archive.h"
#include "server/operations/operation_list.h"
#include "server/replica/saved_state.h"
#include "state/commands/records.h"
#include "state/commands/settings.h"
#include "state/features.h"
#include "state/queries/csi.h"
#include "wire/value_json.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr int kArchiveVersion = 1;
constexpr std::size_t kDownloadChunkBytes = 256 << 10;
/// An upload whose next part does not arrive within this time is deleted.
constexpr Duration kUploadIdleMax = minutes(15);

Value configuration(const raft::Membership& members) {
    Value::List servers;
    for (const raft::Member& member : members.members) {
        Value::Map server;
        server["Suffrage"] = member.voter ? 0 : 1;
        server["ID"] = fmt::format("{}", member.id);
        server["Address"] = member.address;
        servers.emplace_back(std::move(server));
    }
    Value::Map out;
    out["Servers"] = std::move(servers);
    return out;
}

Result<Bytes> archive_meta(
    const state::Snapshot& snapshot,
    const server::SavedCounter& counter,
    Value root_keys,
    Term term,
    const raft::Membership& members,
    WallTime wall
) {
    NL_TRY(const auto counts, counter.counts());
    Value::List tables;
    for (const server::SavedCount& count : counts) {
        Value::Map table;
        table["Name"] = count.table;
        table["Count"] = static_cast<std::int64_t>(count.count);
        table["Size"] = static_cast<std::int64_t>(count.bytes);
        tables.emplace_back(std::move(table));
    }
    Value::Map meta;
    meta["Version"] = kArchiveVersion;
    meta["ID"] = fmt::format("{}-{}-{}", term, snapshot.index(), wall.unix_ns / 1'000'000);
    meta["Index"] = static_cast<std::int64_t>(snapshot.index().value);
    meta["Term"] = static_cast<std::int64_t>(term.value);
    meta["Size"] = static_cast<std::int64_t>(counter.total_bytes());
    meta["Created"] = to_rfc3339(wall);
    meta["Configuration"] = configuration(members);
    meta["Tables"] = std::move(tables);
    if (!root_keys.is_null()) {
        meta[kArchiveKeys] = std::move(root_keys);
    }
    return wire::write_json(Value(std::move(meta))) + "\n";
}

api::DownloadSource download_of(std::shared_ptr<io::SpoolFile> file, io::EventLoop& loop) {
    const auto reader = std::make_shared<io::ByteSource>(file->reader());
    return {
        .size = file->size(),
        .next =
            [file, reader, &loop](std::function<void(Result<Bytes>)> done) {
                loop.must_post([file, reader, done = std::move(done)] {
                    done((*reader)(kDownloadChunkBytes));
                });
            }
    };
}

Result<void> check_keys_unlocked(
    const state::Snapshot& state, const std::vector<std::string>& locked
) {
    std::size_t variables = 0;
    for (const std::string& id : locked) {
        for ([[maybe_unused]] const auto& variable : state.variables_of_key(id)) {
            ++variables;
        }
        // Their secrets are kept as variables are.
        variables += state::csi_volumes_of_key(state, id);
    }
    if (variables > 0) {
        return fail(
            ErrorCode::FailedPrecondition,
            "nothing was restored: {} variables in this snapshot cannot be decrypted because its root keys are locked. Supply the key file that `nomad-lite "
            "operator snapshot save` wrote next to it (FILE.key), or copy server/keystore/server.key from a server that saved it to server/keystore/old.key here "
            "and restart this server. Without either, restore the rest with `nomad-lite operator snapshot restore -force` (?force=true)",
            variables
        );
    }
    return {};
}

template <class Body>
Result<void> amend(state::Store& store, const Body& command) {
    return store.apply(store.index().next(), state::make_command(command, io::wall_now())).result;
}

/// The restored state takes on the cluster's level. With a higher one, some server could not apply
/// what follows; with a lower one, a server could join that cannot apply the log.
Result<void> match_feature_level(state::Store& restored, const state::Snapshot& current) {
    const std::uint64_t level = state::feature_level(restored.snapshot());
    const std::uint64_t cluster_level = state::feature_level(current);
    if (level > cluster_level) {
        return fail(
            ErrorCode::FailedPrecondition,
            "nothing was restored: the snapshot uses feature level {} and this cluster only {}; "
            "upgrade all servers to the version that saved it, then run `nomad-lite cluster upgrade -finalize`",
            level,
            cluster_level
        );
    }
    return level == cluster_level
               ? Result<void>()
               : amend(restored, state::commands::ClusterMetaSet{.feature_level = cluster_level});
}

/// See api::RestoreSnapshot::keep_token.
Result<void> keep_management_tokens(
    state::Store& restored, const state::Snapshot& current, const std::string& accessor
) {
    const state::Snapshot saved = restored.snapshot();
    const model::ACLToken* caller = accessor.empty() ? nullptr : current.acl_token(accessor);
    if (caller == nullptr || saved.acl_token_by_secret(caller->secret_id) != nullptr) {
        return {};
    }
    // Otherwise anyone could bootstrap ACLs after the restore of a cluster that had none.
    if (saved.cluster_meta().acl_bootstrap_index == Index(0)) {
        NL_TRY_VOID(amend(restored, state::commands::AclBootstrap{.token = *caller}));
    }
    state::commands::AclTokenUpsert upsert;
    for (const model::ACLToken& token : current.acl_tokens()) {
        if (token.type == "management" && saved.acl_token(token.accessor_id) == nullptr &&
            saved.acl_token_by_secret(token.secret_id) == nullptr) {
            upsert.rows.push_back(token);
        }
    }
    return amend(restored, upsert);
}

/// They may have ended since the snapshot was saved. Continuing a restore would then overwrite
/// newer data.
Result<void> drop_operations(state::Store& restored) {
    state::commands::VariableApply command{.op = state::commands::VariableOp::Delete};
    command.variable.meta.namespace_ = "default";
    command.variable.meta.path = server::kOperationsPath;
    const bool has_record =
        restored.snapshot().variable("default", server::kOperationsPath) != nullptr;
    return has_record ? amend(restored, command) : Result<void>();
}

}  // namespace

void SnapshotFiles::stop() {
    is_stopping_ = true;
    loop_.stop();
}

Result<void> SnapshotFiles::check_running() const {
    if (is_stopping_) {
        return fail(ErrorCode::Unavailable, "the server is shutting down");
    }
    return {};
}

// ---- save

void SnapshotFiles::save(ServerReply done) {
    loop_.must_post([this, done = std::move(done)] {
        auto saved = write_snapshot();
        if (saved) {
            done(std::move(*saved));
        } else {
            done({.result = std::unexpected(saved.error())});
        }
    });
}

// The file is complete before it is sent, because the Digest header precedes it. Its first member
// describes the state, so the state is encoded twice instead of being kept.
Result<api::ServerAnswered> SnapshotFiles::write_snapshot() const {
    const state::Snapshot snapshot = parts_.consensus.applier().snapshot();
    const auto write_state = [&](const io::ByteSink& sink) {
        return state::Store::save(snapshot, [&](BytesView chunk) -> Result<void> {
            NL_TRY_VOID(check_running());
            return sink(chunk);
        });
    };
    server::SavedCounter counter;
    NL_TRY_VOID(write_state(std::bind_front(&server::SavedCounter::add, &counter)));
    api::ServerAnswered answered;
    ArchiveKeys keys;
    if (const auto keyring = parts_.keyring.keyring(snapshot)) {
        keys = archive_keys(*keyring);
        answered.keys = {keys.opener};
    }
    NL_TRY(
        const Bytes meta,
        archive_meta(
            snapshot,
            counter,
            std::move(keys.wrapped),
            parts_.consensus.role().term,
            parts_.consensus.replica().membership(),
            io::wall_now()
        )
    );
    NL_TRY(auto file, io::SpoolFile::create(parts_.options.path("raft")));
    NL_TRY_VOID(io::write_archive(
        meta, counter.total_bytes(), write_state, std::bind_front(&io::SpoolFile::append, file.get())
    ));
    NL_TRY(answered.text, io::snapshot_digest(file->reader()));
    answered.download = download_of(std::move(file), parts_.chores);
    return answered;
}

// ---- restore

void SnapshotFiles::restore(const api::RestoreSnapshot& call, ServerReply done) {
    loop_.must_post([this, call, done = std::move(done)] {
        api::ServerAnswered answered;
        if (const Result<Index> index = receive(call)) {
            answered.index = *index;
        } else {
            answered.result = std::unexpected(index.error());
        }
        done(std::move(answered));
    });
}

Result<Index> SnapshotFiles::receive(const api::RestoreSnapshot& call) {
    std::unique_ptr<io::SpoolFile> file;
    if (!call.upload.empty()) {
        NL_TRY_VOID(append_to_upload(call));
        if (call.has_more) {
            return Index{0};
        }
        file = std::move(upload_);
    }
    NL_TRY(auto restored, prepare(file ? file->reader() : io::source_of(call.archive), call));
    file.reset();
    return propose_restore(parts_.consensus, std::move(restored), is_stopping_);
}

Result<void> SnapshotFiles::append_to_upload(const api::RestoreSnapshot& call) {
    if (call.offset == 0) {
        NL_TRY(upload_, io::SpoolFile::create(parts_.options.path("raft")));
        upload_id_ = call.upload;
    }
    if (!upload_ || upload_id_ != call.upload || upload_->size() != call.offset) {
        return fail(
            ErrorCode::Aborted,
            "nothing was restored: the upload was interrupted by a leader change, another restore, "
            "or a pause of more than {}",
            to_string(kUploadIdleMax)
        );
    }
    loop_.cancel(upload_expiry_);
    upload_expiry_ = loop_.run_at(io::now() + kUploadIdleMax, [this] { upload_.reset(); });
    const Result<void> appended = upload_->append(call.archive);
    if (!appended) {
        upload_.reset();
    }
    return appended;
}

Result<state::Store> SnapshotFiles::prepare(
    const io::ByteSource& archive, const api::RestoreSnapshot& call
) const {
    // The state is loaded here first, because one that does not load must not reach the log.
    state::Store store;
    const auto load = [&](const io::ByteSource& saved) -> Result<void> {
        const auto read = [&](std::size_t max) -> Result<Bytes> {
            NL_TRY_VOID(check_running());
            return saved(max);
        };
        NL_TRY(store, state::Store::load(read));
        return {};
    };
    const auto meta = io::read_archive(archive, load);
    if (!meta) {
        return fail(meta.error().code, "failed to read the snapshot file: {}", meta.error().message);
    }
    const state::Snapshot current = parts_.consensus.snapshot();
    NL_TRY_VOID(match_feature_level(store, current));
    NL_TRY_VOID(drop_operations(store));
    NL_TRY(const auto given, keys_of_archive(*meta, call.key));
    const auto locked =
        parts_.keyring.adopt(store, given, parts_.keyring_manager.members(), io::wall_now());
    if (!call.force) {
        NL_TRY_VOID(check_keys_unlocked(store.snapshot(), locked));
    }
    NL_TRY_VOID(keep_management_tokens(store, current, call.keep_token));
    return store;
}

}  // namespace nl::agent
