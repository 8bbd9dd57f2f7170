#include "agent/node/parts/node_effects.h"

#include "io/clock.h"
#include "io/log.h"

#include <sys/statvfs.h>

#include <utility>

namespace nl::agent {

void NodeEffects::note(const client::Event& event) const {
    parts_.hook_times->ended(event, io::now());
    if (const auto* driver = std::get_if<client::DriverEvent>(&event)) {
        if (const auto* found = std::get_if<client::Fingerprinted>(&driver->what)) {
            parts_.drivers->note(*found);
            parts_.metrics->count_load();
        }
        parts_.tasks->note(*driver);
    } else if (const auto* network = std::get_if<client::NetworkDone>(&event)) {
        parts_.names->note_network(*network);
    }
}

void NodeEffects::carry_out(client::Effects effects) const {
    parts_.hook_times->begun(effects, io::now());
    for (const std::string& line : effects.log) {
        io::log_info("client", "{}", line);
    }
    store(effects);
    if (effects.item_weight_scale) {
        parts_.drivers->registry().scale_item_weights(*effects.item_weight_scale);
    }
    for (const client::DriverCall& call : effects.drivers) {
        parts_.tasks->note(call);
        parts_.drivers->perform(call);
    }
    for (client::NetworkCall& call : effects.networks) {
        parts_.drivers->registry().network().perform(std::move(call));
    }
    send(effects);
    for (const client::ReadCall& read : effects.reads) {
        parts_.calls->serve(read);
    }
    for (client::CheckWork& check : effects.checks) {
        if (check.spec.type == "script") {
            parts_.programs->run_check(check);
        } else {
            parts_.checks->probe(std::move(check));
        }
    }
    for (const client::ScriptCall& script : effects.scripts) {
        parts_.programs->run_script(script);
    }
    for (client::VaultCall& call : effects.vault) {
        parts_.vault->perform(std::move(call));
    }
    for (client::CsiCall& call : effects.csi) {
        parts_.csi->perform(std::move(call));
    }
    if (effects.keep_only) {
        // Until now, a restarted agent must also treat its allocations as unconfirmed.
        record_boot(parts_.setup->state_dir);
        parts_.drivers->registry().supervised().destroy_all_but(std::move(*effects.keep_only));
        parts_.storage->files().remove_all_but(std::move(effects.keep_allocs));
    }
    if (effects.look_at_disk) {
        look_at_disk();
    }
    for (const protocol::CallCancel& cancel : effects.cancelled) {
        parts_.calls->cancel(cancel);
    }
    for (const protocol::Credit& credit : effects.credits) {
        parts_.calls->credit(credit);
    }
    for (protocol::CallInput& input : effects.inputs) {
        parts_.calls->input(std::move(input));
    }
}

void NodeEffects::store(client::Effects& effects) const {
    for (const env::FileCall& call : effects.files) {
        if (const auto* removed = std::get_if<env::RemoveAllocDir>(&call.work)) {
            // Before the local state forgets whose directory it is.
            parts_.storage->logs().leave(removed->alloc);
        }
    }
    for (const client::StateWrite& write : effects.state) {
        const Result<void> result =
            write.data ? parts_.local_state->put(write.key, *write.data, write.durability)
                       : parts_.local_state->erase(write.key);
        if (!result) {
            io::log_warn("client", "local state: {}", result.error().message);
        }
    }
    for (env::FileCall& call : effects.files) {
        parts_.storage->perform(std::move(call));
    }
}

void NodeEffects::send(const client::Effects& effects) const {
    for (const protocol::NodeToServer& frame : effects.send) {
        if (frame.statuses) {
            parts_.tasks->note(*frame.statuses);
            parts_.metrics->count_soon();
        }
        parts_.session->send(frame);
    }
    for (const protocol::NodeMore& frame : effects.send_more) {
        parts_.session->send(frame);
    }
}

void NodeEffects::look_at_disk() const {
    struct statvfs at{};
    if (statvfs(parts_.setup->alloc_dir.c_str(), &at) != 0 || at.f_blocks == 0) {
        return;
    }
    const auto percent = [](fsblkcnt_t all, fsblkcnt_t left) {
        return all == 0 ? 0.0 : 100.0 * static_cast<double>(all - left) / static_cast<double>(all);
    };
    parts_.loop->feed(client::DiskRoom{
        .used = percent(at.f_blocks, at.f_bfree),
        .inodes_used = percent(at.f_files, at.f_ffree),
        .free_bytes = std::uint64_t{at.f_bavail} * at.f_frsize
    });
}

}  // namespace nl::agent
