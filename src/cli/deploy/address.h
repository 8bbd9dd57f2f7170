#pragma once
// The address at which a job that `deploy` has brought up is reached: its published name, with a
// certificate if one comes within a minute, else that of an instance.

#include "cli/context.h"
#include "cli/deploy/words.h"

#include <string>

namespace nl::cli {

/// What applications without a name of their own are published below; "" for nothing.
std::string publishing_domain(Api& api);
/// Whether the job's first published name has a certificate already.
bool has_certificate(const Context& context, Api& api, Doc job);

/// Prints it, after what there is to say of it; nothing for a job without a port.
/// `had_certificate`: then it is no news. With `waits` it returns only when the instances that were
/// replaced get no more requests.
void tell_address(
    const Context& context, Api& api, const JobFile& file, Doc job, bool had_certificate, bool waits
);

}  // namespace nl::cli
