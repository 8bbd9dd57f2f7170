#pragma once
// The descriptions in the job file reference, in this format:
//
//     # BLOCK [PAGE]           starts a block; PAGE is its manual page
//     > TEXT                   the block's purpose
//         CODE                 a line of a minimal example, indented by four spaces
//     KEY: TEXT                a key's description
//     KEY = DEFAULT: TEXT      the same, with a default that cannot be computed
//     ! TEXT                   a common pitfall
//
// `tools/manual` regenerates docs/reference/job-file.md. tests/e2e/manual fails if a key has no
// description, or a description has no key. Internal to jobspec.

#include <string_view>

namespace nl::jobspec {

/// Returns the descriptions of top-level, job and group blocks.
std::string_view job_descriptions();
/// Returns the descriptions of task and service blocks.
std::string_view task_descriptions();

}  // namespace nl::jobspec
