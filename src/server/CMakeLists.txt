nl_module(server pure EXCEPTIONS DEPS base env expr model wire jobspec policy protocol raft state sched storage TEST_DEPS fakes)
