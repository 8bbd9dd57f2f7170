#pragma once
// A job as a command gets it: from a file, standard input or a URL, in HCL or JSON, with variables.
// HCL is read here, so that file functions and -var see the user's machine. Used by job run, plan
// and validate.

#include "cli/context.h"

#include <string>
#include <vector>

namespace nl::cli {

struct JobSource {
    /// The job as the API takes it.
    Value job;
    /// {Source, Format, VariableFlags, Variables}: kept by the server so that the text can be seen
    /// again.
    Value submission;
};

/// -json, -hcl2-strict, -var, -var-file.
std::vector<FlagSpec> job_source_flags();

/// `path` may be "-". Sets the API's namespace
/// and region to the job's own, and the job's to those of the flags where it has none.
Result<JobSource> read_job(Context& context, Api& api, const std::string& path);

/// What speaks against a job as far as that shows without a cluster, in the form in which the API
/// answers: {Error, Warnings}. Errors: InvalidArgument for what is no job.
Result<Value> check_job_here(const Value& job);

/// In which order a job's steps run (jobspec/step_graph.h), as text or for Graphviz. Errors: as
/// above.
Result<std::string> graph_here(const Value& job, bool dot);

}  // namespace nl::cli
