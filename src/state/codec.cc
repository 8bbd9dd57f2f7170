// The tables of rows and commands that hold large nouns are compiled once, here; their headers say
// so.

#include "state/commands/alloc.h"
#include "state/commands/deployment.h"
#include "state/commands/eval.h"
#include "state/commands/job.h"
#include "state/commands/node.h"
#include "state/commands/plan_results.h"
#include "state/commands/run.h"
#include "state/rows.h"

namespace nl::codec {

template const StructType& struct_type<state::commands::AllocClientUpdate>();
template const StructType& struct_type<state::commands::AllocDesiredTransition>();
template const StructType& struct_type<state::commands::DeploymentAllocHealth>();
template const StructType& struct_type<state::commands::DeploymentPromote>();
template const StructType& struct_type<state::commands::DeploymentStatusSet>();
template const StructType& struct_type<state::commands::EvalUpsert>();
template const StructType& struct_type<state::commands::JobBatchRegister>();
template const StructType& struct_type<state::commands::JobDeregister>();
template const StructType& struct_type<state::commands::JobRegister>();
template const StructType& struct_type<state::commands::JobScale>();
template const StructType& struct_type<state::commands::PeriodicLaunchUpsert>();
template const StructType& struct_type<state::commands::NodeDeregister>();
template const StructType& struct_type<state::commands::NodeDrain>();
template const StructType& struct_type<state::commands::NodeEligibilityUpdate>();
template const StructType& struct_type<state::commands::NodeRegister>();
template const StructType& struct_type<state::commands::NodeStatusUpdate>();
template const StructType& struct_type<state::commands::AcceptedPlan>();
template const StructType& struct_type<state::commands::PlanResults>();
template const StructType& struct_type<state::commands::RunSteps>();
template const StructType& struct_type<state::JobRow>();
template const StructType& struct_type<state::JobVersionRow>();

}  // namespace nl::codec
