nl_module(server pure PRECOMPILE state/snapshot.h state/command.h state/effects.h
  DEPS base env expr model wire jobspec release policy request protocol raft state sched storage TEST_DEPS fakes)
