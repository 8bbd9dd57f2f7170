nl_module(raft pure HOT DEPS base)
