#include "compose/services/mounts.h"

#include "base/shell_quote.h"
#include "base/strings.h"
#include "compose/env_secrets.h"
#include "compose/reading/merge.h"
#include "compose/services/order.h"
#include "compose/services/project_volumes.h"
#include "compose/value_parsers.h"
#include "hcl/text.h"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <set>

namespace nl::compose {
namespace {

/// Embedded files are written to the Raft log on every job update, so their size is limited.
constexpr std::size_t kEmbeddedBytesMax = std::size_t{256} << 10;
constexpr std::size_t kEmbeddedFilesMax = 50;

struct Mount {
    const Node* node{};
    /// The mount type: volume, bind or tmpfs; empty for an unsupported type.
    std::string type;
    std::string source;
    std::string target;
    std::vector<std::string> options;
    bool read_only{};
    /// The node that may specify the file's uid, gid and mode.
    const Node* owner{};
    /// The service that declares the mount, which differs for volumes_from.
    const Node* service{};
    /// True if the image of that service has a VOLUME at the target.
    bool is_in_image{};
};

bool is_path(std::string_view source) {
    const bool is_drive =
        source.size() > 2 && source[1] == ':' && (source[2] == '\\' || source[2] == '/');
    return is_drive || source.starts_with('.') || source.starts_with('~') ||
           source.find_first_of("/\\") != std::string_view::npos;
}

Mount mount_of_text(const Node& node) {
    Mount out{
        .node = &node,
        .type = "volume",
        .source = "",
        .target = target_of_volume(node),
        .options = {},
        .read_only = false,
        .owner = nullptr
    };
    const std::string& text = node.text;
    if (text.size() > out.target.size()) {
        // In "C:/data:/data" the first colon belongs to a drive, but not in ".:/data".
        const std::size_t later = text.find(":" + out.target, 2);
        const std::size_t from = is_path(text) && text[1] == ':' && later != std::string::npos
                                     ? later
                                     : text.find(":" + out.target);
        out.source = text.substr(0, from);
        const std::string rest = text.substr(std::min(text.size(), from + 1 + out.target.size()));
        for (const std::string_view option : split(rest.substr(rest.empty() ? 0 : 1), ',')) {
            out.options.emplace_back(option);
        }
    }
    out.type = is_path(out.source) ? "bind" : "volume";
    out.read_only = std::ranges::find(out.options, "ro") != out.options.end();
    return out;
}

Mount mount_of(const Node& node) {
    Mount out{
        .node = &node,
        .type = node.text_at("type"),
        .source = node.text_at("source").empty() ? node.text_at("src") : node.text_at("source"),
        .target = node.text_at("target"),
        .options = {},
        .read_only = is_true(node.find("read_only")),
        .owner = nullptr
    };
    const Node* bind = node.find("bind");
    for (const char* key : {"propagation", "selinux"}) {
        if (bind != nullptr && bind->find(key) != nullptr) {
            out.options.push_back(bind->text_at(key));
        }
    }
    return out;
}

bool skips_copy(const Mount& mount) {
    const Node* options = mount.node->find("volume");
    return std::ranges::count(mount.options, "nocopy") > 0 ||
           (options != nullptr && is_true(options->find("nocopy")));
}

/// Whether any service mounts the named volume with an option that only Docker's volumes have.
bool has_docker_mount_options(const Node& services, const std::string& source) {
    for (const Node& service : services.items) {
        const Node* volumes = service.find("volumes");
        for (std::size_t i = 0; volumes != nullptr && i < volumes->items.size(); ++i) {
            const Node& one = volumes->items[i];
            const Mount mount = one.kind == Node::Kind::Map ? mount_of(one) : mount_of_text(one);
            const Node* options = one.find("volume");
            if (mount.source == source &&
                (skips_copy(mount) || (options != nullptr && !options->text_at("subpath").empty())
                )) {
                return true;
            }
        }
    }
    return false;
}

/// Whether any service may write to the volume or the path, as the compose file spells it.
bool is_written_volume(const Node& services, const std::string& source) {
    return std::ranges::any_of(services.items, [&](const Node& service) {
        const Node* volumes = service.find("volumes");
        return volumes != nullptr && std::ranges::any_of(volumes->items, [&](const Node& one) {
                   const Mount mount =
                       one.kind == Node::Kind::Map ? mount_of(one) : mount_of_text(one);
                   return mount.source == source && !mount.read_only;
               });
    });
}

/// Returns "path-srv-media" for "/srv/media".
std::string label_for_path(const std::string& path) {
    std::string out = "path-";
    for (const char c : path) {
        if ((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')) {
            out += c;
        } else if (out.back() != '-') {
            out += '-';
        }
    }
    return std::string(strings::trim_right(out, "-"));
}

std::vector<BindUse> project_bind_uses(const Draft& draft) {
    std::vector<BindUse> out;
    for (const Node& service : draft.project.root.find("services")->items) {
        const Node* volumes = service.find("volumes");
        for (std::size_t i = 0; volumes != nullptr && i < volumes->items.size(); ++i) {
            const Node& one = volumes->items[i];
            const Mount mount = one.kind == Node::Kind::Map ? mount_of(one) : mount_of_text(one);
            if (mount.type == "bind") {
                out.push_back({&service, draft.path(one, mount.source), mount.read_only});
            }
        }
    }
    return out;
}

/// Returns template delimiters that do not occur in `text`, or nullopt if all candidates do.
std::optional<std::pair<std::string_view, std::string_view>> delimiters_for(std::string_view text) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kMarks{
        {{"{{", "}}"}, {"[[", "]]"}, {"<<", ">>"}, {"(((", ")))"}}
    };
    const auto at = std::ranges::find_if(kMarks, [&](const auto& marks) {
        return !text.contains(marks.first);
    });
    return at == kMarks.end() ? std::nullopt : std::optional(*at);
}

/// Returns true if the mount exposes a container engine's socket, which grants full control of the
/// node.
bool exposes_engine_socket(std::string_view path, bool read_only) {
    constexpr std::array<std::string_view, 4> kAbove{"/", "/run", "/var", "/var/run"};
    return path.ends_with("docker.sock") || path.ends_with("podman.sock") ||
           (!read_only && std::ranges::find(kAbove, path) != kAbove.end());
}

class Mounts {
public:
    Mounts(Draft& draft, const Node& service, HclBody& task, HclBody& config)
        : draft_(draft), service_(service), task_(task), config_(config) {}

    void add() {
        std::vector<Mount> all;
        collect(service_, all);
        add_image_volumes(service_, all);
        for (const Mount& mount : all) {
            add(mount, all);
        }
        add_files("configs");
        add_files("secrets");
        if (const Node* list = service_.find("tmpfs")) {
            std::vector<std::string> places;
            for (const Node& one : list->items) {
                places.push_back(one.text);
            }
            config_.set_list("tmpfs", places);
        }
        config_.set_list("volumes", volumes_);
        if (!populated_.empty()) {
            config_.set("populate_volumes", hcl_map(populated_));
        }
        config_.append(std::move(mounts_));
    }

private:
    void collect(const Node& service, std::vector<Mount>& to) {
        if (const Node* volumes = service.find("volumes")) {
            for (const Node& one : volumes->items) {
                to.push_back(one.kind == Node::Kind::Map ? mount_of(one) : mount_of_text(one));
                to.back().service = &service;
            }
        }
        const Node* others = &service == &service_ ? service.find("volumes_from") : nullptr;
        if (others == nullptr) {
            return;
        }
        for (const Node& one : others->items) {
            // "service", "service:ro" or "container:name"
            const bool is_container = one.text.starts_with("container:");
            const std::string name = is_container ? other_service(draft_.project, one.text)
                                                  : one.text.substr(0, one.text.find(':'));
            const Node* other = draft_.project.root.find("services")->find(name);
            if (other == nullptr) {
                draft_.note(
                    one,
                    "{}: volumes_from {} is ignored: list those volumes under volumes",
                    service_.name,
                    one.text
                );
                continue;
            }
            const std::size_t own = to.size();
            collect(*other, to);
            add_image_volumes(*other, to);
            for (std::size_t i = own; i < to.size() && one.text.ends_with(":ro"); ++i) {
                to[i].read_only = true;
            }
        }
    }

    /// Docker gives each VOLUME at which nothing is mounted an anonymous volume.
    void add_image_volumes(const Node& service, std::vector<Mount>& to) const {
        if (draft_.deployment == nullptr ||
            !draft_.deployment->image_volumes.contains(service.name)) {
            return;
        }
        const Node* tmpfs = service.find("tmpfs");
        for (const std::string& path : draft_.deployment->image_volumes.at(service.name)) {
            const auto is_there = [&](std::string_view target) {
                return strings::clean_path(target.substr(0, target.find(':'))) == path;
            };
            if (const auto same = std::ranges::find_if(to, is_there, &Mount::target);
                same != to.end()) {
                same->is_in_image = true;
            } else if (tmpfs == nullptr ||
                       std::ranges::none_of(tmpfs->items, is_there, &Node::text)) {
                Mount& mount = to.emplace_back();
                mount.node = mount.service = &service;
                mount.type = "volume";
                mount.target = path;
                mount.is_in_image = true;
            }
        }
    }

    void add_anonymous_volume(const Mount& mount, const std::vector<Mount>& all) {
        const std::string& service = mount.service->name;
        const bool is_nested = std::ranges::any_of(all, [&](const Mount& other) {
            return other.target != mount.target && mount.target.starts_with(other.target + "/");
        });
        // Replicas would each need a volume of their own.
        const bool can_be_kept =
            draft_.deployment != nullptr && task_of(draft_.project, service) == service;
        if (is_nested && !mount.is_in_image) {
            // The anonymous volume keeps a parent mount from hiding the image's files at this path.
            draft_.needs.volumes = true;
            HclBody& block = mounts_.block("mount");
            block.set_text("type", "volume");
            block.set_text("target", mount.target);
        } else if (can_be_kept) {
            const std::string target = strings::clean_path(mount.target);
            const std::string label = anonymous_volume_label(service, target);
            draft_.volumes[label] = {draft_.project.name + "_" + label};
            add_volume_mount(task_, label, target, mount.read_only);
        } else {
            draft_.note(
                *mount.node,
                "{}: data written to {} is deleted with the container: give the volume a name to "
                "keep it",
                service_.name,
                mount.target
            );
        }
    }

    void add(const Mount& mount, const std::vector<Mount>& all) {
        if (mount.type == "tmpfs") {
            const Node* options = mount.node->find("tmpfs");
            add_tmpfs(
                mount,
                options == nullptr ? "" : options->text_at("size"),
                options == nullptr ? "" : options->text_at("mode")
            );
        } else if (mount.type == "bind") {
            add_bind(mount);
        } else if (mount.type != "volume") {
            draft_.note(
                *mount.node,
                "{}: the mount {} is ignored: jobs do not support mounts of type \"{}\"",
                service_.name,
                mount.source.empty() ? mount.target : mount.source,
                mount.type
            );
        } else if (!mount.source.empty()) {
            add_volume(mount);
        } else {
            add_anonymous_volume(mount, all);
        }
    }

    /// Mounts an empty volume in place of production's `data`.
    void add_environment_volume(
        const Mount& mount, const std::string& label, const std::string& data
    ) {
        const std::string name = draft_.project.name + "_" + label;
        draft_.note(
            *mount.node,
            "{}: {} is left to production, so this environment gets the volume {}; to choose "
            "another, set it in compose.{}.yaml",
            service_.name,
            data,
            name,
            draft_.world.environment
        );
        draft_.volumes[label] = {name};
        add_volume_mount(task_, label, mount.target, mount.read_only);
    }

    void add_volume(const Mount& mount) {
        const Node* all = draft_.project.root.find("volumes");
        const Node* known = all == nullptr ? nullptr : all->find(mount.source);
        std::string name = fmt::format("{}_{}", draft_.project.name, mount.source);
        bool is_external = false;
        if (known != nullptr) {
            const Node* external = known->find("external");
            const std::string given = known->text_at("name");
            is_external =
                external != nullptr && (is_true(external) || external->kind == Node::Kind::Map);
            name = !given.empty()                      ? given
                   : !is_external                      ? name
                   : external->text_at("name").empty() ? mount.source
                                                       : external->text_at("name");
        }
        const bool has_driver =
            known != nullptr &&
            (known->find("driver_opts") != nullptr ||
             (!known->text_at("driver").empty() && known->text_at("driver") != "local"));
        const std::string own_name = fmt::format("{}_{}", draft_.project.name, mount.source);
        // Several services must agree, so only a volume that none of them writes is shared.
        if ((has_driver || name != own_name) && draft_.belongs_to_production(*known, name) &&
            is_written_volume(*draft_.project.root.find("services"), mount.source)) {
            add_environment_volume(mount, mount.source, "the volume " + name);
        } else if (has_driver) {
            add_docker_volume(mount, name, known, true);
        } else if (!draft_.volumes.contains(mount.source) &&
                   has_docker_mount_options(*draft_.project.root.find("services"), mount.source)) {
            draft_.note(
                *mount.node,
                "{}: {} stays a Docker volume, because it is mounted with nocopy or subpath: it "
                "cannot be backed up or moved",
                service_.name,
                mount.source
            );
            add_docker_volume(mount, name, known, false);
        } else {
            for (const Node* owner : {known, mount.node->find("volume")}) {
                if (const Node* labels = owner == nullptr ? nullptr : owner->find("labels")) {
                    draft_.note(*labels, "the labels of the volume {} are ignored", mount.source);
                }
            }
            draft_.volumes[mount.source] = {name, is_external};
            add_volume_mount(task_, mount.source, mount.target, mount.read_only);
        }
    }

    /// `known` is the volume's entry at the top of the file, or null.
    void add_docker_volume(
        const Mount& mount, const std::string& name, const Node* known, bool has_driver
    ) {
        draft_.needs.volumes = true;
        HclBody& block = mounts_.block("mount");
        block.set_text("type", "volume");
        block.set_text("source", name);
        block.set_text("target", mount.target);
        if (mount.read_only) {
            block.set("readonly", "true");
        }
        const Node* own = mount.node->find("volume");
        HclBody more;
        if (skips_copy(mount)) {
            more.set("no_copy", "true");
        }
        if (own != nullptr && !own->text_at("subpath").empty()) {
            more.set_text("subpath", own->text_at("subpath"));
        }
        std::map<std::string, std::string> labels;
        for (const Node* from : {known, own}) {
            const Node* list = from == nullptr ? nullptr : from->find("labels");
            for (const Node& one : list == nullptr ? std::vector<Node>{} : list->items) {
                const std::size_t sign = std::min(one.text.find('='), one.text.size());
                const bool is_pair = one.name.empty();
                labels[is_pair ? one.text.substr(0, sign) : one.name] =
                    is_pair ? one.text.substr(std::min(sign + 1, one.text.size())) : one.text;
            }
        }
        if (!labels.empty()) {
            more.set("labels", hcl_map({labels.begin(), labels.end()}));
        }
        if (has_driver && known != nullptr) {
            add_driver(
                known->text_at("driver"), known->find("driver_opts"), more.block("driver_config")
            );
        }
        if (!more.empty()) {
            block.block("volume_options").append(std::move(more));
        }
    }

    void add_driver(const std::string& driver, const Node* options, HclBody& to) {
        to.set_text("name", driver.empty() ? "local" : driver);
        std::vector<std::pair<std::string, std::string>> pairs;
        for (const Node& one : options == nullptr ? std::vector<Node>{} : options->items) {
            const bool is_folder = one.name == "device" && is_path(one.text) &&
                                   !one.text.starts_with(':') && !one.text.starts_with("//");
            pairs.emplace_back(
                one.name, is_folder ? absolute(draft_.world, draft_.path(one, one.text)) : one.text
            );
        }
        if (!pairs.empty()) {
            to.set("options", hcl_map(pairs));
        }
    }

    const std::vector<BindUse>& bind_uses() {
        if (!bind_uses_) {
            bind_uses_ = project_bind_uses(draft_);
        }
        return *bind_uses_;
    }

    /// Returns false if the directory stays a bind mount.
    bool add_project_volume(const Mount& mount, const std::string& path) {
        if (draft_.deployment == nullptr) {
            return false;
        }
        const auto volume = volume_for_directory(draft_, *mount.node, path, bind_uses());
        if (!volume) {
            return false;
        }
        draft_.volumes[volume->label] = {draft_.project.name + "_" + volume->label};
        add_volume_mount(task_, volume->label, mount.target, mount.read_only);
        if (volume->has_files) {
            const std::string variable = "image_" + strings::replace_all(volume->label, "-", "_");
            const std::string local = place_for(volume->label, "local");
            draft_.file_variables.insert(variable);
            HclBody& artifact = task_.block("artifact");
            artifact.set("source", fmt::format("\"image::${{var.{}}}\"", variable));
            artifact.set_text("destination", local);
            populated_.emplace_back(mount.target, local + "/" + path);
        }
        return true;
    }

    /// Data stays where it is when the project is deployed from another checkout.
    std::string path_on_node(const std::string& path) const {
        const World& world = draft_.world;
        if (draft_.deployment == nullptr || draft_.deployment->mounted_checkout.empty()) {
            return absolute(world, path);
        }
        const std::string prefix = world.working_directory + "/";
        return joined_path(
            world,
            draft_.deployment->mounted_checkout,
            path.starts_with(prefix) ? path.substr(prefix.size()) : path
        );
    }

    void add_bind(const Mount& mount) {
        const std::string_view name =
            std::string_view(mount.source).substr(mount.source.rfind('/') + 1);
        const std::string path = name.starts_with(".env") || name.ends_with(".env")
                                     ? draft_.secrets_path(*mount.node, mount.source)
                                     : draft_.path(*mount.node, mount.source);
        // "${PWD}/nginx.conf" is a file of the project, too.
        const std::string directory = absolute(draft_.world, draft_.path(*mount.node, "."));
        const bool is_own = !mount.source.starts_with('/') || path.starts_with(directory + "/");
        const PathKind kind = is_own ? draft_.world.inspect(path) : PathKind::Other;
        if (kind == PathKind::Nothing) {
            draft_.missing_paths.push_back(path);
        }
        if ((kind == PathKind::File || kind == PathKind::Program) &&
            embed_file(mount, path, kind)) {
            return;
        }
        if (add_project_volume(mount, path)) {
            return;
        }
        // Only read-only directories are embedded, because written data must outlive the job.
        if (kind == PathKind::Directory && mount.read_only && embed_directory(mount, path)) {
            return;
        }
        const std::string local = absolute(draft_.world, path);
        const std::string there = is_own ? path_on_node(path) : local;
        const bool is_file = kind == PathKind::File || kind == PathKind::Program;
        if (!is_file && !is_system_path(there) &&
            draft_.belongs_to_production(*mount.node, mount.source) &&
            is_written_volume(*draft_.project.root.find("services"), mount.source)) {
            add_environment_volume(mount, label_for_path(path), "the path " + there);
            return;
        }
        draft_.node_paths.push_back({there, is_own ? local : "", !mount.read_only, service_.name});
        draft_.needs.volumes = true;
        if (exposes_engine_socket(there, mount.read_only)) {
            draft_.needs.privileged = true;
        }
        if (is_own) {
            draft_.note(
                *mount.node, "{}: {} must exist on the node that runs the job", service_.name, there
            );
        }
        if (is_own && draft_.deployment == nullptr) {
            draft_.notes.add(
                {},
                "with several nodes, pin the job to the one that has its files: constraint {{ "
                "attribute = \"${{node.unique.name}}\" value = \"NAME\" }}"
            );
        }
        for (const char* key : {"uid", "gid", "mode"}) {
            if (mount.owner != nullptr && mount.owner->find(key) != nullptr) {
                draft_.note(
                    *mount.owner->find(key),
                    "{}: {} is ignored: the mounted file keeps the owner and mode that it has on "
                    "the node",
                    service_.name,
                    key
                );
            }
        }
        // Other options apply only to Docker Desktop.
        std::string options;
        constexpr std::array<std::string_view, 9> kKnown{
            "ro", "z", "Z", "shared", "rshared", "slave", "rslave", "private", "rprivate"
        };
        for (const std::string& option : mount.options) {
            if (std::ranges::find(kKnown, option) != kKnown.end()) {
                options += (options.empty() ? "" : ",") + option;
            }
        }
        if (mount.read_only && !("," + options + ",").contains(",ro,")) {
            options = options.empty() ? "ro" : "ro," + options;
        }
        volumes_.push_back(
            fmt::format("{}:{}{}{}", there, mount.target, options.empty() ? "" : ":", options)
        );
    }

    /// Returns a destination path that no other file of the task uses.
    std::string place_for(const std::string& path, std::string_view directory) {
        std::string name = path.substr(path.rfind('/') + 1);
        if (taken_.contains(name)) {
            name = path;
            std::ranges::replace(name, '/', '-');
        }
        while (!taken_.insert(name).second) {
            name += "-2";
        }
        return fmt::format("{}/{}", directory, name);
    }

    HclBody& add_template(std::string_view data, std::string_view destination) {
        HclBody& block = task_.block("template");
        block.set("data", data);
        block.set("destination", destination);
        return block;
    }

    static void set_delimiters(HclBody& block, std::string_view text) {
        const auto marks = delimiters_for(text);
        if (marks && marks->first != "{{") {
            block.set_text("left_delimiter", marks->first);
            block.set_text("right_delimiter", marks->second);
        }
    }

    /// Returns the file's contents if they can be embedded in the job.
    std::optional<std::string> small_text(const std::string& path) {
        auto text = draft_.world.read(path);
        const bool fits = text && !text->empty() && text->size() <= kEmbeddedBytesMax &&
                          strings::is_utf8(*text) && !text->contains('\0') && delimiters_for(*text);
        return fits ? std::optional(std::move(*text)) : std::nullopt;
    }

    bool embed_file(const Mount& mount, const std::string& path, PathKind kind) {
        const auto text = small_text(path);
        if (!text) {
            return false;
        }
        std::optional<std::string> volume;
        if (is_mounted_writable(path, bind_uses())) {
            volume = volume_for_file(draft_, *mount.node, path);
            if (!volume) {
                return false;
            }
        }
        const std::string local = place_for(path, "local");
        HclBody& block = add_template(fmt::format("file({})", hcl_raw_text(path)), hcl_text(local));
        if (mount.owner != nullptr) {
            set_owner(block, *mount.owner);
        }
        if (kind == PathKind::Program &&
            (mount.owner == nullptr || mount.owner->text_at("mode").empty())) {
            block.set_text("perms", "0755");
        }
        set_delimiters(block, *text);
        if (volume) {
            draft_.volumes[*volume] = {draft_.project.name + "_" + *volume};
            add_volume_mount(task_, *volume, mount.target, mount.read_only);
            populated_.emplace_back(mount.target, local);
        } else {
            volumes_.push_back(
                fmt::format("{}:{}{}", local, mount.target, mount.read_only ? ":ro" : "")
            );
        }
        return true;
    }

    bool embed_directory(const Mount& mount, const std::string& path) {
        const auto files = draft_.world.files_below(path, kEmbeddedFilesMax);
        if (!files || files->empty()) {
            return false;
        }
        std::string all;
        bool has_programs = false;
        for (const std::string& file : *files) {
            const std::string there = path + "/" + file;
            const auto text = small_text(there);
            if (!text) {
                return false;
            }
            has_programs = has_programs || draft_.world.inspect(there) == PathKind::Program;
            all += *text;
        }
        if (all.size() > kEmbeddedBytesMax || !delimiters_for(all)) {
            return false;
        }
        const std::string local = place_for(path, "local");
        HclBody& each = task_.block("dynamic", {"template"});
        each.set("for_each", fmt::format("fileset({}, \"**\")", hcl_raw_text(path)));
        HclBody& block = each.block("content");
        const auto with_name = [](const std::string& directory) {
            std::string text = hcl_raw_text(directory + "/");
            return text.insert(text.size() - 1, "${template.value}");
        };
        block.set("data", fmt::format("file({})", with_name(path)));
        block.set("destination", with_name(local));
        if (has_programs) {
            block.set_text("perms", "0755");
        }
        set_delimiters(block, all);
        volumes_.push_back(fmt::format("{}:{}:ro", local, mount.target));
        return true;
    }

    void add_tmpfs(const Mount& mount, const std::string& size, const std::string& mode) {
        HclBody& block = mounts_.block("mount");
        block.set_text("type", "tmpfs");
        block.set_text("target", mount.target);
        if (mount.read_only) {
            block.set("readonly", "true");
        }
        const auto bytes = read_size(size);
        if (!bytes && !size.empty()) {
            draft_.note(
                *mount.node, "{}: invalid size \"{}\"; use a value such as 64m", service_.name, size
            );
        }
        if (!bytes && mode.empty()) {
            return;
        }
        HclBody& options = block.block("tmpfs_options");
        if (bytes) {
            options.set("size", fmt::format("{}", *bytes));
        }
        if (!mode.empty()) {
            // Compose writes it in octal, the engine takes the number.
            std::int64_t number = 0;
            for (const char c : mode) {
                number = c >= '0' && c <= '7' ? number * 8 + (c - '0') : number;
            }
            options.set("mode", fmt::format("{}", number));
        }
    }

    /// `configs` and `secrets`: files that the service names, defined at the top of the file.
    void add_files(const char* kind) {
        const Node* used = service_.find(kind);
        const Node* all = draft_.project.root.find(kind);
        const bool is_secret = std::string_view(kind) == "secrets";
        for (const Node& one : used == nullptr ? std::vector<Node>{} : used->items) {
            const bool is_short = one.kind == Node::Kind::Text;
            const std::string name = is_short ? one.text : one.text_at("source");
            std::string target = is_short ? "" : one.text_at("target");
            target = target.empty() ? name : target;
            if (!target.starts_with('/')) {
                target = (is_secret ? "/run/secrets/" : "/") + target;
            }
            const Node* defined = all == nullptr ? nullptr : all->find(name);
            if (defined == nullptr) {
                draft_.note(
                    one,
                    "{}: \"{}\" is ignored because it is not defined in the top-level {}",
                    service_.name,
                    name,
                    kind
                );
            } else if (is_secret) {
                add_secret(name, *defined, target, one);
            } else {
                add_config(name, *defined, target, one);
            }
        }
    }

    /// Copies the uid, gid and mode that the service specifies.
    void set_owner(HclBody& block, const Node& from) {
        for (const char* key : {"uid", "gid"}) {
            const std::string text = from.text_at(key);
            if (read_number(text)) {
                block.set(key, text);
            } else if (!text.empty()) {
                draft_.note(
                    *from.find(key), "{}: {} {} must be a number", service_.name, key, text
                );
            }
        }
        std::string mode = from.text_at("mode");
        std::erase(mode, 'o');
        if (!mode.empty()) {
            block.set_text("perms", mode);
        }
    }

    void add_config(
        const std::string& name, const Node& defined, const std::string& target, const Node& used
    ) {
        const std::string file = defined.text_at("file");
        if (!file.empty()) {
            const Mount mount{
                .node = &defined,
                .type = "bind",
                .source = file.starts_with('/') ? file : "./" + file,
                .target = target,
                .options = {},
                .read_only = true,
                .owner = &used
            };
            add_bind(mount);
            return;
        }
        const std::string text = defined.text_at("content");
        if (text.empty()) {
            draft_.note(
                defined,
                "the contents of the config {} are not in the compose files: add them to the "
                "template of task {}",
                name,
                service_.name
            );
        }
        const std::string local = place_for(name, "local");
        HclBody& block = add_template(hcl_raw_text(text), hcl_text(local));
        set_delimiters(block, text);
        set_owner(block, used);
        volumes_.push_back(fmt::format("{}:{}:ro", local, target));
    }

    void add_secret(
        const std::string& name, const Node& defined, const std::string& target, const Node& used
    ) {
        std::string item = name;
        std::ranges::replace_if(
            item,
            [](char c) {
                return !(
                    (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9')
                );
            },
            '_'
        );
        const std::string file = defined.text_at("file");
        const std::string variable = defined.text_at("environment");
        const std::string path = file.empty() ? "" : draft_.secrets_path(defined, file);
        const std::string where = fmt::format("nomad/jobs/{}", draft_.project.name);
        const bool known = std::ranges::any_of(draft_.secrets, [&](const Secret& one) {
            return one.item == item;
        });
        if (!known) {
            draft_.secrets.push_back(
                {item, path, variable.empty() ? std::nullopt : draft_.project.variables(variable)}
            );
            draft_.note(
                defined,
                "store the secret {} in the job's variable instead of the job file: nomad-lite var "
                "put {} {}={}",
                name,
                where,
                item,
                !path.empty()       ? shell_word("@" + path)
                : !variable.empty() ? fmt::format("\"${}\"", variable)
                                    : "VALUE"
            );
        }
        const std::string local = place_for(name, "secrets");
        const std::string data =
            fmt::format("{{{{ with nomadVar \"{}\" }}}}{{{{ .{} }}}}{{{{ end }}}}", where, item);
        HclBody& block = add_template(hcl_raw_text(data), hcl_text(local));
        set_change_mode(draft_, service_, block);
        set_owner(block, used);
        volumes_.push_back(fmt::format("{}:{}:ro", local, target));
    }

    Draft& draft_;
    const Node& service_;
    HclBody& task_;
    HclBody& config_;
    std::vector<std::string> volumes_;
    HclBody mounts_;
    /// The value of the option `populate_volumes`.
    std::vector<std::pair<std::string, std::string>> populated_;
    std::optional<std::vector<BindUse>> bind_uses_;
    std::set<std::string, std::less<>> taken_;
};

}  // namespace

void add_mounts(Draft& draft, const Node& service, HclBody& task, HclBody& config) {
    Mounts(draft, service, task, config).add();
}

}  // namespace nl::compose
