#include "agent/consensus/snapshot_files.h"

#include "agent/consensus/snapshot_keys.h"
#include "io/clock.h"
#include "io/storage/snapshot_archive.h"
#include "server/replica/saved_state.h"
#include "state/queries/csi.h"
#include "wire/value_json.h"

#include <algorithm>
#include <utility>

namespace nl::agent {
namespace {

constexpr int kArchiveVersion = 1;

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

Result<Bytes> saved_bytes(const state::Snapshot& snapshot) {
    Bytes saved;
    NL_TRY_VOID(state::Store::save(snapshot, [&](BytesView chunk) -> Result<void> {
        saved += chunk;
        return {};
    }));
    return saved;
}

Result<Bytes> pack(
    const state::Snapshot& snapshot,
    Value root_keys,
    Term term,
    const raft::Membership& members,
    WallTime wall
) {
    NL_TRY(Bytes saved, saved_bytes(snapshot));
    NL_TRY(const auto counts, server::count_saved(saved));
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
    meta["Size"] = static_cast<std::int64_t>(saved.size());
    meta["Created"] = to_rfc3339(wall);
    meta["Configuration"] = configuration(members);
    meta["Tables"] = std::move(tables);
    if (!root_keys.is_null()) {
        meta[kArchiveKeys] = std::move(root_keys);
    }
    return io::pack_snapshot(
        {.meta = wire::write_json(Value(std::move(meta))) + "\n", .state = std::move(saved)}
    );
}

}  // namespace

void SnapshotFiles::save(ServerReply done) {
    const Term term = parts_.consensus.role().term;
    const state::Snapshot state = parts_.consensus.applier().snapshot();
    parts_.chores.must_post([snapshot = state,
                             keyring = parts_.keyring.keyring(state),
                             term,
                             members = parts_.consensus.replica().membership(),
                             answer = std::move(done)] {
        api::ServerAnswered answered;
        ArchiveKeys keys;
        if (keyring != nullptr) {
            keys = archive_keys(*keyring);
            answered.keys = {keys.opener};
        }
        auto packed = pack(snapshot, std::move(keys.wrapped), term, members, io::wall_now());
        if (packed) {
            answered.text = io::snapshot_digest(*packed);
            answered.bytes = std::move(*packed);
        } else {
            answered.result = std::unexpected(packed.error());
        }
        answer(std::move(answered));
    });
}

Result<Bytes> SnapshotFiles::restorable(const api::RestoreSnapshot& call) const {
    NL_TRY(const auto unpacked, io::unpack_snapshot(call.archive));
    // Read here first: what cannot be read must not reach the log.
    BytesView left = unpacked.state;
    NL_TRY(auto store, state::Store::load([&](std::size_t max) -> Result<Bytes> {
               Bytes part(left.substr(0, max));
               left.remove_prefix(part.size());
               return part;
           }));
    NL_TRY(const auto given, keys_of_archive(unpacked.meta, call.key));
    const auto locked =
        parts_.keyring.adopt(store, given, parts_.keyring_care.members(), io::wall_now());
    std::size_t variables = 0;
    const state::Snapshot state = store.snapshot();
    for (const std::string& id : locked) {
        for ([[maybe_unused]] const auto& variable : state.variables_of_key(id)) {
            ++variables;
        }
        // Their secrets are kept as variables are.
        variables += state::csi_volumes_of_key(state, id);
    }
    if (variables > 0 && !call.force) {
        return fail(
            ErrorCode::FailedPrecondition,
            "nothing was restored: {} variables of this snapshot could not be read here, for its "
            "root keys are locked. What opens them: the file that "
            "`nomad-lite operator snapshot save` wrote beside it (FILE.key), or "
            "server/keystore/server.key of a server that saved it, copied to "
            "server/keystore/old.key here before this server is started again. Without either, "
            "restore the rest with `nomad-lite operator snapshot restore -force` (?force=true)",
            variables
        );
    }
    NL_TRY(const Bytes saved, saved_bytes(state));
    Bytes out = ApplierHost::restore_command(saved);
    if (out.size() > parts_.options.raft.entry_bytes_max) {
        return fail(
            ErrorCode::TooLarge,
            "the snapshot has {} bytes packed, at most {} can be restored into a running cluster",
            out.size(),
            parts_.options.raft.entry_bytes_max
        );
    }
    return out;
}

void SnapshotFiles::restore(const api::RestoreSnapshot& call, ServerReply done) {
    parts_.chores.must_post([this, call, answer = std::move(done)]() mutable {
        const auto command = restorable(call);
        if (!command) {
            answer({.result = std::unexpected(command.error())});
            return;
        }
        parts_.consensus
            .propose(*command, true, [answer = std::move(answer)](const Result<Outcome>& outcome) {
                answer(api_answer(outcome));
            });
    });
}

}  // namespace nl::agent
