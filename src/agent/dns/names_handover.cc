#include "agent/dns/names_handover.h"

#include "agent/dns/names_process.h"
#include "io/files.h"
#include "io/spawn.h"
#include "io/unique_fd.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

namespace nl::agent {
namespace {

/// If it is set, standard input is a file with the NamesHandover.
constexpr const char* kNamesHandoverVariable = "NOMAD_LITE_NAMES_HANDOVER";
constexpr std::size_t kNamesHandoverBytesMax = std::size_t{1} << 30U;

void set_descriptor_flags(const NamesHandover& handover, int flags) {
    ::fcntl(static_cast<int>(handover.lock), F_SETFD, flags);
    for (const InheritedListener& listener : handover.listeners) {
        ::fcntl(static_cast<int>(listener.udp), F_SETFD, flags);
        ::fcntl(static_cast<int>(listener.tcp), F_SETFD, flags);
    }
}

}  // namespace

void NamesJournal::record(const ToNames& message) {
    if (message.setup) {
        for (const auto& [key, service] : services_) {
            unconfirmed_.insert(key);
        }
    }
    if (message.service) {
        const ServiceKey key{message.service->namespace_, message.service->name};
        unconfirmed_.erase(key);
        if (message.service->registered == 0) {
            services_.erase(key);
        } else {
            services_.insert_or_assign(key, *message.service);
        }
    }
    if (message.condition && message.condition->complete && message.condition->connected) {
        is_complete_ = true;
        for (const ServiceKey& key : std::exchange(unconfirmed_, {})) {
            services_.erase(key);
        }
    }
    if (message.alloc && message.alloc->namespace_.empty()) {
        allocs_.erase(message.alloc->address);
    } else if (message.alloc) {
        allocs_.insert_or_assign(message.alloc->address, *message.alloc);
    }
    if (message.network) {
        router_address_ = message.network->address;
        if (message.network->replace) {
            entries_.clear();
        }
        for (const overlay::Entry& entry : message.network->entries) {
            if (entry.value.empty()) {
                entries_.erase(entry.key);
            } else {
                entries_.insert_or_assign(entry.key, entry);
            }
        }
    }
}

std::vector<std::string> NamesJournal::messages() const {
    std::vector<std::string> out;
    const auto add = [&](auto field, auto value) {
        ToNames message;
        message.*field = std::move(value);
        out.push_back(encode(message));
    };
    for (const auto& [key, service] : services_) {
        add(&ToNames::service, service);
    }
    add(&ToNames::condition, NamesCondition{.complete = is_complete_, .connected = true});
    for (const auto& [address, alloc] : allocs_) {
        add(&ToNames::alloc, alloc);
    }
    NamesNetwork network{.address = router_address_, .replace = true, .entries = {}};
    for (const auto& [key, entry] : entries_) {
        network.entries.push_back(entry);
    }
    add(&ToNames::network, std::move(network));
    return out;
}

Result<void> start_names_successor(
    pid_t agent, const std::string& directory, const NamesHandover& handover
) {
    const Bytes content = encode(handover);
    const io::UniqueFd file(::memfd_create("names-handover", MFD_CLOEXEC));
    if (!file || ::write(file.get(), content.data(), content.size()) != std::ssize(content)) {
        return fail(ErrorCode::Unavailable, "cannot store the state: {}", std::strerror(errno));
    }
    io::SpawnOptions options;
    options.input = file.get();
    options.environment = std::vector{fmt::format("{}=1", kNamesHandoverVariable)};
    if (const char* libraries = std::getenv("LD_LIBRARY_PATH")) {
        options.environment->push_back(fmt::format("LD_LIBRARY_PATH={}", libraries));
    }
    set_descriptor_flags(handover, 0);
    const auto started = io::spawn_process(
        fmt::format("/proc/{}/exe", agent), {"nomad-lite", kNamesProcess, directory}, options
    );
    if (!started) {
        return fail(
            ErrorCode::Unavailable, "cannot start the successor: {}", std::strerror(started.error())
        );
    }
    return {};
}

std::optional<NamesHandover> inherited_names() {
    if (std::getenv(kNamesHandoverVariable) == nullptr) {
        return std::nullopt;
    }
    const Bytes content = io::read_file("/proc/self/fd/0", kNamesHandoverBytesMax).value_or("");
    auto handover = decode<NamesHandover>(content);
    if (!handover || content.empty()) {
        // The inherited descriptors would keep the ports and the lock from a fresh start.
        ::closefrom(STDERR_FILENO + 1);
        return std::nullopt;
    }
    set_descriptor_flags(*handover, FD_CLOEXEC);
    return std::move(*handover);
}

}  // namespace nl::agent
