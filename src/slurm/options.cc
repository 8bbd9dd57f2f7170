#include "slurm/options.h"

#include "base/failure.h"
#include "base/letters.h"
#include "base/strings.h"
#include "slurm/option_table.h"

#include <algorithm>

namespace nl::slurm {
namespace {

/// Each entry is the part of a variable's name after SBATCH_ or SALLOC_, and its option.
constexpr std::string_view kOptionVariables =
    "ACCOUNT:account ARRAY_INX:array CLUSTERS:clusters CONSTRAINT:constraint "
    "CPUS_PER_GPU:cpus-per-gpu ERROR:error EXCLUSIVE:exclusive EXPORT:export GPU_BIND:gpu-bind "
    "GPUS:gpus GPUS_PER_NODE:gpus-per-node GPUS_PER_TASK:gpus-per-task GRES:gres INPUT:input "
    "JOB_NAME:job-name MEM_PER_CPU:mem-per-cpu MEM_PER_GPU:mem-per-gpu MEM_PER_NODE:mem "
    "NO_REQUEUE:no-requeue OPEN_MODE:open-mode OUTPUT:output OVERCOMMIT:overcommit "
    "PARTITION:partition QOS:qos REQUEUE:requeue SIGNAL:signal TIMELIMIT:time WAIT:wait "
    "WCKEY:wckey";
/// These stand for refused options, so they must not be ignored.
constexpr std::string_view kUnsupportedVariables =
    "BATCH CONTAINER CORE_SPEC GPU_FREQ RESERVATION THREAD_SPEC";

constexpr std::array<std::string_view, 3> kMemoryOptions{"mem", "mem-per-cpu", "mem-per-gpu"};

bool runs_a_program(std::string_view command) {
    return command == "sbatch" || command == "srun" || command == "salloc";
}

class OptionParser {
public:
    OptionParser(std::string_view command, std::span<const std::string> words)
        : command_(command), specs_(option_specs(command)), words_(words) {}

    Result<Options> parse() {
        for (bool has_ended = false; !words_.empty();) {
            const std::string_view word = next_word();
            if (has_ended || word.size() < 2 || word[0] != '-') {
                out_.arguments.emplace_back(word);
                has_ended = has_ended || runs_a_program(command_);
            } else if (word == "--") {
                has_ended = true;
            } else {
                NL_TRY_VOID(
                    word[1] == '-' ? parse_long(word.substr(2)) : parse_short(word.substr(1))
                );
            }
        }
        return std::move(out_);
    }

private:
    std::string_view next_word() {
        const std::string_view word = words_.front();
        words_ = words_.subspan(1);
        return word;
    }

    std::unexpected<Error> unsupported(std::string_view dashes, std::string_view name) const {
        return failure(
            "the option {}{} is unknown or not supported: see {} --help", dashes, name, command_
        );
    }

    Result<OptionSpec> find_long(std::string_view name) const {
        std::vector<OptionSpec> found;
        for (const OptionSpec& spec : specs_) {
            if (spec.name == name || spec.alias == name) {
                return spec;
            }
            if (!name.empty() && (spec.name.starts_with(name) || spec.alias.starts_with(name))) {
                found.push_back(spec);
            }
        }
        if (!std::ranges::all_of(found, &OptionSpec::yields)) {
            std::erase_if(found, [](const OptionSpec& spec) { return spec.yields; });
        }
        if (found.size() > 1) {
            return failure(
                "the option --{} could be --{} or --{}", name, found[0].name, found[1].name
            );
        }
        return found.empty() ? Result<OptionSpec>(unsupported("--", name)) : found[0];
    }

    Result<void> parse_long(std::string_view word) {
        const auto parts = strings::split(word, "=", 2);
        NL_TRY(const OptionSpec spec, find_long(parts[0]));
        if (parts.size() == 2 && spec.value == '\0') {
            return failure("the option --{} takes no value", spec.name);
        }
        return store(spec, parts.size() == 2 ? parts[1] : "", parts.size() == 2);
    }

    Result<void> parse_short(std::string_view letters) {
        for (; !letters.empty(); letters.remove_prefix(1)) {
            const auto spec = std::ranges::find(specs_, letters[0], &OptionSpec::letter);
            if (spec == specs_.end() || letters[0] == '\0') {
                return unsupported("-", letters.substr(0, 1));
            }
            if (spec->value != '\0') {
                return store(*spec, letters.substr(1), letters.size() > 1);
            }
            NL_TRY_VOID(store(*spec, "", false));
        }
        return {};
    }

    Result<void> store(const OptionSpec& spec, std::string_view value, bool is_attached) {
        if (spec.support == Support::Refused) {
            return failure("the option --{} is not supported: see {} --help", spec.name, command_);
        }
        if (spec.needs_value() && !is_attached) {
            if (words_.empty()) {
                return failure("the option --{} needs a value", spec.name);
            }
            value = next_word();
        }
        if (spec.value == '+' && out_.has(spec.name)) {
            out_.values[std::string(spec.name)].append(",").append(value);
        } else {
            out_.set(spec.name, value);
        }
        return {};
    }

    std::string_view command_;
    std::vector<OptionSpec> specs_;
    std::span<const std::string> words_;
    Options out_;
};

/// Splits a directive at spaces outside quotes, and drops its comment.
Result<void> add_directive_words(std::string_view line, std::vector<std::string>& words) {
    char quote = '\0';
    bool is_in_word = false;
    for (std::size_t i = 0; i < line.size() && (quote != '\0' || line[i] != '#'); ++i) {
        if (quote == '\0' && strings::kWhiteSpace.contains(line[i])) {
            is_in_word = false;
            continue;
        }
        if (!std::exchange(is_in_word, true)) {
            words.emplace_back();
        }
        if (line[i] == '\\' && i + 1 < line.size()) {
            words.back() += line[++i];
        } else if (quote == '\0' ? line[i] == '"' || line[i] == '\'' : line[i] == quote) {
            quote = quote == '\0' ? line[i] : '\0';
        } else {
            words.back() += line[i];
        }
    }
    if (quote != '\0') {
        return failure("a quote is not closed in #SBATCH{}", line);
    }
    return {};
}

Result<Options> parse_directives(std::string_view script) {
    constexpr std::string_view kPrefix = "#SBATCH";
    std::vector<std::string> words;
    for (const std::string_view line : strings::split(script, "\n")) {
        if (line.starts_with(kPrefix)) {
            NL_TRY_VOID(add_directive_words(line.substr(kPrefix.size()), words));
        } else if (const auto text = strings::trim(line); !text.empty() && text[0] != '#') {
            break;
        }
    }
    NL_TRY_OR(Options out, parse_options("sbatch", words), "in an #SBATCH line");
    if (!out.arguments.empty()) {
        return failure("in an #SBATCH line: \"{}\" is not an option", out.arguments[0]);
    }
    if (out.has("wrap")) {
        return failure("--wrap replaces the script, so it cannot be in an #SBATCH line");
    }
    for (const auto& entry : out.values) {
        out.directives.insert(entry.first);
    }
    return out;
}

Result<Options> options_of_variables(std::string_view command, const StringMap& variables) {
    const std::string prefix = upper_case(command) + "_";
    for (const std::string_view name : strings::split(kUnsupportedVariables, " ")) {
        if (variables.contains(prefix + std::string(name))) {
            return failure("the variable {}{} is not supported: unset it", prefix, name);
        }
    }
    const std::vector<OptionSpec> specs = option_specs(command);
    Options out;
    for (const std::string_view entry : strings::split(kOptionVariables, " ")) {
        const auto parts = strings::split(entry, ":");
        const auto found = variables.find(prefix + std::string(parts[0]));
        if (found != variables.end() &&
            std::ranges::count(specs, parts[1], &OptionSpec::name) > 0) {
            out.set(parts[1], found->second);
        }
    }
    return out;
}

Result<void> check_script(std::string_view script) {
    if (!script.starts_with("#!")) {
        return failure("a script must begin with its interpreter, as in #!/bin/bash");
    }
    if (script.contains("\r\n")) {
        return failure("the script has DOS line ends: convert it with dos2unix");
    }
    if (script.contains('\0')) {
        return failure("the script has a zero byte: run a program with --wrap instead");
    }
    return {};
}

void override_options(Options& options, const Options& stronger) {
    for (const auto& [name, value] : stronger.values) {
        options.set(name, value);
    }
}

/// `options` are the script's directives, if there are any.
Result<Options> merged_options(
    std::string_view command, Options options, const Options& given, const StringMap& variables
) {
    NL_TRY(Options inherited, options_of_variables(command, variables));
    // As in Slurm, a variable gives way to another kind of memory option, even in a directive.
    const auto is_written = [&](std::string_view name) {
        return options.has(name) || given.has(name);
    };
    for (const std::string_view name : kMemoryOptions) {
        if (!is_written(name) && std::ranges::any_of(kMemoryOptions, is_written)) {
            inherited.values.erase(std::string(name));
        }
    }
    override_options(options, inherited);
    override_options(options, given);
    options.arguments = given.arguments;
    return options;
}

}  // namespace

std::string Options::text(std::string_view name, std::string_view otherwise) const {
    const auto found = values.find(name);
    return found == values.end() ? std::string(otherwise) : found->second;
}

void Options::set(std::string_view name, std::string_view value) {
    if (name == "requeue") {
        values.erase("no-requeue");
    }
    directives.erase(std::string(name));
    values[std::string(name)] = value;
}

Result<Options> parse_options(std::string_view command, std::span<const std::string> words) {
    return OptionParser(command, words).parse();
}

Result<Options> sbatch_options(
    const Options& given, const StringMap& variables, std::string_view script
) {
    NL_TRY_VOID(check_script(script));
    NL_TRY(Options written, given.has("wrap") ? Options{} : parse_directives(script));
    return merged_options("sbatch", std::move(written), given, variables);
}

Result<Options> salloc_options(const Options& given, const StringMap& variables) {
    return merged_options("salloc", {}, given, variables);
}

}  // namespace nl::slurm
