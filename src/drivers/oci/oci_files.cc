#include "drivers/oci/oci_files.h"

#include "drivers/files/scratch_file.h"
#include "drivers/files/task_paths.h"
#include "drivers/fingerprint/slow.h"
#include "io/files.h"
#include "wire/value_json.h"

#include <fts.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace nl::drivers {
Result<Value::Map> process_beside(const std::string& folder, const client::ExecSpec& spec) {
    if (spec.command.empty()) {
        return fail(ErrorCode::InvalidArgument, "a command is required");
    }
    NL_TRY(const Bytes text, io::read_file(folder + "/config.json"));
    NL_TRY(const Value config, wire::parse_json(text));
    const Value::Map* root = config.as_map();
    const auto at = root != nullptr ? root->find("process") : Value::Map::const_iterator{};
    if (root == nullptr || at == root->end() || at->second.as_map() == nullptr) {
        return fail(ErrorCode::Corruption, "{}/config.json has no process", folder);
    }
    Value::Map process = *at->second.as_map();
    Value::List args;
    for (const std::string& word : spec.command) {
        args.push_back(word);
    }
    process["args"] = std::move(args);
    process["terminal"] = spec.tty;
    if (spec.tty) {
        Value::List env;
        if (const Value::List* had = process["env"].as_list()) {
            env = *had;
        }
        env.push_back("TERM=xterm");
        process["env"] = std::move(env);
        if (spec.rows > 0) {
            process["consoleSize"] = Value::Map{{"height", spec.rows}, {"width", spec.columns}};
        }
    }
    return process;
}

std::string resolver_lines(const model::DNSConfig& dns) {
    std::string out;
    for (const std::string& server : dns.servers) {
        out += "nameserver " + server + "\n";
    }
    if (!dns.searches.empty()) {
        out += fmt::format("search {}\n", fmt::join(dns.searches, " "));
    }
    if (!dns.options.empty()) {
        out += fmt::format("options {}\n", fmt::join(dns.options, " "));
    }
    return out;
}

std::string host_lines(const std::string& ip, const std::string& hostname) {
    return fmt::format(
        "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\nff02::1 ip6-allnodes\n"
        "ff02::2 ip6-allrouters\n{} {}\n",
        ip,
        hostname
    );
}

const std::vector<OciDevice>& default_devices() {
    static const std::vector<OciDevice> kDevices{
        {"/dev/null", 'c', 1, 3},
        {"/dev/zero", 'c', 1, 5},
        {"/dev/full", 'c', 1, 7},
        {"/dev/random", 'c', 1, 8},
        {"/dev/urandom", 'c', 1, 9},
        {"/dev/tty", 'c', 5, 0}
    };
    return kDevices;
}

Result<OciDevice> device_of_node(const client::TaskDevice& device) {
    struct stat info{};
    if (::stat(device.host_path.c_str(), &info) != 0 ||
        !(S_ISCHR(info.st_mode) || S_ISBLK(info.st_mode))) {
        return fail(ErrorCode::NotFound, "device {} does not exist on this node", device.host_path);
    }
    return OciDevice{
        .path = device.task_path.empty() ? device.host_path : device.task_path,
        .type = S_ISBLK(info.st_mode) ? 'b' : 'c',
        .major = static_cast<std::int64_t>(major(info.st_rdev)),
        .minor = static_cast<std::int64_t>(minor(info.st_rdev)),
        .mode = static_cast<std::int64_t>(info.st_mode & 0777U),
        .permissions = device.permissions.empty() ? "rwm" : device.permissions
    };
}

Result<std::vector<OciDevice>> devices_of_task(const client::TaskSpec& task) {
    std::vector<OciDevice> out = default_devices();
    for (const client::TaskDevice& device : task.devices) {
        NL_TRY(OciDevice one, device_of_node(device));
        out.push_back(std::move(one));
    }
    if (const auto cards = task.env.find("NVIDIA_VISIBLE_DEVICES"); cards != task.env.end()) {
        NL_TRY(const std::vector<std::string> paths, nvidia_device_nodes(cards->second));
        for (const std::string& path : paths) {
            NL_TRY(OciDevice one, device_of_node({.host_path = path}));
            out.push_back(std::move(one));
        }
    }
    return out;
}

void open_to_image_user(const client::TaskSpec& task) {
    if (::geteuid() == 0) {
        ::chmod(task.task_dir.c_str(), 0700);
        ::chmod((task.task_dir + "/secrets").c_str(), 0777);
    }
}

Result<void> add_name_files(
    const client::TaskNetwork& network, const NameFiles& how, OciInput& in
) {
    in.net_ns = network.net_ns;
    if (in.hostname.empty()) {
        in.hostname = network.hostname;
    }
    if (in.hostname.empty()) {
        char host[256] = {};
        ::gethostname(host, sizeof host - 1);
        in.hostname = host;
    }
    const auto add = [&](const char* name, const std::string& text) -> Result<void> {
        NL_TRY_VOID(write_scratch_file(how.folder + "/" + name, text, 0644));
        in.mounts.push_back(
            {.source = how.folder + "/" + name,
             .destination = std::string("/etc/") + name,
             .read_only = true}
        );
        return {};
    };
    if (network.dns) {
        NL_TRY_VOID(add("resolv.conf", resolver_lines(*network.dns)));
    } else if (!network.net_ns.empty() || how.always) {
        // The node's own resolver on loopback is out of reach from another network namespace.
        std::string text = io::read_file("/run/systemd/resolve/resolv.conf").value_or("");
        if (text.empty()) {
            text = io::read_file("/etc/resolv.conf").value_or("");
        }
        NL_TRY_VOID(add("resolv.conf", text));
    } else if (how.copies_resolver) {
        NL_TRY_VOID(add("resolv.conf", io::read_file("/etc/resolv.conf").value_or("")));
    }
    if (!network.net_ns.empty() || !network.hostname.empty() || how.always ||
        !how.extra_hosts.empty()) {
        std::string hosts = host_lines(network.ip.empty() ? "127.0.1.1" : network.ip, in.hostname);
        for (const std::string& line : how.extra_hosts) {
            hosts += line + "\n";
        }
        NL_TRY_VOID(add("hosts", hosts));
    }
    return {};
}

Result<void> remove_bundle_tree(const std::string& path) {
    for (const std::string& point : mounts_below(path)) {
        ::umount2(point.c_str(), MNT_DETACH);
    }
    std::string root = path;
    char* paths[] = {root.data(), nullptr};
    FTS* tree = ::fts_open(paths, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, nullptr);
    if (tree == nullptr) {
        return {};
    }
    Result<void> result;
    while (const FTSENT* entry = ::fts_read(tree)) {
        int done = 0;
        switch (entry->fts_info) {
            case FTS_DP:
                done = ::rmdir(entry->fts_accpath);
                break;
            case FTS_D:
            case FTS_NS:
            case FTS_DNR:
            case FTS_ERR:
                break;
            default:
                done = ::unlink(entry->fts_accpath);
                break;
        }
        if (done != 0 && errno != ENOENT && result) {
            result = fail(
                ErrorCode::Unavailable,
                "{} cannot be removed: {}",
                entry->fts_path,
                std::strerror(errno)
            );
        }
    }
    ::fts_close(tree);
    return result;
}

}  // namespace nl::drivers
