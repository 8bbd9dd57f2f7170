#pragma once
// What the commands about variables share: how a variable is written and shown.

#include "cli/acl/acl.h"
#include "cli/context.h"

#include <string>

namespace nl::cli {

/// /v1/var/PATH.
std::string variable_path(const std::string& path);
/// The form to print in: -out, or `on_terminal` on a terminal and json elsewhere.
std::string output_form(const Context& context, std::string_view on_terminal);
/// Errors: only one of -template and -out go-template, which belong together, is given.
Result<void> check_template(const Context& context, std::string_view form);
/// Prints a variable as json, hcl, table or through -template.  Errors: another form.
Result<int> show_variable(
    Context& context, Api& api, const Value& variable, const std::string& form
);

}  // namespace nl::cli
