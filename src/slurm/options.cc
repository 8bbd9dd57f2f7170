#include "slurm/options.h"

#include "base/failure.h"
#include "base/strings.h"

#include <algorithm>

namespace nl::slurm {
namespace {

// Each entry is [LETTER:]NAME[/ALIAS], followed by = if the option needs a value, by + if its
// values also accumulate, or by ? if it may have one.
constexpr std::string_view kJobOptions =
    "A:account= b:begin= D:chdir/workdir= comment= C:constraint= contiguous cpus-per-gpu= "
    "c:cpus-per-task= d:dependency= e:error= x:exclude= exclusive? export= G:gpus= gpus-per-node= "
    "gpus-per-task= gres= h:help/usage H:hold J:job-name= mail-type= mail-user= mem= mem-per-cpu= "
    "mem-per-gpu= mincpus= nice? k:no-kill w:nodelist= N:nodes= n:ntasks= "
    "ntasks-per-node/tasks-per-node= open-mode= o:output= s:oversubscribe p:partition= prefer= "
    "q:qos= Q:quiet signal= t:time= time-min= V:version wckey=";

constexpr std::array<std::string_view, kCommands.size()> kOptionsOfCommands{
    "a:array= ignore-pbs i:input= kill-on-invalid-dep= no-requeue parsable requeue test-only "
    "W:wait "
    "wait-all-nodes= wrap=",
    "cpu-bind/cpu_bind= exact K:kill-on-bad-exit? l:label mpi= O:overcommit overlap pty "
    "u:unbuffered",
    "A:account+ a:all r:array o:format= O:Format= help/usage j:jobs/job+ l:long me n:name+ "
    "h:noheader w:nodelist+ p:partition+ t:states+ u:user/users+ V:version",
    "A:accounts+ X:allocations a:allusers b:brief M:clusters= delimiter= E:endtime= "
    "o:format/fields+ h:help/usage j:jobs+ name+ n:noheader p:parsable P:parsable2 "
    "r:partition+ S:starttime= s:state+ units= u:user/uid+ V:version",
    "A:account= b:batch f:full help/usage me n:name/jobname= w:nodelist= p:partition= Q:quiet "
    "s:signal= t:state= u:user= V:version",
    "a:all o:format= O:Format= help/usage l:long N:Node h:noheader n:nodes+ p:partition+ "
    "s:summarize V:version",
    "h:help/usage o:oneliner V:version",
};

/// Each entry is the part of a variable's name after SBATCH_, and its option.
constexpr std::string_view kOptionVariables =
    "ACCOUNT:account ARRAY_INX:array CONSTRAINT:constraint CPUS_PER_GPU:cpus-per-gpu ERROR:error "
    "EXCLUSIVE:exclusive EXPORT:export GPUS:gpus GPUS_PER_NODE:gpus-per-node "
    "GPUS_PER_TASK:gpus-per-task GRES:gres INPUT:input JOB_NAME:job-name MEM_PER_CPU:mem-per-cpu "
    "MEM_PER_GPU:mem-per-gpu MEM_PER_NODE:mem NO_REQUEUE:no-requeue OPEN_MODE:open-mode "
    "OUTPUT:output PARTITION:partition QOS:qos REQUEUE:requeue SIGNAL:signal TIMELIMIT:time "
    "WAIT:wait WCKEY:wckey";
/// Slurm reads these too, so they must not be ignored.
constexpr std::string_view kUnsupportedVariables =
    "ACCTG_FREQ BATCH CLUSTERS CONTAINER CORE_SPEC DISTRIBUTION GET_USER_ENV GPU_BIND GPU_FREQ "
    "GRES_FLAGS HINT MEM_BIND NETWORK OVERCOMMIT PROFILE RESERVATION THREAD_SPEC THREADS_PER_CORE";

constexpr std::array<std::string_view, 3> kMemoryOptions{"mem", "mem-per-cpu", "mem-per-gpu"};

struct OptionSpec {
    char letter{};
    std::string_view name{};
    std::string_view alias{};
    /// One of = + ?, or 0.
    char value{};

    bool needs_value() const { return value == '=' || value == '+'; }
};

bool runs_a_program(std::string_view command) {
    return command == "sbatch" || command == "srun";
}

std::vector<OptionSpec> specs_of(std::string_view command) {
    const auto place = std::ranges::find(kCommands, command) - kCommands.begin();
    auto entries = strings::split(kOptionsOfCommands.at(static_cast<std::size_t>(place)), " ");
    if (runs_a_program(command)) {
        std::ranges::copy(strings::split(kJobOptions, " "), std::back_inserter(entries));
    }
    std::vector<OptionSpec> out;
    for (const std::string_view entry : entries) {
        const bool has_letter = entry[1] == ':';
        const std::string_view bare = strings::trim_right(entry, "=+?");
        const auto names = strings::split(bare.substr(has_letter ? 2 : 0), "/");
        out.push_back(
            {has_letter ? entry[0] : '\0',
             names.front(),
             names.back(),
             bare == entry ? '\0' : entry.back()}
        );
    }
    return out;
}

class OptionParser {
public:
    OptionParser(std::string_view command, std::span<const std::string> words)
        : command_(command), specs_(specs_of(command)), words_(words) {}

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
            out_.set(spec->name, "");
        }
        return {};
    }

    Result<void> store(const OptionSpec& spec, std::string_view value, bool is_attached) {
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
    return out;
}

Result<Options> options_of_variables(const StringMap& variables) {
    for (const std::string_view name : strings::split(kUnsupportedVariables, " ")) {
        if (variables.contains(fmt::format("SBATCH_{}", name))) {
            return failure("the variable SBATCH_{} is not supported: unset it", name);
        }
    }
    Options out;
    for (const std::string_view entry : strings::split(kOptionVariables, " ")) {
        const auto parts = strings::split(entry, ":");
        const auto found = variables.find(fmt::format("SBATCH_{}", parts[0]));
        if (found != variables.end()) {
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

}  // namespace

std::string Options::text(std::string_view name, std::string_view otherwise) const {
    const auto found = values.find(name);
    return found == values.end() ? std::string(otherwise) : found->second;
}

void Options::set(std::string_view name, std::string_view value) {
    if (name == "requeue") {
        values.erase("no-requeue");
    }
    values[std::string(name)] = value;
}

Result<Options> parse_options(std::string_view command, std::span<const std::string> words) {
    return OptionParser(command, words).parse();
}

std::string describe_options(std::string_view command) {
    std::vector<OptionSpec> specs = specs_of(command);
    std::ranges::sort(specs, {}, &OptionSpec::name);
    std::string out;
    for (const OptionSpec& spec : specs) {
        const std::string letter = spec.letter == '\0' ? "" : fmt::format("-{},", spec.letter);
        const char* const optional = spec.value == '?' ? "[=VALUE]" : "";
        out += fmt::format(
            "  {:3} --{}{}\n", letter, spec.name, spec.needs_value() ? "=VALUE" : optional
        );
    }
    return out;
}

Result<Options> sbatch_options(
    const Options& given, const StringMap& variables, std::string_view script
) {
    NL_TRY_VOID(check_script(script));
    NL_TRY(Options out, given.has("wrap") ? Options{} : parse_directives(script));
    NL_TRY(Options inherited, options_of_variables(variables));
    // As in Slurm, a variable gives way to another kind of memory option, even in a directive.
    const auto is_written = [&](std::string_view name) { return out.has(name) || given.has(name); };
    for (const std::string_view name : kMemoryOptions) {
        if (!is_written(name) && std::ranges::any_of(kMemoryOptions, is_written)) {
            inherited.values.erase(std::string(name));
        }
    }
    override_options(out, inherited);
    override_options(out, given);
    out.arguments = given.arguments;
    return out;
}

}  // namespace nl::slurm
