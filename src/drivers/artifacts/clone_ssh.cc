#include "drivers/artifacts/clone_ssh.h"

#include "base/bytes.h"
#include "drivers/artifacts/as_nobody.h"
#include "drivers/artifacts/ssh_messages.h"
#include "io/files.h"
#include "io/url.h"

#include <fmt/ranges.h>

#include <algorithm>

namespace nl::drivers {

Result<void> CloneSsh::install_key(const ArtifactSource& source) {
    std::string key = source.option("sshkey");
    if (!key.empty()) {
        // Decoding the URL query turned plus signs into spaces.
        std::ranges::replace(key, ' ', '+');
        const auto bytes = base64_decode(key);
        return bytes ? write_key(*bytes)
                     : fail(ErrorCode::InvalidArgument, "{}: sshkey is not base64", source.getter);
    }
    if (options_.ssh_folder.empty() || !source.url.starts_with("ssh")) {
        return {};
    }
    for (const char* name : {"id_ed25519", "id_ecdsa", "id_rsa"}) {
        const auto own = io::read_file(options_.ssh_folder + "/" + name);
        if (own && !own->empty()) {
            return write_key(*own);
        }
    }
    return {};
}

Result<void> CloneSsh::write_key(const Bytes& key) {
    has_key_ = true;
    // ssh requires a trailing newline.
    return write_for_program("key", key.ends_with('\n') ? key : key + "\n", 0600);
}

void CloneSsh::pin(const io::Url& url, const std::string& address) {
    if (address == url.host_name()) {
        return;
    }
    constexpr int kSshPort = 22;
    pins_[url.host] = {
        address, url.port == kSshPort ? url.host : fmt::format("[{}]:{}", url.host, url.port)
    };
}

Result<void> CloneSsh::write() const {
    Bytes known;
    for (const std::string& file : options_.known_hosts) {
        known += io::read_file(file).value_or("") + "\n";
    }
    std::string config;
    for (const auto& [host, pin] : pins_) {
        config += fmt::format(
            "Host {}\n  HostName {}\n  HostKeyAlias {}\n", host, pin.address, pin.known_as
        );
    }
    // The program may see the directory at a different path, but it is always $HOME.
    config +=
        "Host *\n  StrictHostKeyChecking yes\n  UserKnownHostsFile ${HOME}/known_hosts\n"
        "  UpdateHostKeys no\n  BatchMode yes\n";
    if (has_key_) {
        config += "  IdentitiesOnly yes\n  IdentityFile ${HOME}/key\n";
    }
    NL_TRY_VOID(write_for_program("known_hosts", known, 0644));
    return write_for_program("ssh_config", config, 0644);
}

Result<void> CloneSsh::write_for_program(const std::string& name, const Bytes& text, unsigned mode)
    const {
    const std::string path = directory_ + "/" + name;
    NL_TRY_VOID(io::write_file_atomic(path, text, mode));
    return chown_to_nobody(path);
}

Error CloneSsh::explain(Error error) const {
    if (reason_of_ssh_error(error.message) == ErrorReason::UnknownHostKey) {
        error.message += fmt::format(
            " (add the host key to one of this node's known hosts files: /etc/ssh/ssh_known_hosts "
            "and {})",
            fmt::join(options_.known_hosts, " and ")
        );
    }
    return error;
}

std::string CloneSsh::command() const {
    const auto given = options_.environment.find("GIT_SSH_COMMAND");
    const std::string ssh =
        given == options_.environment.end() || given->second.empty() ? "ssh" : given->second;
    return ssh + " -F \"$HOME/ssh_config\"";
}

}  // namespace nl::drivers
