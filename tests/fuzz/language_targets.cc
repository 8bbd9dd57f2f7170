// Fuzz targets for the text that users write. Targets that use a module's internal headers are in
// that module, in a file that ends in _fuzz.cc.

#include "base/check.h"
#include "compose/import.h"
#include "expr/cron.h"
#include "expr/filter.h"
#include "expr/template/template.h"
#include "expr/template/template_functions.h"
#include "tests/fuzz/target.h"
#include "wire/value_json.h"

namespace nl::hcl {
void fuzz_lexer(std::string_view input);
void fuzz_hcl1(std::string_view input);
void fuzz_parser(std::string_view input);
void fuzz_template(std::string_view input);
void fuzz_expression(std::string_view input);
void fuzz_json(std::string_view input);
}  // namespace nl::hcl
namespace nl::sentinel {
void fuzz_policy(std::string_view input);
}  // namespace nl::sentinel
namespace nl::jobspec {
void fuzz_job(std::string_view input);
}  // namespace nl::jobspec
namespace nl::slurm {
void fuzz_command(std::string_view input);
}  // namespace nl::slurm

namespace nl::fuzz {
namespace {

constexpr std::string_view kDocument =
    R"({"Name":"web","Count":3,"Stop":false,"Tags":["a","b"],"Meta":{"k":"v"},"Tasks":[{"N":1.5}]})";

void task_template(std::string_view input) {
    static const StringMap env{{"HOME", "/root"}};
    static const expr::TemplateWorld world{.env = &env, .entropy = [] { return 4U; }};
    static const expr::TemplateFunctions functions = expr::template_functions(world);
    if (const auto parsed = expr::Template::parse(input, functions)) {
        std::ignore = parsed->execute(*expr::parse_json(kDocument), functions);
    }
}

void filter_expression(std::string_view input) {
    static const Value document = *wire::parse_json(kDocument);
    if (const auto parsed = expr::Filter::parse(input)) {
        std::ignore = parsed->matches(document);
    }
}

void cron_expression(std::string_view input) {
    if (const auto parsed = expr::Cron::parse(input)) {
        const WallTime start = WallTime{} + hours(500'000);
        const auto next = parsed->next(start);
        NL_ASSERT(!next || *next > start);
    }
}

void compose_file(std::string_view input) {
    const compose::World world{
        // Every YAML file has the same content, which exercises cycles of `include` and `extends`.
        [&](const std::string& path) -> Result<std::string> {
            return std::string(path.ends_with(".yaml") ? input : "A=1\n");
        },
        [](const std::string&) { return compose::PathKind::File; },
        [](const std::string&, std::size_t) { return std::nullopt; },
        [](std::string_view) { return std::nullopt; },
        "/project",
        "/home/user",
    };
    const auto imported = compose::import_project({.files = {"compose.yaml"}}, world);
    NL_ASSERT(imported ? !imported->job.empty() : !imported.error().message.empty());
}

}  // namespace

std::span<const Target> language_targets() {
    static constexpr Target kTargets[] = {
        {"hcl-lexer", hcl::fuzz_lexer},
        {"hcl-1", hcl::fuzz_hcl1},
        {"hcl-parser", hcl::fuzz_parser},
        {"hcl-template", hcl::fuzz_template},
        {"hcl-expression", hcl::fuzz_expression},
        {"hcl-json", hcl::fuzz_json},
        {"hcl-job", jobspec::fuzz_job},
        {"policy", sentinel::fuzz_policy},
        {"template", task_template},
        {"filter", filter_expression},
        {"cron", cron_expression},
        {"compose", compose_file},
        {"slurm", slurm::fuzz_command},
    };
    return kTargets;
}

}  // namespace nl::fuzz
