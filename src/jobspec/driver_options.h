#pragma once
// The drivers of this program and what each takes in a task's
// `config` block, so that a job is checked before a node refuses it.

#include "model/job/job.h"

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace nl::jobspec {

enum class OptionKind : unsigned char {
    Any,
    Text,
    Flag,
    Whole,
    Number,
    Time,
    Texts,
    Map,
    Block,
    Blocks,
};

struct DriverOption {
    std::string name;
    OptionKind kind{OptionKind::Any};
    bool required{false};
    /// Of Block and Blocks.
    std::vector<DriverOption> inside;

    friend bool operator==(const DriverOption&, const DriverOption&) = default;
};

struct DriverOptions {
    std::map<std::string, std::vector<DriverOption>, std::less<>> by_driver;
};

/// Of the drivers of this program, made from the field lists of driver_configs.h.
const DriverOptions& driver_options();

/// How a driver keeps its tasks apart from the node.
enum class DriverIsolation : unsigned char {
    /// Not at all: a program beside a task runs on the node itself.
    None,
    /// It runs no commands of the job on the node, and knows the allocation's directories by the
    /// node's paths. So are drivers that this program does not have.
    NoCommands,
    /// A file system of its own, in which those directories are /alloc, /local and /secrets.
    Files,
    /// The same, made from an image.
    Image,
};

DriverIsolation isolation_of(std::string_view driver);

/// What the driver refuses beyond options of the wrong name or kind, in one sentence; "" if
/// nothing.
std::string driver_config_problem(std::string_view driver, const ValueMap& config);

/// How much of a configuration is judged.
enum class DriverCheck : unsigned char {
    /// What can only be a typing mistake: a name that is nearly an option's. Nomad's servers look
    /// at
    /// none of it, and clients of its validation expect nothing else to be refused.
    Typos,
    /// All that the driver would refuse when the task starts.
    Whole,
};

struct DriverFindings {
    std::vector<std::string> errors;
    std::vector<std::string> warnings;
};

/// Values with "${...}" fit every scalar: only the node knows what they become.
void check_driver_configs(
    const model::Job& job, const DriverOptions& known, DriverCheck how, DriverFindings& out
);

}  // namespace nl::jobspec
