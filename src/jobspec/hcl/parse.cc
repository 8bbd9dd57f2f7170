#include "hcl/body.h"
#include "hcl/syntax/parser.h"
#include "jobspec/hcl/decoder.h"
#include "jobspec/hcl/special_rules.h"
#include "jobspec/hcl/variables.h"
#include "jobspec/jobspec.h"
#include "jobspec/step_graph.h"
#include "wire/json.h"

#include <algorithm>
#include <iterator>

namespace nl::jobspec {
namespace {

std::unexpected<Error> refuse(std::string message) {
    return std::unexpected(Error{ErrorCode::InvalidArgument, std::move(message)});
}

const std::vector<hcl::BlockShape> kTopLevel{
    {"variable", 1}, {"variables", 0}, {"locals", 0}, {"job", 1}
};

bool is_workflow(const JobTarget& target) {
    const auto has_words = [](const model::TaskGroupSpec& group) {
        return !group.after.empty() || !group.type.empty() || !group.when.empty() ||
               !group.each.is_null() || group.max_parallel != 0 || !group.max_failed.empty();
    };
    return target.in_order || std::ranges::any_of(target.tasks, has_words) ||
           std::ranges::any_of(target.noun.task_groups, has_words);
}

/// The steps as they are written, groups and tasks of the job itself mixed, with what `in_order`
/// says of them; and whether what they wait for makes sense.
void put_in_order(JobTarget& target, const Decoder& decoder, hcl::Diagnostics& diagnostics) {
    std::vector<model::TaskGroupSpec> steps;
    auto next_task = target.tasks.begin();
    auto next_group = target.noun.task_groups.begin();
    for (const Decoder::WrittenStep& written : decoder.steps()) {
        steps.push_back(std::move(written.is_task ? *next_task++ : *next_group++));
    }
    const model::TaskGroupSpec* before = nullptr;
    for (model::TaskGroupSpec& step : steps) {
        if (target.in_order && step.after.empty() && before != nullptr) {
            step.after.push_back({*before->name, ""});
        }
        if (std::ranges::find(step.after, kAllSteps, &model::Dependency::name) ==
            step.after.end()) {
            before = &step;
        }
    }
    std::vector<NamedStep> named;
    for (const model::TaskGroupSpec& step : steps) {
        const std::string type =
            step.type.empty() ? target.noun.type.value_or("service") : step.type;
        named.push_back({*step.name, step.after, type == "service"});
    }
    for (const DependencyError& mistake : find_dependency_errors(named)) {
        diagnostics.error("Invalid dependency", mistake.text, decoder.steps()[mistake.step].after);
    }
    target.noun.task_groups = std::move(steps);
}

/// Refuses whatever does not belong at the top of a file. Null if there is no job block.
const hcl::BodyBlock* find_job_block(
    const hcl::BodyContent& top, const hcl::SourceNames& names, hcl::Diagnostics& diagnostics
) {
    const hcl::BodyBlock* job_block = nullptr;
    for (const hcl::BodyAttribute& a : top.attributes) {
        diagnostics.error(
            "Unsupported argument",
            fmt::format("An argument named \"{}\" is not expected here.", a.name),
            a.name_range
        );
    }
    for (const hcl::BodyBlock& b : top.blocks) {
        const auto shape = std::ranges::find(kTopLevel, b.type, &hcl::BlockShape::type);
        if (shape == kTopLevel.end()) {
            const std::vector<std::string_view> known{"variable", "variables", "locals", "job"};
            const auto near = hcl::nearest_name(b.type, known);
            diagnostics.error(
                "Unsupported block type",
                fmt::format("Blocks of type \"{}\" are not expected here.", b.type) +
                    (near.empty() ? "" : fmt::format(" Did you mean \"{}\"?", near)),
                b.type_range
            );
        } else if (b.labels.size() < shape->labels) {
            diagnostics.error(
                fmt::format("Missing name for {}", b.type),
                fmt::format("All {} blocks must have 1 labels (name).", b.type),
                b.open_range
            );
        } else if (b.labels.size() > shape->labels) {
            diagnostics.error(
                fmt::format("Extraneous label for {}", b.type),
                shape->labels == 0
                    ? fmt::format("No labels are expected for {} blocks.", b.type)
                    : fmt::format("Only 1 labels (name) are expected for {} blocks.", b.type),
                b.label_ranges[shape->labels]
            );
        } else if (b.type == "job" && job_block != nullptr) {
            diagnostics.error(
                "Duplicate job block",
                fmt::format(
                    "Only one job block is allowed. Another was defined at {}.",
                    to_string(job_block->header_range, names)
                ),
                b.header_range
            );
        } else if (b.type == "job") {
            job_block = &b;
        }
    }
    return job_block;
}

/// After a mistake `out` is of no use.
void read_job(
    const hcl::BodyBlock& block, Decoder& decoder, hcl::Diagnostics& diagnostics, ParseOutput& out
) {
    JobTarget target;
    target.noun.id = block.labels.at(0);
    target.noun.name = block.labels.at(0);
    decoder.read(job_rules(), &target, block.body);
    if (diagnostics.has_errors()) {
        return;
    }
    std::vector<model::TaskGroupSpec>& own = target.tasks;
    auto& groups = target.noun.task_groups;
    if (is_workflow(target)) {
        put_in_order(target, decoder, diagnostics);
    } else {
        groups.insert(
            groups.begin(), std::make_move_iterator(own.begin()), std::make_move_iterator(own.end())
        );
    }
    for (model::TaskGroupSpec& group : groups) {
        push_down(target.sugar, group, decoder, block.header_range);
    }
    if (own.empty()) {
        // Tasks of the job itself move the groups; what is in them is not followed there.
        out.given_empty = decoder.given_empty();
    }
    std::ranges::copy(decoder.warnings(), std::back_inserter(out.warnings));
    out.job = std::move(target.noun);
}

}  // namespace

Result<ParseOutput> parse(const ParseInput& input) {
    hcl::SourceNames names;
    hcl::Diagnostics unshared;
    hcl::Diagnostics& diagnostics = input.diagnostics != nullptr ? *input.diagnostics : unshared;
    const std::uint32_t file = names.add(input.filename);
    const auto document = hcl::read_document(input.source, file, names, diagnostics);
    if (diagnostics.has_errors()) {
        return refuse(first_error(diagnostics, names));
    }

    hcl::FunctionEnvironment environment{
        .now = input.now, .entropy = input.entropy, .files = input.files
    };
    const hcl::FunctionTable functions = hcl::standard_functions();
    std::size_t steps = 0;
    std::size_t made = 0;
    hcl::Scope root;
    hcl::EvalContext context{
        .scope = &root, .functions = &functions, .environment = &environment, .steps = &steps
    };
    const std::vector<std::string_view> sources{document->source};

    const hcl::BodyContent top = document->view().read(kTopLevel, context, diagnostics, made);
    const hcl::BodyBlock* job_block = find_job_block(top, names, diagnostics);
    if (diagnostics.has_errors()) {
        return refuse(all_errors(diagnostics, names));
    }

    ParseOutput out;
    Variables variables(context, names, diagnostics, made);
    for (const hcl::BodyBlock& b : top.blocks) {
        variables.declare(b);
    }
    if (auto read = variables.take_values(input, out.warnings); !read) {
        return std::unexpected(read.error());
    }
    root.variables.emplace("var", variables.values());
    if (diagnostics.has_errors()) {
        return refuse(all_errors(diagnostics, names));
    }
    // From here on what is not declared is for the node to fill in.
    context.kept_sources = &sources;
    root.variables.emplace("local", variables.locals(context));
    if (diagnostics.has_errors()) {
        return refuse(all_errors(diagnostics, names));
    }
    if (job_block == nullptr) {
        return refuse(fmt::format("{}: 'job' block not found", input.filename));
    }

    Decoder decoder(context, names, diagnostics);
    read_job(*job_block, decoder, diagnostics, out);
    if (diagnostics.has_errors()) {
        return refuse(all_errors(diagnostics, names));
    }
    return out;
}

Value to_json_value(const ParseOutput& parsed, JobForm form) {
    model::JobSpec filled = parsed.job;
    for (model::TaskGroupSpec& group : filled.task_groups) {
        for (model::TaskSpec& task : group.tasks) {
            for (model::TemplateSpec& one : task.templates) {
                if (!one.change_mode && form != JobForm::ToSubmit) {
                    one.change_mode = "restart";
                }
            }
        }
    }
    Value job = wire::to_value(filled);
    restore_given_empty(job, parsed.given_empty, form);
    return job;
}

}  // namespace nl::jobspec
