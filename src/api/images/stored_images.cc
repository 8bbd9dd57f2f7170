#include "api/images/stored_images.h"

#include "base/strings.h"
#include "policy/variable_items.h"

#include <algorithm>

namespace nl::api {
namespace {

// All image variables use one namespace. In the image's namespace, they would count against its
// quota and prevent its deletion.
constexpr std::string_view kImagesNamespace = "default";
constexpr std::string_view kImagesPath = "nomad/images/";
constexpr std::string_view kTagItem = "tag ";
constexpr std::string_view kArchitectureAttribute = "${attr.cpu.arch}";

std::string image_variable(std::string_view ns, std::string_view digest) {
    return fmt::format("{}{}/{}", kImagesPath, ns, digest.substr(kDigestPrefix.size()));
}

Result<StoredImage> image_of_row(const state::VariableRow& row, const Context& context) {
    NL_TRY(
        StringMap items,
        policy::open_items(
            context.keyring.get(), row.key_id, kImagesNamespace, row.meta.path, row.data.bytes
        )
    );
    StoredImage out;
    const auto parts =
        strings::split(std::string_view(row.meta.path).substr(kImagesPath.size()), "/", 2);
    out.namespace_ = parts.front();
    out.digest = fmt::format("{}{}", kDigestPrefix, parts.back());
    out.text = items["manifest"];
    NL_TRY(out.manifest, parse_manifest(out.text));
    for (const std::string_view one : strings::split(items["architectures"], ",")) {
        if (!one.empty()) {
            out.architectures.emplace_back(one);
        }
    }
    out.store = items["store"];
    out.pushed = parse_rfc3339(items["pushed"]).value_or(WallTime{});
    for (const auto& [name, value] : items) {
        if (name.starts_with(kTagItem)) {
            out.tags[name.substr(kTagItem.size())] = parse_rfc3339(value).value_or(WallTime{});
        }
    }
    out.index = row.meta.modify_index;
    return out;
}

state::commands::VariableApply image_command(
    state::commands::VariableOp op, const StoredImage& image
) {
    state::commands::VariableApply command;
    command.op = op;
    command.check_index = image.index;
    command.variable.meta.namespace_ = kImagesNamespace;
    command.variable.meta.path = image_variable(image.namespace_, image.digest);
    return command;
}

/// Returns the group's references to stored images, unparsed.
std::vector<std::string_view> images_of_group(const model::TaskGroup& group) {
    std::vector<std::string_view> out;
    for (const model::Task& task : group.tasks) {
        const auto image = task.config.find("image");
        if (image != task.config.end() && image->second.as_string() != nullptr &&
            image->second.as_string()->starts_with(model::kImageHost)) {
            out.emplace_back(*image->second.as_string());
        }
        for (const model::TaskArtifact& artifact : task.artifacts) {
            if (artifact.getter_source.starts_with(kImageSource)) {
                out.push_back(std::string_view(artifact.getter_source).substr(kImageSource.size()));
            }
        }
    }
    return out;
}

void add_images_of_job(const model::Job& job, std::set<std::string>& out) {
    for (const model::TaskGroup& group : job.task_groups) {
        for (const std::string_view text : images_of_group(group)) {
            if (const auto image = parse_image_ref(text)) {
                out.insert(image_key(image->namespace_, image->digest));
            }
        }
    }
}

void imply_architecture(model::TaskGroup& group, const std::vector<std::string>& architectures) {
    const model::Constraint implied{
        .l_target = std::string(kArchitectureAttribute),
        .r_target = fmt::format("{}", fmt::join(architectures, ",")),
        .operand = architectures.size() == 1 ? "=" : "set_contains_any"
    };
    if (!architectures.empty() && std::ranges::count(group.constraints, implied) == 0) {
        group.constraints.push_back(implied);
    }
}

}  // namespace

bool has_stored_images(const state::Snapshot& state) {
    auto rows = state.variables(kImagesNamespace, kImagesPath);
    return rows.begin() != rows.end();
}

Result<StoredImage> stored_image(
    const Context& context, std::string_view ns, std::string_view digest
) {
    const state::VariableRow* row =
        is_digest(digest) ? context.state.variable(kImagesNamespace, image_variable(ns, digest))
                          : nullptr;
    if (row == nullptr) {
        return fail(
            ErrorCode::NotFound, "image {} not found on the servers in namespace \"{}\"", digest, ns
        );
    }
    return image_of_row(*row, context);
}

Result<std::vector<StoredImage>> stored_images(const Context& context, std::string_view ns) {
    const std::string prefix = fmt::format("{}{}{}", kImagesPath, ns, ns.empty() ? "" : "/");
    std::vector<StoredImage> out;
    for (const state::VariableRow& row : context.state.variables(kImagesNamespace, prefix)) {
        NL_TRY(out.emplace_back(), image_of_row(row, context));
    }
    return out;
}

state::commands::VariableApply store_image_command(
    const StoredImage& image, const policy::RootKey& key, const Context& context
) {
    StringMap items{
        {"manifest", image.text},
        {"architectures", fmt::format("{}", fmt::join(image.architectures, ","))},
        {"store", image.store},
        {"pushed", to_rfc3339(image.pushed)},
    };
    for (const auto& [tag, given] : image.tags) {
        items[std::string(kTagItem) + tag] = to_rfc3339(given);
    }
    auto command = image_command(state::commands::VariableOp::CheckAndSet, image);
    command.variable.key_id = key.id;
    command.variable.data.bytes = policy::seal_items(
        key,
        kImagesNamespace,
        command.variable.meta.path,
        std::move(items),
        BytesView(context.secret_entropy.data(), context.secret_entropy.size())
    );
    return command;
}

state::commands::VariableApply remove_image_command(const StoredImage& image) {
    return image_command(state::commands::VariableOp::CheckAndDelete, image);
}

std::string image_key(std::string_view ns, std::string_view digest) {
    return fmt::format("{}/{}", ns, digest);
}

std::set<std::string> images_in_use(const state::Snapshot& state) {
    std::set<std::string> out;
    for (const state::JobRow& row : state.jobs()) {
        add_images_of_job(*row.job, out);
        for (const auto& version : state.job_versions(row.job->namespace_, row.job->id)) {
            add_images_of_job(*version.job, out);
        }
    }
    std::set<const model::Job*> seen;
    for (const state::AllocView alloc : state.allocs()) {
        if (!alloc.client_terminal() && seen.insert(&alloc.job()).second) {
            add_images_of_job(alloc.job(), out);
        }
    }
    return out;
}

std::vector<const StoredImage*> expired_images(
    const std::vector<StoredImage>& all, std::set<std::string> in_use, WallTime before
) {
    const auto stays = [&](const StoredImage& image) {
        return image.pushed >= before || in_use.contains(image_key(image.namespace_, image.digest));
    };
    // An index may list other indexes.
    for (bool has_grown = true; has_grown;) {
        const std::size_t known = in_use.size();
        for (const StoredImage& image : all) {
            for (const std::string& child : image.manifest.manifests) {
                if (stays(image)) {
                    in_use.insert(image_key(image.namespace_, child));
                }
            }
        }
        has_grown = in_use.size() > known;
    }
    std::vector<const StoredImage*> out;
    for (const StoredImage& image : all) {
        if (!stays(image)) {
            out.push_back(&image);
        }
    }
    return out;
}

std::vector<std::string> admit_images(model::Job& job, const Context& context, bool must_exist) {
    std::vector<std::string> problems;
    for (model::TaskGroup& group : job.task_groups) {
        for (const std::string_view text : images_of_group(group)) {
            const auto named = parse_image_ref(text);
            if (!named) {
                problems.push_back(fmt::format("the image {}", named.error().message));
            } else if (named->namespace_ != job.namespace_) {
                problems.push_back(fmt::format(
                    "the image {} is not in the job's namespace \"{}\"", text, job.namespace_
                ));
            } else if (const auto image = stored_image(context, job.namespace_, named->digest)) {
                imply_architecture(group, image->architectures);
            } else if (must_exist) {
                problems.push_back(image.error().message + ": upload it with nomad-lite deploy");
            }
        }
    }
    return problems;
}

}  // namespace nl::api
