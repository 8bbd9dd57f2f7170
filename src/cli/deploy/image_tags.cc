#include "cli/deploy/image_tags.h"

#include "api/images/manifest.h"
#include "base/strings.h"
#include "cli/deploy/deploy_output.h"
#include "cli/deploy/engine_query.h"
#include "cli/deploy/provenance.h"
#include "cli/deploy/secrets.h"
#include "cli/requests/wait.h"
#include "detect/generated_file.h"
#include "drivers/engine/options/create.h"
#include "release/carried_over.h"

#include <algorithm>
#include <optional>
#include <set>

namespace nl::cli {
namespace {

constexpr Duration kPullPollInterval = milliseconds(250);
/// Nodes end a pull after their image_pull_timeout. This also allows for those queued before it.
constexpr Duration kPullWaitMax = minutes(30);
/// The constraint that keeps a task on the nodes that have its image.
constexpr const char* kNodeNameAttribute = "${node.unique.name}";
constexpr const char* kOneOfOperand = "set_contains_any";

/// Returns the image of a task that the node's engine resolves without the task's help.
std::string resolvable_image(Doc task) {
    const Doc config = task["Config"];
    const std::string image = config["image"].text();
    const bool is_plain = task["Driver"].text() == "docker" && config["auth"].is_null() &&
                          config["load"].is_null() && !image.contains("${") &&
                          !image.starts_with(model::kImageHost);
    return is_plain ? image : "";
}

/// Returns "@sha256:..." if the image came from the repository that `name` refers to.
std::string registry_digest(const std::string& name, Doc image) {
    for (const Doc entry : image["Digests"].list()) {
        const std::string text = entry.text();
        if (text.contains('@') && release::repository_of(text) == release::repository_of(name)) {
            return text.substr(text.find('@'));
        }
    }
    return "";
}

std::optional<release::PinnedImage> registered_image(const std::string& name, Doc registered) {
    for (const Doc task : tasks_of_job(registered)) {
        const std::string image = task["Config"]["image"].text();
        const Value::Map& labels = driver_map_option(task, "labels");
        const auto id = labels.find(drivers::kImageIdLabel);
        const bool has_id = image == name && id != labels.end();
        if (has_id || image.starts_with(name + "@") || (image == name && name.contains('@'))) {
            release::PinnedImage out{
                .reference = image, .id = has_id ? Doc(id->second).text() : ""
            };
            for (const Doc constraint : task["Constraints"].list()) {
                if (constraint["LTarget"].text() == kNodeNameAttribute &&
                    constraint["Operand"].text() == kOneOfOperand) {
                    out.nodes = comma_list(constraint["RTarget"].text());
                }
            }
            return out;
        }
    }
    return std::nullopt;
}

release::ImageCopy describe_copy(const std::string& name, Doc node, Doc image) {
    release::ImageCopy out{
        .node_id = node["NodeID"].text(),
        .node = node["NodeName"].text(),
        .id = image["ID"].text(),
        .digest = registry_digest(name, image),
        .tagged_at = image["Tagged"].integer()
    };
    for (const Doc layer : image["Layers"].list()) {
        out.layers.push_back(layer.text());
    }
    for (const Doc path : image["Volumes"].list()) {
        out.volumes.push_back(strings::clean_path("/" + path.text()));
    }
    return out;
}

/// Returns the ID or the reference with a digest to which the task's image is pinned, or "".
std::string pin_of_task(Doc task) {
    const std::string image = resolvable_image(task);
    const Value::Map& labels = driver_map_option(task, "labels");
    const auto id = labels.find(drivers::kImageIdLabel);
    if (image.empty() || id == labels.end()) {
        return image.contains('@') ? image : "";
    }
    return Doc(id->second).text();
}

/// The containerd image store also finds an image by its digest alone.
std::string bare_id(const std::string& pin) {
    return pin.substr(pin.find('@') + 1);
}

class ImageResolver {
public:
    ImageResolver(const Context& context, Api& api, const std::string& job, Doc answers)
        : context_(context), api_(api), job_(job) {
        for (const Doc node : answers["Nodes"].list()) {
            if (node["Error"].is_null()) {
                nodes_.push_back(node);
            }
        }
    }

    Result<std::optional<release::PinnedImage>> resolve(
        const std::string& name, bool must_pull, Doc registered
    ) const {
        const release::ImageFacts facts = gather(name, must_pull, registered);
        if (context_.on("dry-run")) {
            return release::plan_image(facts).image;
        }
        if (const release::Pull need = release::plan_pull(facts); need != release::Pull::Skipped) {
            const auto pulled = pull(name);
            if (pulled) {
                return release::pin_pulled_image(name, describe_copy(name, {}, *pulled));
            }
            if (need == release::Pull::Required) {
                return std::unexpected(pulled.error());
            }
            context_.ui().warn(pulled.error().message + ". The nodes' copy is used.");
        }
        release::ImagePlan plan = release::plan_image(facts);
        if (const auto& probe = plan.registry_probe; probe && plan.image) {
            NL_TRY(
                const Value pulled,
                or_empty_if_rejected(pull_on(probe->node_id, probe->node, plan.image->reference))
            );
            if (!pulled.is_null()) {
                plan.image->nodes.clear();
            }
        }
        return plan.image;
    }

    /// Nodes may differ in their credentials and in the registries that they reach.
    Result<Value> pull(const std::string& name) const {
        print_progress(context_, fmt::format("Pulling {} ...", name));
        Result<Value> image = failure("no node can pull {}", name);
        for (const Doc node : nodes_) {
            image = pull_on(node["NodeID"].text(), node["NodeName"].text(), name);
            if (image) {
                break;
            }
        }
        return image;
    }

private:
    release::ImageFacts gather(const std::string& name, bool must_pull, Doc registered) const {
        release::ImageFacts out{
            .name = name,
            .has_force_pull = must_pull,
            .is_given_as_latest =
                context_.text("image") == name && drivers::parse_image(name).tag == "latest",
            .node_count = nodes_.size(),
            .registered = registered_image(name, registered),
            .registered_at = read_time(registered["SubmitTime"]).unix_ns
        };
        for (const Doc node : nodes_) {
            if (const Doc image = node["Images"][name]; !image.is_null()) {
                out.copies.push_back(describe_copy(name, node, image));
            }
        }
        return out;
    }

    Result<Value> pull_on(
        const std::string& node_id, const std::string& node, const std::string& name
    ) const {
        const Value::List names(1, Value(name));
        const Value::Map query{
            {"NodeID", node_id}, {"PullID", generate_secret()}, {"Pull", names}, {"Images", names}
        };
        const WaitOptions options{.timeout = kPullWaitMax, .interval = kPullPollInterval};
        std::string problem = fmt::format("it took more than {}", to_string(kPullWaitMax));
        for (Wait wait(context_.env(), &api_, options); wait.next_round();) {
            NL_TRY(const Value answers, ask_engines(api_, job_, query));
            const Doc answer = Doc(answers)["Nodes"].at(0);
            const Doc result = answer["Pulls"][name];
            if (!result.is_null() && result.text().empty() && !answer["Images"][name].is_null()) {
                return answer["Images"][name].value();
            }
            if (!result.is_null() || answer["Pulls"].is_null()) {
                problem = result.text_or(answer["Error"].text_or("the node is no longer ready"));
                break;
            }
        }
        return failure("node {} cannot pull the image {}: {}", node, name, problem);
    }

    const Context& context_;
    Api& api_;
    const std::string& job_;
    std::vector<Doc> nodes_;
};

/// `names` has the name in the job for each pin of the version `target`. `current_pins` are those
/// that it is to replace.
Result<void> check_nodes_have_images(
    const Context& context,
    Api& api,
    Doc target,
    const StringMap& names,
    const std::set<std::string>& current_pins,
    std::string_view advice
) {
    Value::List queried;
    for (const auto& [pin, name] : names) {
        queried.insert(queried.end(), {pin, bare_id(pin), name});
    }
    const std::string id = target["ID"].text();
    NL_TRY(const Value answers, or_empty_if_rejected(ask_engines(api, id, {{"Images", queried}})));
    NL_TRY(const Value nodes, api.find_if_allowed({"nodes"}));
    Value::List reached = Doc(answers)["Nodes"].list();
    std::erase_if(reached, [](Doc node) { return !node["Error"].is_null(); });
    const bool has_reached_all = std::ranges::count_if(Doc(nodes).list(), [](Doc node) {
                                     return node["Drivers"]["docker"]["Detected"].flag();
                                 }) <= std::ssize(reached);
    for (const auto& entry : names) {
        const std::string& pin = entry.first;
        const std::string& name = entry.second;
        const auto has_image = [&](Doc node) {
            return !node["Images"][pin].is_null() || !node["Images"][bare_id(pin)].is_null();
        };
        // The fallback of such a node is the very image that the revert is to replace.
        const auto has_newer_image = [&](Doc node) {
            const Doc tagged = node["Images"][name];
            return !tagged.is_null() && current_pins.contains(tagged["ID"].text());
        };
        if (reached.empty() || std::ranges::any_of(reached, has_image) ||
            (!has_reached_all && !std::ranges::all_of(reached, has_newer_image))) {
            continue;
        }
        std::string problem = "no node has it any more";
        if (pin == name) {
            const auto pulled = ImageResolver(context, api, id, answers).pull(name);
            if (pulled) {
                continue;
            }
            problem += ", and " + pulled.error().message;
        }
        return failure(
            "Version {} was deployed with the image {}{}, but {}. Nothing has changed. Load that "
            "image again, or {}",
            target["Version"].integer(),
            name,
            pin == name ? "" : " (" + pin + ")",
            problem,
            advice
        );
    }
    return {};
}

/// Neither a rollback nor a start repeats a migration.
bool needs_image_to_return(Doc job, Doc group) {
    const bool is_step = job["Type"].text() == "service" && group["Type"].text() == "batch";
    return !is_step && group["Count"].integer() > 0;
}

}  // namespace

Result<ImagePins> resolve_images(
    const Context& context, Api& api, const std::string& id, Doc job, Doc registered
) {
    Map<bool> must_pull;
    for (const Doc task : tasks_of_job(job)) {
        if (const std::string name = resolvable_image(task); !name.empty()) {
            must_pull[name] = must_pull[name] || task["Config"]["force_pull"].flag();
        }
    }
    ImagePins out;
    Value::List names;
    for (const auto& entry : must_pull) {
        names.emplace_back(entry.first);
    }
    if (names.empty()) {
        return out;
    }
    NL_TRY(
        const Value answers,
        ask_engines(api, id, {{"Images", names}, {"UpdateNeededImages", !context.on("dry-run")}})
    );
    const ImageResolver resolver(context, api, id, answers);
    for (const auto& [name, is_forced] : must_pull) {
        NL_TRY(const auto image, resolver.resolve(name, is_forced, registered));
        if (!image) {
            continue;
        }
        if (!image->nodes.empty()) {
            print_progress(
                context,
                fmt::format(
                    "{} runs only on {}, because the other nodes lack that image.",
                    name,
                    fmt::join(image->nodes, " or ")
                )
            );
        }
        out[name] = *image;
    }
    return out;
}

Result<void> check_pinned_images_exist(const Context& context, Api& api, Doc target, Doc current) {
    StringMap names;
    for (const Doc group : target["TaskGroups"].list()) {
        if (!needs_image_to_return(target, group)) {
            continue;
        }
        for (const Doc task : group["Tasks"].list()) {
            names[pin_of_task(task)] = task["Config"]["image"].text();
        }
    }
    names.erase("");
    std::set<std::string> current_pins;
    for (const Doc task : tasks_of_job(current)) {
        current_pins.insert(pin_of_task(task));
        names.erase(pin_of_task(task));
    }
    if (names.empty() || target["Stop"].flag()) {
        return {};
    }
    return check_nodes_have_images(
        context, api, target, names, current_pins, "build the code of that version and run `deploy`"
    );
}

Result<void> check_released_images_exist(
    const Context& context, Api& api, Doc version, const std::string& group
) {
    StringMap names;
    for (const Doc one : version["TaskGroups"].list()) {
        if (group.empty() ? needs_image_to_return(version, one) : one["Name"].text() == group) {
            for (const Doc task : one["Tasks"].list()) {
                names[pin_of_task(task)] = task["Config"]["image"].text();
            }
        }
    }
    names.erase("");
    const auto is_digest = [](const auto& entry) { return entry.first == entry.second; };
    if (std::ranges::any_of(names, is_digest)) {
        // A digest that the user wrote is the node's to pull, and never stands for another image.
        NL_TRY(const std::string source, registered_source(api, version));
        if (!detect::read_generation_record(source)) {
            std::erase_if(names, is_digest);
        }
    }
    if (names.empty()) {
        return {};
    }
    return check_nodes_have_images(
        context, api, version, names, {}, "release the project as it is now with `deploy`"
    );
}

void copy_image_pin(Doc from, Value& to) {
    Value::Map labels = driver_map_option(to, "labels");
    const bool had_id = labels.erase(drivers::kImageIdLabel) > 0;
    const Value::Map& pinned = driver_map_option(from, "labels");
    const auto id = pinned.find(drivers::kImageIdLabel);
    if (id != pinned.end()) {
        labels.insert(*id);
    }
    if (had_id || id != pinned.end()) {
        member_object(to, "Config")["labels"] = Value::List(1, Value(std::move(labels)));
    }
    member_object(to, "Config")["image"] = from["Config"]["image"].text();
    const auto is_pin = [](Doc one) {
        return one["LTarget"].text() == kNodeNameAttribute &&
               one["Operand"].text() == kOneOfOperand;
    };
    Value::List constraints = Doc(to)["Constraints"].list();
    std::erase_if(constraints, is_pin);
    std::ranges::copy_if(from["Constraints"].list(), std::back_inserter(constraints), is_pin);
    (*to.as_map())["Constraints"] = std::move(constraints);
}

void pin_images(Value& job, const ImagePins& images) {
    for (Value* task : mutable_tasks(job)) {
        const auto found = images.find(resolvable_image(*task));
        if (found == images.end()) {
            continue;
        }
        const release::PinnedImage& image = found->second;
        member_object(*task, "Config")["image"] = image.reference;
        if (!image.id.empty()) {
            Value::Map labels = driver_map_option(*task, "labels");
            labels[drivers::kImageIdLabel] = image.id;
            member_object(*task, "Config")["labels"] = Value::List(1, Value(std::move(labels)));
        }
        if (!image.nodes.empty()) {
            Value::List constraints = Doc(*task)["Constraints"].list();
            constraints.emplace_back(Value::Map{
                {"LTarget", kNodeNameAttribute},
                {"Operand", kOneOfOperand},
                {"RTarget", fmt::format("{}", fmt::join(image.nodes, ","))}
            });
            (*task->as_map())["Constraints"] = std::move(constraints);
        }
    }
}

}  // namespace nl::cli
