// The node's core at work: events go in on the loop, and what it answers is handed to whoever does
// it: local state first, then files, drivers, networks, the servers, reads and checks.
#include "agent/node/client_host_impl.h"
#include "io/log.h"

#include <sys/statvfs.h>

#include <utility>

namespace nl::agent {

void ClientHostImpl::feed(client::Event event) {
    loop_.must_post([this, e = std::move(event)]() mutable { handle(std::move(e)); });
}

void ClientHostImpl::handle(client::Event event) {
    hooks_.ended(event, io::now());
    if (const auto* driver = std::get_if<client::DriverEvent>(&event)) {
        if (const auto* found = std::get_if<client::Fingerprinted>(&driver->what)) {
            const std::lock_guard lock(mutex_);
            std::erase(healthy_, found->driver);
            if (found->info.healthy) {
                healthy_.push_back(found->driver);
            }
            load_ = client_load(node_->node(), node_->allocs());
        }
    }
    if (const auto* driver = std::get_if<client::DriverEvent>(&event)) {
        note_running(*driver);
    }
    if (const auto* network = std::get_if<client::NetworkDone>(&event)) {
        note_network(*network);
    }
    carry_out(node_->on(std::move(event), now()));
    arm();
    if (awaited_ && awaited_->reached()) {
        std::exchange(awaited_, nullptr)->promise.set_value();
    }
}

void ClientHostImpl::carry_out(client::Effects effects) {
    hooks_.begun(effects, io::now());
    for (const std::string& line : effects.log) {
        io::log_info("client", "{}", line);
    }
    for (const env::FileCall& call : effects.files) {
        if (const auto* removed = std::get_if<env::RemoveAllocDir>(&call.work)) {
            // Before the local state forgets whose directory it is.
            logs_->leave(removed->alloc);
        }
    }
    for (const client::StateWrite& write : effects.state) {
        const Result<void> result = write.data
                                        ? blobs_->put(write.key, *write.data, write.durability)
                                        : blobs_->erase(write.key);
        if (!result) {
            io::log_warn("client", "local state: {}", result.error().message);
        }
    }
    for (env::FileCall& call : effects.files) {
        if (const auto* made = std::get_if<env::MakeAllocDir>(&call.work)) {
            logs_->begin(node_->alloc(made->alloc));
        }
        files_->perform(std::move(call));
    }
    for (const client::DriverCall& call : effects.drivers) {
        if (client::Driver* driver = drivers_->find(call.driver)) {
            client::perform(*driver, call);
            continue;
        }
        // A job names a driver this agent does not carry: the call fails as a start would.
        client::DriverEvent event{.ticket = call.ticket, .id = call.id, .what = client::CallDone{}};
        const Error missing{
            ErrorCode::NotFound,
            fmt::format("driver \"{}\" is not available on this node", call.driver)
        };
        if (std::holds_alternative<client::CallStart>(call.what)) {
            event.what = client::StartFailed{.error = missing, .recoverable = false};
        } else if (std::holds_alternative<client::CallRecover>(call.what)) {
            event.what = client::RecoverFailed{missing};
        }
        feed(std::move(event));
    }
    for (client::NetworkCall& call : effects.networks) {
        drivers_->network().perform(std::move(call));
    }
    for (const protocol::NodeToServer& frame : effects.send) {
        if (frame.statuses) {
            remember_states(*frame.statuses);
        }
        send(frame);
    }
    for (const protocol::NodeMore& frame : effects.send_more) {
        if (session_) {
            static_cast<void>(session_->send({.kind = "more", .id = 0, .data = encode(frame)}));
        }
    }
    for (const client::ReadCall& read : effects.reads) {
        if (!serve_volume(read) && !agent_calls_->serve(read.call, read.request)) {
            reads_->open(read.call, read.request);
        }
    }
    for (client::CheckWork& check : effects.checks) {
        if (check.spec.type == "script") {
            run_check(check);
        } else {
            checks_->probe(std::move(check));
        }
    }
    for (client::ScriptCall& script : effects.scripts) {
        run_script(std::move(script));
    }
    for (client::VaultCall& call : effects.vault) {
        vault_->perform(std::move(call));
    }
    if (effects.keep_only) {
        drivers_->supervised().destroy_all_but(std::move(*effects.keep_only));
        files_->remove_all_but(std::move(effects.keep_allocs));
    }
    if (effects.look_at_disk) {
        look_at_disk();
    }
    for (const protocol::CallCancel& cancel : effects.cancelled) {
        reads_->cancel(cancel.call);
        agent_calls_->cancel(cancel.call);
    }
    for (const protocol::Credit& credit : effects.credits) {
        reads_->credit(credit.call, credit.bytes);
        agent_calls_->credit(credit.call, credit.bytes);
    }
    for (protocol::CallInput& input : effects.inputs) {
        reads_->input(input.call, std::move(input.data));
    }
}

void ClientHostImpl::arm() {
    const Instant due = node_->next_deadline();
    const Instant at = io::now();
    if (due == Instant::max() || (armed_ > at && armed_ <= due)) {
        return;
    }
    if (timer_ != 0) {
        loop_.cancel(timer_);
    }
    armed_ = due;
    timer_ = loop_.run_at(due, [this] {
        armed_ = Instant{};
        handle(client::Tick{});
    });
}

bool ClientHostImpl::serve_volume(const client::ReadCall& read) {
    const protocol::CallMethod method = read.request.method;
    if (method != protocol::CallMethod::VolumeCreate &&
        method != protocol::CallMethod::VolumeRegister &&
        method != protocol::CallMethod::VolumeDelete) {
        return false;
    }
    auto volume = decode<model::HostVolume>(read.request.path);
    if (!volume) {
        end_call(read.call, std::unexpected(volume.error()));
        return true;
    }
    const auto done = [this, call = read.call](Result<protocol::VolumeAnswer> answer) {
        if (answer) {
            protocol::NodeToServer frame;
            frame.call_data = protocol::CallData{.call = call, .data = encode(*answer)};
            send(frame);
        }
        end_call(call, answer ? Result<void>{} : std::unexpected(answer.error()));
    };
    if (method == protocol::CallMethod::VolumeCreate) {
        volumes_->create(std::move(*volume), done);
    } else if (method == protocol::CallMethod::VolumeRegister) {
        volumes_->register_one(std::move(*volume), done);
    } else {
        volumes_->remove(std::move(*volume), done);
    }
    return true;
}

void ClientHostImpl::look_at_disk() {
    struct statvfs at{};
    if (statvfs(alloc_dir_.c_str(), &at) != 0 || at.f_blocks == 0) {
        return;
    }
    const auto percent = [](fsblkcnt_t all, fsblkcnt_t left) {
        return all == 0 ? 0.0 : 100.0 * static_cast<double>(all - left) / static_cast<double>(all);
    };
    feed(client::DiskRoom{
        .used = percent(at.f_blocks, at.f_bfree), .inodes_used = percent(at.f_files, at.f_ffree)
    });
}

void ClientHostImpl::send(const protocol::NodeToServer& frame) {
    if (session_) {
        if (frame.hello && !intro_token_.empty()) {
            static_cast<void>(session_->send({.kind = "intro", .id = 0, .data = intro_token_}));
        }
        static_cast<void>(session_->send({.kind = "node", .id = 0, .data = encode(frame)}));
    }
}

void ClientHostImpl::end_call(std::uint64_t call, const Result<void>& result) {
    // The node counts what is open and adds the CallEnd, after the data that was sent before.
    feed(client::ReadEnded{call, result});
}

}  // namespace nl::agent
