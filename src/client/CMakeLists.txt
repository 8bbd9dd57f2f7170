nl_module(client pure BRIEF_OPTIMISING PRECOMPILE model/allocation/allocation.h model/node.h
  DEPS base crypto env hcl expr routing model wire jobspec request protocol TEST_DEPS nl_server)
