nl_module(raft pure DEPS base)
