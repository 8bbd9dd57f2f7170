#include "cli/install/restore_contents.h"

#include "api/images/manifest.h"
#include "api/images/stored_images.h"
#include "base/percent_encoding.h"
#include "base/shell_quote.h"
#include "base/strings.h"
#include "io/files.h"

#include <algorithm>
#include <set>

namespace nl::cli {
namespace {

/// Returns the layers of an image, or of all images that an index lists.
Result<std::vector<std::string>> layers_of_image(
    Api& api, const std::string& ns, const std::string& digest
) {
    std::vector<std::string> layers;
    // Each manifest is listed once, so the cluster's images bound this loop.
    std::vector<std::string> manifests{digest};
    for (std::size_t i = 0; i < manifests.size(); ++i) {
        NL_TRY(
            const Value image, api.get({"image", "manifest", manifests[i]}, {{"namespace", ns}})
        );
        NL_TRY(const api::Manifest manifest, api::parse_manifest(Doc(image)["Manifest"].text()));
        for (const api::ImageLayer& layer : manifest.layers) {
            layers.push_back(api::image_key(ns, layer.digest));
        }
        for (const std::string& child : manifest.manifests) {
            if (std::ranges::count(manifests, child) == 0) {
                manifests.push_back(child);
            }
        }
    }
    return layers;
}

struct StoredVolume {
    std::string namespace_;
    std::string type;
    std::string name;
    friend auto operator<=>(const StoredVolume&, const StoredVolume&) = default;
};

/// Returns the paths of the snapshots in a directory, without visiting the far more numerous pack
/// files.
std::vector<std::string> snapshots_in_directory(const std::string& store) {
    std::vector<std::string> paths{"_backups"};
    for (const std::string_view fixed : {"", "", "", "/snapshots"}) {
        std::vector<std::string> below;
        for (const std::string& path : paths) {
            const std::string directory = path + std::string(fixed);
            const auto names = io::list_directory(fmt::format("{}/{}", store, directory));
            for (const std::string& name : names.value_or(std::vector<std::string>())) {
                below.push_back(fmt::format("{}/{}", directory, name));
            }
        }
        paths = std::move(below);
    }
    return paths;
}

Result<std::set<StoredVolume>> volumes_in_store(const RestoreSource& source) {
    std::vector<std::string> paths;
    if (source.directory.empty()) {
        NL_TRY(const auto objects, source.volume_store->list("_backups/"));
        for (const io::S3Object& object : objects) {
            paths.push_back(object.name);
        }
    } else {
        paths = snapshots_in_directory(source.directory);
    }
    // The path of a backup is "_backups/NAMESPACE/TYPE/NAME/snapshots/ID".
    constexpr std::size_t kSnapshotPathParts = 6;
    std::set<StoredVolume> out;
    for (const std::string& path : paths) {
        const auto parts = strings::split(path, "/");
        if (parts.size() == kSnapshotPathParts && parts[4] == "snapshots") {
            // A repository's name is percent-encoded, with "=" in place of "%".
            const std::string name = strings::replace_all(parts[3], "=", "%");
            out.insert({std::string(parts[1]), std::string(parts[2]), percent_decode_lenient(name)}
            );
        }
    }
    return out;
}

/// Returns the IDs of the volumes that a restore operation has put on the node.
Result<std::set<std::string>> restored_volume_ids(Api& api, const std::string& node) {
    NL_TRY(const Value operations, api.get({"operations"}));
    std::set<std::string> out;
    for (const Doc operation : Doc(operations).list()) {
        for (const Doc volume : operation["Volumes"].list()) {
            if (operation["TargetID"].text() == node && volume["HasBackup"].flag() &&
                volume["Status"].text() == "complete") {
                out.insert(volume["Original"]["ID"].text());
            }
        }
    }
    return out;
}

/// Returns how to restore a volume that the state does not list as a dynamic host volume.
std::string advice_for_unlisted(const StoredVolume& volume, Doc nodes, const std::string& command) {
    const std::string name = shell_quote(volume.name);
    if (volume.type == "csi") {
        return fmt::format(
            "if its storage is lost, create it again, and run `{} -type csi {}`", command, name
        );
    }
    const bool is_static = std::ranges::any_of(nodes.list(), [&](Doc node) {
        return !node["HostVolumes"][volume.name].is_null();
    });
    return is_static
               ? fmt::format("if its directory is lost, run `{} -type host {}`", command, name)
               : fmt::format("run `{} -create {}`", command, name);
}

}  // namespace

Result<std::vector<std::string>> restore_needed_images(
    Api& api,
    const install::Machine& machine,
    const RestoreSource& source,
    const std::string& region
) {
    // The key's file may have been the standard input, which the first step has consumed.
    NL_TRY(const Value key, api.put({"cluster", "backup", "key"}));
    agent::BackupArchive archive(*source.store, Doc(key)["Key"].text(), "");
    NL_TRY(const Value namespaces, api.get({"namespaces"}));
    std::vector<std::string> warnings;
    for (const Doc space : Doc(namespaces).list()) {
        const std::string ns = space["Name"].text();
        NL_TRY(const Value images, api.get({"images"}, {{"namespace", ns}}));
        for (const Doc image : Doc(images).list()) {
            if (!image["InUse"].flag()) {
                continue;
            }
            const std::string digest = image["Digest"].text();
            const auto layers = layers_of_image(api, ns, digest);
            const auto lost = layers
                                  ? restore_layers(machine, *source.store, archive, region, *layers)
                                  : std::unexpected(layers.error());
            if (!lost || !lost->empty()) {
                warnings.push_back(fmt::format(
                    "The image {} in namespace \"{}\" was not restored, so deploy or push it "
                    "again: {}.",
                    image["Tags"].list().empty() ? digest : join(texts(image["Tags"].list()), ", "),
                    ns,
                    lost ? "the store lacks it, or it is damaged" : lost.error().message
                ));
            }
        }
    }
    return warnings;
}

Result<std::vector<std::string>> describe_unrestored_volumes(
    Api& api, const RestoreSource& source, const std::string& own_node
) {
    NL_TRY(const auto stored, volumes_in_store(source));
    NL_TRY(const auto restored, restored_volume_ids(api, own_node));
    NL_TRY(const Value known, api.get({"volumes"}, {{"type", "host"}, {"namespace", "*"}}));
    NL_TRY(const Value nodes, api.get({"nodes"}));
    std::vector<std::string> out;
    for (const StoredVolume& volume : stored) {
        const std::string command = fmt::format(
            "nomad-lite volume restore{}",
            volume.namespace_ == "default" ? "" : " -namespace " + shell_quote(volume.namespace_)
        );
        bool is_listed = false;
        for (const Doc row : Doc(known).list()) {
            if (volume.type != "host" || row["Namespace"].text() != volume.namespace_ ||
                row["Name"].text() != volume.name) {
                continue;
            }
            is_listed = true;
            if (!restored.contains(row["ID"].text())) {
                out.push_back(fmt::format(
                    "{}: if its node {} is lost, run `{} -to NODE {}`",
                    volume.name,
                    short_id(row["NodeID"].text(), IdLength::Short),
                    command,
                    row["ID"].text()
                ));
            }
        }
        if (!is_listed) {
            out.push_back(
                fmt::format("{}: {}", volume.name, advice_for_unlisted(volume, nodes, command))
            );
        }
    }
    return out;
}

}  // namespace nl::cli
